import { expect, test } from 'vitest';
import { MessageType } from '../../../src/cluster/bus/wire.js';
import { Bench, TIMEOUT } from './bench.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test('a lower node timeout shortens the write lease at once', () => {
  const bench = Bench.up('a', CLUSTER, { nodeTimeout: 60_000 });
  expect(bench.leaseUntil - bench.now).toBeGreaterThan(50_000);
  bench.bus.configured({ ...bench.settings, nodeTimeout: TIMEOUT });
  for (let i = 0; i < 30; i++) {
    bench.pass(100);
    expect(bench.leaseUntil).toBeGreaterThan(bench.now);
    expect(bench.leaseUntil).toBeLessThanOrEqual(bench.now + TIMEOUT);
  }
});

test('an epoch collision is resolved only under a valid lease', () => {
  const bench = Bench.up('a', CLUSTER);
  bench.now += 3 * TIMEOUT;
  bench.node('b').configEpoch = 1;
  bench.sayIn('b', MessageType.ping);
  expect(bench.myself.configEpoch).toBe(1);
  bench.pass(2000);
  bench.sayIn('b', MessageType.ping);
  expect(bench.myself.configEpoch).toBe(3);
});
