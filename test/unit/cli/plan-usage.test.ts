import { expect, test } from 'vitest';
import { type NodeState, slotSet } from '../../../src/client/cluster/node-state.js';
import { isOffTarget, usagePlan } from '../../../src/client/moves/plan-usage.js';
import { node } from './plans.js';

const SLOTS = 16_384;
const THREE = [
  node('a', { slots: [[0, 5460]] }),
  node('b', { slots: [[5461, 10_922]] }),
  node('c', { slots: [[10_923, 16_383]] }),
];

/** Plans, and checks the moves by applying them in order. */
function rebalance(
  nodes: readonly NodeState[],
  cost: (slot: number) => number,
  weights: Record<string, number> = {},
) {
  const costs = Float64Array.from({ length: SLOTS }, (_, slot) => cost(slot));
  const plan = usagePlan(nodes, costs, {
    weights: new Map(Object.entries(weights)),
    useEmpty: true,
    threshold: 2,
  });
  const owned = new Map(nodes.map(({ id, slots }) => [id, slotSet(slots)]));
  for (const { from, to, slots } of plan.moves) {
    expect([...slots].every((slot) => from.slots.has(slot) && owned.get(from.id)!.delete(slot))).toBe(true);
    for (const slot of slots) owned.get(to.id)!.add(slot);
    if (weights[from.id] !== 0) expect(owned.get(from.id)!.count).toBeGreaterThan(0);
  }
  for (const { node, after } of plan.nodes)
    expect([...owned.get(node.id)!].reduce((sum, slot) => sum + costs[slot]!, 0)).toBe(after);
  return { ...plan, result: nodes.map((one) => ({ ...one, slots: owned.get(one.id)! })) };
}

test('sparse data moves in whole ranges, and no more of it than needed', () => {
  const { nodes, moves } = rebalance(THREE, (slot) => Number(slot < 3000 && slot % 10 === 0));
  expect(nodes.map(({ after }) => after)).toEqual([100, 100, 100]);
  expect(moves.map(({ slots }) => slots.ranges().length)).toEqual([1, 1]);
});

test('nothing moves within the threshold, or without data', () => {
  expect(rebalance(THREE, (slot) => (slot < 100 ? 11 : 10)).moves).toEqual([]);
  expect(rebalance(THREE, () => 0).moves).toEqual([]);
});

test('a hot slot stays, and the other primaries share the rest', () => {
  const { nodes, result } = rebalance(THREE, (slot) => (slot === 7 ? 100_000 : 1));
  expect(result[0]!.slots.has(7)).toBe(true);
  expect(nodes[0]!.after).toBe(100_000);
  expect(Math.abs(nodes[1]!.after - nodes[2]!.after)).toBeLessThan(400);
});

test('hot slots on one primary are separated', () => {
  const { nodes } = rebalance(THREE, (slot) => (slot < 3 ? 100_000 : 1));
  expect(nodes.filter((balance) => isOffTarget(balance, 2))).toEqual([]);
});

test('weight 0 empties a primary, also of slots without data', () => {
  for (const cost of [(slot: number) => slot % 2, () => 0])
    expect(rebalance(THREE, cost, { a: 0 }).result[0]!.slots.count).toBe(0);
});

test('skewed costs and weights end within the threshold, and a second run moves nothing', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const cost = (slot: number) =>
      Math.floor(1000 / (1 + ((slot * seed * 7919) % 997))) * (slot < seed * 1000 ? 5 : 1);
    const weights = { a: 1 + (seed % 3), d: 0.5, b: seed % 4 };
    const { nodes, result } = rebalance([...THREE, node('d')], cost, weights);
    expect(nodes.filter((balance) => isOffTarget(balance, 2))).toEqual([]);
    expect(rebalance(result, cost, weights).moves).toEqual([]);
  }
});
