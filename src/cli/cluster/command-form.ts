/**
 * `kvasir cluster form`: makes a list of nodes one cluster, for orchestrators that run it at every deployment. It may be
 * repeated and interrupted. Once the cluster has several nodes, it never assigns a slot.
 */

import { counted } from '../../base/counted.js';
import { Deadline } from '../../base/deadline.js';
import { countOf, SLOTS, subtract } from '../../base/slots.js';
import { sleep } from '../../base/timers.js';
import type { Address } from '../../client/address.js';
import { noMajorityAdvice, readController } from '../../client/cluster/controller.js';
import { hasKeys } from '../../client/cluster/keys.js';
import { isLeaderless, leaderlessAdvice, readShards } from '../../client/cluster/leaderless.js';
import { strandedReplicas } from '../../client/cluster/stranded.js';
import { ClusterView, type Member, openMember, withAddresses } from '../../client/cluster/view.js';
import { readWholeLayout } from '../../client/cluster/whole-databases.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import { runningMigrations } from '../../client/moves/atomic.js';
import { requireEqualSettings } from './command-check.js';
import { applyPlan, planCluster, requireDistinct, requireEnoughNodes, showPlan } from './command-create.js';
import { copyFunctions, follow, runAddNode, runDelNode } from './command-nodes.js';
import type { Context } from './context.js';
import { copyDatabaseSetup, readDatabaseSettings } from './database-setup.js';
import { promotionAdvice } from './fix-promotions.js';
import { applyMove, readSites, unreplicated } from './placement.js';
import {
  isAlone,
  remainingCreation,
  replacedNodes,
  replicaAssignments,
  spreadAssignments,
  surplusAssignments,
} from './plan-form.js';
import { requireSameMode } from './require-durable.js';
import { ClusterWatcher } from './restart/watcher.js';

const RETRY_MS = 250;

/** @throws ToolError */
export async function runForm(
  context: Context,
  addresses: readonly Address[],
  replicas: number,
): Promise<boolean> {
  requireEnoughNodes(addresses.length, replicas);
  const nodes = await waitForNodes(context, addresses);
  try {
    requireDistinct(nodes);
    await requireEqualSettings(context, nodes);
    const plan = await planCluster(nodes, replicas);
    const occupied = await Promise.all(nodes.map(({ connection }) => hasKeys(connection)));
    const remaining = occupied.includes(true) ? null : remainingCreation(nodes, plan);
    if (remaining === null) {
      await assignRemainingSlots(context, nodes, occupied);
      await completeCluster(context, nodes, replicas);
    } else {
      await showPlan(context, nodes, plan);
      await copyFirstNode(context, nodes);
      if (!context.dryRun) await applyPlan(context, nodes, remaining);
    }
    if (!context.dryRun) context.report.ok(`The cluster has all ${counted(nodes.length, 'node')}.`);
    return true;
  } finally {
    for (const { connection } of nodes) connection.close();
  }
}

/**
 * Waits until every name resolves, and every node listens and has loaded its data. Each attempt reads all nodes again,
 * because one may restart while another is awaited. A refused login fails at once.
 */
async function waitForNodes(
  { access, report, waitMs }: Context,
  addresses: readonly Address[],
): Promise<Member[]> {
  const deadline = new Deadline(waitMs);
  for (let printed = ''; ; await sleep(RETRY_MS)) {
    const nodes: Member[] = [];
    try {
      for (const address of addresses) {
        const node = await openMember(address, access);
        nodes.push(node);
        if ((await readInfo(node.connection, 'persistence')).loading === '1')
          throw new NodeError(node.name, 'the node is loading its data');
      }
      return nodes;
    } catch (error) {
      ClusterView.of(nodes).close();
      if (!(error instanceof NodeError) || /^(NOAUTH|WRONGPASS|NOPERM|DENIED|ERR) /.test(error.detail))
        throw error;
      if (deadline.hasPassed) throw new ToolError(`Timed out waiting for ${error.message}`);
      if (error.message !== printed) report.line(`  waiting: ${error.message}`);
      printed = error.message;
    }
  }
}

/** A standalone server with whole databases that had no keys at its restart looks like a new node, but has its tenants' setup. */
async function copyFirstNode(context: Context, [first, ...others]: readonly Member[]): Promise<void> {
  if (first === undefined || !isAlone(first) || (await readWholeLayout([first])) === null) return;
  const settings = await readDatabaseSettings(first);
  for (const node of others.filter(isAlone)) {
    await copyDatabaseSetup(context, first, settings, node);
    if (!context.dryRun) await copyFunctions(context, first, node);
  }
}

/** A standalone server that was restarted as a cluster node has claimed only the slots of its keys and indexes. */
async function assignRemainingSlots(
  { report, dryRun }: Context,
  nodes: readonly Member[],
  occupied: readonly boolean[],
): Promise<void> {
  const [node, ...others] = nodes.filter((one, i) => occupied[i] || !isAlone(one));
  if (node === undefined || others.length > 0 || node.lines.length > 1) return;
  const slots = subtract([[0, SLOTS - 1]], node.slots.ranges());
  if (slots.length === 0) return;
  report.step(`${node.name} gets the remaining ${counted(countOf(slots), 'slot')}`);
  if (!dryRun) await node.connection.ask(['CLUSTER', 'ADDSLOTSRANGE', ...slots.flat()]);
}

/** Adds the empty nodes to the cluster of the other listed nodes, and gives them their roles. */
async function completeCluster(given: Context, listed: readonly Member[], replicas: number): Promise<void> {
  let nodes = listed;
  let context = { ...given, access: withAddresses(given.access, nodes) };
  const seed = nodes.find((node) => !isAlone(node));
  if (seed === undefined) throw new ToolError('A node has keys but no cluster. Nothing was changed.');
  const stranger = nodes.find((node) => !isAlone(node) && !seed.lines.some(({ id }) => id === node.id));
  if (stranger !== undefined)
    throw new ToolError(`${stranger.name} and ${seed.name} are in different clusters. Nothing was changed.`);
  const added = nodes.filter(isAlone);
  const members = ClusterView.of(nodes.filter((node) => !isAlone(node)));
  for (const node of added) await requireSameMode(members, node);
  if (added.length > 0) await forgetReplaced(context, seed.address, nodes);
  for (const { address, name } of added) {
    if (context.dryRun) {
      context.report.step(`${name} joins the cluster`);
      continue;
    }
    await runAddNode(context, address, seed.address, { replica: false, replicaOf: null });
    // A node that was in a cluster before has joined under a new ID.
    nodes = (await ClusterView.of(nodes).refresh()).members;
    context = { ...given, access: withAddresses(given.access, nodes) };
  }
  const hasSpares = nodes.some(({ replica, slots }) => !replica && slots.count === 0);
  if (hasSpares) await assignReplicas(context, seed.address, nodes, replicas);
  if (replicas > 0 && !(hasSpares && context.dryRun))
    await fillShards(context, seed.address, nodes, replicas);
}

/** The removal of nodes can leave some shards with too many replicas, and others with none. @throws ToolError */
function fillShards(
  context: Context,
  seed: Address,
  listed: readonly Member[],
  replicas: number,
): Promise<void> {
  return ClusterView.use(seed, context.access, async (view) => {
    const { absent, members } = view;
    // A node that is down would look like a missing replica.
    const surplus = absent.length > 0 ? [] : surplusAssignments(members, listed, replicas);
    const moves =
      surplus.length > 0 ? spreadAssignments(members, surplus, await readSites(members, members)) : [];
    for (const { node, primary } of moves)
      await applyMove(context, view, { replica: node, from: view.member(node.primaryId!), to: primary });
    const bare = unreplicated(view).filter((node) => !moves.some(({ primary }) => primary === node));
    if (bare.length === 0) return;
    const problem = `No replica is left for ${bare.map(({ name }) => name).join(' and ')}.`;
    // Such a list cannot fill its shards, as while nodes are added one by one.
    if (listed.length % (replicas + 1) !== 0) return context.report.warning(problem);
    throw new ToolError(
      `${problem} Add nodes, or empty a shard with "kvasir cluster rebalance --weight NODE=0". Then run this command again.`,
    );
  });
}

/** A node that has lost its files returns with a new ID. Its old ID is removed once a replica has taken its slots. */
async function forgetReplaced(context: Context, seed: Address, nodes: readonly Member[]): Promise<void> {
  const watcher = new ClusterWatcher(context, await ClusterView.load(seed, context.access));
  try {
    const problem = await watcher.until(async (view) => {
      const replaced = replacedNodes(view, nodes);
      const owner = replaced.find(({ slots }) => slots.count > 0);
      if (owner) return `no replica has taken over the slots of ${owner.name}, which has lost its files`;
      if (replaced.length === 0 || (await readController(view.members)) === null) return null;
      const shard = (await readShards(view))
        .filter(isLeaderless)
        .find(({ absent }) => absent.some((node) => replaced.includes(node)));
      return shard ? `the shard of ${shard.primary.name} waits for a node that has lost its files` : null;
    }, context.waitMs);
    if (problem !== null)
      throw new ToolError(`Timed out: ${problem}. ${await recoveryAdvice(context, seed)}`);
    for (const { id } of replacedNodes(watcher.view, nodes)) await runDelNode(context, seed, id);
  } finally {
    watcher.view.close();
  }
}

/** Names the safest way to get the slots of a lost primary served again. */
function recoveryAdvice({ access }: Context, seed: Address): Promise<string> {
  return ClusterView.use(seed, access, async (view) => {
    const controller = await readController(view.members);
    if (controller?.leader === null) return noMajorityAdvice(view, controller);
    if (controller !== null)
      return [
        ...(await readShards(view)).filter(isLeaderless).map(leaderlessAdvice),
        'Then run this command again.',
      ].join(' ');
    const stranded = await strandedReplicas(view);
    if (stranded.length > 0) return `${promotionAdvice(stranded)} Then run this command again.`;
    const stopped = view.absent.find(({ primaryId }) =>
      view.absentPrimaries.some(({ id }) => id === primaryId),
    );
    if (stopped !== undefined)
      return `Restore its files, or start the replica ${stopped.name}, which may have its keys.`;
    return 'Restore its files, or give up its keys with "kvasir cluster fix --with-unreachable-primaries".';
  });
}

function assignReplicas(
  context: Context,
  seed: Address,
  nodes: readonly Member[],
  replicas: number,
): Promise<void> {
  return ClusterView.use(seed, context.access, async (view) => {
    // In a dry run the new nodes have not joined, so they are not looked up in the view. All other nodes must
    // be reachable members, because a node that is down would look like a missing replica.
    const listed = nodes.map((node) => (context.dryRun && isAlone(node) ? node : view.member(node.id)));
    const all = [...new Set([...listed, ...view.members])];
    const sites = await readSites(all, view.members);
    const assignments = spreadAssignments(all, replicaAssignments(all, listed, replicas), sites);
    // A primary without slots may be the target of a migration, and must then not become a replica.
    if (assignments.length > 0 && (await runningMigrations(view.primaries)).length > 0)
      throw new ToolError('Slots are being migrated. Run this command again afterwards.');
    for (const { node, primary } of assignments) {
      context.report.step(`${node.name} becomes a replica of ${primary.name}`);
      if (!context.dryRun) await follow(context, view, node, primary);
    }
    for (const node of listed) {
      if (node.replica || node.slots.count > 0 || assignments.some((one) => one.node === node)) continue;
      context.report.line(
        `${node.name} has no slots. Give it some with "kvasir cluster rebalance --use-empty".`,
      );
    }
  });
}
