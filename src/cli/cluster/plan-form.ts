/** Plans the steps of `kvasir cluster form` from the state that the nodes report. */
import { type Address, formatAddress } from '../../client/address.js';
import { joined, type QueriedNode } from '../../client/cluster/check.js';
import { formatSlots, type NodeState } from '../../client/cluster/node-state.js';
import type { NodeLine } from '../../client/cluster/nodes-text.js';
import {
  type AbsentNode,
  type ClusterView,
  clientAddress,
  type Member,
  ownLine,
} from '../../client/cluster/view.js';
import type { CreatePlan } from './plan-create.js';
import { improvePlaces, type Sites } from './plan-replicas.js';

function peersOf({ id, lines }: QueriedNode): NodeLine[] {
  return lines.filter((line) => line.id !== id && !line.flags.has('handshake'));
}

/** The node has neither peers nor slots. */
export function isAlone(node: QueriedNode): boolean {
  return peersOf(node).length === 0 && node.slots.count === 0;
}

/**
 * The steps of `plan` that are left. Null if the nodes have finished it, or are in a state that the plan
 * cannot have produced.
 */
export function remainingCreation<N extends QueriedNode>(
  nodes: readonly N[],
  plan: CreatePlan<N>,
): CreatePlan<N> | null {
  const ids = new Set(nodes.map(({ id }) => id));
  const followsPlan =
    nodes.every((node) => peersOf(node).every(({ id }) => ids.has(id))) &&
    plan.primaries.every(
      ({ node, first, last }) => !node.replica && ['', `${first}-${last}`].includes(formatSlots(node.slots)),
    ) &&
    plan.replicas.every(
      ({ node, primary }) => node.slots.count === 0 && (!node.replica || node.primaryId === primary.id),
    );
  const primaries = plan.primaries.filter(({ node }) => node.slots.count === 0);
  const replicas = plan.replicas.filter(({ node }) => !node.replica);
  const finished = primaries.length === 0 && replicas.length === 0 && joined(nodes);
  return followsPlan && !finished ? { ...plan, primaries, replicas } : null;
}

/** The unreachable nodes whose address or announced hostname now belongs to an empty node of `listed`. */
export function replacedNodes({ members, absent }: ClusterView, listed: readonly Member[]): AbsentNode[] {
  const added = listed.filter(isAlone);
  const hostnameOf = (node: Member) => ownLine(node).hostname;
  // A name that a member also announces, such as a load balancer's, identifies no node.
  const shared = new Set(['', ...members.map(hostnameOf)]);
  // Peers erase a node's address as soon as another ID answers there. If such a node has no name either, only
  // its absence from a list that has every member shows that it was replaced.
  const listsAllMembers = members.every(({ id }) => listed.some((node) => node.id === id));
  const hasClientAddress = (node: Member, address: Address | null): boolean => {
    const own = clientAddress(node);
    return own !== null && address !== null && formatAddress(own) === formatAddress(address);
  };
  const isReplaced = ({ address, hostname, flags }: NodeLine): boolean =>
    added.some(
      (node) =>
        (address?.host === node.connection.ip && address.port === node.address.port) ||
        (hasClientAddress(node, address) && !members.some((member) => hasClientAddress(member, address))) ||
        (shared.has(hostname) ? listsAllMembers && flags.has('noaddr') : hostname === hostnameOf(node)),
    );
  const lines = members.flatMap((member) => member.lines);
  // An absent node whose ID is in `listed` was not replaced. It has a new address that its peers do not know
  // yet.
  const gone = absent.filter(({ id }) => !listed.some((node) => node.id === id));
  return gone.filter(({ id }) => lines.some((line) => line.id === id && isReplaced(line)));
}

/**
 * Makes each listed primary that has neither slots nor replicas a replica of the shard with the fewest
 * replicas. If every shard already has `replicas` of them, the node starts a new shard instead.
 */
export function replicaAssignments<N extends NodeState>(
  all: readonly N[],
  listed: readonly N[],
  replicas: number,
): { node: N; primary: N }[] {
  const countOf = ({ id }: N): number => all.filter((node) => node.replica && node.primaryId === id).length;
  const spare = listed.filter(
    (node) => !node.replica && node.slots.count === 0 && node.importing.size === 0 && countOf(node) === 0,
  );
  const shards = all
    .filter(
      (node) => !node.replica && !spare.includes(node) && (node.slots.count > 0 || listed.includes(node)),
    )
    .map((primary) => ({ primary, count: countOf(primary) }));
  return spare.flatMap((node) => {
    const [shard] = shards
      .filter(({ count }) => count < replicas)
      .sort((a, b) => a.count - b.count || b.primary.slots.count - a.primary.slots.count);
    if (shard === undefined) {
      shards.push({ primary: node, count: 0 });
      return [];
    }
    shard.count++;
    return [{ node, primary: shard.primary }];
  });
}

/** Gives the shards with fewer than `replicas` the listed replicas that other shards have beyond that number. */
export function surplusAssignments<N extends NodeState>(
  all: readonly N[],
  listed: readonly NodeState[],
  replicas: number,
): { node: N; primary: N }[] {
  const shards = all
    .filter(({ replica, slots }) => !replica && slots.count > 0)
    .map((primary) => ({
      primary,
      nodes: all.filter((node) => node.replica && node.primaryId === primary.id),
    }));
  const isListed = ({ id }: N): boolean => listed.some((node) => node.id === id);
  return shards
    .flatMap(({ nodes }) => nodes.filter(isListed).slice(replicas))
    .flatMap((node) => {
      const poorest = shards.reduce((a, b) => (b.nodes.length < a.nodes.length ? b : a));
      if (poorest.nodes.length >= replicas) return [];
      poorest.nodes.push(node);
      return [{ node, primary: poorest.primary }];
    });
}

/** Exchanges the primaries of `assignments` so that the new replicas are far from their shards. No other replica moves. */
export function spreadAssignments<N extends NodeState>(
  all: readonly N[],
  assignments: readonly { node: N; primary: N }[],
  { hostOf, zoneOf }: Sites<N>,
): { node: N; primary: N }[] {
  const primaries = [...new Set(assignments.map(({ primary }) => primary))];
  const present = primaries.flatMap((primary) =>
    all.filter((node) => node.replica && node.primaryId === primary.id).map((node) => ({ node, primary })),
  );
  const pairs = [...present, ...assignments];
  const places = improvePlaces(
    primaries.map(hostOf),
    pairs.map(({ node }) => hostOf(node)),
    zoneOf,
    pairs.map(({ primary }) => primaries.indexOf(primary)),
    present.length,
  );
  return assignments.map(({ node }, i) => ({ node, primary: primaries[places[present.length + i]!]! }));
}
