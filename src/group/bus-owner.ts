/** A group's members, as the keys of the bus need them. */

import { senderOf } from '../bus/frames.js';
import type { BusOwner } from '../node/bus-keys.js';
import type { GroupPlane } from './plane.js';
import { decodeStanding } from './standing.js';

export function groupBusOwner(plane: GroupPlane, path: () => string | null): BusOwner {
  const nodes = () => plane.member?.node.store.state.nodes;
  return {
    myId: () => plane.id,
    isMember: (id) => nodes()?.has(id) === true,
    members: () =>
      [...(nodes()?.values() ?? [])]
        .filter(({ id }) => id !== plane.id)
        .map(({ id, description: { ip, tcpPort, tlsPort, busPort, announced } }) => ({
          id,
          ip,
          hostname: announced.hostname,
          port: tcpPort || tlsPort,
          busPort,
        })),
    senderOf: (bytes) => decodeStanding(bytes)?.node.id ?? senderOf(bytes),
    listedHost: () => plane.discovery.myself?.host ?? null,
    path,
    forget: 'GROUP FORGET',
    hint: '',
  };
}
