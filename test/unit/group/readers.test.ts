import { expect, test } from 'vitest';
import type { Metadata } from '../../../src/controller/metadata/state.js';
import { Readers } from '../../../src/group/readers.js';

/** Returns a function that changes the facts about a replica, and says whether it may be read from. */
function replica() {
  const facts = {
    now: 0,
    isLinked: true,
    isInSync: false,
    health: 'up',
    process: 'a',
    incarnation: 1,
    term: 1,
  };
  const readers = new Readers(
    () => facts.now,
    () => facts.isLinked,
  );
  return (change: Partial<typeof facts>) => {
    const { isInSync, term } = Object.assign(facts, change);
    const shard = { nodes: ['r'], inSync: isInSync ? ['r'] : [], term, slots: [[0, 16383]] };
    readers.update(
      {
        nodes: new Map([['r', facts]]),
        shards: new Map([['s', shard]]),
      } as unknown as Metadata,
      { nodes: [], at: 0 },
    );
    return readers.has('r');
  };
}

test('after its first join, a replica may be out of the in-sync set for 30 s at a time', () => {
  const after = replica();
  expect(after({})).toBe(false);
  for (const start of [100_000, 200_000]) {
    expect(after({ isInSync: true })).toBe(true);
    expect(after({ isInSync: false, now: start })).toBe(true);
    expect(after({ now: start + 29_999 })).toBe(true);
    expect(after({ now: start + 30_000 })).toBe(false);
  }
});

test.each([{ isLinked: false }, { health: 'failed' }, { process: 'b' }, { incarnation: 2 }, { term: 2 }])(
  '%j ends that time',
  (change) => {
    const after = replica();
    after({ isInSync: true });
    expect(after({ isInSync: false, ...change })).toBe(false);
    expect(after({ health: 'up' })).toBe(false);
  },
);
