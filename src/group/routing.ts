/** Tells the core where requests go, as a cluster map without slots (native/core/engine/cluster/group.h). */

import { SLOTS } from '../base/slots.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import type { NodeDependencies } from '../node/server-host.js';
import { clientAddress } from './addresses.js';
import type { Member } from './member.js';

const NO_OWNERS = new Int16Array(SLOTS).fill(-1);
const TRANSPORTS = [false, true].flatMap((tls) => [false, true].map((ipv6) => ({ tls, ipv6 })));

/** `isServing`: this node may show its data. */
export type Route =
  /** The server works as one outside a group does. */
  | { readonly kind: 'ordinary' }
  | { readonly kind: 'no-primary'; readonly isServing: boolean }
  | { readonly kind: 'local' | 'redirect'; readonly primary: NodeRecord; readonly isServing: boolean };

/** The primary's index in the map, where this node has 0. */
const PRIMARY_INDEX = { ordinary: -1, 'no-primary': -1, local: 0, redirect: 1 } as const;

export function routeOf(member: Member, isFollowing: boolean): Route {
  const { primary } = member;
  if (primary?.id === member.node.store.id) return { kind: 'local', primary, isServing: member.isServing };
  // A primary that has not been told of its replacement yet must not count as a replica that serves.
  const isServing = member.isServing && isFollowing;
  return primary === null ? { kind: 'no-primary', isServing } : { kind: 'redirect', primary, isServing };
}

export class Routing {
  #written = '';

  constructor(private readonly deps: Pick<NodeDependencies, 'config' | 'native'>) {}

  set(route: Route): void {
    const { config, native } = this.deps;
    const addresses =
      route.kind === 'local' || route.kind === 'redirect'
        ? TRANSPORTS.map((transport) => clientAddress(config, route.primary, transport))
        : [];
    const endpoints = addresses.map(({ host, port }) => `${host}:${port}`);
    const map = {
      myself: route.kind === 'ordinary' ? -1 : 0,
      primary: PRIMARY_INDEX[route.kind],
      up: route.kind !== 'ordinary' && route.isServing,
      endpoints: [...endpoints, ...endpoints],
    };
    const text = JSON.stringify(map);
    if (text !== this.#written)
      native.cluster.setMap({ ...map, owners: NO_OWNERS, migrating: [], importing: [], keptNodes: 0 });
    this.#written = text;
  }
}
