/** `kvasir cluster reshard` and `kvasir cluster rebalance`. */
import type { Address } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { counted, type Move } from '../../client/node-state.js';
import { rebalancePlan, reshardPlan } from '../../client/plan-moves.js';
import { ClusterView, type Member } from '../../client/view.js';
import { SLOTS } from '../../cluster/bus/wire.js';
import { integer } from '../arguments.js';
import { requireSound, showNodes } from './command-check.js';
import type { Context, MoveOptions } from './context.js';
import { describeMove, runMoves, totalSlots } from './moves.js';

/** The user is asked for what is undefined. */
export interface ReshardOptions extends MoveOptions {
  /** Nodes as find() of the view takes them, or `all`. */
  readonly from: readonly string[] | undefined;
  readonly to: string | undefined;
  readonly slots: number | undefined;
}

export function runReshard(context: Context, seed: Address, options: ReshardOptions): Promise<boolean> {
  return ClusterView.use(seed, context.access, async (view) => {
    requireSound(context, view);
    if ([options.slots, options.to, options.from].includes(undefined)) await showNodes(context, view);
    const slots =
      options.slots ?? integer(await askFor(context, '--slots', 'Number of slots to move'), 1, SLOTS);
    const to = view.findPrimary(options.to ?? (await askFor(context, '--to', 'Target (id or host:port)')));
    const sources = sourcesOf(view, options.from ?? (await askForSources(context)), to);
    const moves = reshardPlan(sources, to, slots);
    const total = totalSlots(moves);
    if (total === 0) throw new ToolError('The source nodes have no slots.');
    if (total < slots) {
      context.report.warning(`The source nodes have only ${counted(total, 'slot')}.`);
    }
    return apply(context, view, moves, options, true);
  });
}

async function askFor({ report }: Context, option: string, question: string): Promise<string> {
  const answer = await report.screen.ask(`${question}: `);
  if (answer === null) throw new ToolError(`${option} is required`);
  return answer.trim();
}

async function askForSources(context: Context): Promise<string[]> {
  const sources: string[] = [];
  while (!sources.includes('all')) {
    const answer = await askFor(
      context,
      '--from',
      `Source ${sources.length + 1} (id, host:port, 'all' or 'done')`,
    );
    if (answer === 'done') break;
    sources.push(answer);
  }
  return sources;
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
