/** The step of `kvasir cluster fix` for unreachable primaries: their replicas take over before any slot is reassigned. */
import { ToolError } from '../../client/errors.js';
import { counted } from '../../client/node-state.js';
import { isReachable } from '../../client/nodes-text.js';
import type { StrandedReplica } from '../../client/stranded.js';
import type { ClusterView } from '../../client/view.js';
import type { Context } from './context.js';
import { waitForAgreement } from './waiting.js';

/** The advice for replicas that were not elected. */
export function promotionAdvice(stranded: readonly StrandedReplica[]): string {
  return stranded
    .map(
      ({ replica, keys }) =>
        `The replica ${replica.name} has ${counted(keys, 'key')} of a primary that is gone. ` +
        'To keep them, promote it with "kvasir cluster fix --with-unreachable-primaries". ' +
        'That loses the writes that it has not received, so start its primary instead if that still has its files.',
    )
    .join(' ');
}

/** Refuses to replace a primary that only this tool cannot reach, as behind a load balancer. @throws ToolError */
export function requireLostByPeers({ members, absentPrimaries }: ClusterView): void {
  const alive = absentPrimaries.find(
    ({ id, slots }) =>
      slots.count > 0 &&
      members.every(({ lines }) => lines.some((line) => line.id === id && isReachable(line))),
  );
  if (alive !== undefined)
    throw new ToolError(
      `${alive.name} does not answer (${alive.reason}), but no node has lost it. Nothing was changed. ` +
        'Run this where its address is reachable, or stop it and try again after cluster-node-timeout.',
    );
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
  if (!context.yes && !(await report.confirm('Promote these replicas?'))) return false;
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
