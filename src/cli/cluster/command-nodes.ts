/** `kvasir cluster add-node` and `kvasir cluster del-node`. */

import { ReplyError } from '../../base/reply-reader.js';
import { type Address, formatAddress } from '../../client/address.js';
import type { Value } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { counted } from '../../client/node-state.js';
import { ClusterView, type Member } from '../../client/view.js';
import { requireEqualSettings, requireHealthy } from './command-check.js';
import { meet, openEmpty, requireJoined } from './command-create.js';
import type { Context } from './context.js';
import { waitForReplicas, waitForService } from './waiting.js';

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
    requireHealthy(context, view);
    const primary = replicaOf !== null ? view.findPrimary(replicaOf) : replica ? fewestReplicas(view) : null;
    const member = await openEmpty(context, address);
    try {
      await requireEqualSettings(context, [...view.members, member]);
      const role = primary === null ? 'a primary without slots' : `a replica of ${primary.name}`;
      report.step(`${member.name} becomes ${role} in the cluster of ${formatAddress(seed)}`);
      if (context.dryRun) return true;
      // A replica gets the function libraries from its primary.
      if (primary === null) await copyFunctions(context, view.members[0]!, member);
      const [first] = view.members;
      await meet(member, meetAddress(view, first!), first!.busPort);
      const extendedView = ClusterView.of([...view.members, member]);
      await requireJoined(context, extendedView);
      if (primary !== null) await follow(context, extendedView, member, primary);
      if (!(await waitForService(context, extendedView)))
        throw new ToolError('Timed out waiting for every node to report cluster_state:ok.');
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
  await member.connection.ask(['CLUSTER', 'REPLICATE', primary.id]);
  const known = await waitForReplicas(context, view, [{ replica: member.id, primary: primary.id }]);
  if (!known) throw new ToolError(`Timed out waiting for every node to see ${member.name} as a replica.`);
}

/** The address at which other nodes reach `member`. The operator may have given a host name or localhost. */
export function meetAddress(view: ClusterView, member: Member): Address {
  for (const { id, lines } of view.members) {
    if (id === member.id) continue;
    const address = lines.find((line) => line.id === member.id)?.address;
    if (address) return address;
  }
  return { host: member.connection.ip, port: member.address.port };
}

/** Copies the function libraries to a new primary, because all primaries must have the same ones. */
async function copyFunctions({ report }: Context, from: Member, to: Member): Promise<void> {
  const dump = await from.connection.request(['FUNCTION', 'DUMP']);
  if (dump instanceof ReplyError) {
    const has = !/unknown (sub)?command/i.test(dump.message);
    if (has) report.warning(`Could not copy the functions from ${from.name}: ${dump.message}`);
    return;
  }
  const present = await listLibraries(to);
  if (present !== '') {
    // Equal libraries were copied by an earlier, interrupted run.
    if (present === (await listLibraries(from))) return;
    throw new NodeError(to.name, 'the node already has functions; remove them with FUNCTION FLUSH');
  }
  await to.connection.ask(['FUNCTION', 'RESTORE', String(dump)]);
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
    const node = view.find(text);
    if (node.slots.count > 0) {
      throw new ToolError(
        `${node.name} has ${counted(node.slots.count, 'slot')}. Move them first with "kvasir cluster reshard".`,
      );
    }
    const others = ClusterView.of(view.members.filter(({ id }) => id !== node.id));
    if (others.members.length === 0) throw new ToolError(`${node.name} is the only node of its cluster`);
    const orphans = view.replicasOf(node.id);
    report.step(`${node.name} (${node.id}) leaves the cluster`);
    if (orphans.length > 0) await adopt(context, view, others, node.id);
    if (context.dryRun) return true;
    for (const { name, reason } of view.absent.filter(({ id }) => id !== node.id)) {
      report.warning(
        `${name} does not answer (${reason}). Run CLUSTER FORGET ${node.id} on it when it is back.`,
      );
    }
    for (const member of others.members) await forget(member, node.id);
    if ('connection' in node) await node.connection.ask(['CLUSTER', 'RESET', 'SOFT'], 0);
    else report.warning(`${node.name} does not answer (${node.reason}): it was not reset`);
    report.ok(`${node.name} has left the cluster.`);
    return true;
  });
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
