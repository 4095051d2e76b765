/** `kvasir cluster reshard` and `kvasir cluster rebalance`. */
import type { Address } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { counted, type Move } from '../../client/node-state.js';
import { rebalancePlan, reshardPlan } from '../../client/plan-moves.js';
import { ClusterView, type Member } from '../../client/view.js';
import { requireSound } from './command-check.js';
import type { Context, MoveOptions } from './context.js';
import { describeMove, runMoves, totalSlots } from './moves.js';

export interface ReshardOptions extends MoveOptions {
  /** Nodes as find() of the view takes them, or `all`. */
  readonly from: readonly string[];
  readonly to: string;
  readonly slots: number;
}

export function runReshard(context: Context, seed: Address, options: ReshardOptions): Promise<boolean> {
  return ClusterView.use(seed, context.access, async (view) => {
    requireSound(context, view);
    const to = view.findPrimary(options.to);
    const sources = sourcesOf(view, options.from, to);
    const moves = reshardPlan(sources, to, options.slots);
    const total = totalSlots(moves);
    if (total === 0) throw new ToolError('The source nodes have no slots.');
    if (total < options.slots) {
      context.report.warning(`The source nodes have only ${counted(total, 'slot')}.`);
    }
    return apply(context, view, moves, options, true);
  });
}

function sourcesOf(view: ClusterView, from: readonly string[], to: Member): Member[] {
  if (from.includes('all')) return view.primaries.filter(({ id }) => id !== to.id);
  const sources = from.map((text) => view.findPrimary(text));
  if (sources.includes(to)) throw new ToolError(`${to.name} cannot be both source and target`);
  return [...new Set(sources)];
}

export interface RebalanceOptions extends MoveOptions {
  readonly weights: readonly { readonly node: string; readonly weight: number }[];
  readonly useEmpty: boolean;
  readonly threshold: number;
}

export function runRebalance(context: Context, seed: Address, options: RebalanceOptions): Promise<boolean> {
  const { report } = context;
  return ClusterView.use(seed, context.access, async (view) => {
    requireSound(context, view);
    const weights = new Map(options.weights.map(({ node, weight }) => [view.findPrimary(node).id, weight]));
    const { useEmpty, threshold } = options;
    const { nodes, moves } = rebalancePlan(view.primaries, { weights, useEmpty, threshold });
    if (nodes.every(({ weight }) => weight === 0))
      throw new ToolError('At least one primary needs a weight above 0.');
    for (const { id, name } of view.primaries) {
      if (weights.has(id) && !nodes.some(({ node }) => node.id === id)) {
        report.warning(`${name} has no slots, and gets none without --use-empty`);
      }
    }
    for (const { node, weight, target } of nodes) {
      report.line(
        `${node.name}: weight ${weight}, has ${counted(node.slots.count, 'slot')}, should have ${target}`,
      );
    }
    if (moves.length > 0) return apply(context, view, moves, options, false);
    report.ok(`No primary differs from its share by more than ${threshold}%: nothing to move.`);
    return true;
  });
}

async function apply(
  context: Context,
  view: ClusterView,
  moves: readonly Move[],
  options: MoveOptions,
  ask: boolean,
): Promise<boolean> {
  const { report } = context;
  report.step(`Plan for moving ${counted(totalSlots(moves), 'slot')}:`);
  for (const move of moves) report.line(`  ${describeMove(move)}`);
  if (context.dryRun) return true;
  if (ask && !context.yes && !(await report.confirm('Move these slots?'))) return false;
  await runMoves(context, view, moves, options);
  return true;
}
