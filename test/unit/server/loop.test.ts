import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ErrorBoundary } from '../../../src/base/error-boundary.js';
import { Log } from '../../../src/base/log.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { Loop } from '../../../src/server/loop.js';

vi.mock('../../../src/base/clock.js', () => ({ monotonicMs: () => Date.now() }));

let rounds = 0;
let busy = false;
let loop: Loop;

beforeEach(() => {
  vi.useFakeTimers();
  rounds = 0;
  busy = false;
  loop = new Loop({
    databases: 16,
    clustered: false,
    ownsThread: false,
    boundary: new ErrorBoundary(new Log(), () => {}),
    commands: new CommandTable(),
    log: new Log({ level: 'warning' }, { write: () => {} }),
    context: () => {
      throw new Error('no command runs here');
    },
    onEvent: () => {},
    onCron: () => {
      rounds++;
      return busy;
    },
  });
  loop.start();
});

afterEach(() => {
  loop.stop();
  vi.useRealTimers();
});

function roundsIn(seconds: number): number {
  const before = rounds;
  vi.advanceTimersByTime(seconds * 1000);
  return rounds - before;
}

test('TypeScript ticks hz times a second while busy, and twice a second while idle', () => {
  expect(roundsIn(1)).toBe(10);
  expect(roundsIn(10)).toBe(20);
  busy = true;
  // The first tick comes after half a second.
  expect(roundsIn(3.5)).toBe(31);
  busy = false;
  roundsIn(2);
  expect(roundsIn(10)).toBe(20);
  loop.markActive();
  expect(roundsIn(0.1)).toBe(1);
});

test('a new hz takes effect at once', () => {
  roundsIn(2);
  loop.hz = 100;
  expect(roundsIn(0.5)).toBe(50);
});
