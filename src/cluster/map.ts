/** Writes the data plane's slot map: the owner of each slot, and its addresses for clients. */

import { SLOTS, type Slots } from '../base/slots.js';
import { Flag } from '../bus/wire/wire.js';
import type { NativeServer } from '../native/addon.js';
import type { ClusterView } from './view/cluster-view.js';
import type { ClusterNode } from './view/node.js';
import { type Endpoint, redirectAddress } from './view/views.js';

const NO_NODE = -1;
const ALL_SLOTS: Slots = [[0, SLOTS - 1]];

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
  /** By ClusterNode.index. They are kept between writes, because passing the addresses is most of the cost. */
  #places: Place[] = [];
  /** The number of nodes in the core's map, including those that have gone or changed their address. */
  #count = 0;
  /** What every entry of the map depends on, as values that compare by identity. */
  #basis: readonly unknown[] = [];
  /** The fields of the last map other than its owners and nodes. */
  #written = '';

  constructor(native: NativeServer) {
    this.#native = native;
  }

  /** Visits only the slots that have changed, and does not call the core if the map is the same. */
  write({ table, myself, up, servedDatabases = 0 }: ClusterView, endpoint: Endpoint): void {
    let changed: Slots = table.takeChangedSlots();
    const basis = [table, myself.primary, endpoint];
    if (this.#count > table.count || basis.some((value, i) => value !== this.#basis[i])) {
      this.#basis = basis;
      this.#places = [];
      this.#count = 0;
      changed = ALL_SLOTS;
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
    const placeOfOwner = (slot: number): number => {
      const node = table.owner(slot);
      if (node === null || (node === myself && table.isUnclaimed(slot))) return NO_NODE;
      // Clients cannot be redirected to a node without an address.
      return node.is(Flag.noaddr) && node !== myself.primary ? NO_NODE : place(node);
    };
    for (const [first, last] of changed) {
      for (let from = first, to = 0; from <= last; from = to + 1) {
        to = table.endOfRun(from, last);
        this.#owners.fill(placeOfOwner(from), from, to + 1);
      }
    }
    const moving = (slots: ReadonlyMap<number, ClusterNode>) =>
      [...slots].flatMap(([slot, node]) => [slot, place(node)]);
    const primary = myself.isPrimary ? myself : myself.primary;
    const map = {
      myself: place(myself),
      primary: primary === null ? NO_NODE : place(primary),
      up,
      servedDatabases,
      owners: this.#owners,
      migrating: moving(table.migrating),
      importing: moving(table.importing),
      keptNodes,
      endpoints,
    };
    const written = `${map.myself} ${map.primary} ${up} ${servedDatabases} ${map.migrating} ${map.importing}`;
    if (changed.length === 0 && written === this.#written) return;
    this.#written = written;
    this.#native.cluster.setMap(map);
  }
}
