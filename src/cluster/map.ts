/** Writes the data plane's slot map: the owner of each slot, and its addresses for clients. */

import { SLOTS } from '../base/slots.js';
import type { NativeServer } from '../native/addon.js';
import type { ClusterView } from './view/cluster-view.js';
import type { ClusterNode } from './view/node.js';
import { type Endpoint, redirectAddress } from './view/views.js';
import { Flag } from './wire/wire.js';

const NO_NODE = -1;
/** With more nodes than this, writing the map is slow enough that only changes are written, or those in other shards are batched. */
const MAX_NODES_WRITTEN_AT_ONCE = 200;

/** A node's position in the core's map, and the addresses that the map has there. */
interface Place extends Pick<ClusterNode, 'ip' | 'tcpPort' | 'tlsPort' | 'announced'> {
  readonly at: number;
}

function hasAddresses(node: ClusterNode, { ip, tcpPort, tlsPort, announced }: Place): boolean {
  return (
    node.ip === ip && node.tcpPort === tcpPort && node.tlsPort === tlsPort && node.announced === announced
  );
}

export class ClusterMapWriter {
  readonly #native: NativeServer;
  /** By slot. */
  readonly #owners = new Int16Array(SLOTS);
  /** servingState() at the last write. */
  #serving: readonly unknown[] = [];
  /** By ClusterNode.index. A large cluster keeps them between writes, because passing the addresses is most of the cost. */
  #places: Place[] = [];
  /** The number of nodes in the core's map. */
  #count = 0;
  #endpoint: Endpoint | null = null;

  constructor(native: NativeServer) {
    this.#native = native;
  }

  /** Whether the write may wait for the next tick: it would visit many nodes, and only the targets of redirects have changed. */
  mayWait(view: ClusterView): boolean {
    return view.takeChangedSlots === undefined && this.#concernsOnlyOthers(view);
  }

  #concernsOnlyOthers(view: ClusterView): boolean {
    const { count, migrating, importing } = view.table;
    if (count <= MAX_NODES_WRITTEN_AT_ONCE || migrating.size + importing.size > 0) return false;
    return servingState(view).every((value, i) => value === this.#serving[i]);
  }

  write(view: ClusterView, endpoint: Endpoint): void {
    const { table, myself } = view;
    if (
      table.count <= MAX_NODES_WRITTEN_AT_ONCE ||
      endpoint !== this.#endpoint ||
      this.#count > table.count
    ) {
      this.#endpoint = endpoint;
      this.#places = [];
      this.#count = 0;
    }
    const keptNodes = this.#count;
    const endpoints: string[] = [];
    const place = (node: ClusterNode): number => {
      const known = this.#places[node.index];
      if (known !== undefined && hasAddresses(node, known)) return known.at;
      const { ip, tcpPort, tlsPort, announced } = node;
      this.#places[node.index] = { at: this.#count, ip, tcpPort, tlsPort, announced };
      for (const tls of [false, true]) {
        for (const ipv6 of [false, true]) endpoints.push(redirectAddress(node, { tls, ipv6 }, endpoint));
      }
      return this.#count++;
    };
    this.#fillOwners(view, keptNodes > 0, (node) =>
      // Clients cannot be redirected to a node without an address.
      node === null || (node.is(Flag.noaddr) && node !== myself.primary) ? NO_NODE : place(node),
    );
    this.#serving = servingState(view);
    const moving = (slots: ReadonlyMap<number, ClusterNode>) =>
      [...slots].flatMap(([slot, node]) => [slot, place(node)]);
    const migrating = moving(table.migrating);
    const importing = moving(table.importing);
    const primary = myself.isPrimary ? myself : myself.primary;
    this.#native.cluster.setMap({
      myself: place(myself),
      primary: primary === null ? NO_NODE : place(primary),
      up: view.up,
      owners: this.#owners,
      migrating,
      importing,
      keptNodes,
      endpoints,
    });
  }

  #fillOwners(view: ClusterView, keepsPlaces: boolean, placeOf: (node: ClusterNode | null) => number): void {
    const { table, myself } = view;
    const owners = this.#owners;
    const changed = view.takeChangedSlots?.();
    if (changed !== undefined && keepsPlaces && this.#concernsOnlyOthers(view)) {
      for (const [first, last] of changed) {
        for (let from = first, to = 0; from <= last; from = to + 1) {
          to = table.endOfRun(from, last);
          owners.fill(placeOf(table.owner(from)), from, to + 1);
        }
      }
    } else {
      owners.fill(NO_NODE);
      for (const node of table.nodes) {
        if (node.slots.count === 0) continue;
        const at = placeOf(node);
        for (const [first, last] of node.slots.cachedRanges()) owners.fill(at, first, last + 1);
      }
    }
    for (const slot of table.unclaimedOf(myself)) owners[slot] = NO_NODE;
  }
}

/** The state that determines which requests this node serves, as values that compare by identity. */
function servingState({ up, myself, table }: ClusterView): unknown[] {
  return [
    up,
    myself.isPrimary,
    myself.primary,
    myself.slots.cachedRanges(),
    myself.primary?.slots.cachedRanges(),
    table.unclaimedOf(myself).join(),
    table.migrating.size + table.importing.size,
  ];
}
