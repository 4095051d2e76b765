/** The ports of whole databases in a cluster. With two shards, database 2 begins on the first and database 1 on the second. */
import { createCluster as createEmbeddedCluster } from 'kvasir';
import { expect, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { type Member, up } from '../../support/cluster.js';
import { connectTo, say } from '../../support/database-ports.js';
import { freePort } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { addressOf, startNode, tool } from '../../support/tool-cluster.js';
import { inDatabase, moveDatabase, wholeOptions } from '../../support/whole-databases.js';

/** Databases 1 and 2 have a port on every node. Returns the primaries first. */
async function start(shards: number, replicas: number, ...options: string[]) {
  const ports = new Map<Member, Record<1 | 2, number>>();
  const nodes: Member[] = [];
  for (let i = 0; i < shards * (1 + replicas); i++) {
    const own = { 1: await freePort(), 2: await freePort() };
    const node = await startNode(
      ...[...wholeOptions(), '--cluster-node-timeout', '15000'],
      ...['--database-ports', `1 ${own[1]} 2 ${own[2]}`, ...options],
    );
    nodes.push(node);
    ports.set(node, own);
  }
  const through = (node: Member, db: 1 | 2) => connectTo(ports.get(node)![db]);
  const create = async () => {
    await tool(0, 'create', ...nodes.map(addressOf), '--replicas', replicas, '--yes');
    await up(nodes);
  };
  return { nodes: nodes as [Member, Member, ...Member[]], through, create };
}

test('a client waits for the cluster, and then sees a standalone server through any node', async () => {
  const { nodes, through, create } = await start(2, 0, '--cluster-node-timeout', '600000');
  const early = (await through(nodes[0], 1)).send('SET', 'early', 1);
  await create();
  expect(await early).toBe('OK');
  for (const node of nodes) {
    const client = await through(node, 1);
    expect(await say(client, 'MSET a 1 b 2', 'SELECT 0', 'MGET a b early', 'DBSIZE')).toEqual([
      'OK',
      'OK',
      ['1', '2', '1'],
      3,
    ]);
    for (const command of ['CLUSTER SLOTS', 'CLUSTER INFO', 'CLUSTER KEYSLOT a', 'ASKING', 'CLUSTERSCAN 0'])
      expect(await say(client, command)).toEqual(['-ERR This instance has cluster support disabled']);
    const text = `${await client.send('INFO', 'all')}`;
    expect(parseInfo(text)).toMatchObject({
      server_mode: 'standalone',
      cluster_enabled: '0',
      role: 'master',
    });
    expect(text).not.toMatch(/^cluster_(state|databases):/m);
    expect(`${await client.send('HELLO')}`).toContain('mode,standalone');
  }

  const [subscriber, stranger] = [await through(nodes[0], 1), await nodes[0].server.connect()];
  for (const client of [subscriber, stranger]) await client.send('PSUBSCRIBE', '*');
  expect(await (await through(nodes[1], 1)).send('PUBLISH', 'news', 'private')).toBe(1);
  await nodes[1].client.send('PUBLISH', 'news', 'shared');
  expect([await subscriber.readReply(), await stranger.readReply()]).toEqual([
    ['pmessage', '*', 'news', 'private'],
    ['pmessage', '*', 'news', 'shared'],
  ]);
  expect(await subscriber.send('PING')).toEqual(['pong', '']);
});

test('a move closes the clients of that database without an error, and no others', async () => {
  const { nodes, through, create } = await start(2, 0);
  await create();
  const [source, target] = nodes;
  const [closed, kept]: [RespClient[], RespClient[]] = [[await inDatabase(source, 2)], []];
  await closed[0]!.send('SUBSCRIBE', 'news');
  for (const node of nodes) {
    const [idle, subscriber, blocked] = [
      await through(node, 2),
      await through(node, 2),
      await through(node, 2),
    ];
    await idle.send('PING');
    await subscriber.send('SSUBSCRIBE', 'news');
    blocked.write('BLPOP queue 0\r\nINCR never\r\n');
    closed.push(idle, subscriber, blocked);
    kept.push(await through(node, 1));
  }
  await expect.poll(() => infoField(source.client, 'blocked_clients')).toBe('2');
  await moveDatabase(2, source, target);
  for (const client of closed) {
    await client.closed();
    expect(client.pendingReplies).toBe(0);
  }
  for (const client of kept) expect(await client.send('PING')).toBe('PONG');
  for (const node of nodes) expect(await say(await through(node, 2), 'GET never')).toEqual([null]);
});

test.each([[[]], [['--io-threads', '2', '--io-threads-always-active', 'yes']]])(
  'moves and switchovers under load neither lose a reply nor run an unanswered request %j',
  async (options) => {
    const { nodes, through, create } = await start(2, 1, ...options);
    await create();
    let [acknowledged, isDone] = [0, false];
    const count = async (node: Member) => {
      while (!isDone) {
        const client = await through(node, 2);
        while (!isDone) {
          const reply = await client
            .send('EVAL', 'server.call("SET", "b", 1) return server.call("INCR", "a")', 0)
            .catch(() => null);
          if (reply === null) break;
          expect(reply).toBeTypeOf('number');
          acknowledged++;
        }
      }
    };
    const counters = Promise.all(nodes.map(count));
    const progress = async () => {
      const before = acknowledged;
      await Promise.race([counters, expect.poll(() => acknowledged).toBeGreaterThan(before + 10)]);
    };
    for (const target of [nodes[1], nodes[0], nodes[1]]) {
      await progress();
      await tool(0, 'move-database', addressOf(nodes[0]), '--db', 2, '--to', target.id);
    }
    for (const replica of nodes.slice(2)) {
      await progress();
      expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
      await expect.poll(() => infoField(replica.client, 'role')).toBe('master');
    }
    await progress();
    isDone = true;
    await counters;
    expect(await (await through(nodes[0], 2)).send('GET', 'a')).toBe(`${acknowledged}`);
  },
);

test("a crash of the owner leads to its replica, and another shard's loss changes nothing", async () => {
  const { nodes, through, create } = await start(3, 1);
  await create();
  // Slot 8192 of database 1 is on the second of three shards.
  const [relay, owner, other] = nodes;
  const client = await through(relay, 1);
  await client.send('INCR', 'n');
  await other!.server.kill();
  expect(await client.send('INCR', 'n')).toBe(2);
  await up(nodes.filter((node) => node !== other));
  await owner.server.kill();
  await client.closed();
  expect(await (await through(relay, 1)).send('INCR', 'n')).toBe(3);
});

test('a client that has waited in vain is closed without an error reply, which would stop a worker', async () => {
  const { nodes, through } = await start(2, 0, '--cluster-node-timeout', '500');
  const client = await through(nodes[0], 1);
  client.write('HELLO 3\r\n');
  await client.closed();
  expect(client.pendingReplies).toBe(0);
  await nodes[0].server.logged(/Closing the waiting clients of database 1, because it has no owner/);
});

test('a node that stops passes on the last replies of its relays', async () => {
  const { nodes, through, create } = await start(2, 0);
  await create();
  const [relay, owner] = nodes;
  const client = await through(relay, 1);
  await client.send('SET', 'job', 'x'.repeat(8 << 20));
  client.socket.pause();
  const taken = client.send('GETDEL', 'job');
  await expect.poll(() => owner.client.send('INFO', 'keyspace')).not.toContain('db1:');
  const stopped = relay.server.stop();
  await relay.server.logged(/requested shutdown/);
  client.socket.resume();
  expect(await taken).toHaveLength(8 << 20);
  await stopped;
});

test('createCluster() gives the ports to its first node', async () => {
  await using cluster = await createEmbeddedCluster({
    'cluster-databases': 4,
    'first-whole-database': 1,
    'database-ports': '1-3 0',
  });
  for (const db of [1, 2, 3]) {
    const client = await connectTo(Number(new URL(cluster.databaseUrl(db)).port));
    expect(await say(client, 'MSET a 1 b 2', 'DBSIZE')).toEqual(['OK', 2]);
  }
  await expect(createEmbeddedCluster({ 'database-tls-ports': '1 0' })).rejects.toThrow('chooses addresses');
});
