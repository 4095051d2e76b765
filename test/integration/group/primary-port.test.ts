/** failover-port on real nodes. test/unit/group/failover-port.test.ts has the relay's own tests. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createGroup } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { infoRows } from '../../../src/base/info-text.js';
import { Certificates } from '../../support/certificates.js';
import { errorOf, type GroupNode, settled, startGroup, startWith } from '../../support/group.js';
import { freePort } from '../../support/kvasir-process.js';
import { RespClient } from '../../support/resp-client.js';

const outsideIp = Object.values(networkInterfaces())
  .flat()
  .find((one) => one?.family === 'IPv4' && !one.address.startsWith('127.'))?.address;

/** The kinds of client that a demoted primary keeps on its own port, and a blocked one. */
async function openEveryKind(port: number): Promise<RespClient[]> {
  const clients = await Promise.all(Array.from({ length: 4 }, () => RespClient.connect({ port })));
  const [, redirected, subscriber, blocked] = clients as [RespClient, RespClient, RespClient, RespClient];
  await redirected.send('CLIENT', 'CAPA', 'redirect');
  await subscriber.send('SUBSCRIBE', '+switch-master');
  await blocked.send('PING');
  blocked.write('BLPOP nothing 0\r\n');
  return clients;
}

test('the primary serves the port itself, and a replica relays it', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [primary, replica] = nodes;
  const through = (node: GroupNode) => RespClient.connect({ port: ports.get(node)! });
  expect(await (await through(primary)).send('CLIENT', 'INFO')).toContain(
    `laddr=127.0.0.1:${ports.get(primary)} `,
  );
  expect(await (await through(replica)).send('CLIENT', 'INFO')).toContain(`laddr=127.0.0.1:${primary.port} `);
  const relayed = async (node: GroupNode) => (await node.info()).group_port_relayed_clients;
  expect([await relayed(primary), await relayed(replica)]).toEqual(['0', '1']);
});

test.each([[[]], [['--io-threads', '2', '--io-threads-always-active', 'yes']]])(
  'a change of the primary closes every kind of client on every node %j',
  async (options) => {
    const { nodes, ports } = await startWith('--failover-port', () => options);
    const [primary, replica] = nodes;
    const clients = (await Promise.all(nodes.map((node) => openEveryKind(ports.get(node)!)))).flat();
    const direct = await primary.connect();
    await direct.send('CLIENT', 'CAPA', 'redirect');
    const caller = await RespClient.connect({ port: ports.get(primary)! });
    expect(await caller.send('FAILOVER', 'TO', '127.0.0.1', replica.port)).toBe('OK');
    await Promise.all([caller, ...clients].map((client) => client.closed()));

    expect(await direct.send('PING')).toBe('PONG');
    await settled(nodes);
    for (const node of nodes)
      await (await RespClient.connect({ port: ports.get(node)! })).send('INCR', 'count');
    expect(await replica.send('GET', 'count')).toBe('3');
  },
);

test('a primary that leaves its group answers, and then closes the port and its clients', async () => {
  const port = await freePort();
  const [node] = (await startGroup(1, '--failover-port', `${port}`)) as [GroupNode];
  const clients = await openEveryKind(port);
  const caller = await RespClient.connect({ port });
  expect(await caller.send('GROUP', 'LEAVE')).toBe('OK');
  await Promise.all([caller, ...clients].map((client) => client.closed()));
  await expect(RespClient.connect({ port })).rejects.toThrow(/ECONNREFUSED/);
  expect(await node.send('SET', 'a', 1)).toBe('OK');
});

test.skipIf(outsideIp === undefined).for([
  { from: '127.0.0.1', announced: '127.0.0.1', source: '', isLocal: true },
  { from: '127.0.0.1', announced: 'localhost', source: '', isLocal: true },
  { from: '127.0.0.1', announced: outsideIp, source: '', isLocal: false },
  { from: '127.0.0.1', announced: '127.0.0.1', source: outsideIp, isLocal: false },
  { from: outsideIp, announced: '127.0.0.1', source: '127.0.0.3', isLocal: false },
])('on the primary, a client is local only where a relayed one is: %j', async (row) => {
  const port = await freePort();
  const [node] = (await startGroup(
    1,
    ...['--failover-port', `${port}`, '--bind', '0.0.0.0', '--cluster-announce-ip', row.announced!],
    ...['--protected-mode', 'no', '--enable-debug-command', 'local'],
  )) as [GroupNode];
  await node.send('CONFIG', 'SET', 'bind-source-addr', row.source!);
  const open = () => RespClient.connect({ host: row.from!, localAddress: row.from!, port });
  const debug = async () => (await (await open()).send('DEBUG', 'SLEEP', 0)) === 'OK';
  await expect.poll(debug).toBe(row.isLocal);
  await node.send('CONFIG', 'SET', 'protected-mode', 'yes');
  if (row.isLocal) expect(await (await open()).send('PING')).toBe('PONG');
  else expect(errorOf(await (await open()).readReply())).toMatch(/^DENIED/);
});

test('a TLS handshake that began without a primary ends on the next one', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { nodes, ports } = await startWith('--failover-tls-port', async () => [
    ...certificates.serverOptions(await freePort()),
    ...['--cluster-node-timeout', '60000'],
  ]);
  const [primary, replica, other] = nodes;
  // Without a majority there is no next primary.
  other.signal('SIGSTOP');
  await primary.kill();
  const connecting = RespClient.connect({ port: ports.get(replica)!, tls: certificates.client() });
  await expect.poll(async () => (await replica.info()).group_port_waiting_clients).toBe('1');
  other.signal('SIGCONT');
  expect(await (await connecting).send('SET', 'a', 1)).toBe('OK');
});

test('a replica stays in sync while its relay is saturated', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [primary, replica] = nodes;
  await primary.send('SET', 'big', 'x'.repeat(1 << 20));
  const readers = await Promise.all(
    Array.from({ length: 50 }, () => RespClient.connect({ port: ports.get(replica)! })),
  );
  let isDone = false;
  const reading = readers.map(async (reader) => {
    while (!isDone) expect(await reader.raw('GET', 'big')).toHaveLength((1 << 20) + 12);
  });
  const writer = await primary.connect();
  for (let i = 1; i <= 30; i++) expect(await writer.send('INCR', 'count')).toBe(i);
  isDone = true;
  await Promise.all(reading);
  const info = await primary.info();
  expect(infoRows(info, 'group_node').map(([, row]) => row.in_sync)).toEqual(['1', '1', '1']);
  expect(info.durable_replica_removals).toBe('0');
});

test('a replica sends its relayed clients away before its final save, and relays again if the save fails', async () => {
  const { nodes, ports } = await startWith('--failover-port', () => ['--dbfilename', 'taken']);
  const [primary, saving, failing] = nodes;
  const through = (node: GroupNode) => RespClient.connect({ port: ports.get(node)! });
  await primary.send('MSET', ...Array.from({ length: 1000 }, (_, i) => [i, i]).flat());

  rmSync(join(failing.directory, 'taken'), { force: true });
  mkdirSync(join(failing.directory, 'taken'));
  expect(errorOf(await failing.send('SHUTDOWN', 'SAVE'))).toMatch(/^ERR Errors trying to SHUTDOWN/);
  await expect.poll(async () => (await through(failing)).send('PING')).toBe('PONG');

  const client = await through(saving);
  expect(await client.send('PING')).toBe('PONG');
  await saving.send('CONFIG', 'SET', 'rdb-key-save-delay', 1_000_000);
  (await saving.connect()).write('SHUTDOWN SAVE\r\n');
  await client.closed();
  await expect(through(saving)).rejects.toThrow(/ECONNREFUSED/);
  expect(saving.log).not.toContain('ready to exit');
});

test.each(['replica', 'primary'])(
  'after the primary has stalled, an attempt through a %s does not undo its retry',
  async (role) => {
    const { nodes, ports } = await startWith('--failover-port');
    const [primary, replica] = nodes;
    const [first, second] = role === 'replica' ? [replica, primary] : [primary, replica];
    const set = async (node: GroupNode, key: number, value: string) => {
      const client = await RespClient.connect({ port: ports.get(node)! });
      client.write(`SET ${key} ${value}\r\n`);
      return client;
    };
    const keys = Array.from({ length: 60 }, (_, i) => i);
    primary.signal('SIGSTOP');
    const attempts = [];
    for (const key of keys) attempts.push(await set(first, key, 'old'));
    await expect
      .poll(async () => (await replica.info()).group_port_relayed_clients)
      .toBe(role === 'replica' ? '60' : '0');
    // The clients' timeout.
    await sleep(200);
    for (const client of attempts) client.close();
    const retry = await set(second, 59, 'new');
    await replica.info();
    primary.signal('SIGCONT');
    expect(await retry.readReply()).toBe('OK');
    // These connections are accepted after the attempts.
    for (const node of [first, second]) await (await set(node, 60, 'last')).readReply();
    expect(await primary.send('MGET', 0, 58, 59)).toEqual(['old', 'old', 'new']);
  },
);

test.each(['SIGSTOP', 'a slow command'])(
  'after %s, a replica drops and counts the requests of a client that has sent until it gave up',
  async (stall) => {
    const { nodes, ports } = await startWith('--failover-port', () => ['--enable-debug-command', 'yes']);
    const [primary, replica] = nodes;
    const [client, slow] = [await RespClient.connect({ port: ports.get(replica)! }), await replica.connect()];
    expect(await client.send('PING')).toBe('PONG');
    replica.signal('SIGSTOP');
    await expect.poll(() => readFileSync(`/proc/${replica.process!.pid}/stat`, 'latin1')).toMatch(/\) T /);
    client.write('SET key old\r\n');
    // The replica learns of both requests together.
    if (stall !== 'SIGSTOP') {
      slow.write('DEBUG SLEEP 1.5\r\n');
      replica.signal('SIGCONT');
    }
    // The client's timeout.
    await sleep(400);
    client.write('SET key older\r\n');
    await sleep(5);
    client.close();
    await client.closed();
    replica.signal('SIGCONT');
    await expect.poll(async () => (await replica.info()).dropped_waiting_clients).toBe('1');
    expect(await primary.send('GET', 'key')).toBeNull();
  },
);

test('a relay passes on the last request of a client that was idle, and closes after it', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [primary, replica] = nodes;
  const socket = connect(ports.get(replica)!, '127.0.0.1');
  socket.write('PING\r\n');
  await once(socket, 'data');
  await sleep(400);
  await once(socket.end('SET key last\r\n').resume(), 'close');
  expect(await primary.send('GET', 'key')).toBe('last');
});

test('a busy primary runs the requests of clients that have closed meanwhile', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [primary, replica] = nodes;
  primary.signal('SIGSTOP');
  const clients = [];
  for (const port of [primary.port, ports.get(primary)!, ports.get(replica)!]) {
    clients.push(await RespClient.connect({ port }));
    clients.at(-1)!.write('INCR n\r\n');
  }
  await sleep(400);
  for (const client of clients) client.close();
  await replica.info();
  primary.signal('SIGCONT');
  await expect.poll(() => primary.send('GET', 'n')).toBe('3');
});

test('the blocking pops that a silent replica has relayed take no elements', async () => {
  let host = 1;
  const { nodes, ports } = await startWith('--failover-port', () => {
    const ip = `127.0.0.${++host}`;
    return [
      '--bind',
      '0.0.0.0',
      '--cluster-announce-ip',
      ip,
      '--bind-source-addr',
      ip,
      '--cluster-node-timeout',
      '1000',
    ];
  });
  const [primary, lost, healthy] = nodes;
  const workers = [];
  for (const node of [lost, healthy]) {
    workers.push(await RespClient.connect({ port: ports.get(node)! }));
    const worker = workers.at(-1)!;
    onTestFinished(() => worker.close());
    worker.write('BLPOP jobs 0\r\n');
  }
  const blocked = async () => (await primary.info()).blocked_clients;
  await expect.poll(blocked).toBe('2');
  lost.signal('SIGSTOP');
  await expect.poll(blocked).toBe('1');
  await primary.send('RPUSH', 'jobs', 'a', 'b');
  expect(await workers[1]!.readReply()).toEqual(['jobs', 'a']);
  expect(await primary.send('LRANGE', 'jobs', 0, -1)).toEqual(['b']);
});

test('a burst of relayed clients cannot take the spare descriptors', async () => {
  const { nodes, ports } = await startWith('--failover-port', () => [
    '--max-new-connections-per-cycle',
    '1000',
  ]);
  const [, replica] = nodes;
  const { pid } = replica.process!;
  const inUse = () => readdirSync(`/proc/${pid}/fd`).length;
  const limit = inUse() + 164;
  execFileSync('prlimit', ['--pid', `${pid}`, `--nofile=${limit}`]);
  replica.signal('SIGSTOP');
  const clients = [];
  for (let i = 0; i < 120; i++) {
    const client = await RespClient.connect({ port: ports.get(replica)! });
    onTestFinished(() => client.close());
    client.write('PING\r\n');
    clients.push(client);
  }
  replica.signal('SIGCONT');
  const replies = await Promise.all(clients.map((client) => client.readReply()));
  expect(replies.filter((reply) => reply === 'PONG').length).toBeGreaterThan(40);
  expect(limit - inUse()).toBeGreaterThan(50);
});

test('relays that fill the gaps between other descriptors leave the spare ones', async () => {
  const { nodes, ports } = await startWith('--failover-port');
  const [, replica] = nodes;
  const { pid } = replica.process!;
  const inUse = () => readdirSync(`/proc/${pid}/fd`).length;
  const direct = [];
  for (let i = 0; i < 40; i++) direct.push(await replica.connect());
  await Promise.all(direct.map((client) => client.send('PING')));
  const limit = inUse() + 64;
  execFileSync('prlimit', ['--pid', `${pid}`, `--nofile=${limit}`]);
  for (const leaving of direct) {
    await leaving.send('QUIT');
    await leaving.closed();
    const client = await RespClient.connect({ port: ports.get(replica)! });
    onTestFinished(() => client.close());
    await client.send('PING');
  }
  expect(limit - inUse()).toBeGreaterThan(50);
});

test('timeout spares a relayed subscriber that pauses', async () => {
  const { nodes, ports } = await startWith('--failover-port', () => ['--timeout', '1']);
  const [primary, replica] = nodes;
  const socket = connect(ports.get(replica)!, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  socket.write('SUBSCRIBE c\r\n');
  await once(socket, 'data');
  socket.pause();
  await primary.send('PUBLISH', 'c', 'x'.repeat(6 << 20));
  await sleep(3000);
  let received = 0;
  socket.on('data', (bytes) => {
    received += bytes.length;
  });
  socket.resume();
  await expect.poll(() => received).toBeGreaterThan(6 << 20);
});

test('timeout closes a relayed client that does not read', async () => {
  const { nodes, ports } = await startWith('--failover-port', () => ['--timeout', '1']);
  const [primary, replica] = nodes;
  await primary.send('SET', 'big', 'x'.repeat(1 << 20));
  const socket = connect(ports.get(replica)!, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write('GET big\r\n'.repeat(50));
  const relayed = async () => (await replica.info()).group_port_relayed_clients;
  await expect.poll(relayed).toBe('1');
  await expect.poll(relayed).toBe('0');
});

test("the test kit's dropConnections() closes relayed clients too", async () => {
  const port = await freePort();
  const group = await createGroup({ 'failover-port': port });
  onTestFinished(() => group.close());
  if (group.servers[0] === (await group.primary())) await group.faults.failover(1);
  const client = await RespClient.connect({ port });
  expect(await client.send('SET', 'a', 1)).toBe('OK');
  expect(await group.servers[0]!.call('INFO', 'group')).toContain('group_port_relayed_clients:1');
  await group.faults.dropConnections(0);
  await client.closed();
});
