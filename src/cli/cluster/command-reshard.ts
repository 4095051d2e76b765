/** `kvasir cluster reshard`: moves a number of slots to one primary. */

import { counted } from '../../base/counted.js';
import { SLOTS } from '../../base/slots.js';
import type { Address } from '../../client/address.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { reshardPlan } from '../../client/moves/plan-moves.js';
import { integer } from '../arguments.js';
import { showNodes } from './command-check.js';
import type { Context } from './context.js';
import { totalSlots } from './moves.js';
import { type PlanOptions, runPlan } from './run-plan.js';

/** The user is prompted for undefined options. */
export interface ReshardOptions extends PlanOptions {
  /** Nodes in a form that ClusterView.find() accepts, or `all`. */
  readonly from: readonly string[] | undefined;
  readonly to: string | undefined;
  readonly slots: number | undefined;
}

export function runReshard(context: Context, seed: Address, options: ReshardOptions): Promise<boolean> {
  return runPlan(context, seed, options, async (view) => {
    if ([options.slots, options.to, options.from].includes(undefined)) await showNodes(context, view);
    const slots =
      options.slots ?? integer(await askFor(context, '--slots', 'Number of slots to move'), 1, SLOTS);
    const target = options.to ?? (await askFor(context, '--to', 'Target (id or host:port)'));
    const targetId = (await view.find(target)).id;
    const from = options.from ?? (await askForSources(context));
    const sourceIds = from.includes('all') ? ['all'] : new Set(await view.findIds(from));
    return {
      words: [`reshard --slots ${slots} --to ${targetId}`, ...[...sourceIds].map((id) => `--from ${id}`)],
      plan: async () => {
        const to = await view.findPrimary(targetId);
        const moves = reshardPlan(await sourcesOf(view, [...sourceIds], to), to, slots);
        const total = totalSlots(moves);
        if (total === 0) throw new ToolError('The source nodes have no slots.');
        if (total < slots) context.report.warning(`The source nodes have only ${counted(total, 'slot')}.`);
        return moves;
      },
    };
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

async function sourcesOf(view: ClusterView, from: readonly string[], to: Member): Promise<Member[]> {
  if (from.includes('all')) return view.primaries.filter(({ id }) => id !== to.id);
  const sources = await Promise.all(from.map((text) => view.findPrimary(text)));
  if (sources.includes(to)) throw new ToolError(`${to.name} cannot be both source and target`);
  return sources;
}
