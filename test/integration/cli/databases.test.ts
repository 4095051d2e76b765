/** How the tools show the figures of each database, and deal with its limit. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createGroup } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { activityBetween, readActivity } from '../../../src/transfer/server/activity.js';
import { Deployment } from '../../../src/transfer/server/deployment.js';
import { backedUp, startServer, TestStore } from '../../support/backup.js';
import { memberOptions } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { run, runImport, startServer as startKind, startTool } from '../../support/moving.js';
import { addressOf, createCluster, route, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { findValkeyServer } from '../../support/valkey.js';

const CLUSTER = ['--cluster-databases', '4', '--maxmemory', '100mb'];
const CACHE = ['--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru', '--database-maxmemory', '* 1mb'];
const sets = (count: number, bytes: number, prefix = 'k') =>
  Array.from({ length: count }, (_, i) => ['SET', `${prefix}${i}`, 'x'.repeat(bytes)]);

async function databases(...args: string[]): Promise<string> {
  const { code, output } = await startTool(['databases', ...args]).ended;
  expect(code, output).toBe(0);
  return output;
}

test('kvasir databases sums over the primaries, and fails without one', async () => {
  const nodes = await createCluster(2, 1, ...CLUSTER, '--database-maxmemory', '3 1mb');
  const primaries = nodes.slice(0, 2);
  await route(primaries, [...sets(20, 10), ['GET', 'k0'], ['GET', 'k1'], ['GET', 'missing']], 1);
  await route(primaries, sets(5, 100_000, '{tag}'), 3);
  const seed = addressOf(nodes[3]!);
  const rows = JSON.parse(await databases(`redis://${seed}/1`, '--json', '--sort', 'Size'));
  expect(rows.slice(0, 2)).toMatchObject([
    { db: 3, keys: 5, limit: 1 << 20, fullness: expect.closeTo(0.48, 1) },
    { db: 1, keys: 20, limit: null, fullness: null, hits: 2, misses: 1, evictions: 0, refusals: 0 },
  ]);
  const [table, note] = (await databases(seed)).split(/(?<=\n)\n/);
  expect(note).toContain('"limit" holds for each node');
  expect(table!.split('\n').map((line) => line.trim().split(/ +/))).toMatchObject([
    ['db', 'keys', 'size', 'limit', 'full', 'commands', 'cpu', 'hits', 'misses', 'evictions', 'refusals'],
    { 0: '0', 1: '0' },
    { 0: '1', 1: '20', 3: '-', 4: '-', 7: '2', 8: '1' },
    { 0: '3', 1: '5', 3: '1.00M', 4: expect.stringMatching(/^4\d%$/) },
    [''],
  ]);
  await nodes[0]!.server.kill();
  expect(await startTool(['databases', seed]).ended).toEqual({
    code: 1,
    output: expect.stringContaining(addressOf(nodes[0]!)),
  });
});

test('any member of a group stands for its primary', async () => {
  const group = await createGroup({ replicas: 1 });
  onTestFinished(() => group.close());
  await group.call('GET', 'missing');
  for (const { address } of group.servers)
    expect(JSON.parse(await databases(`127.0.0.1:${address.port}`, '--json'))).toMatchObject([{ misses: 1 }]);
});

test.skipIf(findValkeyServer() === undefined)('of Valkey, it shows only the keys', async () => {
  const { client, address } = await startKind('Valkey');
  await run(client, 'SELECT 2', 'SET k v');
  expect(JSON.parse(await databases(address, '--json'))).toMatchObject([
    { db: 2, keys: 1, bytes: null, commands: null },
  ]);
});

test('/metrics has the figures of each database', async () => {
  const { server, get } = await startHttpServer({ maxmemory: '100mb', 'database-maxmemory': '0 10kb' });
  await server.call('SET', 'k', 'v');
  await server.call('MGET', 'k', 'k', 'missing');
  await expect(server.call('SETRANGE', 'large', 50_000, 'v')).rejects.toThrow(/^OOM/);
  const bytes = /bytes=(\d+)/.exec(`${await server.call('INFO', 'dbstats')}`)![1];
  const { body } = await get('/metrics');
  const expected = {
    memory_bytes: bytes,
    memory_max_bytes: 10_240,
    hits_total: 2,
    misses_total: 1,
    evicted_keys_total: 0,
    refused_writes_total: 1,
  };
  for (const [name, value] of Object.entries(expected))
    expect(body).toContain(`kvasir_db_${name}{db="db0"} ${value}\n`);
});

test('rebalance --by memory weighs the slots without reading a key', async () => {
  const nodes = await createCluster(2, 0, ...CLUSTER);
  // A sample of the slot would miss the large key.
  await route(nodes, [...sets(1000, 1, '{b}'), ['SET', '{b}large', 'x'.repeat(3 << 20)]], 2);
  expect(await tool(0, 'rebalance', addressOf(nodes[0]!), '--by', 'memory', '--dry-run')).toMatch(
    /has 3\.\d\d MB/,
  );
  expect(await nodes[0]!.client.send('INFO', 'commandstats')).not.toContain('getkeysinslot');
});

test('cluster check reports limits that differ, or exceed maxmemory together', async () => {
  const nodes = await createCluster(2, 0, ...CLUSTER, '--database-maxmemory', '* 25mb');
  const check = () => tool(0, 'check', addressOf(nodes[0]!));
  expect(await check()).not.toContain('database-maxmemory');
  await run(nodes[1]!.client, ['CONFIG', 'SET', 'database-maxmemory', '3 26mb']);
  const output = await check();
  expect(output).toContain('database-maxmemory differs');
  expect(output).toContain(
    `adds up to 101.0 MB, which exceeds the maxmemory of 100.0 MB on ${addressOf(nodes[1]!)}.`,
  );
});

test('add-node gives a new node the limits, and saves them in its file', async () => {
  const [member] = await createCluster(1, 0, ...CLUSTER, '--database-maxmemory', '* 2mb 0 none');
  const file = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(file, 'cluster-databases 4\n');
  const { client, address } = await startServer(memberOptions(await freePort()), { config: file });
  const limits = async () => ((await client.send('CONFIG', 'GET', 'database-maxmemory')) as string[])[1];
  const add = (code: number, ...options: string[]) =>
    tool(code, 'add-node', address, addressOf(member!), ...options);
  expect(await add(1)).toContain('needs a maxmemory');
  await run(client, ['CONFIG', 'SET', 'maxmemory', '50mb', 'database-maxmemory', '1 1024']);
  await add(0, '--dry-run');
  expect(await limits()).toBe('1 1024');
  expect(await add(0)).not.toMatch(/WARNING.*database-maxmemory/);
  expect(await limits()).toBe('* 2097152 0 none');
  expect(readFileSync(file, 'utf8')).toContain('database-maxmemory * 2mb 0 none');

  const replica = await startNode(...CLUSTER);
  expect(await tool(0, 'add-node', addressOf(replica), addressOf(member!), '--replica')).toContain(
    'Add database-maxmemory to its configuration',
  );
  expect(await replica.client.send('CONFIG', 'GET', 'database-maxmemory')).toContain('* 2097152 0 none');
});

test('a limit neither refuses nor evicts what an import or a restore writes', async () => {
  const store = new TestStore();
  const [source, { client, address }] = await Promise.all([
    startServer(store.options),
    startServer([...CACHE, '--noeviction-databases', '2']),
  ]);
  await run(source.client, ...sets(100, 30_000));
  await backedUp(source.client);
  await run(client, 'ACL SETUSER plain on >pw ~* +@all -client|no-limit');
  expect(await runImport(1, source.address, `redis://plain:pw@${address}`, '--no-follow')).toContain(
    '+client|no-limit',
  );
  await runImport(0, source.address, address, '--no-follow');
  const output = await runImport(0, source.address, address, '--db', '0:1');
  expect(output.match(/Database \d+ of the target has \d+ % of its limit/g)).toEqual([
    expect.stringContaining('Database 1'),
  ]);
  expect(output).not.toContain('can switch');
  await store.restore(address, { db: { from: 0, to: 2 } });
  expect(`${await client.send('INFO', 'keyspace')}`.match(/keys=\d+/g)).toEqual(Array(3).fill('keys=100'));
});

test('a transfer of one database sees neither the writes, flushes nor evictions of the others', async () => {
  const { server, client } = await startServer(CACHE);
  const endpoint = {
    address: { host: '127.0.0.1', port: server.port },
    access: { user: null, password: null, timeoutMs: 0 },
  };
  const watch = async (target: Deployment) => {
    const during = async (db: number) => {
      const before = await readActivity(target);
      await run(client, `SELECT ${db}`, ...sets(50, 30_000), 'FLUSHDB');
      return activityBetween(before, await readActivity(target));
    };
    expect(await during(1)).toEqual({ writes: 0, flushes: 0, evictions: 0 });
    expect(await during(7)).toEqual({
      writes: 50,
      flushes: 1,
      evictions: expect.toSatisfy((keys: number) => keys > 10),
    });
  };
  await Deployment.use(endpoint, watch, { db: 7, as: 7 });
});

test('a source whose user cannot see every database is imported only with --db', async () => {
  const { client, address } = await startServer([]);
  await run(client, 'SET k v', 'SELECT 5', 'SET k v', 'ACL SETUSER app on >pw db=0,1 ~* +@all');
  const url = `redis://app:pw@${address}`;
  expect(await runImport(1, url, '--check')).toContain('databases that this user may not read');
  expect(await runImport(0, url, '--check', '--db', '0')).toContain('1 keys can be copied');
});
