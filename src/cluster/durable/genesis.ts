/** Makes the controller's first state from a view of the cluster: gossip's, or that of nodes.conf. */

import { type Founder, type FoundingShard, found } from '../../controller/metadata/cluster-rules.js';
import type { Image } from '../../controller/metadata/state.js';
import type { ClusterNode } from '../view/node.js';

export interface Genesis {
  readonly cluster: string;
  readonly createdAt: number;
  readonly epoch: number;
  readonly nodes: readonly ClusterNode[];
  readonly founderOf: (node: ClusterNode) => Founder;
  readonly voter: ClusterNode;
  readonly randomId: () => string;
}

export function imageOfView({
  cluster,
  createdAt,
  epoch,
  nodes,
  founderOf,
  voter,
  randomId,
}: Genesis): Image {
  const headOf = (node: ClusterNode) =>
    node.isReplica && node.primary?.isReplica === false ? node.primary : node;
  const shardIds = new Set<string>();
  const epochs = new Set<number>();
  let highest = Math.max(epoch, ...nodes.map(({ configEpoch }) => configEpoch));
  const shards = nodes
    .filter((node) => headOf(node) === node)
    .map((head): FoundingShard => {
      const id = shardIds.has(head.shardId) ? randomId() : head.shardId;
      const ownEpoch = epochs.has(head.configEpoch) ? ++highest : head.configEpoch;
      shardIds.add(id);
      epochs.add(ownEpoch);
      const members = [head, ...head.replicas.filter((node) => headOf(node) === head)];
      return { id, nodes: members.map(founderOf), epoch: ownEpoch, slots: head.slots.ranges() };
    });
  return found({ cluster, createdAt, epoch: highest }, founderOf(voter), shards);
}
