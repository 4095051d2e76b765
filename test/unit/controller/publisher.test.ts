import { expect, test } from 'vitest';
import { BusStats } from '../../../src/bus/wire/stats.js';
import { Flag } from '../../../src/bus/wire/wire.js';
import { Publisher } from '../../../src/cluster/durable/publisher.js';
import type { BusWorld } from '../../../src/cluster/gossip/world.js';
import type { ClusterView } from '../../../src/cluster/view/cluster-view.js';
import { ClusterNode } from '../../../src/cluster/view/node.js';
import { NodeTable } from '../../../src/cluster/view/node-table.js';

test.each([
  ['stalls', 1, true],
  ['drains', -1, false],
])('a link that %s for the node timeout', (_, growth, isClosed) => {
  const table = new NodeTable(false);
  const [myself, other] = [Flag.myself, 0].map((flags, i) => new ClusterNode(`${i}`, `shard ${i}`, flags, 0));
  for (const node of [myself!, other!]) table.add(node);
  const state = { now: 0, isClosed: false, warnings: 0 };
  const world = {
    now: () => state.now,
    log: () => state.warnings++,
    connect: () => {},
    send: () => {},
    buffered: () => 100_000 + growth * state.now,
    close: () => Object.assign(state, { isClosed: true }),
  } as unknown as BusWorld;
  const stats = new BusStats();
  const publisher = new Publisher(world, { table, myself } as ClusterView, stats, () => Buffer.alloc(0));
  for (; state.now < 2000; state.now += 100) {
    publisher.publish('channel', 'message', false);
    publisher.proceed();
    publisher.tick(0, 1000);
  }
  expect(state.isClosed).toBe(isClosed);
  expect([state.warnings, stats.publishBytesDropped > 0]).toEqual([Number(isClosed), isClosed]);
});
