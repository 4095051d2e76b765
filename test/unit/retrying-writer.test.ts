import { expect, it } from 'vitest';
import { findViolation } from '../torture/retrying-writer.js';

const ATTEMPTS = [false, false, true].map((acknowledged, connection) => ({ acknowledged, connection }));

it.each([
  [[2], undefined],
  [[1, 0, 2], undefined],
  [[0, 2, 1], 'write 1 ran after the later, acknowledged write 2'],
  [[0, 0, 2], 'write 0 ran twice'],
  [[0, 1], 'the acknowledged write 2 is lost'],
])('judges the order %j of two abandoned writes and an acknowledged one', (log, violation) => {
  expect(findViolation(ATTEMPTS, log)).toBe(violation);
});
