/** `kvasir cluster start`: runs the nodes of a local cluster until a signal arrives. */

import { counted } from '../../../base/counted.js';
import { Deadline } from '../../../base/deadline.js';
import { sleep } from '../../../base/timers.js';
import { hasModeOn, readDurableNodes } from '../../../client/cluster/durable.js';
import { totalKeys } from '../../../client/cluster/keys.js';
import { ClusterView, type Member, openMember } from '../../../client/cluster/view.js';
import { NodeError, ToolError } from '../../../client/errors.js';
import { RECOVERING } from '../../../cluster/gossip/failover/recovery.js';
import type { Report } from '../../report.js';
import { applyPlan, MIN_PRIMARIES_FOR_FAILOVER } from '../command-create.js';
import type { Context } from '../context.js';
import { createPlan } from '../plan-create.js';
import { showDurable } from '../show-durable.js';
import { waitForDurability, waitForService, waitForSync } from '../waiting.js';
import { type Manifest, parameterValue, type StartOptions, saveManifest } from './layout.js';
import type { NodeProcess } from './node-process.js';
import { type Running, superviseNodes, WAIT_MS } from './supervise.js';
import { clientFlags } from './tls.js';

const RESET_RETRY_MS = 100;

/** Returns false if a node did not shut down cleanly. @throws ToolError if the cluster did not start */
export function runStart(
  report: Report,
  options: StartOptions,
  serverArguments: readonly string[],
): Promise<boolean> {
  return superviseNodes(report, 'cluster', options, serverArguments, (running) =>
    bringUp(report, options.dir, running),
  );
}

async function bringUp(
  report: Report,
  directory: string,
  { manifest, nodes, access }: Running,
): Promise<void> {
  const context: Context = { report, access, dryRun: false, yes: true, waitMs: WAIT_MS };
  if (!manifest.created) {
    await withMembers(context, nodes, resetUnfinished);
    await withMembers(context, nodes, (view) =>
      applyPlan(
        context,
        view.members,
        createPlan(view.members, manifest.replicas, () => manifest.host),
      ),
    );
    await saveManifest(directory, { ...manifest, created: true });
  }
  try {
    await withMembers(context, nodes, (view) => announce(context, directory, manifest, view, nodes));
  } catch (error) {
    // A NodeError is only a warning: for example, the password may have been changed at run time.
    if (!(error instanceof NodeError)) throw error;
    report.warning(`Could not check the state of the cluster: ${error.message}`);
  }
}

async function withMembers(
  { access }: Context,
  nodes: readonly NodeProcess[],
  run: (view: ClusterView) => Promise<void>,
): Promise<void> {
  const members: Member[] = [];
  try {
    for (const { layout } of nodes) members.push(await openMember(layout.address, access));
    await run(ClusterView.of(members));
  } finally {
    ClusterView.of(members).close();
  }
}

/** Undoes a creation that was interrupted. */
async function resetUnfinished({ members }: ClusterView): Promise<void> {
  for (const { name, connection } of members) {
    if ((await totalKeys(connection)) > 0) {
      throw new ToolError(
        `${name} has keys, so no new cluster is created. To run the nodes as they are, set "created" to true in cluster.json.`,
      );
    }
  }
  if (members.every(({ lines, slots }) => lines.length === 1 && slots.count === 0)) return;
  await Promise.all(members.map(resetMember));
}

/**
 * Retries CLUSTER RESET, which a primary that has crashed refuses until its replicas have left or are
 * unreachable.
 */
async function resetMember({ connection }: Member): Promise<void> {
  const deadline = new Deadline(WAIT_MS);
  for (;;) {
    try {
      await connection.ask(['CLUSTER', 'RESET', 'HARD']);
      return;
    } catch (error) {
      const recovering = error instanceof NodeError && error.detail.endsWith(RECOVERING);
      if (!recovering || deadline.hasPassed) throw error;
    }
    await sleep(RESET_RETRY_MS);
  }
}

async function announce(
  context: Context,
  directory: string,
  manifest: Manifest,
  view: ClusterView,
  nodes: readonly NodeProcess[],
): Promise<void> {
  const { report } = context;
  const { host, port, shards, replicas } = manifest;
  const ready =
    (await waitForService(context, view)) &&
    (await waitForSync(context, view)) &&
    (await waitForDurability(context, view));
  const current = await view.refresh();
  const { members } = current;
  const httpPort = Number(parameterValue(manifest, 'http-port'));
  for (const [i, { name, replica, primaryId, slots }] of members.entries()) {
    const primary = members.find(({ id }) => id === primaryId)?.name ?? primaryId;
    const role = replica ? `replica of ${primary}` : `primary of ${counted(slots.count, 'slot')}`;
    const http = httpPort > 0 ? `, HTTP port ${httpPort + i}` : '';
    report.line(`${name}: ${role}${http}, pid ${nodes[i]!.pid}`);
  }
  const modes = await readDurableNodes(members);
  if (!modes.every(hasModeOn) && replicas > 0 && shards < MIN_PRIMARIES_FOR_FAILOVER)
    report.warning(`Automatic failover needs at least ${MIN_PRIMARIES_FOR_FAILOVER} shards.`);
  if (modes.some(hasModeOn)) {
    for (const text of await showDurable(context, current)) report.warning(text);
  }
  const tls = manifest.tls ? ` ${clientFlags(directory, manifest.parameters)}` : '';
  if (ready)
    report.ok(`Cluster ready. Connect with "kvasir cli -c -h ${host} -p ${port}${tls}". Ctrl+C stops it.`);
  else report.warning(`Some nodes are still down or syncing. Run "kvasir cluster check ${nodes[0]!.name}".`);
}
