/** What INFO reports of a node in a durable cluster. */

import type { ClusterStatus } from '../replication/durable-replication.js';
import { nodeOfVoter } from './metadata/state.js';
import { wantedVoterCount } from './metadata/voters.js';
import type { ControllerNode } from './node/controller-node.js';
import { describeWait, type Terms } from './texts.js';

export function durableStatus(node: ControllerNode, terms: Terms): ClusterStatus {
  const { role, session, store } = node;
  const { stance } = role;
  const { header, nodes, voters } = store.state;
  const off = [...nodes.values()].find(({ description }) => !description.durable);
  const { current } = node.waits;
  const wait = current && describeWait(current, terms);
  const isPending =
    stance.kind === 'apart' ||
    stance.kind === 'waiting' ||
    current?.type === 'merge' ||
    current?.type === 'disk';
  const awaited = isPending ? (wait?.reason ?? null) : null;
  const reason = off === undefined ? awaited : `node ${off.id} does not have durable-replication on`;
  const isMember = stance.kind === 'replica' && store.myShard?.inSync.includes(store.id) === true;
  return {
    mode: off !== undefined ? 'not-in-force' : reason !== null ? 'pending' : 'in-force',
    reason,
    inSyncReplicas: stance.kind === 'primary' ? stance.primary.inSyncReplicas : [],
    // A node that is cut off would not learn of its removal.
    inSync: store.myShard?.primary === store.id ? null : isMember && session.isInformed,
    controller: {
      voters: voters.map(nodeOfVoter),
      wantedVoters: wantedVoterCount(store.state),
      wait,
      replicas: role.leading && { removals: role.leading.removals, lags: role.leading.lags },
      leader: session.isConnected ? session.leader : null,
      generation: header.generation.number,
      copy: role.report,
    },
  };
}
