/** The ports of whole databases in a group. */
import { createGroup } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { Certificates } from '../../support/certificates.js';
import { connectTo, say, WHOLE } from '../../support/database-ports.js';
import { type GroupNode, groupNodes, groupOptions, settled } from '../../support/group.js';
import { freePort } from '../../support/kvasir.js';

/** Database 7 has a port on every node. Returns the primary first. */
async function start(options: (node: GroupNode) => Promise<string[]> | string[] = () => []) {
  const all = await groupNodes(3);
  const ports = new Map<GroupNode, number>();
  for (const node of all) ports.set(node, await freePort());
  const startNode = async (node: GroupNode) =>
    node.start(
      groupOptions(all, ...WHOLE, '--database-ports', `7 ${ports.get(node)}`, ...(await options(node))),
    );
  await Promise.all(all.map(startNode));
  const nodes = (await settled(all)) as [GroupNode, GroupNode, GroupNode];
  return { nodes, through: (node: GroupNode) => connectTo(ports.get(node)!) };
}

test.each([[[]], [['--io-threads', '2', '--io-threads-always-active', 'yes']]])(
  'every node leads to the primary, and a switchover closes its clients without an error %j',
  async (options) => {
    const { nodes, through } = await start(() => options);
    const [primary, replica] = nodes;
    const clients = [];
    for (const node of nodes) {
      const [idle, subscriber, blocked] = [await through(node), await through(node), await through(node)];
      expect(await say(idle, 'CLIENT CAPA redirect', 'SELECT 0', 'INCR n', 'SENTINEL MASTERS')).toEqual([
        ...['OK', 'OK', nodes.indexOf(node) + 1],
        expect.stringContaining('not allowed on the port'),
      ]);
      await subscriber.send('SUBSCRIBE', '+switch-master');
      blocked.write('BLPOP nothing 0\r\n');
      clients.push(idle, subscriber, blocked, await through(node));
    }
    const info = parseInfo(`${await clients[0]!.send('INFO')}`);
    expect([info.role, info.connected_slaves, info.group_state]).toEqual(['master', '0', undefined]);
    await expect.poll(async () => (await primary.info()).blocked_clients).toBe('3');
    const follower = await replica.connect();
    await say(follower, 'SELECT 7', 'SUBSCRIBE +switch-master');

    expect(await primary.send('FAILOVER', 'TO', '127.0.0.1', replica.port)).toBe('OK');
    for (const client of clients.filter((_, i) => i % 4 !== 3)) await client.closed();
    expect(clients.filter((_, i) => i % 4 === 2).map((blocked) => blocked.pendingReplies)).toEqual([0, 0, 0]);
    expect(await follower.readReply()).toEqual(['message', '+switch-master', expect.any(String)]);
    for (const node of nodes) await (await through(node)).send('INCR', 'n');
    expect(await say(await replica.connect(), 'DBSIZE', 'SELECT 7', 'GET n')).toEqual([0, 'OK', '6']);
  },
);

test('switchovers under load neither lose a reply nor run an unanswered request', async () => {
  const { nodes, through } = await start();
  let [acknowledged, isDone] = [0, false];
  const count = async (node: GroupNode) => {
    while (!isDone) {
      const client = await through(node);
      while (!isDone) {
        const reply = await client.send('INCR', 'n').catch(() => null);
        if (reply === null) break;
        expect(reply).toBeTypeOf('number');
        acknowledged++;
      }
    }
  };
  const counters = Promise.all(nodes.map(count));
  for (let round = 0; round < 4; round++) {
    const [primary, replica] = await settled(nodes);
    await primary!.send('FAILOVER', 'TO', '127.0.0.1', replica!.port);
    await expect.poll(async () => (await replica!.info()).role).toBe('master');
    const before = acknowledged;
    await expect.poll(() => acknowledged).toBeGreaterThan(before + 10);
  }
  isDone = true;
  await counters;
  expect(await (await through(nodes[0])).send('GET', 'n')).toBe(`${acknowledged}`);
});

test('a client that connects after a crash of the primary waits for the next one', async () => {
  const { nodes, through } = await start(() => ['--cluster-node-timeout', '60000']);
  const [primary, replica] = nodes;
  const earlier = await through(replica);
  await earlier.send('INCR', 'n');
  await primary.kill();
  await earlier.closed();
  expect(await (await through(replica)).send('INCR', 'n')).toBe(2);
});

test("TLS passes through a relay, with the client's certificate", async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  certificates.issue('t7');
  const tlsPorts: number[] = [];
  const { nodes } = await start(async () => {
    const port = await freePort();
    tlsPorts.push(port);
    return [
      ...certificates.serverOptions(await freePort()),
      '--database-tls-ports',
      `7 ${port}`,
      '--tls-auth-clients-user',
      'CN',
    ];
  });
  await say(await nodes[0].connect(), 'ACL SETUSER t7 on db=7 ~* +@all');
  for (const [i, port] of tlsPorts.entries())
    expect(
      await say(await connectTo(port, { tls: certificates.client('t7') }), 'ACL WHOAMI', 'INCR n'),
    ).toEqual(['t7', i + 1]);
  const direct = await connectTo(
    Number((await say(await nodes[0].connect(), 'CONFIG GET tls-port')).flat()[1]),
    { tls: certificates.client() },
  );
  expect(await say(direct, 'DBSIZE')).toEqual([0]);
});

test.each([
  ['no whole database', '-1', 'Protocol error'],
  ['other whole databases', '8', 'Database 7 is not whole on its owner'],
])('a primary with %s runs no relayed request', async (_, firstWhole, error) => {
  const { nodes, through } = await start();
  const [primary, replica, other] = nodes;
  await replica.kill('SIGTERM');
  await replica.start([...replica.options, '--database-ports', '', '--first-whole-database', firstWhole]);
  await settled(nodes);
  await primary.send('SET', 'kept', 1);
  await primary.send('FAILOVER', 'TO', '127.0.0.1', replica.port);
  await expect.poll(async () => (await settled(nodes))[0]).toBe(replica);
  const client = await through(other);
  expect(await say(client, 'FLUSHDB')).toEqual([expect.stringContaining(error)]);
  await client.closed();
  expect(await replica.send('GET', 'kept')).toBe('1');
});

test('a replica that stops passes on the last replies, and one that leaves serves its own copy', async () => {
  const { nodes, through } = await start();
  const [primary, stopping, leaving] = nodes;
  const client = await through(stopping);
  await client.send('SET', 'job', 'x'.repeat(8 << 20));
  client.socket.pause();
  const taken = client.send('GETDEL', 'job');
  await expect.poll(async () => (await primary.info()).db7).toBeUndefined();
  const stopped = stopping.kill('SIGTERM');
  await expect.poll(() => stopping.log).toContain('requested shutdown');
  client.socket.resume();
  expect(await taken).toHaveLength(8 << 20);
  await stopped;

  await stopping.start();
  await settled(nodes);
  await (await through(leaving)).send('SET', 'a', 1);
  expect(await leaving.send('GROUP', 'LEAVE')).toBe('OK');
  await expect.poll(async () => `${await say(await through(leaving), 'ROLE')}`).toMatch(/^slave/);
  expect(await say(await through(leaving), 'GET a')).toEqual(['1']);
});

test('a witness that leaves closes the ports, because it has none of the data', async () => {
  let count = 0;
  const { nodes, through } = await start(() => (++count === 3 ? ['--failover-witness', 'yes'] : []));
  const witness = nodes.find(({ options }) => options.includes('--failover-witness'))!;
  const client = await through(witness);
  expect(await client.send('SET', 'a', 1)).toBe('OK');
  expect(await witness.send('GROUP', 'LEAVE')).toBe('OK');
  await client.closed();
  await expect(through(witness)).rejects.toThrow('ECONNREFUSED');
  expect(await witness.send('CONFIG', 'GET', 'database-ports')).toEqual(['database-ports', '']);
});

test('createGroup() gives the ports to its first node, which keeps them through a crash', async () => {
  await using group = await createGroup({ 'first-whole-database': 1, 'database-ports': '7 0' });
  const url = group.databaseUrl(7);
  const increment = async () => (await connectTo(Number(new URL(url).port))).send('INCR', 'n');
  expect(await increment()).toBe(1);
  expect(() => group.servers[1]!.databaseUrl(7)).toThrow('has no port');
  await group.call('SELECT', 7);
  await group.faults.crash(group.servers[0]!);
  expect(await group.call('GET', 'n')).toBe('1');
  await group.faults.restart(group.servers[0]!);
  expect([group.databaseUrl(7), await increment()]).toEqual([url, 2]);
});
