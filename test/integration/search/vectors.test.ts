/** VECTOR fields: nearest neighbors, ranges and filters. */
import { expect, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import {
  failsWith,
  floats,
  found,
  indexInfo,
  must,
  randomNumbers,
  ranked,
  searchServer,
  words,
} from '../../support/search.js';
import { poll } from '../../support/search-cluster.js';

const s = searchServer();
const withVector = (q: Buffer) => ['PARAMS', 2, 'q', q, 'DIALECT', 2];

test.each([
  ['L2', ['0', '20']],
  ['IP', ['-2', '0']],
  ['COSINE', ['0', '0.399999976158']],
])('reports %s distances, for hashes and JSON', async (metric, distances) => {
  const field = `VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC ${metric}`;
  await must(s.client, `FT.CREATE i SCHEMA v ${field}`, `FT.CREATE j ON JSON SCHEMA $.v AS v ${field}`);
  await must(s.client, ['HSET', 'a', 'v', floats(3, 4)], ['HSET', 'b', 'v', floats(1, 0)], 'HSET none x 1');
  await must(s.client, 'JSON.SET c $ {"v":[3,4]}', 'JSON.SET d $ {"v":[1,0.0]}');
  for (const index of ['i', 'j']) {
    const reply = await s.client.send(
      'FT.SEARCH',
      index,
      '*=>[KNN 5 @v $q]',
      'RETURN',
      1,
      '__v_score',
      ...withVector(floats(1, 0)),
    );
    const [total, , first, , second] = reply as [number, string, string[], string, string[]];
    expect(total).toBe(2);
    expect(Number(first[1])).toBeCloseTo(Number(distances[0]), 5);
    expect(Number(second[1])).toBeCloseTo(Number(distances[1]), 5);
  }
});

test.each([
  ['FLOAT64', Buffer.from(Float64Array.of(1, -2).buffer)],
  ['FLOAT16', Buffer.from('003c00c0', 'hex')],
  ['BFLOAT16', Buffer.from('803f00c0', 'hex')],
  ['INT8', Buffer.from('01fe', 'hex')],
])('stores %s', async (type, oneAndMinusTwo) => {
  await must(
    s.client,
    `FT.CREATE i ON JSON SCHEMA $.v AS v VECTOR HNSW 6 TYPE ${type} DIM 2 DISTANCE_METRIC L2`,
    'JSON.SET a $ {"v":[4,2]}',
  );
  expect(
    await s.client.send('FT.AGGREGATE', 'i', '*=>[KNN 1 @v $q AS d]', ...withVector(oneAndMinusTwo)),
  ).toEqual([1, ['d', '25']]);
});

test('leaves out a key with a bad vector, and refuses a bad query vector', async () => {
  await must(s.client, 'FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2');
  await must(s.client, ['HSET', 'short', 'v', floats(1)], ['HSET', 'nan', 'v', floats(1, Number.NaN)]);
  expect(await indexInfo(s.client)).toMatchObject({ num_docs: 0, hash_indexing_failures: 2 });
  expect(await s.client.send('FT.SEARCH', 'i', '*=>[KNN 1 @v $q]', ...withVector(floats(1)))).toMatchObject(
    failsWith("query vector blob size (4) does not match index's expected size (8)"),
  );
  expect(await s.client.send('FT.SEARCH', 'i', '*=>[KNN 1 @v $q]')).toMatchObject(
    failsWith('Syntax error at offset 1'),
  );
});

test('HNSW keeps its recall with filters, in ranges and after deletions', async () => {
  const random = randomNumbers(3);
  const point = () => Array.from({ length: 8 }, () => Math.fround(random()));
  const model = new Map(Array.from({ length: 1500 }, (_, n) => [`p:${n}`, { n, v: point() }]));
  await must(
    s.client,
    'FT.CREATE i SCHEMA n NUMERIC v VECTOR HNSW 12 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 40 EF_RUNTIME 30',
    ...[...model].map(([key, { n, v }]) => ['HSET', key, 'n', n, 'v', floats(...v)]),
  );
  const check = async () => {
    for (const below of [1500, 700, 12]) {
      let [hits, wanted] = [0, 0];
      for (let i = 0; i < 10; i++) {
        const q = point();
        const nearest = [...model]
          .filter(([, { n }]) => n < below)
          .map(([key, { v }]) => ({ key, distance: v.reduce((sum, x, d) => sum + (x - q[d]!) ** 2, 0) }))
          .sort((a, b) => a.distance - b.distance)
          .slice(0, 10);
        const filter = `@n<${below}`;
        const knn = await ranked(s.client, `${filter}=>[KNN 10 @v $q]`, ...withVector(floats(...q)));
        const range = await found(
          s.client,
          `${filter} @v:[VECTOR_RANGE ${nearest.at(-1)!.distance * 1.00001} $q]`,
          ...withVector(floats(...q)),
        );
        expect(knn).toHaveLength(nearest.length);
        expect(range.length).toBeLessThanOrEqual(nearest.length);
        hits += [...knn, ...range].filter((key) => nearest.some((one) => one.key === key)).length;
        wanted += 2 * nearest.length;
      }
      expect(hits / wanted).toBeGreaterThan(0.95);
    }
  };
  await check();
  const before = Number((await indexInfo(s.client)).vector_index_sz_mb);
  const gone = [...model].filter(([, { n }]) => n % 10 !== 0).map(([key]) => key);
  await must(s.client, ['DEL', ...gone]);
  for (const key of gone) model.delete(key);
  await check();
  expect(Number((await indexInfo(s.client)).vector_index_sz_mb)).toBeLessThan(before / 2);
});

test('combines the score of words with the distance', async () => {
  await must(
    s.client,
    'FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ['HSET', 'near', 't', 'cat', 'v', floats(0)],
    ['HSET', 'apt', 't', 'dog', 'v', floats(0.5)],
  );
  const steps = words('SCORER BM25STD ADDSCORES LOAD 1 __key APPLY @__score-@d AS s SORTBY 2 @s DESC MAX 1');
  expect(
    await s.client.send(
      'FT.AGGREGATE',
      'i',
      '(~@t:(dog | fox))=>[KNN 5 @v $q AS d]',
      ...steps,
      ...withVector(floats(0)),
    ),
  ).toEqual([2, ['d', '0.25', '__score', '0.69314718056', '__key', 'apt', 's', '0.44314718056']]);
});

const untilLinked = () => poll(() => infoField(s.client, 'search_unlinked_vectors', 'search')).toBe('0');

test.each(['L2', 'IP', 'COSINE'])(
  'HNSW with %s finds the neighbors among vectors of very different lengths',
  async (metric) => {
    const random = randomNumbers(11);
    const vector = () => {
      const length = Math.exp(2 * (random() + random()));
      return floats(...Array.from({ length: 16 }, () => length * random() ** 3));
    };
    await must(
      s.client,
      `FT.CREATE i SCHEMA v VECTOR HNSW 12 TYPE FLOAT32 DIM 16 DISTANCE_METRIC ${metric} M 8 EF_CONSTRUCTION 40 EF_RUNTIME 40`,
      ...Array.from({ length: 2500 }, (_, i) => ['HSET', i, 'v', vector()]),
    );
    await untilLinked();
    let hits = 0;
    for (const q of Array.from({ length: 20 }, vector)) {
      const exact = await ranked(s.client, '*=>[KNN 10 @v $q HYBRID_POLICY ADHOC_BF]', ...withVector(q));
      hits += (await ranked(s.client, '*=>[KNN 10 @v $q]', ...withVector(q))).filter((key) =>
        exact.includes(key),
      ).length;
    }
    expect(hits / 200).toBeGreaterThan(0.9);
  },
);

test.each(['L2', 'COSINE'])(
  'FLOAT64 with %s tells apart vectors that are equal as floats',
  async (metric) => {
    await must(
      s.client,
      `FT.CREATE i ON JSON SCHEMA $ AS v VECTOR FLAT 6 TYPE FLOAT64 DIM 2 DISTANCE_METRIC ${metric}`,
      'JSON.SET a $ [1,1.001]',
      'JSON.SET b $ [1,1.00099999]',
    );
    const q = Buffer.from(Float64Array.of(1, 1).buffer);
    expect(await ranked(s.client, '*=>[KNN 2 @v $q]', ...withVector(q))).toEqual(['b', 'a']);
  },
);

test.each(['FLAT', 'HNSW'])(
  'with %s, a document is as near as the nearest of its vectors',
  async (algorithm) => {
    const set = (key: string, g: string, ...xs: number[]) => [
      'JSON.SET',
      key,
      '$',
      JSON.stringify({ g, v: xs.map((x) => [x]) }),
    ];
    const near = (query: string) => ranked(s.client, query, ...withVector(floats(0)));
    await must(
      s.client,
      `FT.CREATE i ON JSON SCHEMA $.g AS g TAG $.v[*] AS v VECTOR ${algorithm} 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`,
      set('a', 'x', 50, 1, 1, 2, 3),
      set('b', 'y', 9, 4),
      set('c', 'y', 6),
      set('none', 'y'),
    );
    expect(await near('*=>[KNN 2 @v $q]')).toEqual(['a', 'b']);
    expect(await near('@g:{y}=>[KNN 9 @v $q HYBRID_POLICY BATCHES BATCH_SIZE 5]')).toEqual(['b', 'c']);
    expect(await near('@v:[VECTOR_RANGE 20 $q]')).toEqual(['a', 'b']);
    await must(s.client, 'JSON.ARRAPPEND c $.v [0]', 'JSON.DEL a $.v[0]', 'DEL b');
    await untilLinked();
    const reloaded = await must(
      s.client,
      'MULTI',
      'DEBUG RELOAD',
      'FT.SEARCH i * NOCONTENT',
      'INFO search',
      'EXEC',
    );
    expect(`${reloaded.at(-1)}`).toContain('search_unlinked_vectors:0');
    expect(await near('*=>[KNN 9 @v $q]')).toEqual(['c', 'a']);
  },
);
