import { expect, test } from 'vitest';
import { faultRow } from '../../../bench/lib/modes/group/failover.js';
import { outcomeOf } from '../../../bench/lib/modes/group/outcome.js';
import { longestWaits } from '../../../bench/lib/modes/group/wait-trial.js';

const writes = (prefix: string, times: number[]) =>
  times.map((time) => ({ key: `${prefix}${time}`, server: '', time }));

test('a write that is lost counts for either client, and does not end a pause', () => {
  const kept = new Set(['a0', 'a1', 'a50', 'b0', 'unacknowledged']);
  expect(outcomeOf(writes('a', [0, 1, 30, 50]), writes('b', [0, 25]), kept)).toEqual({
    pauseMs: 49,
    acknowledged: 6,
    lost: 2,
  });
});

test('a row has the median pause and the total loss, so that no round hides one', () => {
  const outcomes = [10, 300, 20].map((pauseMs, i) => ({ pauseMs, acknowledged: 100, lost: i === 1 ? 7 : 0 }));
  const row = faultRow('crash', outcomes);
  expect(Number(row['ms without writes'])).toBe(20);
  expect(row).toMatchObject({ 'acknowledged writes': '300', lost: '7' });
});

test('a wait counts where it began, also if it began before the window or has not ended', () => {
  expect(longestWaits([0, 970, 1010, 1020, 1110, 1350], 1000, 1420)).toEqual([90, 240, 0, 70, 0]);
  expect(longestWaits([0], 1000, 1050)).toEqual([1050]);
});
