/** FT.AGGREGATE and its cursors. */
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import type { RespArgument, RespValue } from '../../support/resp-client.js';
import { failsWith, indexInfo, must, pairs, searchServer, utf8, words } from '../../support/search.js';

const s = searchServer();

beforeEach(async () => {
  await must(
    s.client,
    'FT.CREATE i SCHEMA city TAG n NUMERIC SORTABLE t TEXT',
    'HSET a city Oslo n 1 t x,y',
    'HSET b city Oslo n 4 t y',
    'HSET c city Rome n 10',
    'HSET d other 1',
  );
});

async function rows(...steps: RespArgument[]) {
  const [reply] = await must(s.client, ['FT.AGGREGATE', 'i', '*', ...steps]);
  return (reply as RespValue[]).slice(1).map(pairs);
}

test.each([
  ['COUNT 0', '2'],
  ['COUNT_DISTINCT 1 @city', '1'],
  ['SUM 1 @n', '5'],
  ['MIN 1 @n', '1'],
  ['MAX 1 @n', '4'],
  ['AVG 1 @n', '2.5'],
  ['STDDEV 1 @n', '2.12132034356'],
  ['QUANTILE 2 @n 0.5', '1'],
  ['TOLIST 1 @n', ['1', '4']],
  ['FIRST_VALUE 4 @t BY @n DESC', 'y'],
  ['RANDOM_SAMPLE 2 @city 1', ['Oslo']],
])('REDUCE %s', async (reducer, result) => {
  expect((await rows(...words(`GROUPBY 1 @city REDUCE ${reducer} AS r`)))[0]).toEqual({
    city: 'Oslo',
    r: result,
  });
});

test.each([
  ['1 + 2 * 3 ^ 2 - 7 % 4', '16'],
  ['@n / 7', '0.142857142857'],
  ['-@n < 0 && !(@city == "Rome") || 0', '1'],
  ['1 / 0', 'inf'],
  ['sqrt(abs(floor(-15.5)))', '4'],
  [utf8('format("%s in %s%%", upper("é"), substr(@city, 1, -1))'), utf8('É in sl%')],
  ['contains(@t, "y") + strlen(@t) + startswith(@t, "x")', '5'],
  ['split(@t)', ['x', 'y']],
  ['timefmt(month(parsetime("2024-02-29", "%Y-%m-%d")))', '2024-02-01T00:00:00Z'],
  ['geodistance("0,0", 1, 0)', '111226.3'],
  ['case(exists(@none), 1, "no")', 'no'],
  ['@none + 1', null],
])('APPLY %s', async (expression, result) => {
  expect((await rows(...words('LOAD 3 city t none APPLY'), expression, 'AS', 'r'))[0]!.r).toEqual(result);
});

test('steps run in the order in which they are given', async () => {
  expect(await rows(...words('SORTBY 2 @n DESC LIMIT 0 3 FILTER @n<10 LOAD 3 __key AS k'))).toEqual([
    { n: '4', k: 'b' },
    { n: '1', k: 'a' },
  ]);
  expect(
    await rows(
      ...words(
        'LOAD 1 t APPLY split(@t) AS w GROUPBY 1 @w REDUCE COUNT 0 GROUPBY 1 @__generated_aliascount REDUCE TOLIST 1 @w AS w',
      ),
    ),
  ).toEqual([
    { __generated_aliascount: '1', w: ['x'] },
    { __generated_aliascount: '2', w: ['y'] },
  ]);
  expect(await rows(...words('LOAD * FILTER @other'))).toEqual([{ other: '1' }]);
});

test.each([
  ['APPLY @t AS x', 'Property `t` not loaded nor in pipeline'],
  ['LOAD 1 city APPLY @city+1 AS x', 'Could not convert value to a number'],
  ['APPLY matched_terms() AS x', 'Unknown function name'],
  ['GROUPBY 1 @city SORTBY 1 @n', 'Property `n` not loaded'],
  ['GROUPBY 0 REDUCE HLL 1 @n', 'No such reducer'],
  ['REDUCE COUNT 0', 'Unknown argument `REDUCE`'],
  [`APPLY ${'('.repeat(300)} AS x`, 'limited to 256 terms'],
])('refuses %#', async (steps, error) => {
  expect(await s.client.send('FT.AGGREGATE', 'i', '*', ...words(steps))).toMatchObject(failsWith(error));
});

async function openCursor(options = '') {
  const [reply] = await must(s.client, `FT.AGGREGATE i * LOAD 1 __key WITHCURSOR COUNT 1${options}`);
  expect(reply).toEqual([[4, ['__key', 'a']], expect.any(Number)]);
  return (reply as [unknown, number])[1];
}

test('a cursor reads the result of one point in time, and ends with its last row', async () => {
  const id = await openCursor();
  await must(s.client, 'DEL b', 'HSET e n 1');
  expect(await s.client.send('FT.CURSOR', 'READ', 'i', id)).toEqual([[4, ['__key', 'b']], id]);
  expect(await s.client.send('FT.CURSOR', 'READ', 'i', id, 'COUNT', 5)).toEqual([
    [4, ['__key', 'c'], ['__key', 'd']],
    0,
  ]);
  expect(await s.client.send('FT.CURSOR', 'READ', 'i', id)).toMatchObject(failsWith('Cursor not found'));
});

test("a cursor is its user's, can be deleted, and ends when it is idle", async () => {
  const id = await openCursor();
  const other = await s.server.connect();
  onTestFinished(() => other.close());
  await must(other, 'ACL SETUSER other on nopass +@all ~*', 'AUTH other x');
  expect(await other.send('FT.CURSOR', 'READ', 'i', id)).toMatchObject(failsWith('Cursor not found'));
  expect(await s.client.send('FT.CURSOR', 'DEL', 'i', id)).toBe('OK');
  await openCursor(' MAXIDLE 1');
  await expect.poll(async () => pairs((await indexInfo(s.client)).cursor_stats).index_total).toBe(0);
});

test('an index has at most 128 cursors', async () => {
  for (let i = 0; i < 128; i++) await openCursor();
  expect(await s.client.send(...words('FT.AGGREGATE i * WITHCURSOR COUNT 1'))).toMatchObject(
    failsWith('Too many cursors'),
  );
});

test.each(['allkeys-lru', 'noeviction'])('cursors take only free memory, with %s', async (policy) => {
  onTestFinished(
    async () => void (await must(s.client, 'CONFIG SET maxmemory 0 maxmemory-policy noeviction')),
  );
  await must(s.client, [
    'EVAL',
    'for i = 1, 1000 do redis.call("HSET", i, "body", ARGV[1]) end',
    0,
    'x'.repeat(20_000),
  ]);
  const used = Number(await infoField(s.client, 'used_memory', 'memory'));
  await must(s.client, `CONFIG SET maxmemory ${used + 30_000_000} maxmemory-policy ${policy}`);
  const open = 'FT.AGGREGATE i * LOAD 1 body WITHCURSOR COUNT 1';
  await must(s.client, open);
  expect(await s.client.send(...words(open))).toMatchObject(failsWith('Open cursors would hold more'));
  expect(await must(s.client, 'SET written x', 'DBSIZE')).toEqual(['OK', 1005]);
});
