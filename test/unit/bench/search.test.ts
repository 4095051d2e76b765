import { expect, test } from 'vitest';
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
