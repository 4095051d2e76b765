/** Backups, restores and imports of clusters with whole databases. */
import { expect, test } from 'vitest';
import { backedUp, startServer, TestStore } from '../../support/backup.js';
import type { Member } from '../../support/cluster.js';
import type { RespClient } from '../../support/resp-client.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { inDatabase, moveDatabase, wholeOptions } from '../../support/whole-databases.js';

/** Their hashes are on both of two shards. */
const KEYS = ['a', 'b', 'c', 'd'];

const fill = (client: RespClient, value: string) =>
  client.pipeline([
    ['MSET', ...KEYS.flatMap((key) => [key, value])],
    ['FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT'],
  ]);
const read = async (node: Pick<Member, 'server'>, db: number) =>
  (await inDatabase(node, db)).pipeline([['MGET', ...KEYS], ['FT._LIST']]);
const filled = (value: string) => [KEYS.map(() => value), ['books']];

const twoShards = async (...options: string[]) =>
  (await createCluster(2, 0, ...wholeOptions(), ...options)) as [Member, Member];

test('a backup restores whole databases from their owners at the time, and lists no move as a flush', async () => {
  const store = new TestStore();
  const [even, odd] = await twoShards('--appendonly', 'yes', ...store.options);
  await backedUp(even.client, odd.client);
  await fill(await inDatabase(even, 2), 'two');
  await fill(await inDatabase(odd, 3), 'three');
  await moveDatabase(2, even, odd);
  const at = await backedUp(even.client, odd.client);
  for (const db of [2, 3]) await (await inDatabase(odd, db)).send('SET', 'a', 'later');
  await backedUp(even.client, odd.client);
  expect((await store.list())[0]!.flushes).toEqual([]);
  expect(await store.query({ at, db: { from: 2, to: 0 } }, `MGET ${KEYS.join(' ')}`, 'FT._LIST')).toEqual(
    filled('two'),
  );

  await store.restore(addressOf(even), { at, db: { from: 2, to: 2 }, flush: true });
  expect(await read(odd, 2)).toEqual(filled('two'));
  expect(await (await inDatabase(odd, 3)).send('GET', 'a')).toBe('later');

  const plain = await createCluster(2, 0, '--cluster-databases', '16');
  await store.restore(addressOf(plain[0]!), { at });
  expect(
    await route(
      plain,
      KEYS.map((key) => ['GET', key]),
      3,
    ),
  ).toEqual(filled('three')[0]);
});

test('cluster backup and restore keep whole databases', async () => {
  const [even, odd] = await twoShards();
  await fill(await inDatabase(even, 2), 'two');
  await fill(await inDatabase(odd, 3), 'three');
  const directory = temporaryDirectory();
  await tool(0, 'backup', addressOf(even), directory);
  await moveDatabase(2, even, odd);
  for (const { client } of [even, odd]) await client.send('FLUSHALL');
  await tool(0, 'restore', addressOf(even), directory);
  expect([await read(odd, 2), await read(odd, 3)]).toEqual([filled('two'), filled('three')]);
});

test('kvasir import follows a live server into whole databases, and copies one out again', async () => {
  const [even, odd] = await twoShards();
  const source = await startServer(['--repl-diskless-sync-delay', '0']);
  const client = await inDatabase(source, 3);
  await fill(client, 'three');
  const importer = new ToolProcess([...KVASIR, 'import', addressOf(source), addressOf(even)]);
  await importer.printed('Ctrl-C');
  expect(await read(odd, 3)).toEqual(filled('three'));
  await client.pipeline([
    ['RENAME', 'a', 'renamed'],
    ['RPUSH', 'from', 'job'],
    ['LMOVE', 'from', 'to', 'LEFT', 'LEFT'],
    ['RENAME', 'renamed', 'a'],
  ]);
  const target = await inDatabase(odd, 3);
  await expect.poll(() => target.send('LRANGE', 'to', 0, -1)).toEqual(['job']);
  importer.kill('SIGINT');
  const result = await importer.finish();
  expect(result, result.stderr).toMatchObject({ code: 0 });
  expect(result.stdout + result.stderr).not.toContain('different slots');

  const back = await new ToolProcess([
    ...KVASIR,
    'import',
    addressOf(even),
    addressOf(source),
    '--db',
    '3:5',
  ]).finish();
  expect(back, back.stderr).toMatchObject({ code: 0 });
  expect(await read(source, 5)).toEqual(filled('three'));
});
