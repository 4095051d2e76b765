import { expect, it } from 'vitest';
import { batchOf, durableRows } from '../../../bench/lib/modes/durable.js';

it('ends a batch with one WAIT', () => {
  const set = 'SET key:__rand_int__ __data__';
  expect(batchOf(1, 'durable').join(' ')).toBe(set);
  expect(batchOf(2, 'WAIT').join(' ')).toBe(`${set} ; ${set} ; WAIT 1 0`);
});

it('divides the median rate by that of the first side', () => {
  const samples = (...rates: number[]) =>
    rates.map((throughput) => ({ throughput, p99Us: 500, cpuUs: [2, 1], residentMb: [30, 20] }));
  expect(durableRows(16, ['a', 'b'], [samples(4000), samples(1000, 3000, 9000)])[1]).toEqual({
    SET: 'depth 16: b',
    'k SET/s': '3.00',
    'lowest – highest': '1.00 – 9.00',
    '÷ asynchronous': '0.75',
    'p99 ms': '0.500',
    'CPU µs/SET': '2.00 / 1.00',
    'resident MB': '30.0 / 20.0',
  });
});
