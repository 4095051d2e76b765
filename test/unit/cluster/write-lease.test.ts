import { expect, test } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, TIMEOUT } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test('a lower node timeout shortens the write lease at once', () => {
  const harness = Harness.up('a', CLUSTER, { nodeTimeout: 60_000 });
  expect(harness.leaseUntil - harness.now).toBeGreaterThan(50_000);
  harness.bus.configured({ ...harness.settings, nodeTimeout: TIMEOUT });
  for (let i = 0; i < 30; i++) {
    harness.pass(100);
    expect(harness.leaseUntil).toBeGreaterThan(harness.now);
    expect(harness.leaseUntil).toBeLessThanOrEqual(harness.now + TIMEOUT);
  }
});

test('an epoch collision is resolved only under a valid lease', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.now += 3 * TIMEOUT;
  harness.node('b').configEpoch = 1;
  harness.receiveInbound('b', MessageType.ping);
  expect(harness.myself.configEpoch).toBe(1);
  harness.pass(2000);
  harness.receiveInbound('b', MessageType.ping);
  expect(harness.myself.configEpoch).toBe(3);
});
