import { describe, expect, onTestFinished, test } from 'vitest';
import { KeyvKvasir } from '../../../src/embedded/keyv.js';
import { createCluster, createGroup, createServer } from '../../../src/index.js';

describe.each([false, true])('a Keyv store with worker: %s', (worker) => {
  async function start() {
    const server = createServer({ worker, password: 'secret' });
    onTestFinished(() => server.close());
    await server.listen();
    return { server, store: new KeyvKvasir(server) };
  }

  test('is not affected by SELECT, MULTI or a blocking command of call()', async () => {
    const { server, store } = await start();
    await store.set('k', 'old');
    await server.call('SELECT', 1);
    expect(await store.get('k')).toBe('old');

    await server.call('MULTI');
    await store.set('k', 'new');
    await server.call('DISCARD');

    const blocked = server.call('BLPOP', 'jobs', 0).catch((error) => error.code);
    expect(await store.get('k')).toBe('new');
    await server.reset();
    expect(await blocked).toBe('ECONNRESET');
    expect(await store.has('k')).toBe(false);
  });

  test('finishes its writes before close()', async () => {
    const { server, store } = await start();
    const written = store.set('k', 'v');
    await server.close();
    expect(await written).toBe(true);
  });
});

test('a Keyv store takes a group', async () => {
  const group = await createGroup();
  onTestFinished(() => group.close());
  await new KeyvKvasir(group).set('k', 'v');
  expect(await group.call('GET', 'keyv::k')).toBe('v');
});

test('a Keyv store refuses a cluster', async () => {
  const cluster = await createCluster({ shards: 1 });
  onTestFinished(() => cluster.close());
  expect(() => new KeyvKvasir(cluster)).toThrow('createServer() or createGroup()');
});
