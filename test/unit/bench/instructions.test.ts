import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { regressions } from '../../../bench/lib/instructions/baseline.js';
import { SERIES } from '../../../bench/lib/instructions/rows.js';

it('reports a count that has grown by 3 %, and one that is not recorded', () => {
  expect(regressions({ a: 1000, b: 1000, c: 1000 }, { a: 1029, b: 1030, c: 500, d: 1 })).toEqual([
    'b grew by 3.0 %, from 1000 to 1030 instructions',
    'd has no recorded count',
  ]);
});

it('has a recorded count for every row', () => {
  const { counts } = JSON.parse(
    readFileSync(new URL('../../../bench/results/instructions.json', import.meta.url), 'utf8'),
  );
  expect(Object.keys(counts)).toEqual(SERIES.flatMap(({ rows }) => rows.map(({ name }) => name)));
});
