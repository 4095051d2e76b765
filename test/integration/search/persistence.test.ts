/** Indexes survive restarts, and reach replicas. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { floats, found, must, randomNumbers, words } from '../../support/search.js';
import { WAIT_MS } from '../../support/timeouts.js';

async function start(...options: string[]) {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    ...options,
  ]);
  onTestFinished(() => server.kill());
  const connect = async () => {
    const client = await server.connect();
    onTestFinished(() => client.close());
    return client;
  };
  return { server, connect, client: await connect() };
}

const DEFINITIONS = [
  'SELECT 2',
  'FT.CREATE i ON JSON SCHEMA $.t AS t TEXT',
  'JSON.SET j $ {"t":"jumps"}',
  'SELECT 0',
  'FT.CREATE dropped SCHEMA g TAG',
  'FT.CREATE i PREFIX 1 d: STOPWORDS 0 SCHEMA t TEXT',
  'FT.ALIASADD alias i',
  'FT.ALTER alias SCHEMA ADD sortable TAG',
  'FT.DROPINDEX dropped',
  'HSET d:1 t the sortable red',
];

async function expectDefinitions(client: RespClient) {
  expect(await client.send('FT._LIST')).toEqual(['i']);
  expect(await client.send('FT.SEARCH', 'alias', 'the @sortable:{red}', 'NOCONTENT')).toEqual([1, 'd:1']);
  await must(client, 'SELECT 2');
  expect(await found(client, 'jump')).toEqual(['j']);
  await must(client, 'SELECT 0');
}

test.each([
  ['an RDB file', 'SAVE', []],
  ['the AOF', 'PING', words('--appendonly yes')],
  ['a rewritten AOF', 'BGREWRITEAOF', words('--appendonly yes')],
  ['an AOF of commands', 'BGREWRITEAOF', words('--appendonly yes --aof-use-rdb-preamble no')],
])('definitions are loaded from %s', async (_name, save, options) => {
  const { server, client, connect } = await start(...options);
  await must(client, ...DEFINITIONS, save);
  await expect
    .poll(() => client.send('INFO', 'persistence'))
    .toMatch(/aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0/);
  await server.restart({ crash: true });
  await expectDefinitions(await connect());
});

test('a definition counts as an unsaved change, and a reload that merges keys indexes them', async () => {
  const { client } = await start();
  await must(client, 'HSET a g red', 'SAVE', 'DEL a', 'FT.CREATE i SCHEMA g TAG');
  expect(await infoField(client, 'rdb_changes_since_last_save', 'persistence')).toBe('2');
  await must(client, 'DEBUG RELOAD NOSAVE NOFLUSH');
  expect(await found(client, '@g:{red}')).toEqual(['a']);
});

test.each(['disabled', 'swapdb'])(
  'a replica with repl-diskless-load %s has the indexes of its primary',
  async (load) => {
    const primary = await start();
    const replica = await start('--repl-diskless-load', load);
    await must(primary.client, ...DEFINITIONS);
    await must(replica.client, 'FT.CREATE own SCHEMA g TAG', `REPLICAOF 127.0.0.1 ${primary.server.port}`);
    await linked(replica.client);
    await expectDefinitions(replica.client);
    await must(
      primary.client,
      'FLUSHALL',
      ...DEFINITIONS,
      'DEBUG SET-ACTIVE-EXPIRE 0',
      'HSET d:2 t x',
      'PEXPIRE d:2 1',
      'WAIT 1 0',
    );
    await expectDefinitions(replica.client);
    await expect.poll(() => found(replica.client, '*')).toEqual(['d:1']);
    await must(primary.client, 'FT.DROPINDEX alias DD', 'WAIT 1 0');
    expect(await must(replica.client, 'FT._LIST', 'EXISTS d:1')).toEqual([[], 0]);
    expect(await infoField(replica.client, 'unexpected_error_replies', 'stats')).toBe('0');
  },
);

test.each(['SAVE', 'BGSAVE'])('the graph is restored after %s, not built again', async (save) => {
  const { client } = await start();
  const random = randomNumbers(5);
  const vector = () => floats(...Array.from({ length: 16 }, random));
  const schema = 'SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 M 4 EF_CONSTRUCTION 20';
  await must(
    client,
    `FT.CREATE i ${schema}`,
    ...Array.from({ length: 1500 }, (_, i) => ['HSET', `p:${i}`, 'v', vector()]),
  );
  const query = [
    'FT.SEARCH',
    'i',
    '*=>[KNN 5 @v $q EF_RUNTIME 200]',
    'PARAMS',
    2,
    'q',
    vector(),
    'DIALECT',
    2,
  ];
  await expect.poll(() => infoField(client, 'search_unlinked_vectors', 'search')).toBe('0');
  const [answer] = await must(client, query, save);
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress', 'persistence')).toBe('0');
  // This saves the graph again before it has been restored.
  await must(client, 'MULTI', 'DEBUG RELOAD NOSAVE', 'DEBUG RELOAD', 'EXEC');
  // Nothing can be linked between the commands of a transaction.
  const [reloaded] = (await must(client, 'MULTI', 'DEBUG RELOAD NOSAVE', query, 'INFO search', 'EXEC')).slice(
    -1,
  );
  expect(reloaded).toEqual(['OK', answer, expect.stringContaining('search_unlinked_vectors:0\r\n')]);
});

test('a full cache does not lose its keys while its graph is restored', async () => {
  const { client } = await start();
  const [count, dimensions] = [8000, 260];
  const random = randomNumbers(3);
  const vector = () => Buffer.alloc(4 * dimensions, floats(random(), random(), random(), random()));
  await must(
    client,
    `FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC L2 EF_CONSTRUCTION 16`,
    ...Array.from({ length: count }, (_, i) => ['HSET', i, 'v', vector()]),
  );
  const unlinked = () => infoField(client, 'search_unlinked_vectors', 'search');
  await expect.poll(unlinked, { timeout: WAIT_MS }).toBe('0');
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await must(
    client,
    'MULTI',
    'DEBUG RELOAD',
    `CONFIG SET maxmemory ${Math.round(0.9 * used)} maxmemory-policy allkeys-random`,
    'EXEC',
  );
  // Every command may evict, so these follow each other without a pause.
  while ((await infoField(client, 'search_indexes_building', 'search')) !== '0');
  expect(await client.send('DBSIZE')).toBeGreaterThan(0.75 * count);
});

test.each([10, 3])(
  'every vector is found after a restart with one in %i of the saved keys',
  async (share) => {
    const { server, client, connect } = await start('--appendonly', 'yes');
    const random = randomNumbers(7);
    const vectors = Array.from({ length: 4000 }, () => floats(random(), random(), random(), random()));
    const isLinked = (by: RespClient) =>
      expect.poll(() => infoField(by, 'search_unlinked_vectors', 'search'), { timeout: WAIT_MS }).toBe('0');
    await must(
      client,
      'FT.CREATE i SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 EF_CONSTRUCTION 30 EF_RUNTIME 30',
      ...vectors.map((vector, i) => ['HSET', i, 'v', vector]),
    );
    await isLinked(client);
    await must(client, 'BGREWRITEAOF');
    await expect
      .poll(() => client.send('INFO', 'persistence'), { timeout: WAIT_MS })
      .toMatch(/aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0/);
    const ids = [...vectors.keys()];
    await must(client, ['DEL', ...ids.filter((i) => i % share !== 0)]);
    await server.restart({ crash: true });
    const restarted = await connect();
    await must(restarted, 'FT.SEARCH i *');
    await isLinked(restarted);
    const left = ids.filter((i) => i % share === 0);
    const nearest = words('FT.SEARCH i').concat('*=>[KNN 1 @v $q]', words('NOCONTENT DIALECT 2 PARAMS 2 q'));
    const answers = await must(restarted, ...left.map((i) => [...nearest, vectors[i]!]));
    expect(left.filter((i, at) => (answers[at] as string[])[1] !== String(i))).toEqual([]);
  },
);

test('of the graphs that 0.3.0 saved, only that of the inner product is linked anew, and only once', async () => {
  const { client } = await start();
  const [, dir] = (await client.send('CONFIG', 'GET', 'dir')) as string[];
  // It has the indexes IP and L2 on the same 40 vectors.
  copyFileSync(
    join(import.meta.dirname, '../../fixtures/release-0.3.0/search-graphs.rdb'),
    join(dir!, 'dump.rdb'),
  );
  for (const unlinked of [40, 0]) {
    const replies = await must(
      client,
      'MULTI',
      'DEBUG RELOAD NOSAVE',
      'FT.SEARCH IP * LIMIT 0 0',
      'FT.SEARCH L2 * LIMIT 0 0',
      'INFO search',
      'EXEC',
    );
    expect(replies.at(-1)).toEqual([
      'OK',
      [40],
      [40],
      expect.stringContaining(`search_unlinked_vectors:${unlinked}\r\n`),
    ]);
    await expect.poll(() => infoField(client, 'search_unlinked_vectors', 'search')).toBe('0');
    await must(client, 'SAVE');
  }
});
