import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Contender, measureInTurns } from '../../../bench/lib/modes/search/contest.js';
import { plot, rateAt } from '../../../bench/lib/modes/search/curve.js';

const points = [
  { recall: 0.5, rate: 90_000 },
  { recall: 0.9, rate: 10_000 },
  { recall: 1, rate: 100 },
];

test('a rate is interpolated between points, and never beyond them', () => {
  expect(rateAt({ points }, 0.95)).toBeCloseTo(1000);
  expect(rateAt({ points }, 0.1)).toBe(90_000);
  expect(rateAt({ points: points.slice(0, 2) }, 0.95)).toBeNull();
});

test('the plot spans whole powers of ten, and leaves out low recalls', () => {
  expect(plot('Data', [{ name: 'Kvasir', buildSeconds: 1, points }])).toContain('points="385,50 700,410"');
});

test('contenders take turns, and a curve ends at the last recall', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-contest-'));
  const progress = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => {
    progress.mockRestore();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'truth.i32'), Int32Array.of(0, 1));
  const calls: string[] = [];
  const contender = (name: string, found: number[]): Contender => ({
    name,
    async add(first) {
      calls.push(`${name}+${first}`);
      return 2;
    },
    async search(effort) {
      calls.push(`${name}?${effort}`);
      return { seconds: 0.5, found: [found] };
    },
    finish: async () => ({}),
    close() {},
  });
  const curves = await measureInTurns(
    [contender('a', [1, 0]), contender('b', [1, 1])],
    { folder, count: 2, dimensions: 1, queries: 1, neighbors: 2 },
    { links: 4, buildEffort: 4, efforts: [10, 20], lastRecall: 1, rounds: 2 },
  );
  expect(calls.join(' ')).toBe('a+0 b+0 a+1 b+1 a?10 b?10 a?10 b?10 b?20 b?20');
  expect(curves[0]).toEqual({ name: 'a', buildSeconds: 4, points: [{ recall: 1, rate: 2 }] });
  expect(curves[1]!.points.map(({ recall }) => recall)).toEqual([0.5, 0.5]);
});
