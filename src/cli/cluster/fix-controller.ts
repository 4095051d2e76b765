/** The steps of `kvasir cluster fix` in a durable cluster: it gets the controller a majority, and each shard a primary. */

import { counted } from '../../base/counted.js';
import { ReplyError } from '../../base/reply-reader.js';
import {
  absentVoters,
  type ControllerState,
  mayElectLeader,
  nodeName,
  noMajorityAdvice,
  readController,
} from '../../client/cluster/controller.js';
import {
  isLeaderless,
  leaderlessAdvice,
  readShards,
  type ShardCopies,
} from '../../client/cluster/leaderless.js';
import type { ClusterView } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import type { Context } from './context.js';
import { confirmLoss, requireUnchanged } from './fix-unreachable.js';
import { until, waitForAgreement } from './waiting.js';

/** `planned`: --dry-run found changes to make. */
export type RecoveryOutcome = 'unchanged' | 'recovered' | 'planned' | 'declined';

/** @throws ToolError */
export async function recoverController(
  context: Context,
  view: ClusterView,
  controller: ControllerState,
  withUnreachable: boolean,
): Promise<RecoveryOutcome> {
  const hasMajority = controller.leader !== null;
  if (!hasMajority && (!withUnreachable || mayElectLeader(view, controller)))
    throw new ToolError(noMajorityAdvice(view, controller));
  const shards = await readShards(view);
  const leaderless = shards.filter(isLeaderless);
  if (!withUnreachable && leaderless.length > 0)
    throw new ToolError(leaderless.map(leaderlessAdvice).join(' '));
  if (withUnreachable) requireLostByReplicas(shards);
  const promotions = leaderless.filter(({ copies }) => copies.length > 0);
  if (!hasMajority && promotions.length === 0) promotions.push(foundingShard(shards));
  if (promotions.length === 0) return 'unchanged';

  showPlan(context, view, controller, promotions);
  if (context.dryRun) return 'planned';
  const passedOver = promotions.flatMap(({ absent }) => absent);
  if (!(await confirmLoss(context, passedOver, 'Take over, and accept this loss?'))) return 'declined';
  await requireUnchanged(
    view,
    async ({ members }) => ((await readController(members))?.leader !== null) !== hasMajority,
  );
  for (const shard of promotions) await promote(context, view, shard);
  if (!(await waitForAgreement(context, view)))
    throw new ToolError('The takeover has not reached every node. Run this command again.');
  return 'recovered';
}

function requireLostByReplicas(shards: readonly ShardCopies[]): void {
  for (const { primary, copies } of shards) {
    const replica = copies.find(({ isLed }) => isLed)?.node;
    if ('reason' in primary && replica !== undefined)
      throw new ToolError(
        `${primary.name} does not answer (${primary.reason}), but ${replica.name} is still connected to it. ` +
          'Nothing was changed. Run this where its address is reachable, or stop it and try again.',
      );
  }
}

/** The shard whose newest copy starts the new generation. One whose nodes all answer can lose nothing by that. */
function foundingShard(shards: readonly ShardCopies[]): ShardCopies {
  const [shard] = shards
    .filter(({ copies }) => copies.length > 0)
    .sort((a, b) => a.absent.length - b.absent.length);
  if (shard === undefined) throw new ToolError('No reachable node has data. Create a new cluster.');
  const leading = shard.copies.filter(({ node, isLed }) => isLed && !node.replica);
  return leading.length > 0 ? { ...shard, copies: leading } : shard;
}

function showPlan(
  { report }: Context,
  view: ClusterView,
  controller: ControllerState,
  promotions: readonly ShardCopies[],
): void {
  report.step('Plan for CLUSTER FAILOVER TAKEOVER:');
  for (const { primary, copies, absent } of promotions) {
    const { node, keys } = copies[0]!;
    report.line(`  ${node.name} leads the shard of ${primary.name}, with ${counted(keys, 'key')}`);
    if (absent.length > 0)
      report.warning(
        `Acknowledged writes that only ${absent.map(({ name }) => name).join(' or ')} has will be lost. ` +
          'If it still has its files, start it instead.',
      );
  }
  if (controller.leader !== null) return;
  const absent = absentVoters(view, controller).map((id) => nodeName(view, id));
  report.line('  the reachable nodes start a new generation of the controller');
  report.warning(
    `Failovers and slot moves that only the unreachable voters know of (${absent.join(' ')}) will be undone. ` +
      'If those nodes still run, writes that they acknowledge can be lost too: stop them first.',
  );
}

async function promote(context: Context, view: ClusterView, { copies }: ShardCopies): Promise<void> {
  const { id, name, connection } = copies[0]!.node;
  const isLed = async (now: ClusterView): Promise<boolean> =>
    (await readController(now.members))?.leader !== null &&
    (await readShards(now)).some((shard) => {
      const isOurs = shard.copies.some(({ node }) => node.id === id);
      return isOurs && shard.copies.some((copy) => copy.isLed && !copy.node.replica);
    });
  // The controller may have elected a primary meanwhile, which then has newer writes.
  if (await isLed(await view.refresh())) return;
  // The node answers once the change is committed, or after its own timeout.
  const reply = await connection.request(['CLUSTER', 'FAILOVER', 'TAKEOVER'], 0);
  if (!(await (reply instanceof ReplyError ? isLed(await view.refresh()) : until(context, view, isLed))))
    throw new ToolError(
      `${name} did not take over: ${reply instanceof ReplyError ? reply.message : 'timed out'}`,
    );
}
