import { expect, test } from 'vitest';
import { bestPeer, ratioCell } from '../../../bench/lib/report/verdict.js';

test.each([
  ['every round is lower', [70, 80, 99], [100, 100, 100], '▼ 0.80', '▲ 0.80'],
  ['one round disagrees', [69, 78, 121], [100, 100, 100], '0.78', '0.78'],
  ['one round is level', [200, 200, 100], [100, 100, 100], '2.00', '2.00'],
  ['the medians differ by 4%', [104, 104, 150], [100, 100, 100], '1.04', '1.04'],
  ['the median is 5% higher', [105], [100], '▲ 1.05', '▼ 1.05'],
  ['the median is 5% lower', [95], [100], '▼ 0.95', '▲ 0.95'],
  ['the host drifts, and each pair agrees', [60, 120, 240], [50, 100, 200], '▲ 1.20', '▼ 1.20'],
  ['a round has failed, and the ranges overlap', [120, 240], [50, 100, 200], '1.80', '1.80'],
  ['a round has failed, and the ranges are apart', [220, 240], [50, 100, 200], '▲ 2.30', '▼ 2.30'],
  ['Kvasir has no figure', [], [1], '', ''],
  ['the peer has no figure', [1], [], '', ''],
  ["the peer's figure is zero", [1], [0], '', ''],
])('the marks when %s', (_, ours, theirs, asRate, asCost) => {
  expect(ratioCell('higher', ours, theirs)).toBe(asRate);
  expect(ratioCell('lower', ours, theirs)).toBe(asCost);
});

test('the best peer is chosen by its median', () => {
  const peers = [[1, 5, 5], [], [3, 3, 9]];
  expect(bestPeer('higher', peers)).toBe(peers[0]);
  expect(bestPeer('lower', peers)).toBe(peers[2]);
  expect(bestPeer('lower', [[]])).toEqual([]);
});
