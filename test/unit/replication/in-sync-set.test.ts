import { expect, test } from 'vitest';
import { InSyncSet } from '../../../src/replication/in-sync-set.js';

const POLICY = { timeout: 3000, reconnectTimeout: 3000, isGone: () => false, mayJoin: () => true };

/** The members after updates at these times, while the only replica does not acknowledge a write. */
function membersAfter(times: readonly number[]): string[] {
  const inSync = new InSyncSet(['replica'], 0);
  const links = [{ key: 'replica', client: 1, ackOffset: 0 }];
  for (const now of times) inSync.update(now, { lastWrite: 10, committed: 0 }, links, POLICY);
  return inSync.members;
}

test('a stalled replica leaves the set although updates are a second apart', () => {
  expect(membersAfter([0, 1002, 2004, 3006])).toEqual([]);
});

test('a stall of the primary is not held against a replica', () => {
  expect(membersAfter([0, 100, 10_000])).toEqual(['replica']);
});
