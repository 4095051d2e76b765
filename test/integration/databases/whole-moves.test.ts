/** Moves and failures of whole databases. With two shards, database 2 begins on the first. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clusterInfoField, crash, type Member } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';
import { addressOf, createCluster, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import {
  inDatabase,
  moveDatabase,
  ownerError,
  startMove,
  wholeOptions,
} from '../../support/whole-databases.js';

const keyspaceOf = async ({ client }: Member) =>
  `${await client.send('INFO', 'keyspace')}`.match(/db\d+:keys=\d+/g) ?? [];
const holdHandover = ({ client }: Member, isHeld: boolean) =>
  client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', Number(isHeld));

function aofOf({ server }: Member): string {
  const directory = join(server.directory, 'appendonlydir');
  return readdirSync(directory)
    .filter((name) => name.endsWith('.aof'))
    .map((name) => readFileSync(join(directory, name), 'latin1'))
    .join('');
}

test('a move takes keys, indexes and later changes along, and one logged command frees the old copy', async () => {
  const options = [...wholeOptions(), '--appendonly', 'yes', '--rename-command', 'FLUSHDB', ''];
  const nodes = await createCluster(2, 1, ...options);
  const [source, target] = nodes as [Member, Member];
  const [client, blocked] = [await inDatabase(source, 2), await inDatabase(source, 2)];
  await client.send('EVAL', "for i = 1, 5000 do server.call('SET', 'key' .. i, i) end", 0);
  await client.pipeline([
    ['FT.CREATE', 'early', 'SCHEMA', 'title', 'TEXT'],
    ['HSET', 'book', 'title', 'running'],
  ]);
  const popped = blocked.send('BLPOP', 'queue', 0);

  await holdHandover(source, true);
  expect(await startMove(2, source, target)).toBe('OK');
  await jobReaches(source, /^waiting-to-pause/);
  await client.pipeline([
    ['RENAME', 'key1', 'renamed'],
    ['FT.CREATE', 'late', 'SCHEMA', 'title', 'TAG'],
    ['FT.ALIASADD', 'books', 'early'],
  ]);
  await holdHandover(source, false);
  await jobReaches(target, /^success/);
  expect(await popped).toMatchObject(ownerError(2, target));
  expect(await client.send('GET', 'renamed')).toMatchObject(ownerError(2, target));

  const moved = await inDatabase(target, 2);
  expect(await moved.send('MGET', 'key1', 'renamed')).toEqual([null, '1']);
  expect(await moved.send('FT._LIST')).toEqual(['early', 'late']);
  expect(await moved.send('FT.SEARCH', 'books', 'run', 'NOCONTENT')).toEqual([1, 'book']);
  const contents = async (node: Member) =>
    [...(await keyspaceOf(node)), await infoField(node.client, 'search_number_of_indexes', 'search')].join();
  await expect
    .poll(async () => (await Promise.all(nodes.map(contents))).sort())
    .toEqual(['0', '0', 'db2:keys=5001,2', 'db2:keys=5001,2']);
  await expect.poll(() => aofOf(source).match(/^(FLUSHDB|DEL|UNLINK)\r$/gim)).toHaveLength(1);

  await moveDatabase(2, target, source);
  await crash(source);
  await expect
    .poll(async () => (await Promise.all(nodes.map(contents))).sort())
    .toEqual(['0', '0', 'db2:keys=5001,2', 'db2:keys=5001,2']);
});

test('a database with only an index moves there and back', async () => {
  const [first, second] = (await createCluster(2, 0, ...wholeOptions())) as [Member, Member];
  await (await inDatabase(first, 2)).send('FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT');
  await moveDatabase(2, first, second);
  await moveDatabase(2, second, first);
  expect(await (await inDatabase(first, 2)).send('FT._LIST')).toEqual(['books']);
  await expect.poll(() => infoField(second.client, 'search_number_of_indexes', 'search')).toBe('0');
});

test('a flush fails only the moves of slots in which it deletes keys', async () => {
  const [source, target] = (await createCluster(2, 0, ...wholeOptions(8))) as [Member, Member];
  const fill = async (node: Member, db: number, key: string) => {
    const client = await inDatabase(node, db);
    expect(await client.send('SET', key, 1)).toBe('OK');
    return client;
  };
  const moving = await fill(source, 7, '{b}');
  const others = [await fill(source, 3, 'c'), await fill(source, 8, 'b'), await fill(target, 3, 'a')];
  await holdHandover(source, true);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  for (const client of others) expect(await client.send('FLUSHDB')).toBe('OK');
  await holdHandover(source, false);
  for (const node of [source, target]) await jobReaches(node, /^success/);
  expect(await keyspaceOf(target)).toEqual(['db7:keys=1']);

  await moving.pipeline([
    ['SELECT', 10],
    ['SET', 'k', 1],
  ]);
  await holdHandover(source, true);
  await startMove(10, source, target);
  await jobReaches(source, /^waiting-to-pause/);
  await moving.send('FLUSHDB');
  await jobReaches(source, /^failed Data was flushed/);
  await jobReaches(target, /^failed/);
  await holdHandover(source, false);
  await moveDatabase(10, source, target);
  expect(await keyspaceOf(target)).toEqual(['db7:keys=1']);
});

test('a move invalidates the tracked keys of the database', async () => {
  const [source, target] = (await createCluster(2, 0, ...wholeOptions())) as [Member, Member];
  const client = await inDatabase(source, 0);
  await client.pipeline([
    ['HELLO', 3],
    ['CLIENT', 'TRACKING', 'ON'],
    ['GET', 'b'],
    ['SELECT', 2],
    ['GET', 'b'],
  ]);
  await moveDatabase(2, source, target);
  expect(await client.readPush()).toEqual(['invalidate', ['b']]);
});

test('the failure of another shard does not stop a whole database', async () => {
  const [first, second] = (await createCluster(
    3,
    0,
    ...wholeOptions(),
    '--cluster-node-timeout',
    '1000',
  )) as [Member, Member];
  const [client, blocked] = [await inDatabase(first, 2), await inDatabase(first, 2)];
  const popped = blocked.send('BLPOP', 'queue', 0);
  await second.server.kill();
  await expect.poll(() => clusterInfoField(first, 'cluster_state')).toBe('fail');
  expect(await first.client.send('GET', 'b')).toMatchObject({ message: 'CLUSTERDOWN The cluster is down' });
  expect(await client.send('RPUSH', 'queue', 'job')).toBe(1);
  expect(await popped).toEqual(['queue', 'job']);
});

test('the tools move, spread and show whole databases', async () => {
  const [first, second] = (await createCluster(2, 0, ...wholeOptions())) as [Member, Member];
  const [seed, to] = [addressOf(first), addressOf(second)];
  const plan = ['--plan-file', join(temporaryDirectory(), 'plan')];
  for (const db of [2, 4, 6, 8]) await (await inDatabase(first, db)).send('DEBUG', 'POPULATE', 1000);
  expect(await tool(1, 'move-database', seed, '--db', 0, '--to', to)).toContain(
    'The whole databases are 1 to 15',
  );
  expect(await tool(0, 'move-database', seed, '--db', 2, '--to', to, ...plan)).toContain(
    'with the whole database 2',
  );
  expect(await tool(0, 'move-database', seed, '--db', 2, '--to', to, ...plan)).toContain('already');
  expect(await tool(1, 'rebalance', seed, '--by', 'memory', '--legacy', ...plan)).toContain(
    'cannot move key by key',
  );
  expect(await tool(0, 'rebalance', seed, '--by', 'memory', ...plan)).toMatch(/with the whole databases? \d/);
  await expect.poll(async () => (await keyspaceOf(first)).length).toBe(2);
  expect(await keyspaceOf(second)).toHaveLength(2);

  const run = async (...args: (string | number)[]) =>
    (await new ToolProcess([...KVASIR, ...args]).finish()).stdout;
  expect(await run('cli', '-c', '-p', first.server.port, '-n', 2, 'GET', 'key:7')).toContain('value:7');
  expect(JSON.parse(await run('databases', seed, '--json'))).toContainEqual(
    expect.objectContaining({ db: 2, keys: 1000, shard: to }),
  );
  expect(await run('databases', seed)).toMatch(new RegExp(`^ *2 .* ${to}$`, 'm'));
});
