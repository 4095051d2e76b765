/** Search through Valkey GLIDE, which expects the replies and options of valkey-search. */
import { GlideClient, GlideClusterClient, GlideFt, ProtocolVersion } from '@valkey/valkey-glide';
import { expect, onTestFinished, test } from 'vitest';
import { failsWith, floats, must, searchServer, words } from '../../support/search.js';
import { startShards } from '../../support/search-cluster.js';
import { WAIT_MS } from '../../support/timeouts.js';

const s = searchServer();
const KNN = '*=>[KNN 1 @v $q]';

const optionsFor = ({ port }: { port: number }) => ({
  addresses: [{ host: '127.0.0.1', port }],
  requestTimeout: WAIT_MS,
  advancedConfiguration: { connectionTimeout: WAIT_MS },
});

async function expectSearchToWork(client: GlideClient | GlideClusterClient, primaries = 1) {
  await GlideFt.create(
    client,
    'i',
    [
      { type: 'TEXT', name: 't', nosuffixtrie: true },
      { type: 'NUMERIC', name: 'n', sortable: true },
      { type: 'VECTOR', name: 'v', attributes: { algorithm: 'HNSW', distanceMetric: 'L2', dimensions: 2 } },
    ],
    { dataType: 'HASH', noStopWords: true, withOffsets: true, minStemSize: 4 },
  );
  await client.hset('a', { t: 'the fox', n: '1', v: floats(0, 0) });
  await client.hset('b', { t: 'red fox', n: '2', v: floats(1, 1) });
  // GLIDE joins the lists of all primaries.
  expect(await GlideFt.list(client)).toEqual(Array(primaries).fill('i'));
  const params = [{ key: 'q', value: floats(1, 2) }];
  expect(
    await GlideFt.search(client, 'i', KNN, { params, returnFields: [{ fieldIdentifier: '__v_score' }] }),
  ).toEqual([1, [{ key: 'b', value: [{ key: '__v_score', value: '1' }] }]]);
  expect(
    await GlideFt.search(client, 'i', 'the', { nocontent: true, sortby: 'n', withsortkeys: true }),
  ).toEqual([1, [{ key: 'a', value: ['#1', []] }]]);
  expect(
    await GlideFt.search(client, 'i', 'fox', {
      count: true,
      shardScope: 'SOMESHARDS',
      consistency: 'INCONSISTENT',
    }),
  ).toEqual([2]);
  expect(await GlideFt.aggregate(client, 'i', KNN, { params, loadFields: ['n'] })).toEqual([
    expect.arrayContaining([{ key: 'n', value: '2' }]),
  ]);
  expect(
    await GlideFt.info(client, 'i', { scope: 'PRIMARY', shardScope: 'ALLSHARDS', consistency: 'CONSISTENT' }),
  ).toMatchObject({ index_name: 'i', num_docs: 2, mode: 'PRIMARY', state: 'ready' });
  expect(JSON.stringify(await client.customCommand(['INFO', 'modules']))).toContain('# search_index_stats');
  await expect(GlideFt.info(client, 'no')).rejects.toThrow("'no' not found in database 0");
  await expect(GlideFt.dropindex(client, 'no')).rejects.toThrow("'no' not found in database 0");
  await expect(GlideFt.create(client, 'no', [])).rejects.toThrow(
    'Index: schema must have at least one attribute',
  );
}

test.each([
  ['RESP2', 8000],
  ['RESP3', 8000],
  ['RESP3', 1],
] as const)('one server with %s and a slice threshold of %i', async (protocol, threshold) => {
  await must(s.client, `CONFIG SET command-slice-threshold ${threshold}`);
  const client = await GlideClient.createClient({
    ...optionsFor(s.server),
    protocol: ProtocolVersion[protocol],
  });
  onTestFinished(() => client.close());
  await expectSearchToWork(client);
  expect(await client.customCommand(['CLIENT', 'INFO'])).toContain(`resp=${protocol.at(-1)}`);
});

test('a cluster', async () => {
  const members = await startShards(2);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  const client = await GlideClusterClient.createClient(optionsFor(members[0]!.server));
  onTestFinished(() => client.close());
  await expectSearchToWork(client, members.length);
  expect(await GlideFt.info(client, 'i', { scope: 'LOCAL' })).toMatchObject({ num_docs: 1 });
});

test("the requests of mem0's Valkey store", async () => {
  const client = await s.server.connect();
  onTestFinished(() => client.close());
  expect(await client.send('FT.INFO', 'i')).toMatchObject(failsWith('not found'));
  await must(client, 'CLIENT SETINFO LIB-NAME valkey-py');
  expect(await client.send('FT.DROPINDEX', 'i')).toMatchObject(failsWith('Unknown index name'));
  await must(client, 'FT.CREATE i SCHEMA user TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE');
  for (const user of ['ada', '3f2a-77c1-ab', 'ada@example.com', 'team:1']) {
    // It escapes no tag, and lists by a search for the zero vector.
    const query = `@user:{${user}} =>[KNN 1000 @v $q AS vector_score]`;
    const [, reply] = await must(
      client,
      ['HSET', user, 'user', user, 'v', floats(1, 2)],
      ['FT.SEARCH', 'i', query, ...words('NOCONTENT PARAMS 2 q'), floats(0, 0)],
    );
    expect(reply).toEqual([1, user]);
  }
});

test.each([
  [words('FT.CREATE j MINSTEMSIZE 6 SCHEMA t TEXT'), 'MINSTEMSIZE other than 4 is not supported'],
  [words('FT.CREATE j PUNCTUATION , SCHEMA t TEXT'), 'PUNCTUATION is not supported'],
  [words('FT.INFO i CLUSTER'), 'Use PRIMARY or LOCAL'],
  [words('FT.INFO i other'), 'Unknown argument'],
  [['FT.SEARCH', 'i', KNN, ...words('PARAMS 2 q abcd DIALECT 1')], 'Syntax error'],
])('%j is refused', async (command, error) => {
  await must(s.client, 'FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2');
  expect(await s.client.send(...command)).toMatchObject(failsWith(error));
});
