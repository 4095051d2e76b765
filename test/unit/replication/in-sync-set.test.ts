import { describe, expect, test } from 'vitest';
import { InSyncSet, NO_CLIENT } from '../../../src/replication/in-sync-set.js';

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

describe('every member has all committed writes', () => {
  const link = (ackOffset: number, client = 1) => ({ key: 'replica', client, ackOffset });

  test('a replica is waited for before it has them all, and becomes a member only then', () => {
    const inSync = new InSyncSet([], 0);
    inSync.update(0, { lastWrite: 10, committed: 10 }, [link(5)], POLICY);
    expect([inSync.required, inSync.copies]).toEqual([[], 0]);
    inSync.update(100, { lastWrite: 20, committed: 20 }, [link(10)], POLICY);
    expect([inSync.required, inSync.members]).toEqual([[1], []]);
    inSync.update(200, { lastWrite: 30, committed: 20 }, [link(20)], POLICY);
    expect(inSync.members).toEqual(['replica']);
  });

  test('a member that is disconnected blocks commits, and is no copy', () => {
    const inSync = new InSyncSet(['replica'], 0);
    inSync.update(0, { lastWrite: 10, committed: 10 }, [link(10)], POLICY);
    inSync.update(100, { lastWrite: 20, committed: 10 }, [], POLICY);
    expect([inSync.members, inSync.required, inSync.copies]).toEqual([['replica'], [NO_CLIENT], 0]);
  });

  test('a member is waited for until its removal is confirmed, also if it returns', () => {
    const inSync = new InSyncSet(['replica'], 0);
    const progress = { lastWrite: 10, committed: 10 };
    inSync.update(0, progress, [], { ...POLICY, isGone: () => true });
    inSync.update(50, progress, [], POLICY);
    inSync.update(100, progress, [link(10)], POLICY);
    expect([inSync.confirm(['replica']), inSync.members, inSync.required, inSync.copies]).toEqual([
      [],
      [],
      [1],
      1,
    ]);
    expect([inSync.confirm([]), inSync.required]).toEqual([['replica'], []]);
  });

  test('of two connections of a replica, the later one counts', () => {
    const inSync = new InSyncSet(['replica'], 0);
    inSync.update(0, { lastWrite: 10, committed: 5 }, [link(10, 1), link(5, 2)], POLICY);
    expect(inSync.required).toEqual([2]);
  });
});
