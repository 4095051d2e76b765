/** Results have the values that were stored. */
import { expect, test } from 'vitest';
import { failsWith, floats, found, must, searchServer } from '../../support/search.js';

const s = searchServer();

test('a SORTABLE string of a JSON document keeps its case', async () => {
  await must(s.client, 'FT.CREATE i ON JSON SCHEMA $.c AS c TAG SORTABLE', 'JSON.SET d $ {"c":"Oslo"}');
  expect(await must(s.client, 'FT.AGGREGATE i * FILTER @c=="Oslo" GROUPBY 1 @c')).toEqual([
    [1, ['c', 'Oslo']],
  ]);
});

test.each([
  ['SCHEMA n', (n: string) => `HSET ${n} n ${n}`],
  ['ON JSON SCHEMA $.n AS n', (n: string) => `JSON.SET ${n} $ {"n":${n}}`],
])('integers of 64 bits keep their digits with %s', async (definition, write) => {
  const numbers = [
    '-9223372036854775807',
    '9007199254740992',
    '9007199254740993',
    '9223372036854775807',
    '18446744073709551615',
  ];
  await must(s.client, `FT.CREATE i ${definition} NUMERIC SORTABLE`, ...numbers.toReversed().map(write));
  expect(
    await must(s.client, 'FT.SEARCH i * SORTBY n RETURN 1 n', 'FT.AGGREGATE i * GROUPBY 1 @n SORTBY 1 @n'),
  ).toEqual([
    [5, ...numbers.flatMap((n) => [n, ['n', n]])],
    [5, ...numbers.map((n) => ['n', n])],
  ]);
  for (const n of numbers)
    expect(await must(s.client, `FT.AGGREGATE i * FILTER @n==${n}`)).toEqual([[1, ['n', n]]]);
});

test('a computed integer of 63 bits has no exponent', async () => {
  await must(s.client, 'FT.CREATE i SCHEMA n NUMERIC SORTABLE', 'HSET d n 3');
  expect(await must(s.client, 'FT.AGGREGATE i * APPLY @n*2^61 AS n')).toEqual([[1, ['n', `${3n << 61n}`]]]);
});

test('a vector is at a cosine distance of exactly 0 from itself', async () => {
  const v = floats(0.1, 0.1, 0.5);
  await must(s.client, 'FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE', [
    'HSET',
    'd',
    'v',
    v,
  ]);
  expect(await found(s.client, '@v:[VECTOR_RANGE 0 $q]', 'PARAMS', 2, 'q', v)).toEqual(['d']);
});

test('a field with NOINDEX matches nothing', async () => {
  await must(
    s.client,
    'FT.CREATE i SCHEMA t TEXT NOINDEX g TAG NOINDEX n NUMERIC NOINDEX',
    'HSET d t x g x n 1',
  );
  expect(await found(s.client, '@t:x | @g:{x} | @n:[1 1] | @n>0')).toEqual([]);
});

test.each([3, 4])(
  'dialect %i returns all matches of a path, and computes with the first',
  async (dialect) => {
    await must(
      s.client,
      'FT.CREATE i ON JSON SCHEMA $.n[*] AS n NUMERIC',
      'JSON.SET d $ {"n":[1,2],"s":"x"}',
    );
    const queries = [
      'FT.SEARCH i @n==2 WITHOUTCOUNT',
      'FT.SEARCH i * RETURN 3 n $.s $.none',
      'FT.AGGREGATE i * LOAD 1 n APPLY @n+10 AS m',
    ];
    expect(await must(s.client, ...queries.map((query) => `${query} DIALECT ${dialect}`))).toEqual([
      [1, 'd', ['$', '[{"n":[1,2],"s":"x"}]']],
      [1, 'd', ['n', '[1,2]', '$.s', '["x"]']],
      [1, ['n', '[1,2]', 'm', '11']],
    ]);
  },
);

test('reported-redis-version changes what libraries see', async () => {
  expect(await s.client.send('INFO', 'server')).toContain('redis_version:7.2.4');
  expect(await s.client.send('CONFIG', 'SET', 'reported-redis-version', '8')).toMatchObject(
    failsWith('three numbers'),
  );
  const [, info, hello] = await must(
    s.client,
    'CONFIG SET reported-redis-version 8.4.0 extended-redis-compatibility yes',
    'INFO server',
    'HELLO',
  );
  expect(info).toContain('redis_version:8.4.0');
  expect(hello).toContain('8.4.0');
});
