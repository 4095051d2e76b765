/** A cluster's members, as the keys of the bus need them. */

import { senderOf } from '../bus/frames.js';
import { Flag } from '../bus/wire/wire.js';
import type { BusOwner } from '../node/bus-keys.js';
import type { ClusterView } from './view/cluster-view.js';

export function clusterBusOwner(
  view: () => ClusterView,
  path: () => string | null,
  saveNodes: () => void,
): BusOwner {
  return {
    myId: () => view().myself.id,
    isMember: (id) => view().table.find(id)?.is(Flag.handshake) === false,
    members: () =>
      view()
        .table.nodes.filter((node) => !node.is(Flag.myself | Flag.handshake))
        .map(({ id, ip, tcpPort, tlsPort, busPort, announced }) => ({
          id,
          ip,
          hostname: announced.hostname,
          port: tcpPort || tlsPort,
          busPort,
        })),
    senderOf,
    path,
    // Until nodes.conf has `busPassword`, a start accepts members without a password again.
    dropped: saveNodes,
    forget: 'CLUSTER FORGET',
    hint: 'Nodes of Valkey prove no password: for them, set cluster-bus-password nopass on every Kvasir node.',
  };
}
