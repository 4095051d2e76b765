/** An index on hashes refers to the hashes' own long vectors. */
import { expect, onTestFinished, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import { floats, indexInfo, must, randomNumbers, ranked, searchServer } from '../../support/search.js';

const s = searchServer();
const [COUNT, DIMENSIONS] = [300, 768];
const VECTOR_BYTES = COUNT * DIMENSIONS * 4;
const random = randomNumbers(1);
const draw = () => Array.from({ length: COUNT }, () => floats(...Array.from({ length: DIMENSIONS }, random)));
const write = (vectors: Buffer[]) => must(s.client, ...vectors.map((v, i) => ['HSET', `d:${i}`, 'v', v]));
const stat = async (name: string, section: string) => Number(await infoField(s.client, name, section));
const used = async () => (await stat('used_memory', 'memory')) - (await stat('mem_clients_normal', 'memory'));

async function create(kind: string): Promise<void> {
  await must(
    s.client,
    `FT.CREATE i SCHEMA v VECTOR ${kind} 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`,
  );
  await expect.poll(async () => Number((await indexInfo(s.client)).num_docs)).toBe(COUNT);
}

async function expectFound(vectors: Buffer[]): Promise<void> {
  for (let i = 0; i < COUNT; i += 30) {
    const found = await ranked(s.client, '*=>[KNN 1 @v $q]', 'PARAMS', 2, 'q', vectors[i]!, 'DIALECT', 2);
    expect(found).toEqual([`d:${i}`]);
  }
}

test.each(['HNSW', 'FLAT'])('%s stores no second copy, also after a key is written again', async (kind) => {
  const [first, second] = [draw(), draw()];
  await write(first);
  const withKeys = await used();
  await create(kind);
  for (const vectors of [first, first, second]) {
    await write(vectors);
    await expectFound(vectors);
    expect((await used()) - withKeys).toBeLessThan(VECTOR_BYTES / 2);
  }
  await must(s.client, ['DEL', ...first.map((_, i) => `d:${i}`)]);
  await expect.poll(used).toBeLessThan(withKeys - 0.9 * VECTOR_BYTES);
});

test('eviction counts the vectors that it frees', async () => {
  onTestFinished(async () => {
    await must(
      s.client,
      'CONFIG SET maxmemory 0 maxmemory-policy noeviction',
      'CONFIG SET lazyfree-lazy-eviction yes maxmemory-eviction-tenacity 10',
    );
  });
  await write(draw());
  await create('FLAT');
  await must(
    s.client,
    'CONFIG SET maxmemory-policy allkeys-random lazyfree-lazy-eviction no maxmemory-eviction-tenacity 100',
  );
  await must(s.client, [
    'CONFIG',
    'SET',
    'maxmemory',
    (await stat('used_memory', 'memory')) - VECTOR_BYTES / 5,
  ]);
  const left = await s.client.send('DBSIZE');
  expect(left).toBeLessThan(COUNT);
  expect(left).toBeGreaterThan(COUNT / 2);
});

test('vectors in listpacks are copied', async () => {
  await must(s.client, 'CONFIG SET hash-max-listpack-value 10000');
  onTestFinished(async () => void (await must(s.client, 'CONFIG SET hash-max-listpack-value 64')));
  const vectors = draw();
  await write(vectors);
  expect(await s.client.send('OBJECT', 'ENCODING', 'd:0')).toBe('listpack');
  await create('HNSW');
  await expectFound(vectors);
});

test('shared vectors stay shared and whole when they are defragmented', async () => {
  const vectors = draw();
  await write(vectors);
  await create('HNSW');
  const [before, hits] = [await used(), await stat('active_defrag_hits', 'stats')];
  await must(s.client, 'CONFIG SET debug-force-defrag yes activedefrag yes');
  await expect.poll(() => stat('active_defrag_hits', 'stats')).toBeGreaterThan(hits + 20 * COUNT);
  await must(s.client, 'CONFIG SET debug-force-defrag no activedefrag no');
  expect((await used()) - before).toBeLessThan(VECTOR_BYTES / 4);
  await expectFound(vectors);
  expect(await s.client.send('HGET', 'd:7', 'v')).toBe(vectors[7]!.toString('latin1'));
});
