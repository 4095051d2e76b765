/** Promotions, demotions and reloads leave a primary and its replicas with the same data. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';
import type { RespArgument } from '../../support/resp-client.js';

const OPTIONS = [
  ...['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'],
  ...['--repl-ping-replica-period', '1000', '--loading-process-events-interval-bytes', '1024'],
];
const DUAL = ['--dual-channel-replication-enabled', 'yes'];

async function start(...options: string[]) {
  const server = await startKvasir([...OPTIONS, ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

type Node = Awaited<ReturnType<typeof start>>;

const replicaOf = (primary: Node): RespArgument[] => ['REPLICAOF', '127.0.0.1', primary.server.port];
const beginFollowing = (replica: Node, primary: Node) => replica.client.pipeline([replicaOf(primary)]);
const promote = ({ client }: Node) => client.send('REPLICAOF', 'NO', 'ONE');
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

const reaches = ({ client }: Node, name: string, wanted: string) =>
  until(
    name,
    () => infoField(client, name),
    (value) => value === wanted,
  );

async function follow(replica: Node, primary: Node): Promise<void> {
  await beginFollowing(replica, primary);
  await linked(replica.client);
}

test.each([
  { name: 'a write before it', before: [['SET', 'x', '1']], after: [], fullSyncs: '1' },
  { name: 'a write after it', before: [], after: [['SET', 'x', '1']], fullSyncs: '1' },
  { name: 'no write', before: [], after: [['CLIENT', 'KILL', 'TYPE', 'pubsub']], fullSyncs: '0' },
])('REPLICAOF in a transaction with $name', async ({ before, after, fullSyncs }) => {
  const [a, b] = await Promise.all([start(), start()]);
  await follow(b, a);
  await a.client.send('SET', 'k', 'v');
  await same(a.client, b.client);
  await promote(b);
  await a.client.pipeline([['MULTI'], ...before, replicaOf(b), ...after, ['EXEC']]);
  await linked(a.client);
  expect(await a.client.send('GET', 'x')).toBeNull();
  expect(await infoField(b.client, 'sync_full')).toBe(fullSyncs);
  expect(await a.client.send('SET', 'y', '1')).toMatchObject({ message: expect.stringMatching(/^READONLY/) });
});

test('repl-backlog-ttl counts from the promotion', async () => {
  const [a, b] = await Promise.all([start(), start('--repl-backlog-ttl', '5')]);
  await follow(b, a);
  await sleep(5000);
  await promote(b);
  await sleep(1500);
  expect(await infoField(b.client, 'repl_backlog_active')).toBe('1');
});

test('REPLICAOF is refused during FAILOVER', async () => {
  const [a, b] = await Promise.all([start(), start()]);
  await follow(b, a);
  await b.client.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  await a.client.send('SET', 'k', 'v');
  await a.client.send('FAILOVER');
  expect(await promote(a)).toMatchObject({ message: 'ERR REPLICAOF not allowed while failing over.' });
  await b.client.send('CLIENT', 'UNPAUSE');
  await reaches(b, 'role', 'master');
});

test('WAIT during CLUSTER FAILOVER leaves the offset alone', async () => {
  const [primary, replica] = await startCluster(1, 1, ['--cluster-node-timeout', '60000']);
  onTestFinished(async () => void (await Promise.all([primary!.server.kill(), replica!.server.kill()])));
  await linked(replica!.client);
  await replica!.client.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  await primary!.client.send('SET', 'k', 'v');
  await replica!.client.send('CLUSTER', 'FAILOVER');
  await replica!.server.logged(/Received replication offset for paused primary/);
  const offset = await infoField(primary!.client, 'master_repl_offset');
  await primary!.client.send('WAIT', 1, 50);
  expect(await infoField(primary!.client, 'master_repl_offset')).toBe(offset);
});

async function divergedPair(): Promise<[Node, Node, Node]> {
  const [a, b, c] = await Promise.all([start(), start('--replica-read-only', 'no', ...DUAL), start(...DUAL)]);
  await follow(b, a);
  await b.client.send('SET', 'list', 'a string');
  await a.client.send('RPUSH', 'list', 'a');
  await reaches(b, 'replica_failed_commands', '1');
  return [a, b, c];
}

test('no replica continues from a diverged replica that was promoted', async () => {
  const [a, b, c] = await divergedPair();
  await follow(c, a);
  await promote(b);
  await follow(c, b);
  expect(await c.client.send('TYPE', 'list')).toBe('string');
});

test('a copy of a diverged replica does not continue from the primary', async () => {
  const [a, b, c] = await divergedPair();
  await follow(c, b);
  await follow(c, a);
  expect(await c.client.send('TYPE', 'list')).toBe('list');
});

test('a dual-channel replica keeps a complete RDB when its primary dies during the load', async () => {
  const [a, b] = await Promise.all([start(...DUAL), start(...DUAL, '--key-load-delay', '4000')]);
  await a.client.send('DEBUG', 'POPULATE', 500);
  await beginFollowing(b, a);
  await reaches(b, 'loading', '1');
  await a.server.kill();
  await reaches(b, 'loading', '0');
  expect(await b.client.send('DBSIZE')).toBe(500);
});

test('WAIT does not count a replica that is still loading', async () => {
  const [a, b] = await Promise.all([start(), start('--key-load-delay', '4000')]);
  await a.client.send('DEBUG', 'POPULATE', 500);
  await a.client.send('SET', 'k', 'v');
  await beginFollowing(b, a);
  expect(await a.client.send('WAIT', 1, 0)).toBe(1);
  expect(await b.client.send('GET', 'k')).toBe('v');
});

test('a replica applies the writes that arrive during DEBUG RELOAD', async () => {
  const [a, b] = await Promise.all([start(), start()]);
  await a.client.send('DEBUG', 'POPULATE', 500);
  await follow(b, a);
  await b.client.send('CONFIG', 'SET', 'key-load-delay', 3000);
  const reloaded = b.client.send('DEBUG', 'RELOAD');
  await b.server.logged(/DB saved on disk/);
  await a.client.send('SET', 'k', 'v');
  await reloaded;
  await same(a.client, b.client);
});

test('a full sync does not start during DEBUG RELOAD', async () => {
  const [a, b] = await Promise.all([start('--repl-diskless-sync-delay', '1'), start()]);
  await a.client.send('DEBUG', 'POPULATE', 500);
  await a.client.send('CONFIG', 'SET', 'key-load-delay', 6000);
  await beginFollowing(b, a);
  await reaches(a, 'connected_slaves', '1');
  await a.client.send('DEBUG', 'RELOAD');
  await linked(b.client);
  expect(await b.client.send('DBSIZE')).toBe(500);
});
