import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { describeTime, parseTime } from '../../../src/cli/backup/time.js';

const NOW = Date.parse('2026-03-29T10:00:00.700Z');

// Summer time has begun there that night.
beforeAll(() => void vi.stubEnv('TZ', 'Europe/Oslo'));
afterAll(() => void vi.unstubAllEnvs());

test.each([
  ['2026-03-07 14:05:30', '03-07T13:05:30'],
  ['2026-03-07T14:05:30.999Z', '03-07T14:05:30'],
  ['2026/3/7 14:05 UTC', '03-07T14:05:00'],
  ['2026-03-07T14:05:30-05:30', '03-07T19:35:30'],
  ['2026-03-07', '03-06T23:00:00'],
  ['07 Mar 2026 14:05:30.123', '03-07T13:05:30'],
  ['Mar  7 14:05:30', '03-07T13:05:30'],
  ['7 Mar 14:05:30', '03-07T13:05:30'],
  ['Sat Mar  7 14:05:30 UTC 2026', '03-07T14:05:30'],
  ['Sat Mar  7 02:05:30 PM CET 2026', '03-07T13:05:30'],
  ['Sat, 07 Mar 2026 14:05:30 +0200', '03-07T12:05:30'],
  ['20260307T140530Z-3fa85f6457b2', '03-07T14:05:30'],
  ['2026-03-07T13:05:30Z (2026-03-07 14:05:30 local time).', '03-07T13:05:30'],
  ['2026-03-07 14:05:30 local time', '03-07T13:05:30'],
  ['11:30', '03-29T09:30:00'],
  ['14:05', '03-28T13:05:00'],
  ['today 14:05', '03-29T12:05:00'],
  ['Yesterday at 2pm', '03-28T13:00:00'],
  ['12:15 am', '03-28T23:15:00'],
  ['10 minutes ago', '03-29T09:50:00'],
  ['an hour ago', '03-29T09:00:00'],
  ['1h30m ago', '03-29T08:30:00'],
  ['-2d', '03-27T10:00:00'],
  ['1772888730', '03-07T13:05:30'],
  ['1772888730500', '03-07T13:05:30'],
])('%s', (text, expected) => {
  expect(new Date(parseTime(text, NOW)).toISOString()).toBe(`2026-${expected}.000Z`);
});

test.each([
  '',
  '14',
  'yesterday',
  '2026-02-30',
  '2026-03-29 02:30',
  '25:00',
  'Sat Mar  7 14:05:30 CST 2026',
  '30 Feb 2026 14:05:30',
  '13pm',
  '03/07/2026',
  '2 months ago',
  '5ms',
  'in 5m',
  '99999w',
])("'%s' is refused", (text) => expect(() => parseTime(text, NOW)).toThrow('is not a time'));

test('an instant is printed in both zones', () => {
  expect(describeTime(NOW)).toBe('2026-03-29T10:00:00Z (2026-03-29 12:00:00 local time)');
});
