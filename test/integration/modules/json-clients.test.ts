/** JSON through unmodified clients, each of which expects its own dialect. */
import { GlideClient, GlideJson, ProtocolVersion } from '@valkey/valkey-glide';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { EntityId, Repository, Schema } from 'redis-om';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { WAIT_MS } from '../../support/timeouts.js';

const USER = { name: 'Ada "é"', visits: 1, admin: false, tags: ['a', 'b', 'c'], address: { city: 'London' } };

let server: RunningKvasir;
let address: { host: string; port: number };

beforeAll(async () => {
  server = await startKvasir();
  address = { host: '127.0.0.1', port: server.port };
});
afterAll(() => server.stop());

test.each([
  { RESP: 2, disableClientInfo: false },
  { RESP: 3, disableClientInfo: false },
  { RESP: 3, disableClientInfo: true },
] as const)('node-redis with %o', async (options) => {
  const client = await createClient({ socket: address, ...options }).connect();
  onTestFinished(() => client.destroy());
  const { json } = client;
  expect(await json.set('user', '$', USER)).toBe('OK');
  expect(await json.set('user', '$.name', 'x', { condition: 'NX' })).toBeNull();
  expect(await json.get('user')).toEqual(USER);
  expect(await json.type('user')).toBe('object');
  expect(await json.type('user', { path: '$.tags' })).toEqual(['array']);
  expect(await json.type('missing')).toBeNull();
  expect(await json.numIncrBy('user', '$.*', 2)).toEqual([null, 3, null, null, null]);
  expect(await json.numMultBy('user', '$.visits', 0.5)).toEqual([1.5]);
  expect(await json.toggle('user', '$.admin')).toEqual([1]);
  expect(await json.arrAppend('user', '$.tags', 'd', { e: 1 })).toEqual([5]);
  expect(await json.arrPop('user', { path: '$.tags' })).toEqual([{ e: 1 }]);
  expect(await json.arrTrim('user', '$.tags', -2, -1)).toEqual([2]);
  expect(await json.arrIndex('user', '$.tags', 'd')).toEqual([1]);
  expect(await json.strAppend('user', '!', { path: '$..city' })).toEqual([7]);
  expect(await json.merge('user', '$', { name: null, address: { zip: 1 } })).toBe('OK');
  expect(await json.objKeys('user', { path: '$.address' })).toEqual([['city', 'zip']]);
  expect(await json.mSet([{ key: 'other', path: '$', value: { tags: [] } }])).toBe('OK');
  expect(await json.mGet(['user', 'other', 'missing'], '$.tags')).toEqual([[['c', 'd']], [[]], null]);
  expect(await json.del('user')).toBe(1);
});

test.each([ProtocolVersion.RESP2, ProtocolVersion.RESP3])('GLIDE with protocol %i', async (protocol) => {
  const client = await GlideClient.createClient({ addresses: [address], protocol, requestTimeout: WAIT_MS });
  onTestFinished(() => client.close());
  expect(await GlideJson.set(client, 'user', '$', JSON.stringify(USER))).toBe('OK');
  expect(await GlideJson.get(client, 'user', { path: '$.tags[1:]' })).toBe('["b","c"]');
  expect(await GlideJson.type(client, 'user')).toBe('object');
  expect(await GlideJson.type(client, 'user', { path: '$.tags' })).toEqual(['array']);
  expect(await GlideJson.type(client, 'missing')).toBeNull();
  expect(await GlideJson.numincrby(client, 'user', '$.visits', 2)).toBe('[3]');
  expect(await GlideJson.nummultby(client, 'user', '.visits', 0.5)).toBe('1.5');
  expect(await GlideJson.toggle(client, 'user', { path: '$.admin' })).toEqual([true]);
  expect(await GlideJson.toggle(client, 'user', { path: '.admin' })).toBe(false);
  expect(await GlideJson.debugFields(client, 'user')).toBe(9);
  expect(await GlideJson.resp(client, 'user', { path: '.address' })).toEqual(['{', ['city', 'London']]);
});

test.each([2, 3] as const)('ioredis with RESP%i', async (protocol) => {
  const client = new Redis({ ...address, protocol });
  onTestFinished(() => client.disconnect());
  expect(await client.call('JSON.SET', 'user', '$', JSON.stringify(USER))).toBe('OK');
  expect(await client.call('JSON.GET', 'user')).toBe(JSON.stringify(USER));
  expect(await client.call('JSON.TYPE', 'user')).toBe('object');
  expect(await client.call('JSON.NUMINCRBY', 'user', '$.visits', 2)).toBe('[3]');
});

test("redis-om's default schema saves, fetches and removes entities", async () => {
  const client = await createClient({ socket: address }).connect();
  onTestFinished(() => client.destroy());
  const schema = new Schema('album', {
    title: { type: 'string' },
    released: { type: 'date' },
    genres: { type: 'string[]' },
  });
  const albums = new Repository(schema, client);
  const album = { title: 'One', released: new Date('2020-01-02'), genres: ['jazz'], label: { name: 'x' } };
  const id = (await albums.save(album))[EntityId];
  expect(await client.type(`album:${id}`)).toBe('ReJSON-RL');
  expect(await albums.fetch(id)).toMatchObject(album);
  await albums.remove(id);
  expect(Object.keys(await albums.fetch(id))).toEqual([]);
});
