/** Writes the data plane's slot map: the owner of each slot, and its addresses for clients. */
import type { NativeServer } from '../native/addon.js';
import type { ClusterView } from './view/cluster-view.js';
import type { ClusterNode } from './view/node.js';
import { type Endpoint, redirectAddress } from './view/views.js';
import { Flag, SLOTS } from './wire/wire.js';

const NO_NODE = -1;
/** With more nodes than this, writing the map is slow enough that changes in other shards are batched. */
const MAX_NODES_WRITTEN_AT_ONCE = 200;

export class ClusterMapWriter {
  readonly #native: NativeServer;
  /** By slot; filled anew each time. */
  readonly #owners = new Int16Array(SLOTS);
  /** servingState() at the last write. */
  #serving: readonly unknown[] = [];

  constructor(native: NativeServer) {
    this.#native = native;
  }

  /** Whether the write may wait for the next tick: the cluster is large, and only the targets of redirects have changed. */
  mayWait(view: ClusterView): boolean {
    const { count, migrating, importing } = view.table;
    if (count <= MAX_NODES_WRITTEN_AT_ONCE || migrating.size + importing.size > 0) return false;
    return servingState(view).every((value, i) => value === this.#serving[i]);
  }

  write(view: ClusterView, endpoint: Endpoint): void {
    const { table, myself } = view;
    this.#serving = servingState(view);
    const places = new Map<ClusterNode, number>();
    const endpoints: string[] = [];
    const place = (node: ClusterNode): number => {
      let at = places.get(node);
      if (at === undefined) {
        at = places.size;
        places.set(node, at);
        for (const tls of [false, true]) {
          for (const ipv6 of [false, true]) endpoints.push(redirectAddress(node, { tls, ipv6 }, endpoint));
        }
      }
      return at;
    };
    const owners = this.#owners.fill(NO_NODE);
    for (const node of table.nodes) {
      // Clients cannot be redirected to a node without an address.
      if (node.slots.count === 0 || (node.is(Flag.noaddr) && node !== myself.primary)) continue;
      const at = place(node);
      for (const [first, last] of node.slots.cachedRanges()) owners.fill(at, first, last + 1);
    }
    for (const slot of table.unclaimedOf(myself)) owners[slot] = NO_NODE;
    const moving = (slots: ReadonlyMap<number, ClusterNode>) =>
      [...slots].flatMap(([slot, node]) => [slot, place(node)]);
    const migrating = moving(table.migrating);
    const importing = moving(table.importing);
    const primary = myself.isPrimary ? myself : myself.primary;
    this.#native.cluster.setMap({
      myself: place(myself),
      primary: primary === null ? NO_NODE : place(primary),
      up: view.up,
      owners,
      migrating,
      importing,
      endpoints,
    });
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
