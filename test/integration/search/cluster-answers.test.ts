/** Every node of a cluster gives the answers of one server that has all the keys. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Member } from '../../support/cluster.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespArgument, RespClient, RespValue } from '../../support/resp-client.js';
import { failsWith, floats, indexInfo, must, pairs, randomNumbers, words } from '../../support/search.js';
import { startShards, writeEverywhere } from '../../support/search-cluster.js';

const DOCUMENTS = 300;
const CREATE =
  'FT.CREATE i PREFIX 1 k SCHEMA t TEXT g TAG n NUMERIC SORTABLE m NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';

let members: Member[];
let single: RunningKvasir;
let alone: RespClient;

beforeAll(async () => {
  [members, single] = await Promise.all([startShards(3), startKvasir([])]);
  alone = await single.connect();
  const random = randomNumbers(7);
  const writes = Array.from({ length: DOCUMENTS }, (_, i) => [
    ...['HSET', `k${i}`, 't', i % 3 === 0 ? 'red fox' : 'lazy dog', 'g', `g${i % 7}`, 'n', i],
    ...(i % 10 === 0 ? [] : ['m', (i * 37) % 101]),
    ...['v', floats(random(), random())],
  ]);
  await must(alone, CREATE, ...writes);
  await must(members[1]!.client, CREATE);
  await writeEverywhere(
    members.map(({ client }) => client),
    writes,
  );
});

afterAll(async () => {
  for (const { server } of members) await server.kill();
  await single.kill();
});

const NEAR = ['PARAMS', 2, 'q', floats(0.5, 0.5), 'DIALECT', 2];
const search = (query: string, options: string) => ['FT.SEARCH', 'i', query, ...words(options), ...NEAR];
const aggregate = (query: string, steps: string) => ['FT.AGGREGATE', 'i', query, ...words(steps), ...NEAR];
const REDUCERS = ['SUM', 'MIN', 'MAX', 'AVG', 'COUNT_DISTINCT']
  .map((name) => `REDUCE ${name} 1 @m`)
  .join(' ');

const QUERIES: RespArgument[][] = [
  search('*', 'LIMIT 0 0'),
  search('fox -@g:{g1}', 'SORTBY n DESC LIMIT 5 20 WITHSORTKEYS'),
  search('@n:[10 40]', 'SORTBY n LIMIT 25 100 RETURN 2 g m'),
  search('nothing', 'NOCONTENT'),
  search('fox', 'SORTBY n HIGHLIGHT SUMMARIZE LEN 1 WITHSCORES SCORER DISMAX'),
  aggregate('*', 'APPLY 9007199254740993 AS long LIMIT 2 3 SORTBY 2 @n DESC'),
  search('*=>[KNN 15 @v $q AS d]', 'RETURN 1 d LIMIT 2 20'),
  search('@g:{g2}=>[KNN 9 @v $q]', 'SORTBY n DESC LIMIT 1 3'),
  search('@v:[VECTOR_RANGE 0.05 $q]=>{$YIELD_DISTANCE_AS: d}', 'SORTBY d RETURN 1 d LIMIT 0 99'),
  aggregate('*', `GROUPBY 1 @g REDUCE COUNT 0 ${REDUCERS} REDUCE QUANTILE 2 @m 0.3 SORTBY 1 @g`),
  aggregate('*', 'GROUPBY 0 REDUCE STDDEV 1 @m AS s APPLY floor(@s*1000) AS s'),
  aggregate('dog', 'GROUPBY 1 @g REDUCE FIRST_VALUE 4 @m BY @n DESC SORTBY 1 @g LIMIT 1 3'),
  aggregate('*', 'LOAD 1 g FILTER @n%2 SORTBY 2 @n DESC MAX 30 LOAD 2 __key m APPLY @n+1 AS n LIMIT 3 9'),
  aggregate('*', 'SORTBY 1 @n LOAD *'),
  aggregate('*', 'SORTBY 2 @n DESC LOAD 1 m FILTER @m>50 LIMIT 1 5'),
  aggregate('*', 'SORTBY 1 @n MAX 50 GROUPBY 1 @g REDUCE TOLIST 1 @n SORTBY 1 @g'),
  aggregate('fox=>[KNN 12 @v $q AS d]', 'LOAD 1 __key FILTER @n>50'),
  aggregate('*=>[KNN 40 @v $q]', 'GROUPBY 1 @g REDUCE COUNT 0 SORTBY 1 @g'),
  aggregate('nothing', 'GROUPBY 0 REDUCE COUNT 0'),
  words('FT.TAGVALS i g'),
  words('FT.EXPLAIN i fox|dog'),
  words('FT._LIST'),
  words('FT.SEARCH i @n:[1'),
  words('FT.SEARCH j *'),
  words('FT.CREATE i SCHEMA a TAG'),
];

test.each([
  [2, 10_000],
  [3, 10_000],
  [2, 1],
])('with RESP%i and command-slice-threshold %i', async (resp, threshold) => {
  const clients = await Promise.all([single, ...members.map(({ server }) => server)].map((s) => s.connect()));
  for (const client of clients)
    await must(client, `HELLO ${resp}`, `CONFIG SET command-slice-threshold ${threshold}`);
  const [expected, ...answers] = await Promise.all(clients.map((client) => client.pipeline(QUERIES)));
  for (const answer of answers) expect(answer).toEqual(expected);
});

test('concurrent queries that wait for their slices', async () => {
  const { server, client } = members[0]!;
  await must(client, 'CONFIG SET command-slice-threshold 1');
  const query = search('*', 'SORTBY n LIMIT 0 300');
  const [expected] = await must(alone, query);
  const clients = await Promise.all(Array.from({ length: 12 }, () => server.connect()));
  for (const answers of await Promise.all(clients.map((one) => must(one, query, query))))
    expect(answers).toEqual([expected, expected]);
});

test('FT.HYBRID ranks across shards', async () => {
  const query = [
    'FT.HYBRID',
    'i',
    'SEARCH',
    'fox @n==3',
    ...words('VSIM @v $q KNN 2 K 15 FILTER -@g:{g1} LOAD 3 @__key @__score @n SORTBY 1 @n LIMIT 0 30'),
    ...NEAR.slice(0, 4),
  ];
  const { results } = pairs(await alone.send(...query));
  expect(results).toHaveLength(16);
  for (const { client } of members) expect(pairs(await client.send(...query)).results).toEqual(results);
});

test('a change of definitions is refused while a shard refuses writes, and queries go on', async () => {
  await must(members[2]!.client, 'CONFIG SET min-replicas-to-write 1');
  const replies = await members[0]!.client.pipeline(
    ['FT.ALIASADD live i', 'FT.ALTER i SCHEMA ADD z TAG', 'FT.SEARCH i * LIMIT 0 0'].map(words),
  );
  await must(members[2]!.client, 'CONFIG SET min-replicas-to-write 0');
  expect(replies).toMatchObject([failsWith('NOREPLICAS'), failsWith('NOREPLICAS'), [DOCUMENTS]]);
});

test('pages without SORTBY have each document once, from whichever node', async () => {
  const pages = await Promise.all(
    members.map(({ client }, i) => client.send(...search('*', `NOCONTENT LIMIT ${i * 100} 100`))),
  );
  expect(new Set(pages.flatMap((page) => (page as string[]).slice(1))).size).toBe(DOCUMENTS);
});

test('words are ranked across shards', async () => {
  const [, ...hits] = (await members[2]!.client.send(
    ...search('~fox', 'NOCONTENT WITHSCORES LIMIT 0 300'),
  )) as string[];
  const scores = hits.filter((_, i) => i % 2 === 1).map(Number);
  expect(scores.filter((score) => score > 0)).toHaveLength(DOCUMENTS / 3);
  expect(scores).toEqual(scores.toSorted((a, b) => b - a));
});

test('LIMIT, lists and samples, whose order is not defined', async () => {
  const { client } = members[0]!;
  const [limited, grouped] = (await must(
    client,
    aggregate('*', 'LIMIT 120 5 LOAD 1 n'),
    aggregate('@g:{g3}', 'GROUPBY 0 REDUCE TOLIST 1 @n AS all REDUCE RANDOM_SAMPLE 2 @n 20 AS some'),
  )) as RespValue[][];
  expect([limited![0], new Set(limited!.slice(1).map(String)).size]).toEqual([DOCUMENTS, 5]);
  const { all, some } = pairs(grouped![1]) as Record<string, string[]>;
  expect(all!.map(Number).sort((a, b) => a - b)).toEqual(Array.from({ length: 43 }, (_, i) => 3 + 7 * i));
  expect(new Set(some).size).toBe(20);
  expect(all).toEqual(expect.arrayContaining(some!));
});

test('a cursor is read from the node that opened it', async () => {
  const { client } = members[2]!;
  const [[first, cursor]] = (await must(client, aggregate('*', 'LOAD 1 n WITHCURSOR COUNT 200'))) as [
    [unknown[], number],
  ];
  const [[rest, end]] = (await must(client, `FT.CURSOR READ i ${cursor}`)) as [[unknown[], number]];
  expect([first.length - 1, rest.length - 1, end]).toEqual([200, 100, 0]);
});

test('FT.INFO sums over the shards', async () => {
  const { num_records, attributes } = await indexInfo(alone);
  expect(await indexInfo(members[0]!.client)).toMatchObject({
    num_docs: DOCUMENTS,
    indexing: 0,
    percent_indexed: '1',
    num_records,
    attributes,
  });
});

test('a transaction or script cannot ask other shards', async () => {
  const refusal = failsWith('is not allowed inside a transaction or script');
  const replies = await members[0]!.client.pipeline([
    ...['MULTI', 'FT.SEARCH i *', 'FT.DROPINDEX i', 'FT._LIST', 'EXEC'].map(words),
    ['EVAL', "return server.call('FT.INFO', 'i')", 0],
  ]);
  expect(replies.slice(-2)).toMatchObject([[refusal, refusal, ['i']], refusal]);
});

test('bad requests between nodes are refused', async () => {
  const requests = [
    'FT._SHARDREAD PART',
    'FT._SHARDREAD VERSION \x05\x01',
    'FT._SHARDREAD OTHER',
    'FT._SHARDWRITE APPLY version 1 ft.dropindex i DD',
    'FT._SHARDWRITE APPLY version 1 flushall',
    'FT._SHARDWRITE INSTALL version definitions',
    `FT._SHARDWRITE INSTALL ${'7'.repeat(32)} \x01\x03`,
  ];
  const { client } = members[0]!;
  expect(await client.pipeline(requests.map(words))).toMatchObject(requests.map(() => failsWith('ERR')));
  expect(await indexInfo(client)).toMatchObject({ num_docs: DOCUMENTS });
  expect(await alone.send('FT._SHARDREAD', 'DEFINITIONS')).toMatchObject(
    failsWith('cluster support disabled'),
  );
});
