import { expect, it } from 'vitest';
import { alternate, sampleRounds } from '../../../bench/lib/load/rounds.js';

async function* side(log: string[], name: string, rounds: number, fails = false) {
  try {
    for (let i = 0; i < rounds; i++) {
      log.push(name);
      yield i;
    }
    if (fails) throw new Error(`${name} failed`);
  } finally {
    log.push(`/${name}`);
  }
}

it('keeps samples with their side when the order turns', async () => {
  let turn = 0;
  expect(await sampleRounds(['a', 'b'], 2, async (name) => name + turn++)).toEqual([
    ['a0', 'a3'],
    ['b1', 'b2'],
  ]);
});

it('alternates, and goes on when one side ends early', async () => {
  const log: string[] = [];
  expect(await alternate([side(log, 'a', 4), side(log, 'b', 2)])).toEqual([
    [0, 1, 2, 3],
    [0, 1],
  ]);
  expect(log.join(' ')).toBe('a b b a a /b a /a');
});

it('closes the other sides after a failure', async () => {
  const log: string[] = [];
  await expect(alternate([side(log, 'a', 4), side(log, 'b', 1, true)])).rejects.toThrow('b failed');
  expect(log.join(' ')).toBe('a b /b /a');
});
