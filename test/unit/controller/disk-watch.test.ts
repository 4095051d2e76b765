import { expect, test } from 'vitest';
import { DiskWatch } from '../../../src/controller/node/storage/disk-watch.js';

test('a slow fsync of appendfsync always counts once', () => {
  let now = 0;
  const syncs = { pendingSyncs: 0, blockingSyncUs: 900_000 };
  const world = { now: () => now, log: () => {}, data: { aofSyncs: () => syncs } };
  const watch = new DiskWatch(world as never, { pendingWrite: null } as never);
  const isSlowAfter = (ms: number) => {
    now += ms;
    watch.update();
    return watch.isSlow;
  };
  expect(isSlowAfter(1000)).toBe(false);
  syncs.blockingSyncUs = 1_500_000;
  expect(isSlowAfter(1000)).toBe(true);
  expect(isSlowAfter(60_000)).toBe(false);
});
