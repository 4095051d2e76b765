/** Which slots move from whom to whom: resharding by order, and rebalancing by weights. */
import { SLOTS } from '../cluster/bus/wire.js';
import { type Move, type NodeState, slotSet } from './node-state.js';
import { shares } from './plan-shares.js';

/** Each source gives by what it has, its first slots first. Fewer than `count` where they have not as many. */
export function reshardPlan(sources: readonly NodeState[], to: NodeState, count: number): Move[] {
  const owned = sources.map(({ slots }) => slots.count);
  const total = owned.reduce((a, b) => a + b, 0);
  const parts = shares(Math.min(count, total), owned);
  return sources
    .map((from, i) => ({ from, to, slots: slotSet([...from.slots].slice(0, parts[i]!)) }))
    .filter(({ slots }) => slots.count > 0);
}

export interface Balance {
  readonly node: NodeState;
  readonly weight: number;
  /** How many slots it is to have. */
  readonly target: number;
}

export interface Rebalance {
  readonly nodes: readonly Balance[];
  /** Empty: everybody is close enough to the target. */
  readonly moves: readonly Move[];
}

export interface RebalanceWishes {
  /** By id; 1 where none is given, and 0 means: to be emptied. */
  readonly weights: ReadonlyMap<string, number>;
  /** Primaries without slots get some. */
  readonly useEmpty: boolean;
  /** By how many percent of what it has somebody may be off before anything is moved. */
  readonly threshold: number;
}

export function rebalancePlan(primaries: readonly NodeState[], wishes: RebalanceWishes): Rebalance {
  const involved = primaries
    .filter(({ slots }) => wishes.useEmpty || slots.count > 0)
    // Slots that rounding leaves over stay with those who have them.
    .sort((a, b) => b.slots.count - a.slots.count || (a.id < b.id ? -1 : 1));
  const weights = involved.map(({ id }) => wishes.weights.get(id) ?? 1);
  const targets = shares(SLOTS, weights);
  const nodes = involved.map((node, i) => ({ node, weight: weights[i]!, target: targets[i]! }));
  const balanced =
    weights.every((weight) => weight === 0) || !nodes.some((one) => isOff(one, wishes.threshold));
  return { nodes, moves: balanced ? [] : balancingMoves(nodes) };
}

function isOff({ node: { slots }, target }: Balance, threshold: number): boolean {
  // That a slot is left over for somebody is no imbalance.
  if (Math.abs(slots.count - target) <= 1) return slots.count > 0 && target === 0;
  return slots.count === 0 || (100 * Math.abs(slots.count - target)) / slots.count > threshold;
}

/** Who has most to give gives to whom most is missing, until there is neither. */
function balancingMoves(nodes: readonly Balance[]): Move[] {
  const givers = nodes
    .map(({ node, target }) => ({ node, left: [...node.slots], surplus: node.slots.count - target }))
    .filter(({ surplus }) => surplus > 0)
    .sort((a, b) => b.surplus - a.surplus);
  const takers = nodes
    .map(({ node, target }) => ({ node, missing: target - node.slots.count }))
    .filter(({ missing }) => missing > 0)
    .sort((a, b) => b.missing - a.missing);
  const moves: Move[] = [];
  while (givers.length > 0 && takers.length > 0) {
    const giver = givers[0]!;
    const taker = takers[0]!;
    const count = Math.min(giver.surplus, taker.missing);
    moves.push({ from: giver.node, to: taker.node, slots: slotSet(giver.left.splice(0, count)) });
    giver.surplus -= count;
    taker.missing -= count;
    if (giver.surplus === 0) givers.shift();
    if (taker.missing === 0) takers.shift();
  }
  return moves;
}
