import { afterEach, expect, test, vi } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { Ticker } from '../../../src/cluster/ticker.js';
import { Harness, id } from './harness.js';

vi.mock('../../../src/base/clock.js', () => ({ monotonicMs: () => Date.now() }));
afterEach(() => vi.useRealTimers());

const CLUSTER = [
  { name: 'a', slots: [0, 100], epoch: 1 },
  { name: 'b', slots: [101, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test.each<[string, string, (harness: Harness) => void]>([
  ['a lost link', 'a', ({ bus, links }) => bus.linkDown(links.get('b')!.out)],
  ['a due ping', 'a', (harness) => (harness.now += 7500)],
  ['a slot in doubt', 'a', ({ bus }) => bus.doubt([1])],
  ['a manual failover', 'a', (harness) => harness.receiveInbound('r', MessageType.mfstart)],
  ['an unsaved epoch', 'a', (harness) => harness.receive('b', MessageType.pong, { configEpoch: 9 })],
  ['a send buffer limit', 'a', ({ bus, settings }) => bus.configured({ ...settings, sendBufferLimit: 1 })],
  [
    'a failed primary',
    'r',
    (harness) => harness.receive('b', MessageType.fail, { body: Buffer.from(id('a')) }),
  ],
  ['stopped replication', 'r', (harness) => (harness.replicates = false)],
])('%s needs the next tick', (_, myself, change) => {
  const harness = Harness.up(myself, CLUSTER, { nodeTimeout: 15_000 });
  harness.bus.tick(harness.bus.idleTicks);
  expect(harness.bus.idleTicks).toBe(9);
  change(harness);
  expect(harness.bus.idleTicks).toBe(0);
});

test('the ticks before the next ping are idle, and its tick is not', () => {
  const harness = Harness.up('a', CLUSTER, { nodeTimeout: 15_000 });
  const { bus } = harness;
  bus.debug.noRandomPing = true;
  bus.tick(bus.idleTicks);
  const node = harness.node('b');
  node.pongReceived = harness.now + 350 - 7500 * node.pingFactor;
  bus.table.wake(node);
  expect(bus.idleTicks).toBe(3);
  harness.now += 400;
  bus.tick(3);
  expect(node.pingSent).toBe(harness.now);
});

test('the ticker sleeps through idle ticks, wakes for work and stops from within a tick', () => {
  vi.useFakeTimers({ now: 0 });
  let idle = 9;
  const ticks: string[] = [];
  const ticker = new Ticker(
    100,
    () => idle,
    (skipped) => {
      if (ticks.push(`${skipped} skipped at ${Date.now()}`) === 4) ticker.stop();
    },
  );
  ticker.start();
  vi.advanceTimersByTime(500);
  ticker.wakeIfBusy();
  vi.advanceTimersByTime(850);
  idle = 0;
  ticker.wakeIfBusy();
  vi.advanceTimersByTime(5000);
  expect(ticks).toEqual(['0 skipped at 100', '9 skipped at 1100', '2 skipped at 1400', '0 skipped at 1500']);
});
