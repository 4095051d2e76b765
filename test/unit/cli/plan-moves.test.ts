import { describe, expect, test } from 'vitest';
import { counted } from '../../../src/base/counted.js';
import { formatSlots, type Move, type NodeState } from '../../../src/client/cluster/node-state.js';
import { rebalancePlan, reshardPlan } from '../../../src/client/moves/plan-moves.js';
import { shares } from '../../../src/client/moves/plan-shares.js';
import { Random } from '../../simulation/random.js';
import { node } from './plans.js';

const text = (moves: readonly Move[]) =>
  moves.map(({ from, to, slots }) => `${from.name}>${to.name} ${slots.count}: ${formatSlots(slots)}`);

/** The final slot count of each node. Fails if a move takes a slot that its source does not own. */
function counts(nodes: readonly NodeState[], moves: readonly Move[]): Record<string, number> {
  const owned = new Map(nodes.map(({ name, slots }) => [name, new Set(slots)]));
  for (const { from, to, slots } of moves) {
    for (const slot of slots) {
      if (!owned.get(from.name)!.delete(slot)) throw new Error(`slot ${slot} is not ${from.name}'s`);
      owned.get(to.name)!.add(slot);
    }
  }
  return Object.fromEntries([...owned].map(([name, { size }]) => [name, size]));
}

describe('shares', () => {
  test('add up to the total, none of them off by one or more', () => {
    const random = new Random(1);
    for (let i = 0; i < 500; i++) {
      const weights = Array.from({ length: 1 + random.below(20) }, () => random.below(50));
      const total = random.below(20_000);
      const sum = weights.reduce((a, b) => a + b, 0);
      const parts = shares(total, weights);
      expect(parts.reduce((a, b) => a + b, 0)).toBe(sum === 0 ? 0 : total);
      parts.forEach((part, k) => {
        if (sum > 0) expect(Math.abs(part - (total * weights[k]!) / sum)).toBeLessThan(1);
      });
    }
  });

  test('the remainder goes to the largest rounding losses, and to the first on a tie', () => {
    expect(shares(10, [1, 1, 1])).toEqual([4, 3, 3]);
    expect(shares(10, [30, 39, 31])).toEqual([3, 4, 3]);
    expect(shares(2, [0, 1, 0])).toEqual([0, 2, 0]);
  });
});

describe('reshard', () => {
  const a = node('a', { slots: [[0, 99]] });
  const b = node('b', {
    slots: [
      [100, 149],
      [200, 249],
    ],
  });
  const c = node('c');

  test('sources give their lowest slots, in proportion to their slot counts', () => {
    expect(text(reshardPlan([a, b], c, 30))).toEqual(['a>c 15: 0-14', 'b>c 15: 100-114']);
    expect(text(reshardPlan([a, b], c, 121))).toEqual(['a>c 61: 0-60', 'b>c 60: 100-149 200-209']);
  });

  test('moves exactly the requested count despite rounding', () => {
    const many = Array.from({ length: 7 }, (_, i) =>
      node(`n${i}`, { slots: [[i * 1000, i * 1000 + 99 + i]] }),
    );
    for (const count of [1, 2, 10, 100, 333, 720]) {
      const moves = reshardPlan(many, c, count);
      expect(moves.reduce((sum, { slots }) => sum + slots.count, 0)).toBe(count);
    }
  });

  test('moves no more slots than the sources own, and skips empty sources', () => {
    expect(text(reshardPlan([a, c], b, 5000))).toEqual(['a>b 100: 0-99']);
    expect(reshardPlan([c], a, 10)).toEqual([]);
  });
});

describe('rebalance', () => {
  const goals = { weights: new Map<string, number>(), useEmpty: false, threshold: 2 };
  const a = node('a', { slots: [[0, 5460]] });
  const b = node('b', { slots: [[5461, 10922]] });
  const c = node('c', { slots: [[10923, 16383]] });
  const d = node('d');

  test('equal shares need no moves, whatever is left over', () => {
    expect(rebalancePlan([a, b, c], { ...goals, threshold: 0 }).moves).toEqual([]);
  });

  test('an empty node gets a share only with useEmpty', () => {
    expect(rebalancePlan([a, b, c, d], goals).moves).toEqual([]);
    const { moves } = rebalancePlan([a, b, c, d], { ...goals, useEmpty: true });
    expect(counts([a, b, c, d], moves)).toEqual({ a: 4096, b: 4096, c: 4096, d: 4096 });
  });

  test('weights, and 0 empties a node', () => {
    const plan = rebalancePlan([a, b, c], {
      ...goals,
      weights: new Map([
        ['a', 0],
        ['b', 3],
      ]),
    });
    expect(plan.nodes.map(({ weight, target }) => [weight, target])).toEqual([
      [3, 12288],
      [0, 0],
      [1, 4096],
    ]);
    expect(counts([a, b, c], plan.moves)).toEqual({ a: 0, b: 12288, c: 4096 });
  });

  test('nothing moves below the threshold', () => {
    const x = node('x', { slots: [[0, 8291]] });
    const y = node('y', { slots: [[8292, 16383]] });
    // x has 100 too many: 1.2%
    expect(rebalancePlan([x, y], goals).moves).toEqual([]);
    expect(text(rebalancePlan([x, y], { ...goals, threshold: 1 }).moves)).toEqual(['x>y 100: 0-99']);
  });

  test('any cluster ends at its targets, in fewer moves than it has nodes', () => {
    const random = new Random(7);
    for (let i = 0; i < 50; i++) {
      const size = 2 + random.below(12);
      const cuts = Array.from({ length: size - 1 }, () => random.below(16_384)).sort((p, q) => p - q);
      const nodes = [0, ...cuts].map((first, k) => {
        const end = cuts[k] ?? 16_384;
        return node(`n${k}`, { slots: end > first ? [[first, end - 1]] : [] });
      });
      const weights = new Map(nodes.map(({ id }) => [id, random.below(4)]));
      if ([...weights.values()].every((weight) => weight === 0)) continue;
      const { nodes: balances, moves } = rebalancePlan(nodes, { weights, useEmpty: true, threshold: 0 });
      const ends = counts(nodes, moves);
      for (const { node: one, target } of balances) {
        expect(Math.abs(ends[one.name]! - target)).toBeLessThanOrEqual(moves.length > 0 ? 0 : 1);
      }
      expect(moves.length).toBeLessThan(nodes.length);
    }
  });
});

test('counted() pluralizes', () => {
  expect([counted(1, 'key'), counted(2, 'key'), counted(0, 'primary'), counted(1, 'primary')]).toEqual([
    '1 key',
    '2 keys',
    '0 primaries',
    '1 primary',
  ]);
});
