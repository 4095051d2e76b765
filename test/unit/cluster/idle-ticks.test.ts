import { afterEach, expect, test, vi } from 'vitest';
import { MessageType } from '../../../src/cluster/bus/wire.js';
import { Ticker } from '../../../src/cluster/ticker.js';
import { Bench, id } from './bench.js';

vi.mock('../../../src/base/clock.js', () => ({ monotonicMs: () => Date.now() }));
afterEach(() => vi.useRealTimers());

const CLUSTER = [
  { name: 'a', slots: [0, 100], epoch: 1 },
  { name: 'b', slots: [101, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test.each<[string, string, (bench: Bench) => void]>([
  ['a lost link', 'a', ({ bus, links }) => bus.linkDown(links.get('b')!.out)],
  ['a due ping', 'a', (bench) => (bench.now += 7000)],
  ['a slot in doubt', 'a', ({ bus }) => bus.doubt([1])],
  ['a manual failover', 'a', (bench) => bench.sayIn('r', MessageType.mfstart)],
  ['an unsaved epoch', 'a', (bench) => bench.say('b', MessageType.pong, { configEpoch: 9 })],
  ['a send buffer limit', 'a', ({ bus, settings }) => bus.configured({ ...settings, sendBufferLimit: 1 })],
  ['a failed primary', 'r', (bench) => bench.say('b', MessageType.fail, { body: Buffer.from(id('a')) })],
  ['stopped replication', 'r', (bench) => (bench.replicates = false)],
])('%s needs the next tick', (_, myself, change) => {
  const bench = Bench.up(myself, CLUSTER, { nodeTimeout: 15_000 });
  bench.bus.tick(bench.bus.idleTicks);
  expect(bench.bus.idleTicks).toBe(9);
  change(bench);
  expect(bench.bus.idleTicks).toBe(0);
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
