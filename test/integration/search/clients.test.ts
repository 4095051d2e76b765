/** Search through unmodified clients. */
import { createClient } from 'redis';
import { Client, Repository, Schema } from 'redis-om';
import { expect, onTestFinished, test } from 'vitest';
import { floats, searchServer } from '../../support/search.js';

const s = searchServer();
const socket = () => ({ host: '127.0.0.1', port: s.server.port });

test.each([2, 3] as const)('node-redis with RESP%i', async (RESP) => {
  const client = await createClient({ socket: socket(), RESP }).connect();
  onTestFinished(() => client.destroy());
  const { ft } = client;
  await ft.create(
    'i',
    {
      name: { type: 'TEXT', SORTABLE: true },
      team: 'TAG',
      age: 'NUMERIC',
      v: { type: 'VECTOR', ALGORITHM: 'HNSW', TYPE: 'FLOAT32', DIM: 2, DISTANCE_METRIC: 'L2' },
    },
    { ON: 'HASH', PREFIX: 'u:' },
  );
  await client.hSet('u:1', { name: 'Ada', team: 'a', age: 36, v: floats(0, 0) });
  await client.hSet('u:2', { name: 'Bob', team: 'a', age: 20, v: floats(3, 4) });
  expect(await ft.search('i', '@team:{a}', { SORTBY: { BY: 'age' }, RETURN: ['name'] })).toMatchObject({
    total: 2,
    documents: [
      { id: 'u:2', value: { name: 'Bob' } },
      { id: 'u:1', value: { name: 'Ada' } },
    ],
  });
  expect(
    await ft.search('i', '*=>[KNN 1 @v $q AS d]', { PARAMS: { q: floats(3, 3) }, RETURN: ['d'] }),
  ).toMatchObject({
    documents: [{ id: 'u:2', value: { d: '1' } }],
  });
  expect(await ft.searchNoContent('i', 'ada')).toMatchObject({ total: 1, documents: ['u:1'] });
  const STEPS = [
    { type: 'GROUPBY', properties: '@team', REDUCE: { type: 'AVG', property: '@age', AS: 'mean' } },
  ] as const;
  expect(await ft.aggregate('i', '*', { STEPS: [...STEPS] })).toMatchObject({
    results: [{ team: 'a', mean: '28' }],
  });
  const page = await ft.aggregateWithCursor('i', '*', { LOAD: ['@name'], COUNT: 1 });
  expect(page.results).toMatchObject([{ name: 'Ada' }]);
  expect(await ft.cursorRead('i', page.cursor)).toMatchObject({ results: [{ name: 'Bob' }], cursor: 0 });
  expect(await ft.info('i')).toMatchObject({ index_name: 'i', num_docs: 2 });
  expect([...(await ft.tagVals('i', 'team'))]).toEqual(['a']);
  await ft.dropIndex('i', { DD: true });
  expect([[...(await ft._list())], await client.dbSize()]).toEqual([[], 0]);
});

test.each(['HASH', 'JSON'] as const)('redis-om with %s', async (dataStructure) => {
  const client = await new Client().open(`redis://127.0.0.1:${s.server.port}`);
  onTestFinished(() => client.close());
  const schema = new Schema(
    'album',
    {
      artist: { type: 'string' },
      title: { type: 'text', sortable: true },
      year: { type: 'number', sortable: true },
      genres: { type: 'string[]' },
      live: { type: 'boolean' },
      recorded: { type: 'date' },
      studio: { type: 'point' },
    },
    { dataStructure },
  );
  const albums = new Repository(schema, client);
  await albums.createIndex();
  await albums.createIndex();
  const common = {
    genres: ['rock'],
    live: false,
    recorded: new Date('1990-01-01'),
    studio: { longitude: 10, latitude: 50 },
  };
  await albums.save({
    ...common,
    artist: 'A.B. & Co',
    title: 'The Butterflies of Love',
    year: 1991,
    genres: ['rock', 'hip-hop'],
  });
  await albums.save({
    ...common,
    artist: 'Zed',
    title: 'Love a butterfly',
    year: 2005,
    live: true,
    studio: { longitude: -70, latitude: 40 },
  });
  const years = async (search: { return: { all(): Promise<Record<string, unknown>[]> } }) =>
    (await search.return.all()).map((album) => album.year).sort();
  const where = (field: string) => albums.search().where(field);
  expect(await years(where('artist').eq('A.B. & Co'))).toEqual([1991]);
  expect(await years(where('artist').not.eq('Zed').and('genres').contains('hip-hop'))).toEqual([1991]);
  expect(await years(where('year').gt(2000).or('live').false())).toEqual([1991, 2005]);
  expect(await years(where('title').match('butterfly love'))).toEqual([1991, 2005]);
  expect(await years(where('title').matchExact('butterflies of love'))).toEqual([1991]);
  expect(await years(where('title').match('buterfly', { fuzzyMatching: true }))).toEqual([2005]);
  expect(await years(where('recorded').before('1991-01-01'))).toEqual([1991, 2005]);
  expect(
    await years(where('studio').inRadius((circle) => circle.origin(-70.1, 40).radius(10).miles)),
  ).toEqual([2005]);
  expect(await albums.search().return.count()).toBe(2);
  expect(await albums.search().sortDescending('title').return.first()).toMatchObject({ year: 1991 });
  await albums.dropIndex();
});
