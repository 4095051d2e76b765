/** Queries on an index that a long query keeps from changing. */
import { expect, onTestFinished, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import type { RespArgument } from '../../support/resp-client.js';
import { floats, indexInfo, must, randomNumbers, searchServer, words } from '../../support/search.js';
import { poll } from '../../support/search-cluster.js';

const s = searchServer();
const SCHEMA =
  'PREFIX 1 d SCHEMA ballast TEXT t TEXT g TAG INDEXMISSING n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';
const WORDS = words('chair chairs run runs running oak lamp');
const MAX_OVERLAID_KEYS = 16_384;

async function connect() {
  const client = await s.server.connect();
  onTestFinished(() => client.close());
  return client;
}

const untilBlocked = (count: number) =>
  poll(() => infoField(s.client, 'blocked_clients', 'clients')).toBe(`${count}`);

/** Starts a query on the index `i` that goes on finding its documents. The result ends it. */
async function pin(blocked = 1) {
  const reader = await connect();
  const id = await reader.send('CLIENT', 'ID');
  // Each phrase almost matches at every word of the ballast.
  const phrases = Array(8).fill(`"${'x '.repeat(1000)}y"`);
  reader.send('FT.SEARCH', 'i', phrases.join('|'), 'DIALECT', 2).catch(() => {});
  await untilBlocked(blocked);
  return () => must(s.client, `CLIENT KILL ID ${id}`);
}

const create = (threshold: number) =>
  must(
    s.client,
    `CONFIG SET command-slice-threshold ${threshold}`,
    'DEBUG SET-ACTIVE-EXPIRE 0',
    `FT.CREATE i ${SCHEMA}`,
    ...Array.from({ length: 8 }, (_, i) => [
      'HSET',
      `dballast${i}`,
      'n',
      -1 - i,
      'ballast',
      `y ${'x '.repeat(250_000)}`,
    ]),
  );

function writes(random: () => number, count: number, keys: number): RespArgument[][] {
  const below = (n: number) => Math.floor(random() * n);
  return Array.from({ length: count }, () => {
    const key = `d${below(keys)}`;
    const text = Array.from({ length: 1 + below(4) }, () => WORDS[below(WORDS.length)]).join(' ');
    const others = [
      ['DEL', key],
      ['HDEL', key, 'g', 'v'],
      ['HSET', key, 'n', 'invalid'],
    ];
    return (
      others[below(9)] ?? [
        'HSET',
        key,
        't',
        `${text} w${below(99)}`,
        'g',
        below(40),
        'n',
        random(),
        'v',
        floats(random(), random()),
      ]
    );
  });
}

const VECTOR = ['PARAMS', 2, 'q', floats(0.5, 0.5)];

/** Without `isSorted`, the order of equal results depends on the history of the index. */
async function answers(index: string, isSorted = true) {
  const order = isSorted ? ['SORTBY', 'n'] : [];
  const options = [
    ...words('WITHSCORES RETURN 3 t g distance HIGHLIGHT LIMIT 0 50 DIALECT 2'),
    ...order,
    ...VECTOR,
  ];
  const replies = await must(
    s.client,
    ...[
      '*',
      'chairs',
      'w1*',
      '"oak lamp"',
      '@n:[0.2 0.6] -oak',
      'ismissing(@g)',
      '*=>[KNN 7 @v $q AS distance]',
      'lamp=>[KNN 7 @v $q AS distance]',
      '@v:[VECTOR_RANGE 0.1 $q]=>{$YIELD_DISTANCE_AS: distance}',
    ].map((query) => ['FT.SEARCH', index, query, ...options]),
    ...['TFIDF', 'BM25STD.NORM'].map((scorer) => ['FT.SEARCH', index, 'runs', 'SCORER', scorer, ...options]),
    `FT.AGGREGATE ${index} * GROUPBY 1 @g REDUCE MAX 1 @n AS most SORTBY 1 @most MAX 99`,
    `FT.TAGVALS ${index} g`,
    [
      ...words(`FT.HYBRID ${index} SEARCH oak VSIM @v $q COMBINE LINEAR 2 WINDOW 999 LOAD 1 @n SORTBY 1 @n`),
      ...VECTOR,
    ],
  );
  const withoutTime = (replies.pop() as unknown[]).slice(0, -1);
  return [replies, withoutTime, (await indexInfo(s.client, index)).num_docs];
}

test.each([
  ['short', 8000],
  ['sliced', 10],
])('%s queries do not wait, and get the answers of an index that is current', async (_, threshold) => {
  const random = randomNumbers(threshold);
  await create(threshold);
  await must(s.client, `FT.CREATE current ${SCHEMA}`, ...writes(random, 150, 80));
  await must(s.client, 'HSET dold n 2 t oak', 'HSET dfield n 3 t chairs', 'FT.SEARCH current * NOCONTENT');
  await must(s.client, 'PEXPIRE dold 300', 'HPEXPIRE dfield 300 FIELDS 1 t');
  const ends = [await pin()];
  await must(s.client, 'HSET dnew n 4 t oak', 'PEXPIRE dnew 300');
  await poll(() => s.client.send(...words('FT.SEARCH i @n>=2 NOCONTENT DIALECT 2'))).toEqual([1, 'dfield']);
  for (let round = 0; round < 6; round++) {
    await must(s.client, ...writes(random, 25, 120));
    expect(await answers('i')).toEqual(await answers('current'));
    if (round === 2) ends.push(await pin(2));
  }
  const before = await answers('i', false);
  await untilBlocked(2);
  for (const end of ends) await end();
  await untilBlocked(0);
  expect(await answers('i', false)).toEqual(before);
});

test('a transaction sees its own writes without completing the long query', async () => {
  await create(8000);
  await must(s.client, 'HSET d g old');
  await pin();
  const search = 'FT.SEARCH i @g:{old} NOCONTENT';
  const replies = await must(s.client, 'MULTI', 'HSET d g new', search, 'HSET d g old', search, 'EXEC');
  expect(replies.at(-1)).toEqual([0, [0], 0, [1, 'd']]);
  await untilBlocked(1);
});

const forKeys = (count: number, command: string) => [
  'EVAL',
  `for i = 1, ${count} do redis.call(${command}) end`,
  0,
];

test('a later long query keeps its point in time while the index catches up', async () => {
  await create(8000);
  await must(s.client, forKeys(4000, '"HSET", "d" .. 2 * i, "g", "x", "n", 1'));
  const end = await pin();
  await must(s.client, forKeys(4000, '"HSET", "d" .. i, "g", "x", "n", 2'));
  const slow = Array(30)
    .fill(['APPLY', Array(100).fill('0').join('+'), 'AS', 'zero'])
    .flat();
  const sum = (await connect()).send(
    ...words('FT.AGGREGATE i @g:{x} LOAD 2 n g'),
    ...slow,
    ...words('GROUPBY 1 @g REDUCE SUM 1 @n AS sum'),
  );
  await poll(async () => (await indexInfo(s.client)).number_of_uses).toBe(2);
  await end();
  await must(s.client, forKeys(2500, '"DEL", "d" .. 3 * i'), forKeys(9000, '"HSET", "d" .. i, "g", "y"'));
  expect(await sum).toEqual([1, ['g', 'x', 'sum', '10000']]);
});

test('after too many changes, a query waits and then sees them', async () => {
  await create(8000);
  const end = await pin();
  await must(s.client, forKeys(MAX_OVERLAID_KEYS + 1, '"HSET", "d" .. i, "g", "x"'));
  const total = (await connect()).send(...words('FT.SEARCH i @g:{x} LIMIT 0 0'));
  await untilBlocked(2);
  await end();
  expect(await total).toEqual([MAX_OVERLAID_KEYS + 1]);
});
