/** The `durable-replication` output of `kvasir cluster check` and `info`. */

import { counted } from '../../base/counted.js';
import {
  absentVoters,
  MIN_VOTERS_FOR_FAILOVER,
  newestReport,
  nodeName,
  noMajorityAdvice,
} from '../../client/cluster/controller.js';
import {
  type DurableNode,
  hasModeOn,
  mixedModeProblem,
  modeProblems,
  readDurableNodes,
  syncProblems,
} from '../../client/cluster/durable.js';
import { isLeaderless, leaderlessAdvice, readShards } from '../../client/cluster/leaderless.js';
import type { ClusterView } from '../../client/cluster/view.js';
import { readInfo } from '../../client/info.js';
import type { Context } from './context.js';

/** Returns the reasons why durable replication is not in force although a node has it enabled, or cannot fail over. */
export async function showDurable(context: Context, view: ClusterView): Promise<string[]> {
  const { report } = context;
  const nodes = await readDurableNodes(view.members);
  if (!nodes.some(hasModeOn)) {
    report.line('durable-replication is off.');
    return [];
  }
  report.line('durable-replication:');
  for (const { id, name, mode, inSyncReplicas, addedLatencyUs } of nodes) {
    if (inSyncReplicas === null) continue;
    // The primary's CLUSTER NODES output also lists the replicas that do not answer.
    const replicas = view.member(id).lines.filter(({ primaryId }) => primaryId === id).length;
    const latency = (addedLatencyUs / 1000).toFixed(2);
    report.line(
      `  ${name}: ${mode}, ${inSyncReplicas} of ${replicas} replicas in sync, ${latency} ms added latency`,
    );
  }
  const blocked = await showController(context, view, nodes);
  const mixed = mixedModeProblem(nodes);
  if (mixed !== null) return [`${mixed}. A failover can lose acknowledged writes.`, ...blocked];
  for (const text of syncProblems(nodes)) report.warning(`${text}.`);
  const problems = modeProblems(nodes).map((text) => `${text}.`);
  if (problems.length === 0) report.ok('durable-replication is in force.');
  return [...problems, ...blocked];
}

/** Returns the reasons why the controller cannot act. */
async function showController(
  { report }: Context,
  view: ClusterView,
  nodes: readonly DurableNode[],
): Promise<string[]> {
  const controller = newestReport(nodes.map((node) => node.controller));
  if (controller === null) return [];
  const { voters, leader, generation } = controller;
  const absent = absentVoters(view, controller);
  const names = voters.map((id) => `${nodeName(view, id)}${absent.includes(id) ? ' (does not answer)' : ''}`);
  report.line(`  voters: ${names.sort().join(', ')}`);
  report.line(`  leader: ${leader === null ? 'none' : nodeName(view, leader)}, generation ${generation}`);
  if (leader === null) return [noMajorityAdvice(view, controller)];
  report.ok('A majority of the voters is reachable.');
  if (voters.length < MIN_VOTERS_FOR_FAILOVER)
    report.warning(
      `The controller has ${counted(voters.length, 'voter')}, so failover is manual. ` +
        `Automatic failover needs at least ${MIN_VOTERS_FOR_FAILOVER} nodes.`,
    );
  for (const node of nodes) {
    if (
      node.controller !== null &&
      (node.controller.leader === null || node.controller.generation < generation)
    )
      report.warning(`${node.name} does not reach the controller's leader.`);
    else if (node.controller?.wait) report.warning(`${node.name}: ${node.controller.wait}.`);
  }
  // A node that loads its data is reported as not in force, and its copy cannot be compared yet.
  if (view.absent.length === 0 || (await isAnyLoading(view))) return [];
  return (await readShards(view)).filter(isLeaderless).map(leaderlessAdvice);
}

async function isAnyLoading({ members }: ClusterView): Promise<boolean> {
  const infos = await Promise.all(members.map(({ connection }) => readInfo(connection, 'persistence')));
  return infos.some(({ loading }) => loading === '1');
}
