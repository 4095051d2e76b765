/** `kvasir cluster add-node` and `kvasir cluster del-node`. */

import { counted } from '../../base/counted.js';
import { ReplyError } from '../../base/reply-reader.js';
import { type Address, formatAddress } from '../../client/address.js';
import { readController } from '../../client/cluster/controller.js';
import { mixedModeProblem, readDurableNodes } from '../../client/cluster/durable.js';
import { totalKeys } from '../../client/cluster/keys.js';
import { isLeaderless, leaderlessAdvice, readShards } from '../../client/cluster/leaderless.js';
import type { NodeState } from '../../client/cluster/node-state.js';
import { peerAddress } from '../../client/cluster/peer-address.js';
import { isAwaited, strandedReplicas } from '../../client/cluster/stranded.js';
import { type AbsentNode, ClusterView, type Member } from '../../client/cluster/view.js';
import type { Value } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { reportsFailure } from '../../client/info.js';
import { runningMigrations } from '../../client/moves/atomic.js';
import { requireEqualSettings, requireHealthy } from './command-check.js';
import { meet, openEmpty, requireJoined } from './command-create.js';
import type { Context } from './context.js';
import { copyDatabaseSetup, readDatabaseSettings } from './database-setup.js';
import { promotionAdvice } from './fix-promotions.js';
import { withUnusedId } from './node-id.js';
import { warnOfMissingLogins } from './node-settings.js';
import { requireMajority, requireSameMode } from './require-durable.js';
import { until, waitForReplicas, waitForService, waitForVoters } from './waiting.js';

export interface AddOptions {
  /** The primary to replicate, in a form that ClusterView.find() accepts. */
  readonly replicaOf: string | null;
  /** Replicate the primary with the fewest replicas. */
  readonly replica: boolean;
}

export function runAddNode(
  context: Context,
  address: Address,
  seed: Address,
  { replicaOf, replica }: AddOptions,
): Promise<boolean> {
  const { report } = context;
  return ClusterView.use(seed, context.access, async (view) => {
    const isControlled = await requireMajority(context, view);
    requireHealthy(context, view);
    const primary =
      replicaOf !== null ? await view.findPrimary(replicaOf) : replica ? fewestReplicas(view) : null;
    let member = await openEmpty(context, address);
    try {
      const model = primary ?? view.primaries[0] ?? view.members[0]!;
      const settings = await readDatabaseSettings(model);
      await requireEqualSettings(context, [...view.members, member], [...settings.keys()]);
      await requireSameMode(view, member);
      const mixed = mixedModeProblem(await readDurableNodes([...view.members, member]));
      if (mixed !== null) report.warning(`${mixed}.`);
      const role = primary === null ? 'a primary without slots' : `a replica of ${primary.name}`;
      report.step(`${member.name} becomes ${role} in the cluster of ${formatAddress(seed)}`);
      await copyDatabaseSetup(context, model, settings, member);
      if (context.dryRun) return true;
      // A replica gets the function libraries from its primary.
      if (primary === null) await copyFunctions(context, await servingPrimary(context, view), member);
      const isBanned = async () => !isControlled && wasRemoved(view, member);
      member = await withUnusedId(context, member, view.members, isBanned);
      const first = view.members[0]!;
      const peer = await peerAddress(first, view.members);
      await meet(member, peer, first.busPort);
      const extendedView = ClusterView.of([...view.members, member]);
      await requireJoined(context, extendedView, { ...peer, port: first.busPort });
      if (primary !== null) await follow(context, extendedView, member, primary);
      if (!(await waitForService(context, extendedView)))
        throw new ToolError('Timed out waiting for every node to report cluster_state:ok.');
      await waitForVoters(context, extendedView);
      report.ok(`${member.name} joined the cluster with id ${member.id}`);
      return true;
    } finally {
      member.connection.close();
    }
  });
}

export async function follow(
  context: Context,
  view: ClusterView,
  member: Member,
  primary: Member,
): Promise<void> {
  await warnOfMissingLogins(context, [member]);
  await member.connection.ask(['CLUSTER', 'REPLICATE', primary.id]);
  const known = await waitForReplicas(context, view, [{ replica: member.id, primary: primary.id }]);
  if (!known) throw new ToolError(`Timed out waiting for every node to see ${member.name} as a replica.`);
}

/**
 * Whether some member still ignores gossip about the node, as it does for `cluster-blacklist-ttl` after a
 * removal. Precondition: no member lists the node. CLUSTER FORGET then changes nothing, and answers OK only in that case.
 */
async function wasRemoved({ members }: ClusterView, { id }: Member): Promise<boolean> {
  const replies = await Promise.all(
    members.map(({ connection }) => connection.request(['CLUSTER', 'FORGET', id])),
  );
  return replies.includes('OK');
}

/**
 * A primary that serves its slots. A replica may not have synchronized yet, and a restarted primary may be waiting for one.
 * @throws ToolError
 */
async function servingPrimary(context: Context, view: ClusterView): Promise<Member> {
  let serving: Member | undefined;
  await until(context, view, async ({ primaries }) => {
    const owners = primaries.filter(({ slots }) => slots.count > 0);
    const failures = await Promise.all(owners.map(({ connection }) => reportsFailure(connection)));
    serving = owners[failures.indexOf(false)];
    return serving !== undefined;
  });
  if (serving === undefined) throw new ToolError('No primary reports cluster_state:ok. Nothing was changed.');
  return serving;
}

/** Copies the function libraries to a new primary, because all primaries must have the same ones. */
export async function copyFunctions({ report }: Context, from: Member, to: Member): Promise<void> {
  const dump = await from.connection.request(['FUNCTION', 'DUMP']);
  if (dump instanceof ReplyError) {
    const has = !/unknown (sub)?command/i.test(dump.message);
    if (has) report.warning(`Could not copy the functions from ${from.name}: ${dump.message}`);
    return;
  }
  const present = await listLibraries(to);
  // Equal libraries were copied by an earlier, interrupted run, or there are none.
  if (present === (await listLibraries(from))) return;
  if (present !== '')
    throw new NodeError(to.name, 'the node already has functions; remove them with FUNCTION FLUSH');
  const reply = await to.connection.request(['FUNCTION', 'RESTORE', String(dump)]);
  if (!(reply instanceof ReplyError)) return;
  const remedy = reply.message.startsWith('NOREPLICAS')
    ? ' Set its min-replicas-to-write to 0 until it has a replica.'
    : '';
  throw new NodeError(to.name, `cannot copy the functions: ${reply.message}${remedy}`);
}

/** The code of all libraries, in an order that is the same on every node. */
async function listLibraries({ connection }: Member): Promise<string> {
  const libraries = (await connection.ask(['FUNCTION', 'LIST', 'WITHCODE'])) as Value[][];
  return libraries
    .map((fields) => JSON.stringify(fields[fields.lastIndexOf('library_code') + 1]))
    .sort()
    .join();
}

function fewestReplicas(view: ClusterView): Member {
  return view.primaries.reduce((best, one) =>
    view.replicasOf(one.id).length < view.replicasOf(best.id).length ? one : best,
  );
}

export function runDelNode(context: Context, seed: Address, text: string): Promise<boolean> {
  const { report } = context;
  return ClusterView.use(seed, context.access, async (view) => {
    const node = await view.find(text);
    const isControlled = await requireMajority(context, view);
    await (isControlled ? requireLedShard(view, node) : requireNoStrandedCopy(view, node));
    await requireDispensable(view, node);
    const others = ClusterView.of(view.members.filter(({ id }) => id !== node.id));
    if (others.members.length === 0) throw new ToolError(`${node.name} is the only node of its cluster`);
    const orphans = view.replicasOf(node.id);
    report.step(`${node.name} (${node.id}) leaves the cluster`);
    if (orphans.length > 0) await adopt(context, view, others, node.id);
    if (context.dryRun) return true;
    if (isControlled) {
      await removeFromController(context, others, node);
    } else {
      for (const { name, reason } of view.absent.filter(({ id }) => id !== node.id)) {
        report.warning(
          `${name} does not answer (${reason}). Run CLUSTER FORGET ${node.id} on it when it is back.`,
        );
      }
      for (const member of others.members) await forget(member, node.id);
    }
    if ('connection' in node) await reset(context, node);
    else report.warning(`${node.name} does not answer (${node.reason}): it was not reset`);
    report.ok(`${node.name} has left the cluster.`);
    return true;
  });
}

/** A node that has been reset gets no messages. Its subscribers would not notice, so they are made to connect anew. */
async function reset({ report }: Context, { name, connection }: Member): Promise<void> {
  await connection.ask(['CLUSTER', 'RESET', 'SOFT'], 0);
  const closed = await connection.request(['CLIENT', 'KILL', 'TYPE', 'pubsub']);
  if (closed instanceof ReplyError)
    report.warning(
      `Stop ${name}, whose subscribers get no more messages. It refuses CLIENT KILL: ${closed.message}`,
    );
  else if (closed !== 0)
    report.warning(
      `Disconnected ${counted(Number(closed), 'subscriber')} from ${name}. Stop that node, so that none subscribes there again.`,
    );
}

/** One FORGET reaches every node. The node may be reset only once it has given up its vote, which the majority may need. */
async function removeFromController(context: Context, others: ClusterView, node: NodeState): Promise<void> {
  await forget(others.primaries[0] ?? others.members[0]!, node.id);
  const isRemoved = await until(context, others, async ({ members }) => {
    const controller = await readController(members);
    const isKnown = members.some(({ lines }) => lines.some(({ id }) => id === node.id));
    return !isKnown && controller?.leader !== null && !controller?.voters.includes(node.id);
  });
  if (!isRemoved)
    throw new ToolError(
      `The removal of ${node.name} has not reached every node, so it was not reset. ` +
        'Keep it running until "kvasir cluster check" no longer lists it as a voter, then send it CLUSTER RESET.',
    );
}

/** Without one of its nodes, a shard that has no primary would go on from an older copy. @throws ToolError */
async function requireLedShard(view: ClusterView, { id, name }: NodeState): Promise<void> {
  const shard = (await readShards(view)).find(({ copies, absent }) =>
    [...copies.map(({ node }) => node), ...absent].some((node) => node.id === id),
  );
  if (shard === undefined || shard.copies.some(({ isLed }) => isLed)) return;
  const advice = isLeaderless(shard)
    ? leaderlessAdvice(shard)
    : 'Its shard is electing a primary. Try again.';
  throw new ToolError(`${name} was not removed. ${advice}`);
}

/** @throws ToolError */
async function requireNoStrandedCopy(view: ClusterView, node: Member | AbsentNode): Promise<void> {
  const { id, name } = node;
  const stranded = (await strandedReplicas(view)).filter((copy) =>
    [copy, ...copy.rivals].some(({ replica }) => [replica.id, replica.primaryId].includes(id)),
  );
  if (stranded.length > 0) throw new ToolError(`${name} was not removed. ${promotionAdvice(stranded)}`);
  if (await isAwaited(view, node))
    throw new ToolError(
      `${name} was not removed. It may have newer data than its primary, which is down or has restarted. Try again when that shard serves.`,
    );
}

/** Refuses to remove a node that has slots, or keys that no other reachable node has. @throws ToolError */
async function requireDispensable(view: ClusterView, node: Member | AbsentNode): Promise<void> {
  const { id, name, slots } = node;
  if (slots.count > 0) {
    const remedy =
      'connection' in node
        ? 'Move them first with "kvasir cluster reshard".'
        : 'Start it, or run "kvasir cluster fix".';
    throw new ToolError(`${name} has ${counted(slots.count, 'slot')}. ${remedy}`);
  }
  if (node.replica) return;
  // Nodes close a slot when they forget the target of its move, which has the only copy of the moved keys.
  const targets = [
    ...view.members.flatMap(({ migrating }) => [...migrating.values()]),
    ...(await runningMigrations(view.primaries)).map(({ target }) => target),
  ];
  if (node.importing.size > 0 || targets.includes(id))
    throw new ToolError(
      `${name} is importing slots. Wait for the move, or finish it with "kvasir cluster fix".`,
    );
  if (!('connection' in node)) return;
  // CLUSTER RESET would refuse, but only after the other nodes have forgotten this one.
  const keys = await totalKeys(node.connection);
  if (keys > 0)
    throw new ToolError(
      `${name} has no slots, but ${counted(keys, 'key')}. If it has just given away slots, try again. ` +
        'Otherwise "kvasir cluster fix --search-multiple-owners" moves the keys to their primaries.',
    );
}

/** Reassigns each replica of the departing node to the primary that then has the fewest replicas. */
async function adopt(context: Context, view: ClusterView, others: ClusterView, id: string): Promise<void> {
  const more = new Map<string, number>();
  const load = (primary: Member) => view.replicasOf(primary.id).length + (more.get(primary.id) ?? 0);
  const primaries = others.primaries;
  if (primaries.length === 0)
    throw new ToolError('Node not removed: there is no other primary for its replicas.');
  const pairs: { replica: string; primary: string }[] = [];
  for (const orphan of view.replicasOf(id)) {
    const primary = primaries.reduce((best, one) => (load(one) < load(best) ? one : best));
    more.set(primary.id, (more.get(primary.id) ?? 0) + 1);
    context.report.line(`${orphan.name} becomes a replica of ${primary.name}`);
    pairs.push({ replica: orphan.id, primary: primary.id });
    if (!context.dryRun) await orphan.connection.ask(['CLUSTER', 'REPLICATE', primary.id]);
  }
  if (context.dryRun) return;
  if (!(await waitForReplicas(context, others, pairs))) {
    throw new ToolError('Node not removed: the replica reassignment has not reached every node. Try again.');
  }
}

/** An "Unknown node" reply is ignored: the node may have learned of the removal over the cluster bus. */
async function forget({ connection }: Member, id: string): Promise<void> {
  const reply = await connection.request(['CLUSTER', 'FORGET', id]);
  if (!(reply instanceof ReplyError) || /unknown node/i.test(reply.message)) return;
  throw new NodeError(connection.name, reply.message);
}
