/** The step of `kvasir cluster fix` for unreachable primaries: their replicas take over before any slot is reassigned. */

import { counted } from '../../base/counted.js';
import type { StrandedReplica } from '../../client/cluster/stranded.js';
import type { ClusterView } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import type { Context } from './context.js';
import { absentHolders, confirmLoss, requireUnchanged } from './fix-unreachable.js';
import { waitForAgreement } from './waiting.js';

/** The advice for replicas that were not elected. */
export function promotionAdvice(stranded: readonly StrandedReplica[]): string {
  return stranded
    .map((copy) => {
      const remedy =
        copy.rivals.length === 0
          ? 'promote it with "kvasir cluster fix --with-unreachable-primaries"'
          : 'send CLUSTER FAILOVER TAKEOVER to the replica that was in sync last; their offsets do not say which';
      const copies = [copy, ...copy.rivals].map(
        ({ replica, keys }) =>
          `The replica ${replica.name} has ${counted(keys, 'key')} of a primary that is gone.`,
      );
      return (
        `${copies.join(' ')} To keep them, ${remedy}. ` +
        'That loses the writes that it has not received, so start its primary instead if that still has its files.'
      );
    })
    .join(' ');
}

/** Returns false if the operator declines. @throws ToolError */
export async function promoteReplicas(
  context: Context,
  view: ClusterView,
  stranded: readonly StrandedReplica[],
): Promise<boolean> {
  const { report } = context;
  report.step(`Plan for replacing ${counted(stranded.length, 'unreachable primary')}:`);
  for (const { replica, keys } of stranded)
    report.line(`  ${replica.name} takes over its primary's slots, with ${counted(keys, 'key')}`);
  for (const { replica } of stranded) {
    const absent = view.absent.filter(({ id, primaryId }) => [id, primaryId].includes(replica.primaryId));
    const holders = absent.map(({ name }) => name).join(' or ') || 'its primary';
    report.warning(`Writes that ${holders} has and ${replica.name} lacks will be lost.`);
  }
  if (context.dryRun) return true;
  if (!(await confirmLoss(context, absentHolders(view), 'Promote these replicas?'))) return false;
  await requireUnchanged(view);
  for (const { replica } of stranded) {
    // TAKEOVER, because the remaining primaries may be too few for an election.
    const reply = await replica.connection.request(['CLUSTER', 'FAILOVER', 'TAKEOVER']);
    // The reply is an error if the replica was elected meanwhile.
    if ((await view.refresh()).member(replica.id).replica)
      throw new ToolError(
        `${replica.name} did not take over: ${reply instanceof Error ? reply.message : reply}`,
      );
  }
  if (!(await waitForAgreement(context, view)))
    throw new ToolError('The promotion has not reached every node. Run this command again.');
  return true;
}
