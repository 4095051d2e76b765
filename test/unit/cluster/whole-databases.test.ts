import { expect, test } from 'vitest';
import {
  firstDisputedDatabase,
  slotOfWholeDatabase,
  wholeDatabaseIn,
} from '../../../src/base/whole-databases.js';
import { DatabaseRecord } from '../../../src/cluster/database-record.js';

const layout = (count: number, firstWhole = -1) => ({ count, firstWhole });

test('the slot of a whole database is its number with the bits reversed', () => {
  expect([0, 1, 2, 3, 7, 16_383].map(slotOfWholeDatabase)).toEqual([0, 8192, 4096, 12_288, 14_336, 16_383]);
  expect([0, 8192, 14_336, 1024].map((slot) => wholeDatabaseIn(layout(8, 1), slot))).toEqual([
    null,
    1,
    7,
    null,
  ]);
});

test.each([
  [layout(16, 1), layout(16, 1), null],
  [layout(16, 1), layout(100, 1), null],
  [layout(1), layout(16, 1), null],
  [layout(4), layout(16, 8), null],
  [layout(4), layout(16, 1), 1],
  [layout(16, 0), layout(1), 0],
  [layout(16, 3), layout(16, 5), 3],
])('%o and %o dispute database %s', (a, b, db) => {
  expect([firstDisputedDatabase(a, b), firstDisputedDatabase(b, a)]).toEqual([db, db]);
});

test('a layout is recorded only once the controller has accepted it', () => {
  const record = new DatabaseRecord(layout(16, 4), { databases: layout(1), nodes: [] });
  expect([record.refusal, record.vars(true)]).toEqual([null, ' databases 1']);
  expect([record.accept(), record.accept()]).toEqual([true, false]);
  expect(record.vars(true)).toBe(' databases 16 firstWholeDatabase 4');
});
