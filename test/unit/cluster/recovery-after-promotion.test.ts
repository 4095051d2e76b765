import { expect, test } from 'vitest';
import { Harness, type Member, saved } from './harness.js';

function recovers(other: Member): boolean {
  const harness = new Harness(saved('a', [{ name: 'a', slots: [0, 9000], epoch: 2 }, other]));
  harness.bus.loaded(0);
  return harness.bus.recovering;
}

test('a new primary that restarts with old files asks the former primary, which it has not yet seen as a replica', () => {
  expect(recovers({ name: 'b', shard: 'a', epoch: 1 })).toBe(true);
});

test('it does not ask a primary of another shard, or one with slots', () => {
  expect(recovers({ name: 'b', epoch: 1 })).toBe(false);
  expect(recovers({ name: 'b', shard: 'a', epoch: 1, slots: [9001, 16383] })).toBe(false);
});
