/** What the real server tells the controller about its data. The simulator has a model of this (durable/worlds.ts). */

import { expect, test } from 'vitest';
import { dataPlane } from '../../../src/cluster/data-plane.js';
import { serverCore } from '../../../src/node/server-core.js';

const nothing = () => {};

function server() {
  const state = { hasKeys: true, hasHiddenKeys: false, recordsFrom: null as number | null };
  const aof = { hasBase: true, stats: { writeOk: true } };
  const rdb = { stopsWrites: false };
  const deps = {
    config: { bool: (name: string) => name === 'appendonly' },
    native: {
      cluster: { hasKeys: () => state.hasKeys },
      durable: { suspend: nothing },
      replication: {
        state: () => ({ recording: false }),
        recordFrom: (offset: number) => (state.recordsFrom = offset),
      },
    },
    aof,
    rdb,
    replication: { history: { offset: 0 }, replicaSide: { phase: 'connected', unfollow: nothing } },
    dataFiles: { distrustOldFile: nothing },
    world: { hasKeys: () => state.hasKeys || state.hasHiddenKeys },
  };
  const plane = dataPlane({ ...deps, data: serverCore(deps as never, nothing) } as never);
  return { state, aof, rdb, plane };
}

test.each([
  [true, 1],
  [false, 0],
])('a new primary starts its log above an empty node only if it has keys (%s)', (hasKeys, offset) => {
  const { state, plane } = server();
  state.hasKeys = hasKeys;
  plane.lead({ flush: false, hasReplicas: true });
  expect(state.recordsFrom).toBe(offset);
});

test('the hidden keys of an import count as keys', () => {
  const { state, plane } = server();
  Object.assign(state, { hasKeys: false, hasHiddenKeys: true });
  expect(plane.hasKeys()).toBe(true);
});

test('a replica has synchronized only once its AOF has the data', () => {
  const { aof, plane } = server();
  expect(plane.link()).toBe('synced');
  aof.hasBase = false;
  expect(plane.link()).toBe('syncing');
});

test('a node cannot write its files after a failed save, or a failed write to the AOF', () => {
  const [healthy, saving, logging] = [server(), server(), server()];
  saving.rdb.stopsWrites = true;
  logging.aof.stats.writeOk = false;
  expect([healthy, saving, logging].map(({ plane }) => plane.canWriteFiles())).toEqual([true, false, false]);
});
