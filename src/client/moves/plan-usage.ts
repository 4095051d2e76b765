/** Plans a rebalance by a measured cost per slot, such as keys, bytes or CPU time. */
import { type Move, type NodeState, slotSet } from '../cluster/node-state.js';
import type { RebalanceGoals } from './plan-moves.js';

export interface UsageBalance {
  readonly node: NodeState;
  readonly weight: number;
  /** The cost of its slots now, its fair share, and the cost after the moves. */
  readonly before: number;
  readonly target: number;
  readonly after: number;
}

export interface UsagePlan {
  readonly nodes: readonly UsageBalance[];
  readonly moves: readonly Move[];
}

interface Bin extends UsageBalance {
  after: number;
  /** Ascending. */
  slots: number[];
}

const surplus = ({ after, target }: UsageBalance): number => after - target;

/** Whether a primary would be more than `threshold` percent from its share after the moves. */
export function isOffTarget(balance: UsageBalance, threshold: number): boolean {
  return 100 * Math.abs(surplus(balance)) > threshold * balance.target;
}

/**
 * Moves runs of neighbouring slots where it can, and each slot at most once. A slot cannot be split, so one expensive slot
 * can leave an imbalance. Only a primary of weight 0 loses its last slot.
 */
export function usagePlan(
  primaries: readonly NodeState[],
  costs: ArrayLike<number>,
  { weights, useEmpty, threshold }: RebalanceGoals,
): UsagePlan {
  const involved = primaries
    .filter(({ slots }) => useEmpty || slots.count > 0)
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .map((node) => ({ node, weight: weights.get(node.id) ?? 1, before: costOf(node.slots, costs) }));
  const total = involved.reduce((sum, { before }) => sum + before, 0);
  const totalWeight = involved.reduce((sum, { weight }) => sum + weight, 0);
  const bins = involved.map(
    (one): Bin => ({
      ...one,
      target: totalWeight === 0 ? 0 : (total * one.weight) / totalWeight,
      after: one.before,
      slots: [...one.node.slots],
    }),
  );
  const retained = bins.filter(({ weight }) => weight > 0);
  if (retained.length > 0) {
    for (const bin of bins.filter(({ weight }) => weight === 0)) drain(bin, retained, costs);
    if (retained.some((bin) => isOffTarget(bin, threshold))) {
      const tolerance = (Math.min(...retained.map(({ target }) => target)) * threshold) / 200;
      while (narrowGap(retained, costs, tolerance));
    }
  }
  return { nodes: bins, moves: movesOf(bins) };
}

function costOf(slots: Iterable<number>, costs: ArrayLike<number>): number {
  let sum = 0;
  for (const slot of slots) sum += costs[slot]!;
  return sum;
}

function transfer(from: Bin, to: Bin, slots: readonly number[], costs: ArrayLike<number>): void {
  const moved = new Set(slots);
  const cost = costOf(slots, costs);
  from.slots = from.slots.filter((slot) => !moved.has(slot));
  to.slots = [...to.slots, ...slots].sort((a, b) => a - b);
  from.after -= cost;
  to.after += cost;
}

function drain(from: Bin, retained: readonly Bin[], costs: ArrayLike<number>): void {
  while (from.slots.length > 0) {
    const to = retained.reduce((best, bin) => (surplus(bin) < surplus(best) ? bin : best));
    let room = -surplus(to);
    const end = from.slots.findIndex((slot, i) => {
      room -= costs[slot]!;
      return room < 0 && i > 0 && costs[slot]! > 0;
    });
    transfer(from, to, end < 0 ? from.slots : from.slots.slice(0, end), costs);
  }
}

/**
 * Makes one transfer that lowers the sum of the squared surpluses, so repeated calls terminate. Returns false
 * if there is no such transfer.
 */
function narrowGap(bins: readonly Bin[], costs: ArrayLike<number>, tolerance: number): boolean {
  const donors = [...bins].sort((a, b) => surplus(b) - surplus(a));
  const to = donors.pop()!;
  for (const from of donors) {
    const gap = surplus(from) - surplus(to);
    // Costs are whole numbers. The margin keeps rounding errors from moving a slot back and forth.
    const limit = gap - 0.01;
    if (limit <= tolerance) return false;
    const exact = Math.min(surplus(from), -surplus(to));
    let slots = fill(from.slots, costs, exact > tolerance ? exact : gap / 2);
    if (slots.length === 0) slots = closestSlot(from.slots, costs, limit);
    if (slots.length === from.slots.length) slots.pop();
    if (costOf(slots, costs) === 0) continue;
    transfer(from, to, slots, costs);
    return true;
  }
  return false;
}

/**
 * Picks slots in order, skipping those whose cost no longer fits into `amount`. Slots without cost are
 * included where they join the picked ones into ranges.
 */
function fill(slots: readonly number[], costs: ArrayLike<number>, amount: number): number[] {
  const taken: number[] = [];
  let unused: number[] = [];
  let room = amount;
  let inRun = true;
  for (const slot of slots) {
    const cost = costs[slot]!;
    if (cost === 0) {
      if (inRun) unused.push(slot);
      continue;
    }
    inRun = cost <= room;
    if (inRun) {
      taken.push(...unused, slot);
      room -= cost;
    }
    unused = [];
  }
  return taken;
}

/** The slot whose cost is closest to half the gap; none if moving any slot would widen the gap. */
function closestSlot(slots: readonly number[], costs: ArrayLike<number>, gap: number): number[] {
  const distance = (slot: number): number => Math.abs(costs[slot]! - gap / 2);
  const fitting = slots.filter((slot) => costs[slot]! > 0 && costs[slot]! < gap);
  return fitting.length === 0
    ? []
    : [fitting.reduce((best, slot) => (distance(slot) < distance(best) ? slot : best))];
}

function movesOf(bins: readonly Bin[]): Move[] {
  const owners = new Map(bins.flatMap(({ node }) => [...node.slots].map((slot) => [slot, node] as const)));
  const moves = bins.flatMap(({ node: to, slots }) => {
    const bySource = new Map<NodeState, Move>();
    for (const slot of slots) {
      const from = owners.get(slot)!;
      if (from === to) continue;
      if (!bySource.has(from)) bySource.set(from, { from, to, slots: slotSet([]) });
      bySource.get(from)!.slots.add(slot);
    }
    return [...bySource.values()];
  });
  // A primary that gives away its last slot becomes a replica, so such a primary must receive its new slots first.
  const replaced = new Set(
    bins.filter(({ node, slots }) => !slots.some((slot) => node.slots.has(slot))).map(({ node }) => node),
  );
  return moves.sort((a, b) => Number(replaced.has(a.from)) - Number(replaced.has(b.from)));
}
