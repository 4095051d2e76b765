/** `kvasir cluster create`: forms a cluster from empty nodes. */

import { counted } from '../../base/counted.js';
import { type Address, formatAddress } from '../../client/address.js';
import { MIN_VOTERS_FOR_FAILOVER } from '../../client/cluster/controller.js';
import { hasModeOn, mixedModeProblem, readDurableNodes } from '../../client/cluster/durable.js';
import { totalKeys } from '../../client/cluster/keys.js';
import { peerAddress } from '../../client/cluster/peer-address.js';
import { ClusterView, type Member, openMember } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { requireEqualSettings, showFindings } from './command-check.js';
import type { Context } from './context.js';
import { withUnusedId } from './node-id.js';
import { warnOfMissingLogins } from './node-settings.js';
import { readSites } from './placement.js';
import { type CreatePlan, createPlan, primaryCount } from './plan-create.js';
import { findUserMismatch } from './user-mismatches.js';
import { waitForJoin, waitForReplicas, waitForService, waitForVoters } from './waiting.js';

/** With gossip, fewer primaries cannot elect a replica to replace a failed one. */
export const MIN_PRIMARIES_FOR_FAILOVER = 3;

/** Returns false if the operator declines, or the new cluster has errors. */
export async function runCreate(
  context: Context,
  addresses: readonly Address[],
  replicas: number,
): Promise<boolean> {
  requireEnoughNodes(addresses.length, replicas);
  const nodes: Member[] = [];
  try {
    for (const address of addresses) nodes.push(await openEmpty(context, address));
    requireDistinct(nodes);
    await requireEqualSettings(context, nodes);
    return await create(context, nodes, replicas);
  } finally {
    for (const { connection } of nodes) connection.close();
  }
}

/** @throws ToolError */
export function requireEnoughNodes(count: number, replicas: number): void {
  if (primaryCount(count, replicas) === 0)
    throw new ToolError(`--replicas ${replicas} needs at least ${replicas + 1} nodes`);
}

/** @throws ToolError */
export function requireDistinct(nodes: readonly Member[]): void {
  const twice = nodes.find(({ id }, i) => nodes.findIndex((node) => node.id === id) !== i);
  if (twice !== undefined) throw new ToolError(`${twice.name} is listed twice`);
}

export async function planCluster(nodes: readonly Member[], replicas: number): Promise<CreatePlan<Member>> {
  const { hostOf, zoneOf } = await readSites(nodes);
  return createPlan(nodes, replicas, hostOf, zoneOf);
}

async function create(context: Context, nodes: readonly Member[], replicas: number): Promise<boolean> {
  const { report } = context;
  const plan = await planCluster(nodes, replicas);
  await showPlan(context, nodes, plan);
  if (context.dryRun) return true;
  if (!context.yes && !(await report.confirm('Create this cluster?'))) return false;
  await applyPlan(context, nodes, plan);
  return showFindings(context, await ClusterView.of(nodes).refresh()).errors.length === 0;
}

/** Resolves when the empty nodes serve as a cluster. @throws ToolError */
export async function applyPlan(
  context: Context,
  planned: readonly Member[],
  plan: CreatePlan<Member>,
): Promise<void> {
  const { report } = context;
  const nodes = await Promise.all(planned.map((node) => withUnusedId(context, node, planned)));
  const idOf = (node: Member): string => nodes[planned.indexOf(node)]!.id;
  report.step('Assigning slots');
  // Distinct epochs avoid collisions when the nodes meet. Errors are ignored, because a node may already have an epoch.
  await Promise.all(
    nodes.map(({ connection }, i) => connection.request(['CLUSTER', 'SET-CONFIG-EPOCH', i + 1])),
  );
  await Promise.all(
    plan.primaries.map(({ node, first, last }) =>
      node.connection.ask(['CLUSTER', 'ADDSLOTSRANGE', first, last]),
    ),
  );
  report.step('Joining the nodes');
  // Nodes with durable-replication that meet each other first would turn the others away.
  const first = nodes[(await readDurableNodes(nodes)).findIndex((node) => !hasModeOn(node))] ?? nodes[0]!;
  const address = await peerAddress(first);
  for (const node of nodes) if (node !== first) await meet(node, address, first.busPort);
  const view = ClusterView.of(nodes);
  await requireJoined(context, view, { ...address, port: first.busPort });
  if (plan.replicas.length > 0) report.step('Configuring the replicas');
  for (const { node, primary } of plan.replicas) {
    await node.connection.ask(['CLUSTER', 'REPLICATE', idOf(primary)]);
  }
  const pairs = plan.replicas.map(({ node, primary }) => ({
    replica: idOf(node),
    primary: idOf(primary),
  }));
  if (!(await waitForReplicas(context, view, pairs))) {
    throw new ToolError('The replica assignment has not reached every node. Run "kvasir cluster check".');
  }
  if (!(await waitForService(context, view)))
    throw new ToolError('Timed out waiting for every node to report cluster_state:ok.');
  await waitForVoters(context, view);
}

export async function showPlan(
  context: Context,
  nodes: readonly Member[],
  plan: CreatePlan<Member>,
): Promise<void> {
  const { report } = context;
  const { primaries, replicas, withPrimary, withSibling } = plan;
  report.step(`${counted(primaries.length, 'primary')}, ${counted(replicas.length, 'replica')}`);
  for (const { node, first, last } of primaries) {
    report.line(`${node.name}: slots ${first}-${last}`);
    for (const replica of replicas.filter(({ primary }) => primary === node)) {
      report.line(`  replica: ${replica.node.name}`);
    }
  }
  await warnOfMissingLogins(
    context,
    replicas.map(({ node }) => node),
  );
  const modes = await readDurableNodes(nodes);
  const mixed = mixedModeProblem(modes);
  if (mixed !== null) report.warning(`${mixed}. A failover can lose acknowledged writes.`);
  if (modes.every(hasModeOn)) {
    if (nodes.length < MIN_VOTERS_FOR_FAILOVER)
      report.warning(`Automatic failover needs at least ${MIN_VOTERS_FOR_FAILOVER} nodes.`);
  } else if (primaries.length < MIN_PRIMARIES_FOR_FAILOVER) {
    report.warning(`Automatic failover needs at least ${MIN_PRIMARIES_FOR_FAILOVER} primaries.`);
  }
  if (withPrimary > 0)
    report.warning(`On the same host as their primary: ${counted(withPrimary, 'replica')}.`);
  if (withSibling > 0) {
    report.warning(
      `On the same host as another replica of their primary: ${counted(withSibling, 'replica')}.`,
    );
  }
}

/** Connects to a node, which must have no peers, slots or keys. @throws ToolError */
export async function openEmpty({ access }: Context, address: Address): Promise<Member> {
  const member = await openMember(address, access);
  try {
    if (member.lines.length > 1) throw new ToolError(`${member.name}: the node is already in a cluster`);
    if (member.slots.count > 0) throw new ToolError(`${member.name}: the node already has slots`);
    const keys = await totalKeys(member.connection);
    if (keys > 0)
      throw new ToolError(`${member.name}: the node is not empty, it has ${counted(keys, 'key')}`);
    return member;
  } catch (error) {
    member.connection.close();
    throw error;
  }
}

/** @throws NodeError */
export async function meet({ connection }: Member, to: Address, busPort: number): Promise<void> {
  await connection.ask(['CLUSTER', 'MEET', to.host, to.port, ...(busPort === 0 ? [] : [busPort])]);
}

/**
 * @param bus the bus address that was given to CLUSTER MEET
 * @throws ToolError that lists the nodes that do not know each other
 */
export async function requireJoined(context: Context, view: ClusterView, bus: Address): Promise<void> {
  if (await waitForJoin(context, view)) return;
  const { members } = await view.refresh();
  const unjoined = members.flatMap(({ name, lines }) =>
    members
      .filter(({ id }) => !lines.some((line) => line.id === id))
      .map((other) => `${name} does not know ${other.name}`),
  );
  const detail = unjoined.length > 0 ? unjoined.join(', ') : 'they do not agree about slots';
  const advice =
    (await findUserMismatch(view)) ??
    `Check that they can reach each other's cluster bus ports, such as ${formatAddress(bus)}. ` +
      'Behind NAT, set cluster-announce-ip and cluster-announce-bus-port.';
  throw new ToolError(`The nodes did not join: ${detail}. ${advice}`);
}
