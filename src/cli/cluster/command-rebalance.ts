/** `kvasir cluster rebalance`: evens out slots, keys, memory or load. */

import { counted } from '../../base/counted.js';
import { SLOTS } from '../../base/slots.js';
import type { Address } from '../../client/address.js';
import type { Move, NodeState } from '../../client/cluster/node-state.js';
import type { ClusterView } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { type RebalanceGoals, rebalancePlan } from '../../client/moves/plan-moves.js';
import { isOffTarget, usagePlan } from '../../client/moves/plan-usage.js';
import {
  chargePerSlot,
  keysPerSlot,
  loadPerSlot,
  sampledMemoryPerSlot,
} from '../../client/moves/slot-usage.js';
import type { Context } from './context.js';
import { type PlanOptions, runPlan } from './run-plan.js';

export const MEASURES = ['slots', 'keys', 'memory', 'load'] as const;
export const DEFAULT_SAMPLE_KEYS = 64;
export const DEFAULT_SAMPLE_SECONDS = 10;

export interface RebalanceOptions extends PlanOptions {
  readonly by: (typeof MEASURES)[number];
  readonly weights: readonly { readonly node: string; readonly weight: number }[];
  readonly useEmpty: boolean;
  readonly threshold: number;
  readonly sampleKeys: number | undefined;
  readonly sampleSeconds: number | undefined;
}

interface Usage {
  readonly costs: Float64Array;
  format(cost: number): string;
}

export function runRebalance(context: Context, seed: Address, options: RebalanceOptions): Promise<boolean> {
  const { by, useEmpty, threshold } = options;
  if (options.sampleKeys !== undefined && by !== 'memory')
    throw new ToolError('--sample-keys needs --by memory');
  if (options.sampleSeconds !== undefined && by !== 'load')
    throw new ToolError('--sample-seconds needs --by load');
  const weightsById = (find: (text: string) => Promise<NodeState>) =>
    Promise.all(options.weights.map(async ({ node, weight }) => [(await find(node)).id, weight] as const));
  return runPlan(context, seed, options, async (view) => ({
    words: [
      `rebalance --by ${by} --threshold ${threshold}`,
      ...(useEmpty ? ['--use-empty'] : []),
      ...(await weightsById((text) => view.find(text))).map(([id, weight]) => `--weight ${id}=${weight}`),
    ],
    plan: async () => {
      const weights = new Map(await weightsById((text) => view.findPrimary(text)));
      const goals = { weights, useEmpty, threshold };
      checkWeights(context, view.primaries, goals);
      if (by === 'slots') return planBySlots(context, view, goals);
      return planByUsage(context, view, goals, await measure(context, view, options));
    },
  }));
}

function checkWeights(
  { report }: Context,
  primaries: readonly NodeState[],
  { weights, useEmpty }: RebalanceGoals,
): void {
  const isInvolved = ({ slots }: NodeState): boolean => useEmpty || slots.count > 0;
  if (primaries.filter(isInvolved).every(({ id }) => weights.get(id) === 0))
    throw new ToolError('At least one primary needs a weight above 0.');
  for (const primary of primaries) {
    if (weights.has(primary.id) && !isInvolved(primary))
      report.warning(`${primary.name} has no slots, and gets none without --use-empty`);
  }
}

const balanced = (threshold: number): string =>
  `No primary differs from its share by more than ${threshold}%: nothing to move.`;

function planBySlots({ report }: Context, view: ClusterView, goals: RebalanceGoals): readonly Move[] {
  const { nodes, moves } = rebalancePlan(view.primaries, goals);
  for (const { node, weight, target } of nodes)
    report.line(
      `${node.name}: weight ${weight}, has ${counted(node.slots.count, 'slot')}, should have ${target}`,
    );
  if (moves.length === 0) report.ok(balanced(goals.threshold));
  return moves;
}

function planByUsage(
  { report }: Context,
  view: ClusterView,
  goals: RebalanceGoals,
  { costs, format }: Usage,
): readonly Move[] {
  const { threshold } = goals;
  const { nodes, moves } = usagePlan(view.primaries, costs, goals);
  for (const { node, weight, before, target, after } of nodes) {
    report.line(
      `${node.name}: weight ${weight}, has ${format(before)}, should have ${format(target)}, will have ${format(after)}`,
    );
  }
  if (nodes.some((balance) => isOffTarget(balance, threshold))) {
    const largest = costs.reduce((a, b) => Math.max(a, b));
    report.warning(
      `An imbalance above ${threshold}% remains, because a slot cannot be split. ` +
        `The largest is slot ${costs.indexOf(largest)} with ${format(largest)}.`,
    );
  } else if (moves.length === 0) {
    report.ok(balanced(threshold));
  }
  return moves;
}

const formatMemory = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(2)} MB`;

async function measure(
  { report }: Context,
  { primaries }: ClusterView,
  options: RebalanceOptions,
): Promise<Usage> {
  const { by, sampleKeys = DEFAULT_SAMPLE_KEYS, sampleSeconds = DEFAULT_SAMPLE_SECONDS } = options;
  report.step(`Measuring the ${by} of each slot`);
  if (by === 'keys')
    return { costs: await keysPerSlot(primaries), format: (keys) => counted(Math.round(keys), 'key') };
  const charges = by === 'memory' ? await chargePerSlot(primaries) : null;
  if (charges !== null) {
    if (options.sampleKeys !== undefined)
      report.line('Every primary counts its memory by slot, so --sample-keys is not needed.');
    return { costs: charges, format: formatMemory };
  }
  const progress =
    by === 'memory' ? report.progress(SLOTS, 'slots') : report.progress(sampleSeconds, 'seconds');
  try {
    if (by === 'memory') {
      const costs = await sampledMemoryPerSlot(primaries, sampleKeys, (slots) => progress.advance(slots));
      return { costs, format: formatMemory };
    }
    const costs = await loadPerSlot(primaries, sampleSeconds, () => progress.advance(1));
    if (costs.every((usec) => usec === 0))
      throw new ToolError('No load was measured. Run this while clients are active.');
    return { costs, format: (usec) => `${(usec / 1000 / sampleSeconds).toFixed(2)} ms/s of CPU` };
  } finally {
    progress.end();
  }
}
