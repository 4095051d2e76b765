// kvasir/keyv under Keyv's own test suite, and under cache-manager.
import { createRequire } from 'node:module';
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { createServer } from 'kvasir';
import { KeyvKvasir } from 'kvasir/keyv';
import * as vitest from 'vitest';

const { afterAll, describe, expect, test } = vitest;
const server = createServer();
await server.listen();
afterAll(() => server.close());
const store = () => new KeyvKvasir(server);

describe("Keyv's suite", () => {
  keyvTestSuite(vitest, Keyv, store);
  keyvIteratorTests(vitest, Keyv, store);
});

test('clear() leaves other keys and namespaces alone', async () => {
  await server.reset();
  await server.call('SET', 'own', 'v');
  const caches = ['a', 'a:b', '*', '', '[a]'].map((namespace) => new Keyv({ store: store(), namespace }));
  for (const cache of caches)
    await cache.setMany([
      { key: 'k', value: 1 },
      { key: 'b:k', value: 2 },
    ]);
  for (const [i, cache] of caches.entries()) {
    expect(await server.call('DBSIZE')).toBe(1 + 2 * (caches.length - i));
    await cache.clear();
  }
  expect(await server.call('KEYS', '*')).toEqual(['own']);
});

test("cache-manager's time to live becomes the key's", async () => {
  await server.reset();
  await server.clock.freeze();
  const { KeyvKvasir: Required } = createRequire(import.meta.url)('kvasir/keyv');
  const cache = createCache({ stores: [new Keyv({ store: new Required(server) })] });
  expect(await cache.wrap('k', () => ({ n: 1 }), 60_000.5)).toEqual({ n: 1 });
  expect(await cache.wrap('k', () => ({ n: 2 }))).toEqual({ n: 1 });
  expect(await server.call('PTTL', 'keyv:keyv:keyv:k')).toBe(60_001);
});
