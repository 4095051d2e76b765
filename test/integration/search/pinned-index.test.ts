/** Queries on an index that a long query keeps from changing. */
import { expect, onTestFinished, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import type { RespArgument } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';
import {
  failsWith,
  floats,
  indexInfo,
  must,
  randomNumbers,
  searchServer,
  words,
} from '../../support/search.js';
import { poll, startShards } from '../../support/search-cluster.js';

const s = searchServer();
const SCHEMA =
  'PREFIX 1 d SCHEMA ballast TEXT t TEXT g TAG INDEXMISSING n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';
const WORDS = words('chair chairs run runs running oak lamp');
const MANY_KEYS = 20_000;

async function connect(on = s) {
  const client = await on.server.connect();
  onTestFinished(() => client.close());
  return client;
}

const untilBlocked = (count: number, on = s) =>
  poll(() => infoField(on.client, 'blocked_clients', 'clients')).toBe(`${count}`);

/** Starts a query on the index `i` that goes on finding its documents. The result ends it. */
async function pin(blocked = 1, on = s) {
  const reader = await connect(on);
  const id = await reader.send('CLIENT', 'ID');
  // Each phrase almost matches at every word of the ballast.
  const phrases = Array(8).fill(`"${'x '.repeat(1000)}y"`);
  reader.send('FT.SEARCH', 'i', phrases.join('|'), 'DIALECT', 2).catch(() => {});
  await untilBlocked(blocked, on);
  return () => must(on.client, `CLIENT KILL ID ${id}`);
}

const create = (threshold: number, on = s) =>
  must(
    on.client,
    `CONFIG SET command-slice-threshold ${threshold}`,
    'DEBUG SET-ACTIVE-EXPIRE 0',
    `FT.CREATE i ${SCHEMA}`,
    ...Array.from({ length: 8 }, (_, i) => [
      'HSET',
      `d{b}ballast${i}`,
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
  const slow = Array(SANITIZED ? 3 : 30)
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

test('after many changes, a query waits neither for the long one nor for the index to catch up', async () => {
  const random = randomNumbers(7);
  await create(8000);
  await must(
    s.client,
    `FT.CREATE current ${SCHEMA}`,
    ...writes(random, 150, 80),
    'FT.SEARCH current * NOCONTENT',
  );
  const end = await pin();
  // The index catches up in the order of the keys, so these come between those of writes().
  await must(
    s.client,
    forKeys(MANY_KEYS, '"HSET", "d5-" .. i, "g", "x", "n", 9 + i'),
    ...writes(random, 100, 120),
  );
  const search = 'FT.SEARCH i @g:{x} LIMIT 0 0';
  const searchInTransaction = async () => {
    const replies = await must(s.client, 'MULTI', 'INFO search', search, 'INFO search', 'EXEC');
    const [before, total, after] = replies.at(-1) as unknown[];
    expect(total).toEqual([MANY_KEYS]);
    expect(after, 'the query has indexed nothing').toBe(before);
  };
  expect(await must(s.client, search)).toEqual([[MANY_KEYS]]);
  await searchInTransaction();
  await untilBlocked(1);
  await must(s.client, 'CONFIG SET command-slice-threshold 0');
  await end();
  for (let round = 0; round < 8; round++) {
    await must(s.client, ...writes(random, 25, 160));
    await searchInTransaction();
    expect(await answers('i')).toEqual(await answers('current'));
  }
});

test('without memory to index the writes, a transaction gets an error and the long query goes on', async () => {
  await create(8000);
  await pin();
  await must(s.client, 'SETRANGE filler 20000000 x', 'HSET d g x', 'MULTI', 'CONFIG SET maxmemory 1');
  await must(
    s.client,
    'FT.SEARCH i @g:{x} NOCONTENT',
    'CONFIG SET maxmemory 0',
    'FT.SEARCH i @g:{x} NOCONTENT',
  );
  expect(await s.client.send('EXEC')).toMatchObject([
    'OK',
    failsWith('OOM The index is incomplete'),
    'OK',
    [1, 'd'],
  ]);
  await untilBlocked(1);
});

test.each([10, 10_010])(
  'a query does not wait while a slot of %i documents moves key by key',
  async (count) => {
    const members = await startShards(2);
    onTestFinished(async () => {
      for (const { server } of members) await server.kill();
    });
    const [source, target] = [members[0]!, members[1]!];
    const slot = await source.client.send('CLUSTER', 'KEYSLOT', 'b');
    await create(8000, source);
    await must(source.client, ...Array.from({ length: count }, (_, i) => `HSET d{b}${i} g x`));
    // Both the client and the request to this node's own shard are blocked.
    await pin(2, source);
    await must(target.client, `CLUSTER SETSLOT ${slot} IMPORTING ${source.id}`);
    const migrate = (key: string) => `MIGRATE 127.0.0.1 ${target.server.port} ${key} 0 60000`;
    await must(
      source.client,
      'HSET d{b}new g x',
      `CLUSTER SETSLOT ${slot} MIGRATING ${target.id}`,
      migrate('d{b}0'),
      migrate('d{b}1'),
      `${migrate('d{b}new')} COPY`,
    );
    expect(await must(target.client, 'FT.SEARCH i @g:{x} LIMIT 0 0')).toEqual([[count + 1]]);
    await untilBlocked(2, source);
  },
);
