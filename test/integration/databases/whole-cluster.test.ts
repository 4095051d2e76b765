/** Commands in the whole databases of a cluster. Of two shards, the first has the even databases and the second the odd ones. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { slotOfWholeDatabase } from '../../../src/base/whole-databases.js';
import { createCluster } from '../../../src/index.js';
import { type Member, startCluster } from '../../support/cluster.js';
import { say } from '../../support/database-ports.js';
import type { RespClient } from '../../support/resp-client.js';
import { inDatabase, ownerError, wholeOptions } from '../../support/whole-databases.js';

let members: Member[];
let even: Member;
let odd: Member;

beforeAll(async () => {
  const threads = ['--io-threads', '2', '--io-threads-always-active', 'yes'];
  members = await startCluster(2, 0, [...wholeOptions(1, 64), ...threads, '--cluster-node-timeout', '15000']);
  [even, odd] = members as [Member, Member];
});
afterAll(async () => {
  for (const { server } of members) await server.kill();
});

const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

async function scanAll(client: RespClient, ...options: string[]): Promise<string[]> {
  const keys = new Set<string>();
  let cursor = '0';
  do {
    const [next, found] = (await client.send('SCAN', cursor, ...options)) as [string, string[]];
    for (const key of found) keys.add(key);
    cursor = next;
  } while (cursor !== '0');
  return [...keys];
}

test('commands, transactions and scripts may use any keys of the database', async () => {
  const client = await inDatabase(odd, 7);
  expect(await client.send('CLUSTER', 'KEYSLOT', 'a')).toBe(14_336);
  expect(await client.send('MSET', 'a', 2, 'b', 1, 'weight_a', 2, 'weight_b', 1)).toBe('OK');
  expect(await client.send('RPUSH', 'list', 'a', 'b')).toBe(2);
  expect(await client.send('SORT', 'list', 'BY', 'weight_*', 'GET', '*')).toEqual(['1', '2']);
  expect((await client.pipeline([['MULTI'], ['RENAME', 'a', 'c'], ['INCR', 'b'], ['EXEC']])).at(-1)).toEqual([
    'OK',
    2,
  ]);
  const script = "#!lua flags=no-cluster\nreturn server.call('GET', 'b') .. server.call('GET', 'c')";
  expect(await client.send('EVAL', script, 0)).toBe('22');
  expect(await even.client.send('EVAL', script, 0)).toMatchObject(error(/no-cluster/));
  expect(await client.send('KEYS', 'c')).toEqual(['c']);
  expect(await scanAll(client, 'MATCH', 'list')).toEqual(['list']);
  expect(await client.send('CLUSTER', 'COUNTKEYSINSLOT', 14_336)).toBe(5);
});

test('a key gets the slot of the database that a pipeline, transaction or script has selected', async () => {
  const client = await inDatabase(even, 0);
  const set = (db: number) => [
    ['SELECT', db],
    ['SET', 'b', db],
  ];
  await client.pipeline([...set(2), ...set(0), ...set(4), ['SELECT', 0], ['MULTI'], ...set(6), ['EXEC']]);
  await client.send('EVAL', "server.call('SELECT', 0) server.call('SET', 'b', 'script')", 0);
  const reads = await client.pipeline(
    [0, 2, 4, 6].flatMap((db) => [
      ['SELECT', db],
      ['MGET', 'b', '{b}'],
    ]),
  );
  expect(reads.filter(Array.isArray).map(([value]) => value)).toEqual(['script', '2', '4', '6']);
  expect((await client.pipeline([['MULTI'], ...set(2), ...set(4), ['EXEC']])).at(-1)).toMatchObject(
    error(/^CROSSSLOT/),
  );
  expect(await client.pipeline([['MULTI'], ...set(1), ['DISCARD']])).toMatchObject([
    'OK',
    'QUEUED',
    ownerError(1, odd),
    'OK',
  ]);
});

test('another node names the owner for keys, channels and queries', async () => {
  const client = await inDatabase(even, 3);
  for (const command of [
    'GET b',
    'MSET a 1 b 2',
    'PUBLISH c m',
    'SUBSCRIBE c',
    'PSUBSCRIBE *',
    'SPUBLISH c m',
    'FT._LIST',
    'FT.CREATE i SCHEMA t TEXT',
    'TS.QUERYINDEX a=b',
  ])
    expect(await client.send(...command.split(' ')), command).toMatchObject(ownerError(3, odd));
  expect(await client.send('DBSIZE')).toBe(0);
});

test('keys do not cross into or out of a whole database, nor move one by one', async () => {
  const client = await inDatabase(even, 8);
  await client.send('SET', 'b', 1);
  for (const command of [
    ['MOVE', 'b', 0],
    ['MOVE', 'b', 10],
    ['COPY', 'b', 'c', 'DB', 10],
  ])
    expect(await client.send(...command)).toMatchObject(error(/whole database/));
  expect(await even.client.send('MOVE', 'b', 8)).toMatchObject(error(/whole database/));
  expect(await client.send('COPY', 'b', 'c', 'DB', 8)).toBe(1);
  const slot = slotOfWholeDatabase(8);
  expect(await client.send('CLUSTER', 'SETSLOT', slot, 'MIGRATING', odd.id)).toMatchObject(
    error(/whole database 8/),
  );
  expect(await odd.client.send('CLUSTER', 'SETSLOT', slot, 'IMPORTING', even.id)).toMatchObject(
    error(/whole database 8/),
  );
  for (const node of members) {
    const assign = (to: Member) => node.client.send('CLUSTER', 'SETSLOT', slot, 'NODE', to.id);
    expect([await assign(odd), await assign(even)]).toMatchObject([error(/whole database 8/), 'OK']);
  }
});

test("a login inside a transaction does not lead its writes into another node's database", async () => {
  const client = await inDatabase(even, 0);
  await say(client, 'CONFIG SET acl-select-database yes', 'ACL SETUSER t9 on >secret db=9 ~* +@all');
  expect((await say(client, 'MULTI', 'AUTH t9 secret', 'SET b 1', 'EXEC')).at(-1)).toMatchObject([
    'OK',
    error(/queued for database 0/),
  ]);
  expect(await even.client.send('INFO', 'keyspace')).not.toContain('db9');
});

test('SCAN returns every key, and starts again at the cursor of another server', async () => {
  const client = await inDatabase(odd, 9);
  await client.send('DEBUG', 'POPULATE', 1000);
  expect(await scanAll(client)).toHaveLength(1000);
  const first = (await client.send('SCAN', 0)) as [string, string[]];
  expect(await client.send('SCAN', first[0])).not.toEqual(first);
  expect(await client.send('SCAN', BigInt(first[0]) ^ 1n)).toEqual(first);
});

test('queries of search and time series run on the owner', async () => {
  const client = await inDatabase(odd, 11);
  await client.pipeline([
    ['FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT'],
    ['HSET', 'book', 'title', 'running'],
    ['TS.CREATE', 'raw', 'LABELS', 'room', 'a'],
    ['TS.CREATE', 'hourly'],
  ]);
  expect(await client.send('FT.SEARCH', 'books', 'run', 'NOCONTENT')).toEqual([1, 'book']);
  expect(await client.send('TS.CREATERULE', 'raw', 'hourly', 'AGGREGATION', 'avg', 3_600_000)).toBe('OK');
  expect(await client.send('TS.QUERYINDEX', 'room=a')).toEqual(['raw']);
  expect(`${await even.client.send('INFO', 'search')}`).toContain('search_number_of_indexes:0');
});

test('keys expire, wake blocked clients and break WATCH', async () => {
  const [client, other] = [await inDatabase(odd, 13), await inDatabase(odd, 13)];
  await client.pipeline([
    ['SET', 'short', 1, 'PX', 1],
    ['HSETEX', 'hash', 'PX', 1, 'FIELDS', 1, 'f', 'v'],
  ]);
  await expect.poll(() => client.send('DBSIZE')).toBe(0);
  const popped = client.send('BLPOP', 'first', 'second', 0);
  await expect.poll(() => other.send('INFO', 'clients').then(String)).toContain('blocked_clients:1');
  await other.send('RPUSH', 'second', 'job');
  expect(await popped).toEqual(['second', 'job']);
  await client.send('WATCH', 'watched');
  await other.send('SET', 'watched', 1);
  expect((await client.pipeline([['MULTI'], ['GET', 'watched'], ['EXEC']])).at(-1)).toBeNull();
});

test('createCluster() takes the setting, and call() finds the owner', async () => {
  await using cluster = await createCluster({ shards: 2, 'first-whole-database': 0 });
  expect(await cluster.call('MSET', 'a', 1, 'b', 2)).toBe('OK');
  const target = await cluster.servers[1]!.call<string>('CLUSTER', 'MYID');
  await cluster.call('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, 0, 'NODE', target);
  await expect.poll(() => cluster.servers[0]!.call('DBSIZE')).toBe(0);
  await expect.poll(() => cluster.call('MGET', 'a', 'b')).toEqual(['1', '2']);
});

test("a SELECT of the cluster's call() holds on every node", async () => {
  await using cluster = await createCluster({ shards: 2, 'cluster-databases': 4, 'first-whole-database': 1 });
  for (const db of [1, 2, 3, 0]) {
    await cluster.call('SELECT', db);
    expect([await cluster.call('INCR', 'a'), await cluster.call('INCR', 'b')]).toEqual([1, 1]);
  }
  // Calls that are not awaited are redirected after later ones have selected another database.
  const calls = [1, 2, 3, 99, 0].flatMap((db) => [
    cluster.call('SELECT', db).catch(() => 'refused'),
    ...['a', 'b'].map((key) => cluster.call('INCR', key)),
  ]);
  expect(await Promise.all(calls)).toEqual(
    [
      ['OK', 2, 2],
      ['OK', 2, 2],
      ['OK', 2, 2],
      ['refused', 3, 3],
      ['OK', 2, 2],
    ].flat(),
  );
});
