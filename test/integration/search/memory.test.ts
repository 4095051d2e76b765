/** Indexing under maxmemory. */
import { afterEach, expect, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import { failsWith, found, indexInfo, must, searchServer, words } from '../../support/search.js';
import { poll } from '../../support/search-cluster.js';

const s = searchServer();
const MB = 2 ** 20;
const COUNT = 4000;
const COUNT_ALL = 'FT.SEARCH i * LIMIT 0 0';
const INCOMPLETE = failsWith('OOM The index is incomplete');
const usedMemory = async () => Number(await infoField(s.client, 'used_memory', 'memory'));

afterEach(async () => {
  await must(s.client, 'CONFIG SET maxmemory 0 maxmemory-policy noeviction', 'FLUSHALL');
  await poll(() => infoField(s.client, 'lazyfree_pending_objects', 'memory')).toBe('0');
});

/** The keys take about 5 MB, and an index of their tags ten times as much. */
const FILL = [
  'EVAL',
  `for i = 1, ${COUNT} do
    local tags = {}
    for j = 1, 150 do tags[j] = i * 150 + j end
    redis.call('HSET', 'd' .. i, 'g', table.concat(tags, ','))
  end`,
  0,
];

test('a backfill pauses for lack of memory, and goes on by itself when there is room', async () => {
  await must(s.client, FILL, 'CONFIG SET maxmemory 16mb', 'FT.CREATE i SCHEMA g TAG');
  expect(await s.client.send(...words(COUNT_ALL))).toMatchObject(INCOMPLETE);
  expect(await s.client.send('EVAL_RO', `return redis.call('FT.SEARCH', 'i', '*')`, 0)).toMatchObject(
    INCOMPLETE,
  );
  expect(await usedMemory()).toBeLessThan(34 * MB);
  expect(await indexInfo(s.client)).toMatchObject({ indexing: 1 });
  await must(s.client, 'CONFIG SET maxmemory 0');
  await poll(() => infoField(s.client, 'search_total_indexed_documents', 'search')).toBe(`${COUNT}`);
  expect(await found(s.client, '@g:{151}')).toEqual(['d1']);
});

test('a cache evicts keys for a backfill, and the query waits', async () => {
  await must(s.client, FILL, 'CONFIG SET maxmemory 16mb maxmemory-policy allkeys-random');
  const [, total] = await must(s.client, 'FT.CREATE i SCHEMA g TAG', COUNT_ALL);
  expect((total as number[])[0]).toBeGreaterThan(0);
  const [counted, size] = (await must(s.client, 'MULTI', COUNT_ALL, 'DBSIZE', 'EXEC')).at(-1) as unknown[];
  expect(counted).toEqual([size]);
});

test('a write that the index has no room for is kept, and queries fail instead of missing it', async () => {
  const fields = Array.from({ length: 1000 }, (_, i) => `g AS g${i} TAG`).join(' ');
  await must(s.client, 'CONFIG SET maxmemory 16mb', `FT.CREATE i SCHEMA ${fields}`, 'HSET small g x');
  await must(s.client, ['HSET', 'large', 'g', 'x'.repeat(64 * 1024)]);
  expect(await s.client.send(...words(COUNT_ALL))).toMatchObject(failsWith("index the key 'large'"));
  expect(await usedMemory()).toBeLessThan(16 * MB);
  await must(s.client, 'HSET large g x');
  expect(await found(s.client, '@g999:{x}')).toEqual(['large', 'small']);
});

test('a server far over its limit still answers after a deletion inside a document', async () => {
  await must(s.client, ['SETRANGE', 'filler', 32 * MB, 'x'], 'FT.CREATE i ON JSON SCHEMA $.g AS g TAG');
  await must(s.client, 'JSON.SET d $ {"g":["a","b"]}', 'CONFIG SET maxmemory 1', 'JSON.DEL d $.g[0]');
  expect([await found(s.client, '@g:{a}'), await found(s.client, '@g:{b}')]).toEqual([[], ['d']]);
});

test.each([
  'SORTBY 2 @n DESC LIMIT 0 1',
  'SORTBY 2 @n DESC FILTER @n>0 LIMIT 0 1',
  'GROUPBY 0 REDUCE FIRST_VALUE 4 @wide BY @n DESC REDUCE MAX 1 @n AS n',
])('%s does not keep the rows that it has displaced', async (steps) => {
  const fill = ['EVAL', `for i = 1, 2000 do redis.call('HSET', 'd' .. i, 'n', i) end`, 0];
  await must(s.client, 'FT.CREATE i SCHEMA n NUMERIC', fill, 'CONFIG SET maxmemory 16mb');
  const [reply] = await must(s.client, `FT.AGGREGATE i * APPLY "${'x'.repeat(20_000)}" AS wide ${steps}`);
  expect((reply as string[][])[1]).toContain('2000');
});
