/** Clients of a durable primary at `durable-replication-buffer-limit`, and at the limit of open files. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { DURABLE, shard, shows, start } from '../../support/durable-shard.js';
import { ENDINGS } from '../../support/endings.js';
import { freePort } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';

const LIMIT = ['--durable-replication-buffer-limit', '64kb'];

test('does not take a writer that the buffer limit holds back for idle', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT);
  const writer = await server.connect();
  stall();
  writer.socket.write(
    `CLIENT REPLY OFF\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n${'x'.repeat(100_000)}\r\n`,
  );
  await expect.poll(() => infoField(admin, 'db0')).toMatch(/^keys=1,/);
  writer.socket.write('INCR n\r\n');
  await admin.send('CONFIG', 'SET', 'timeout', 1);
  await admin.closed();
  resume();
  await expect.poll(async () => (await server.connect()).send('GET', 'n')).toBe('1');
});

test('stops reading from a writer at the buffer limit', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT);
  const writer = await server.connect();
  stall();
  const written = writer.pipeline(Array.from({ length: 2000 }, (_, i) => ['SET', `k${i}`, 'x'.repeat(1000)]));
  const keys = async () => Number(/keys=(\d+)/.exec((await infoField(admin, 'db0')) ?? '')?.[1]);
  await expect.poll(keys).toBeGreaterThan(60);
  for (let i = 0; i < 100; i++) await admin.send('PING');
  expect(await keys()).toBeLessThan(200);
  resume();
  expect(new Set(await written)).toEqual(new Set(['OK']));
});

test.each([
  ['one thread', []],
  ['I/O threads', ['--io-threads', '2', '--io-threads-always-active', 'yes']],
])('keeps the order of a writer that reconnects at the buffer limit, with %s', async (_, options) => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT, ...options);
  const first = await server.connect();
  await first.send('RPUSH', 'jobs', 'job');
  stall();
  first.send('SET', 'large', 'x'.repeat(100_000)).catch(() => {});
  await shows(admin, 'durable_held_clients', 1);
  await once(first.socket.end('LPOP jobs\r\nRPUSH order old\r\n'), 'finish');
  const second = await server.connect();
  const written = second.send('RPUSH', 'order', 'new');
  await expect
    .poll(() => admin.send('INFO', 'everything'))
    .toMatch(/^(blocked_clients:1|durable_held_clients:2)/m);
  resume();
  await written;
  await first.closed();
  expect(await second.send('LRANGE', 'order', 0, -1)).toEqual(['old', 'new']);
  expect(await second.send('LLEN', 'jobs')).toBe(1);
});

test.each(['ON', 'OFF'])(
  'holds up no writer behind a connection that ends at the buffer limit, with CLIENT REPLY %s',
  async (mode) => {
    const limits = [...LIMIT, '--min-replicas-to-write', '1'];
    const { server, admin, stall } = await shard(1, ...limits);
    const [first, second] = [await server.connect(), await server.connect()];
    stall();
    first.socket.write(
      `CLIENT REPLY ${mode}\r\nSET a ${'x'.repeat(40_000)}\r\nSET b ${'x'.repeat(40_000)}\r\n`,
    );
    await expect.poll(() => infoField(admin, 'db0')).toMatch(/^keys=2,/);
    await once(first.socket.end('INCR n\r\n'), 'finish');
    second.write('SET later 1\r\n');
    await expect.poll(() => infoField(admin, 'db0')).toMatch(/^keys=4,/);
    await admin.send('CONFIG', 'SET', 'cluster-node-timeout', 500);
    await second.closed();
  },
);

test('loses no write of more than a thousand connections that end at the buffer limit', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT);
  stall();
  const written = (await server.connect()).send('SET', 'large', 'x'.repeat(100_000));
  await shows(admin, 'durable_held_clients', 1);
  const count = 1100;
  for (let i = 0; i < count; i++) {
    const { socket } = await server.connect();
    socket.write('CLIENT REPLY OFF\r\nINCR n\r\n');
    await admin.send('PING');
    await once(socket.end('INCR n\r\n'), 'finish');
    socket.destroy();
  }
  resume();
  await written;
  expect(await infoField(admin, 'dropped_waiting_clients')).toBe('0');
  await expect.poll(() => admin.send('GET', 'n')).toBe(`${2 * count}`);
});

test('runs a delayed write before its retry, however the connection ends', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const [tlsPort, path] = [await freePort(), certificates.path('socket')];
  const listeners = [...certificates.serverOptions(tlsPort), '--unixsocket', path];
  const { server, admin, stall, resume } = await shard(1, ...LIMIT, ...listeners);
  const second = await server.connect();
  for (const { name, connect } of ENDINGS) {
    const first = await connect({ port: server.port, path, tlsPort, tls: certificates.client() });
    stall();
    first.client.send('SET', 'large', 'x'.repeat(100_000)).catch(() => {});
    await shows(admin, 'durable_held_clients', 1);
    first.client.send('RPUSH', name, 'old').catch(() => {});
    await admin.send('PING');
    await first.end();
    await admin.send('PING');
    const written = second.send('RPUSH', name, 'new');
    await admin.send('PING');
    resume();
    await written;
    expect(await second.send('LRANGE', name, 0, -1), name).toEqual(['old', 'new']);
    first.destroy();
  }
});

test('does not answer BUSY to the delayed writes of a connection that ends during a script', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT, '--busy-reply-threshold', '10');
  const [writer, script] = [await server.connect(), await server.connect()];
  stall();
  writer.send('SET', 'large', 'x'.repeat(100_000)).catch(() => {});
  await shows(admin, 'durable_held_clients', 1);
  writer.write('INCR n\r\n'.repeat(100));
  await admin.send('PING');
  const killed = script.send('EVAL', 'while true do end', 0);
  await expect.poll(() => admin.send('PING')).toBeInstanceOf(RespError);
  await once(writer.socket.end(), 'finish');
  await admin.send('PING');
  await admin.send('SCRIPT', 'KILL');
  resume();
  await killed;
  await writer.closed();
  expect(await admin.send('GET', 'n')).toBe('100');
});

test('refuses the reads of ended connections while others fill the limit, and loses no reply', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT);
  const value = 'x'.repeat(100_000);
  await admin.send('SET', 'value', value);
  await admin.send('RPUSH', 'jobs', 'job');
  stall();
  const endAtLimit = async (heldClients: number) => {
    const client = await server.connect();
    const requests = [
      ['INCR', 'n'],
      ['GET', 'value'],
    ];
    const before = client.pipeline(requests);
    await shows(admin, 'durable_held_clients', heldClients);
    const after = client.pipeline(requests);
    await once(client.socket.end(), 'finish');
    await expect.poll(() => admin.send('INFO', 'commandstats')).toContain(`incr:calls=${2 * heldClients},`);
    return [before, after];
  };
  const replies = [...(await endAtLimit(1)), ...(await endAtLimit(2))];
  replies.push((await server.connect()).pipeline([['LPOP', 'jobs'], ['QUIT']]));
  await shows(admin, 'durable_held_clients', 3);
  resume();
  expect(await Promise.all(replies)).toEqual([
    [1, value],
    [2, value],
    [3, value],
    [4, expect.any(RespError)],
    ['job', 'OK'],
  ]);
});

test('does not let an ended connection delete what it was refused to read', async () => {
  const { server, admin, stall, resume } = await shard(1, ...LIMIT);
  const [other, client] = [await server.connect(), await server.connect()];
  await admin.send('SET', 'value', 'x'.repeat(100_000));
  await admin.send('RPUSH', 'jobs', 'job');
  stall();
  const held = [other.send('GETDEL', 'value'), client.send('INCR', 'n')];
  await shows(admin, 'durable_held_clients', 2);
  const replies = client.pipeline([
    ['LRANGE', 'jobs', 0, -1],
    ['DEL', 'jobs'],
  ]);
  client.socket.end();
  await expect.poll(() => admin.send('INFO', 'commandstats')).toContain('cmdstat_del:');
  resume();
  await Promise.all(held);
  expect(await replies).toEqual([expect.any(RespError), expect.any(RespError)]);
  expect(await admin.send('LLEN', 'jobs')).toBe(1);
});

test('admits a replica when clients have taken the file descriptors below maxclients', async () => {
  const { server, admin } = await start(...DURABLE);
  execFileSync('prlimit', [`--pid=${server.pid}`, '--nofile=128']);
  while ((await (await server.connect()).send('PING').catch(() => null)) === 'PONG');
  for (let i = 0; i < 10; i++) await server.connect();
  await admin.send('PING');
  expect(await (await server.connect()).send('REPLCONF', 'listening-port', 1)).toBe('OK');
  await start(...DURABLE, '--replicaof', '127.0.0.1', `${server.port}`);
  await shows(admin, 'durable_in_sync_replicas', 1);
});
