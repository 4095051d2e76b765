/** What INFO reports of a node in a durable cluster. */
import type { ClusterStatus } from '../replication/durable-replication.js';
import { nodeOfVoter } from './metadata/state.js';
import type { ControllerNode } from './node/controller-node.js';

function awaited({ isLeaving, isStopping, meeting, role, session, store }: ControllerNode): string | null {
  const { stance } = role;
  if (stance.kind === 'apart') return stance.reason;
  if (meeting.isMerging) return 'joining another cluster';
  if (isLeaving && !isStopping) return 'this node cannot write its files';
  if (stance.kind !== 'waiting') return null;
  if (!session.isConnected) return 'waiting for a majority of voters';
  if (!store.isRegistered) return "waiting until this node's previous process is known to have ended";
  const { primary, nodes } = store.myShard!;
  const isReplaced = primary === store.id && nodes.length > 1;
  return isReplaced ? 'waiting for an in-sync replica to take over' : 'waiting for the election of a primary';
}

export function durableStatus(node: ControllerNode): ClusterStatus {
  const { role, session, store } = node;
  const { stance } = role;
  const { header, nodes, voters } = store.state;
  const off = [...nodes.values()].find(({ description }) => !description.durable);
  const reason = off === undefined ? awaited(node) : `node ${off.id} does not have durable-replication on`;
  const isMember = stance.kind === 'replica' && store.myShard?.inSync.includes(store.id) === true;
  return {
    mode: off !== undefined ? 'not-in-force' : reason !== null ? 'pending' : 'in-force',
    reason,
    inSyncReplicas: stance.kind === 'primary' ? stance.primary.inSyncReplicas : [],
    inSync: store.myShard?.primary === store.id ? null : isMember,
    controller: {
      voters: voters.map(nodeOfVoter),
      leader: session.isConnected ? session.leader : null,
      generation: header.generation.number,
      copy: role.report,
    },
  };
}
