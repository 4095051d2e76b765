/** The set in which `kvasir import --replace` keeps the target's own keys. */
import { expect, test } from 'vitest';
import { KeySet } from '../../../src/transfer/server/key-set.js';

test('a set that has grown finds its keys, also past deleted ones, and no others', () => {
  const names = Array.from({ length: 2000 }, (_, i) => ({ db: i % 2, key: `\xff${i >> 1}` }));
  const set = new KeySet();
  expect([...names, ...names].filter((name) => set.add(name))).toEqual(names);
  for (const name of [...names, ...names]) if (name.db === 0) set.delete(name);
  expect(set.size).toBe(1000);
  expect(names.filter((name) => set.has(name))).toEqual(names.filter(({ db }) => db === 1));
});
