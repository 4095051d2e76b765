/** Plans slot moves: resharding a given number of slots, and rebalancing by weights. */
import { SLOTS } from '../../base/slots.js';
import { type Move, type NodeState, slotSet } from '../cluster/node-state.js';
import { shares } from './plan-shares.js';

/** Each source gives in proportion to its slots, lowest slots first. Moves fewer than `count` if the sources have fewer. */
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
  /** The number of slots that the node should end up with. */
  readonly target: number;
}

export interface Rebalance {
  readonly nodes: readonly Balance[];
  /** Empty if every node is close enough to its target. */
  readonly moves: readonly Move[];
}

export interface RebalanceGoals {
  /** By node ID. The default is 1, and 0 empties the node. */
  readonly weights: ReadonlyMap<string, number>;
  /** Also give slots to primaries that have none. */
  readonly useEmpty: boolean;
  /** The imbalance, in percent of a node's current slots, above which a rebalance is triggered. */
  readonly threshold: number;
}

export function rebalancePlan(primaries: readonly NodeState[], goals: RebalanceGoals): Rebalance {
  const involved = primaries
    .filter(({ slots }) => goals.useEmpty || slots.count > 0)
    // Slots left over by rounding stay with the nodes that have the most.
    .sort((a, b) => b.slots.count - a.slots.count || (a.id < b.id ? -1 : 1));
  const weights = involved.map(({ id }) => goals.weights.get(id) ?? 1);
  const targets = shares(SLOTS, weights);
  const nodes = involved.map((node, i) => ({ node, weight: weights[i]!, target: targets[i]! }));
  const balanced =
    weights.every((weight) => weight === 0) || !nodes.some((one) => isOff(one, goals.threshold));
  return { nodes, moves: balanced ? [] : balancingMoves(nodes) };
}

function isOff({ node: { slots }, target }: Balance, threshold: number): boolean {
  // A difference of one slot comes from rounding and is not an imbalance.
  if (Math.abs(slots.count - target) <= 1) return slots.count > 0 && target === 0;
  return slots.count === 0 || (100 * Math.abs(slots.count - target)) / slots.count > threshold;
}

/** Moves slots from the node with the largest surplus to the one with the largest deficit, until all are balanced. */
function balancingMoves(nodes: readonly Balance[]): Move[] {
  const donors = nodes
    .map(({ node, target }) => ({ node, left: [...node.slots], surplus: node.slots.count - target }))
    .filter(({ surplus }) => surplus > 0)
    .sort((a, b) => b.surplus - a.surplus);
  const recipients = nodes
    .map(({ node, target }) => ({ node, missing: target - node.slots.count }))
    .filter(({ missing }) => missing > 0)
    .sort((a, b) => b.missing - a.missing);
  const moves: Move[] = [];
  while (donors.length > 0 && recipients.length > 0) {
    const donor = donors[0]!;
    const recipient = recipients[0]!;
    const count = Math.min(donor.surplus, recipient.missing);
    moves.push({ from: donor.node, to: recipient.node, slots: slotSet(donor.left.splice(0, count)) });
    donor.surplus -= count;
    recipient.missing -= count;
    if (donor.surplus === 0) donors.shift();
    if (recipient.missing === 0) recipients.shift();
  }
  return moves;
}
