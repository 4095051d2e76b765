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

/** Measures two vectors and one query. Each contender is its name, its seconds for a vector, and what it finds. */
async function contest(cores: number[], ...entries: [string, number, number[]][]) {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-contest-'));
  const progress = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => {
    progress.mockRestore();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'truth.i32'), Int32Array.of(0, 1));
  const calls: string[] = [];
  const contenders = entries.map(([name, seconds, found]): Contender => {
    let core = cores[0];
    return {
      name,
      moveTo(other) {
        core = other;
      },
      async add(first) {
        calls.push(`${name}${core}+${first}`);
        return seconds;
      },
      async search(effort) {
        calls.push(`${name}${core}?${effort}`);
        return { seconds: 0.5, found: [found] };
      },
      finish: async () => ({}),
      close() {},
    };
  });
  const curves = await measureInTurns(
    contenders,
    { folder, count: 2, dimensions: 1, queries: 1, neighbors: 2 },
    { links: 4, buildEffort: 4, efforts: [10, 20], lastRecall: 1, rounds: 2 },
    cores,
  );
  return { curves, calls: calls.join(' ') };
}

test('contenders take turns, and a curve ends at the last recall', async () => {
  const { curves, calls } = await contest([0], ['a', 2, [1, 0]], ['b', 2, [1, 1]]);
  expect(calls).toBe('a0+0 b0+0 a0+1 b0+1 a0?10 b0?10 a0?10 b0?10 b0?20 b0?20');
  expect(curves[0]).toEqual({ name: 'a', buildSeconds: 4, points: [{ recall: 1, rate: 2 }] });
  expect(curves[1]!.points.map(({ recall }) => recall)).toEqual([0.5, 0.5]);
});

test('two cores build the slowest contender first, and all queries run on the first core', async () => {
  const { curves, calls } = await contest([0, 1], ['a', 2, [1, 0]], ['b', 3, [1, 0]]);
  expect(calls).toBe('a0+0 b1+0 b0+1 a1+1 a0?10 b0?10 a0?10 b0?10');
  expect(curves.map(({ buildSeconds }) => buildSeconds)).toEqual([4, 6]);
});
