/** `--db`: a restore or an import of one database, and its undo, leave all others alone. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { backedUp, backupTool, startServer, TestStore, undoRestore } from '../../support/backup.js';
import { run, runImport, startServer as startKind, startTool } from '../../support/moving.js';
import type { RespClient } from '../../support/resp-client.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { findValkeyServer } from '../../support/valkey.js';

const LIBRARY = "#!lua name=lib\nserver.register_function('f', function() return 1 end)";
const only = (from: number, to = from) => ({ db: { from, to } });
const copyIn = (output: string): string => /takes .* in (\S+)/.exec(output)![1]!;

/** The strings of each database that has keys. */
async function contents(client: RespClient) {
  const databases = `${await client.send('INFO', 'keyspace')}`.match(/(?<=^db)\d+/gm) ?? [];
  const all: Record<string, Record<string, unknown>> = {};
  for (const db of databases) {
    const [, keys] = (await run(client, `SELECT ${db}`, 'KEYS *')) as [string, string[]];
    const values = (await client.send('MGET', ...keys)) as string[];
    all[db] = Object.fromEntries(keys.map((key, i) => [key, values[i]]));
  }
  return all;
}

async function fill(client: RespClient, databases: Record<number, Record<string, string>>) {
  for (const [db, values] of Object.entries(databases))
    await run(client, `SELECT ${db}`, ['MSET', ...Object.entries(values).flat()]);
}

test('a restore of one database, and its undo, keep the later writes of the others', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await fill(client, { 0: { a: 'old' }, 3: { a: 'old' }, 7: { a: 'old' } });
  await run(client, ['FUNCTION', 'LOAD', LIBRARY], 'FT.CREATE books SCHEMA title TEXT');
  const at = await backedUp(client);
  await run(client, 'FUNCTION FLUSH', 'FT.DROPINDEX books', 'FT.CREATE films SCHEMA title TEXT');
  await fill(client, { 0: { a: 'new' }, 7: { a: 'new', b: 'new' }, 3: { a: 'new' } });
  await run(client, 'SELECT 3', 'FT.CREATE songs SCHEMA title TEXT');
  const indexes = async (db: number) => (await run(client, `SELECT ${db}`, 'FT._LIST'))[1];

  const output = await store.restore(address, { at, ...only(7), flush: true });
  expect(output).toContain('The undo copy has 2 keys');
  expect(await contents(client)).toEqual({ 0: { a: 'new' }, 3: { a: 'new' }, 7: { a: 'old' } });
  expect([await indexes(7), await indexes(3), await client.send('FUNCTION', 'LIST')]).toEqual([
    ['books'],
    ['songs'],
    [],
  ]);

  await fill(client, { 3: { a: 'later' } });
  await undoRestore(output);
  expect(await contents(client)).toEqual({ 0: { a: 'new' }, 3: { a: 'later' }, 7: { a: 'new', b: 'new' } });
  expect(await indexes(7)).toEqual(['films']);
});

test('a database can get another number, and the undo empties that again even without --db', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await fill(client, { 0: { a: '0' }, 3: { a: '3' } });
  await backedUp(client);
  const output = await store.restore(`redis://${address}/9`, { ...only(3, 9), replace: true });
  expect(await contents(client)).toEqual({ 0: { a: '0' }, 3: { a: '3' }, 9: { a: '3' } });
  const undo = await backupTool(['restore', copyIn(output), address, '--flush', '--no-undo']);
  expect(undo.code, undo.stderr).toBe(0);
  expect(await contents(client)).toEqual({ 0: { a: '0' }, 3: { a: '3' } });
  expect(await store.query(only(3, 12), 'DBSIZE', 'INFO keyspace')).toEqual([
    0,
    expect.stringMatching(/^# Keyspace\s+db12:keys=1\S+\s+$/),
  ]);
});

test('an undo copy of format 2 restores only its database', async () => {
  const { client, address } = await startServer([]);
  await fill(client, { 0: { a: 'own' }, 7: { b: 'own' } });
  const copy = join(import.meta.dirname, '../../fixtures/backup-format-2');
  expect((await backupTool(['restore', copy, address, '--flush', '--no-undo'])).code).toBe(0);
  expect(await contents(client)).toEqual({ 0: { a: 'own' }, 7: { a: 'saved' } });
});

test('--before-flush finds the flush of that database', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await fill(client, { 3: { a: '3' }, 7: { a: '7' } });
  await backedUp(client);
  await run(client, 'FLUSHDB');
  await backedUp(client);
  await run(client, 'SELECT 3', 'FLUSHDB');
  await backedUp(client);
  await expect(store.restore(address, { ...only(5), beforeFlush: true })).rejects.toThrow(
    'no flush of database 5',
  );
  await store.restore(address, { ...only(7), beforeFlush: true });
  expect(await contents(client)).toEqual({ 7: { a: '7' } });
});

test('an empty source, a missing database and unclear arguments change nothing', async () => {
  const store = new TestStore();
  const [source, target] = await Promise.all([startServer(store.options), startServer([])]);
  await fill(source.client, { 3: { a: 'theirs' } });
  await fill(target.client, { 4: { a: 'own' } });
  await backedUp(source.client);
  const url = `redis://${target.address}`;
  for (const from of [
    ['import', source.address],
    ['backup', 'restore', store.path],
  ])
    for (const [args, message] of [
      [[url, '--db', '4'], 'no keys in database 4'],
      [[url, '--db', '3:16'], 'out of range (SELECT 16)'],
      [[url, '--db', '3:'], 'two numbers such as 3:7'],
      [[`${url}/4`], 'Add --db 4'],
      [[`${url}/0`, '--db', '3:4'], 'contradicts --db 3:4'],
    ] as const)
      expect(await startTool([...from, ...args, '--flush']).ended).toEqual({
        code: 1,
        output: expect.stringContaining(message),
      });
  expect(await contents(target.client)).toEqual({ 4: { a: 'own' } });
});

for (const kind of ['Kvasir', 'Valkey'] as const)
  test.skipIf(kind === 'Valkey' && findValkeyServer() === undefined)(
    `one database is imported from a server or file of ${kind}, and undone`,
    async () => {
      const dir = temporaryDirectory();
      const [source, target] = await Promise.all([startKind(kind), startKind(kind)]);
      await fill(source.client, { 0: { a: '0' }, 3: { a: '3', b: '3' } });
      await run(source.client, ['FUNCTION', 'LOAD', LIBRARY]);
      const file = join(dir, 'dump.rdb');
      await startTool(['cli', '-p', `${source.port}`, '--rdb', file]).ended;
      const own = { 0: { a: 'own' }, 3: { a: 'own' }, 7: { a: 'own', c: 'own' } };
      await fill(target.client, own);
      for (const from of [source.address, file]) {
        expect(await runImport(1, from, target.address, '--db', '3:7')).toContain('Already on the target: 1');
        // It ends by itself, because it follows no changes.
        const output = await runImport(0, from, target.address, '--db', '3:7', '--flush');
        expect(await contents(target.client)).toEqual({ ...own, 7: { a: '3', b: '3' } });
        expect(await target.client.send('FUNCTION', 'LIST')).toEqual([]);
        await undoRestore(output);
        expect(await contents(target.client)).toEqual(own);
      }
    },
  );

test('a database is copied within one server, with its indexes, but not onto itself', async () => {
  const { client, address } = await startServer([]);
  await run(client, 'SELECT 3', 'FT.CREATE books SCHEMA title TEXT', 'HSET b title dune');
  expect(await runImport(1, address, address, '--db', '3', '--flush')).toContain('the target is the source');
  await runImport(0, address, address, '--db', '3:4');
  expect(await run(client, 'DBSIZE', 'SELECT 4', 'FT.SEARCH books dune NOCONTENT')).toEqual([
    1,
    'OK',
    [1, 'b'],
  ]);
});

test('only an import into the same database removes an earlier copy', async () => {
  const [source, target] = await Promise.all([startServer([]), startServer([])]);
  await fill(source.client, { 0: { a: '0' } });
  const env = { TMPDIR: temporaryDirectory() };
  const copyOf = async (...args: string[]) =>
    copyIn(
      (await startTool(['import', source.address, target.address, '--flush', '--scan', ...args], env).ended)
        .output,
    );
  const copies = [await copyOf(), await copyOf('--db', '0:1'), await copyOf('--db', '0:2')];
  await copyOf('--db', '0:2');
  expect(copies.map((copy) => existsSync(copy))).toEqual([true, true, false]);
  await copyOf();
  expect(copies.map((copy) => existsSync(copy))).toEqual([false, true, false]);
});

test("--flush counts only the database's own keys as room, so a cache keeps those of the others", async () => {
  const cache = ['--maxmemory', '24mb', '--maxmemory-policy', 'allkeys-lru'];
  const [source, target] = await Promise.all([startServer([]), startServer(cache)]);
  const values = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, 'x'.repeat(50_000)]));
  await fill(source.client, { 0: values(200) });
  for (const [key, value] of Object.entries(values(300))) await fill(target.client, { 1: { [key]: value } });
  const replace = (code: number, db: string) =>
    runImport(code, source.address, target.address, '--db', db, '--flush');
  expect(await replace(1, '0:2')).toMatch(/Raise (it|maxmemory)/);
  expect(await target.client.send('DBSIZE')).toBe(300);
  await replace(0, '0:1');
  expect(await target.client.send('DBSIZE')).toBe(200);
});

test('a server becomes one database of a cluster, and cluster call empties only that', async () => {
  const source = await startServer([]);
  const nodes = await createCluster(2, 0, '--cluster-databases', '8');
  const keys = ['a', 'b', 'c', 'd'];
  await fill(source.client, { 0: Object.fromEntries(keys.map((key) => [key, 'moved'])) });
  await route(
    nodes,
    keys.map((key) => ['SET', key, 'own']),
  );
  const read = (db: number) =>
    route(
      nodes,
      keys.map((key) => ['GET', key]),
      db,
    );
  const seed = addressOf(nodes[0]!);
  for (const call of [[seed, '--db', '5'], [`redis://${seed}/5`]]) {
    await runImport(0, source.address, seed, '--db', '0:5', '--flush');
    expect(await read(5)).toEqual(keys.map(() => 'moved'));
    await tool(0, 'call', ...call, 'FLUSHDB');
    expect(await read(5)).toEqual(keys.map(() => null));
  }
  expect(await tool(1, 'call', seed, '--db', '8', 'FLUSHDB')).toContain('out of range');
  expect(await read(0)).toEqual(keys.map(() => 'own'));
});

test('on a full cache, --flush is refused before it deletes, and works with the advised maxmemory', async () => {
  const store = new TestStore();
  const cache = ['--maxmemory', '24mb', '--maxmemory-policy', 'allkeys-lru', '--noeviction-databases', '7'];
  const [source, { client, address }] = await Promise.all([startServer(store.options), startServer(cache)]);
  const sets = (count: number) =>
    Array.from({ length: count }, (_, i) => ['SET', `k${i}`, 'x'.repeat(10_000)]);
  await run(source.client, 'SELECT 7', ...sets(300));
  await backedUp(source.client);
  await run(client, 'SELECT 7', ...sets(400), 'SELECT 0', ...sets(3000), 'SELECT 7');
  const copy = (...from: string[]) => startTool([...from, address, '--db', '7', '--flush']).ended;
  const refusals = [await copy('import', source.address), await copy('backup', 'restore', store.path)];
  for (const refusal of refusals)
    expect(refusal).toEqual({ code: 1, output: expect.stringContaining('Nothing was written') });
  expect(await client.send('DBSIZE')).toBe(400);
  await run(client, /CONFIG SET maxmemory \d+/.exec(refusals[1]!.output)![0]);
  expect(await copy('backup', 'restore', store.path)).toMatchObject({ code: 0 });
  expect(await client.send('DBSIZE')).toBe(300);
});
