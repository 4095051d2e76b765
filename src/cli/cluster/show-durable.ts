/** The `durable-replication` output of `kvasir cluster check` and `info`. */
import {
  hasModeOn,
  mixedModeProblem,
  modeProblems,
  readDurableNodes,
  syncProblems,
} from '../../client/durable.js';
import type { ClusterView } from '../../client/view.js';
import type { Context } from './context.js';

/** Returns the reasons why durable replication is not in force although a node has it enabled. */
export async function showDurable({ report }: Context, view: ClusterView): Promise<string[]> {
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
  const mixed = mixedModeProblem(nodes);
  if (mixed !== null) return [`${mixed}. A failover can lose acknowledged writes.`];
  for (const text of syncProblems(nodes)) report.warning(`${text}.`);
  const problems = modeProblems(nodes).map((text) => `${text}.`);
  if (problems.length === 0) report.ok('durable-replication is in force.');
  return problems;
}
