/** `kvasir cluster move-database`: moves the slot of a whole database to another shard. */

import { isWholeDatabase, slotOfWholeDatabase } from '../../base/whole-databases.js';
import type { Address } from '../../client/address.js';
import { slotSet } from '../../client/cluster/node-state.js';
import { readWholeLayout } from '../../client/cluster/whole-databases.js';
import { ToolError } from '../../client/errors.js';
import type { Context } from './context.js';
import { type PlanOptions, runPlan } from './run-plan.js';

export interface MoveDatabaseOptions extends PlanOptions {
  readonly db: number;
  /** A node in a form that ClusterView.find() accepts. */
  readonly to: string;
}

export function runMoveDatabase(
  context: Context,
  seed: Address,
  options: MoveDatabaseOptions,
): Promise<boolean> {
  const { db } = options;
  return runPlan(context, seed, options, async (view) => {
    const layout = await readWholeLayout(view.members);
    if (layout === null)
      throw new ToolError(
        'This cluster has no whole databases. See first-whole-database, or move slots with "kvasir cluster reshard".',
      );
    if (db >= layout.count || !isWholeDatabase(layout.firstWhole, db))
      throw new ToolError(
        `Database ${db} is not whole. The whole databases are ${layout.firstWhole} to ${layout.count - 1}.`,
      );
    const { id } = await view.find(options.to);
    return {
      words: [`move-database --db ${db} --to ${id}`],
      plan: async () => {
        const slot = slotOfWholeDatabase(db);
        const to = await view.findPrimary(id);
        const from = view.primaries.find(({ slots }) => slots.has(slot));
        if (from === undefined)
          throw new ToolError(`No reachable primary has slot ${slot} of database ${db}.`);
        if (from.id !== to.id) return [{ from, to, slots: slotSet([slot]) }];
        context.report.ok(`Database ${db} is on ${to.name} already.`);
        return [];
      },
    };
  });
}
