import type { ClusterNode, Link } from './node.js';
import type { NodeTable } from './node-table.js';

/** The cluster as this node knows it. The CLUSTER replies, nodes.conf and the slot map derive from it. */
export interface ClusterView {
  readonly table: NodeTable;
  readonly myself: ClusterNode;
  /** Whether this node considers the cluster up. */
  readonly up: boolean;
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
