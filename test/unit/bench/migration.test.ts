import { expect, test } from 'vitest';
import { Latencies } from '../../../bench/lib/modes/migration/latencies.js';

test('percentiles of latencies are within two percent, from microseconds to minutes', () => {
  const latencies = new Latencies();
  expect(latencies.percentile(99)).toBe(0);
  for (let i = 1; i <= 10_000; i++) latencies.add(i / 10);
  for (const p of [1, 50, 99, 99.9]) {
    const exact = p * 10;
    expect(Math.abs(latencies.percentile(p) / exact - 1)).toBeLessThan(0.021);
  }
  const extremes = new Latencies();
  extremes.add(0);
  extremes.add(60_000);
  expect(extremes.percentile(50)).toBeLessThanOrEqual(0.001);
  expect(Math.abs(extremes.percentile(100) / 60_000 - 1)).toBeLessThan(0.021);
});
