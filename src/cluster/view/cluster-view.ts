import { SLOTS } from '../../base/slots.js';
import type { ClusterNode, Link } from './node.js';
import type { NodeTable } from './node-table.js';

/** The cluster as this node knows it. The CLUSTER replies, nodes.conf and the slot map derive from it. */
export interface ClusterView {
  readonly table: NodeTable;
  readonly myself: ClusterNode;
  /** Whether this node considers the cluster up. */
  readonly up: boolean;
  /** Whether this node would be up if every slot were served. */
  readonly isServing: boolean;
  /** Whole databases below this number are served if their slots are ours, whatever `up` says. Gossip serves none. */
  readonly servedDatabases?: number;
  /** The number of primaries that own slots. */
  readonly size: number;
  readonly currentEpoch: number;
  /** Our current replication offset, or the one that another node last reported. */
  offsetOf(node: ClusterNode): number;
  /** Whether CLUSTER SLOTS lists the replica. Otherwise its health is `loading`, unless it has failed. */
  isAvailable(replica: ClusterNode): boolean;
  /** The link state of another node in CLUSTER NODES. This node always shows as connected. */
  isConnected(node: ClusterNode): boolean;
  /** Unix time minus the clock of the times in nodes and links, in ms. */
  wallOffset(): number;
  /** Bytes that wait to be sent on the link. */
  buffered(link: Link): number;
}

/** Whether the cluster is down only because other shards have failed. */
export function lacksOnlyOtherShards({ isServing, myself, table }: ClusterView): boolean {
  const failed = table.nodes.filter((node) => node.failed && node.slots.count > 0);
  const assigned = table.nodes.reduce((sum, node) => sum + node.slots.count, 0);
  return isServing && assigned === SLOTS && failed.length > 0 && !failed.includes(myself.primary ?? myself);
}
