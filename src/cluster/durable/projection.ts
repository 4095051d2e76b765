/** The controller's state as the node table that the CLUSTER replies, nodes.conf and the slot map read. */

import { countOf, SLOTS, type Slots, subtract } from '../../base/slots.js';
import { type DatabaseLayout, hasWholeDatabases } from '../../base/whole-databases.js';
import { Flag } from '../../bus/wire/wire.js';
import { commonDatabases } from '../../controller/metadata/database-rules.js';
import {
  changes,
  type Description,
  idOf,
  type Metadata,
  type NodeRecord,
  type Patch,
  type ShardRecord,
  type Write,
} from '../../controller/metadata/state.js';
import type { ControllerNode } from '../../controller/node/controller-node.js';
import type { BusWorld } from '../gossip/world.js';
import type { ClusterView } from '../view/cluster-view.js';
import { ClusterNode, type Link } from '../view/node.js';
import type { NodeTable } from '../view/node-table.js';

const HEALTH_FLAGS = { up: 0, gone: Flag.pfail, failed: Flag.fail } as const;

/** The fields of a shard that the table has. */
const SHOWN = ['nodes', 'primary', 'epoch', 'slots'] as const;
const isShown = (write: Write<ShardRecord>): boolean => SHOWN.some((field) => changes(write, field));

type OwnAddresses = Pick<Description, 'tcpPort' | 'tlsPort' | 'busPort' | 'announced'>;

export class Projection implements ClusterView {
  up = false;
  servedDatabases = 0;
  /** The IDs of the moves of our shard that were open when the table was last refreshed. */
  moves: ReadonlySet<string> = new Set();
  /** Of each shard with slots: how many of them are served. */
  readonly #served = new Map<string, number>();
  #servedInAll = 0;
  /** The patches since the last refresh; null: the whole state is new. */
  #patches: Patch[] | null = null;
  #ownShard: Pick<ShardRecord, 'id' | 'slots'> | undefined;
  #held = '';
  #own: OwnAddresses | null = null;

  /** `table` has the open slots of key-by-key migrations, which the controller does not know of. */
  constructor(
    private readonly world: BusWorld,
    readonly table: NodeTable,
    readonly myself: ClusterNode,
    private readonly node: () => ControllerNode,
  ) {}

  get #state(): Metadata {
    return this.node().store.state;
  }

  get size(): number {
    return this.#served.size;
  }

  get currentEpoch(): number {
    return this.#state.header.epoch;
  }

  offsetOf(node: ClusterNode): number {
    return node === this.myself ? this.world.offset() : (this.node().session.offsets.get(node.id) ?? 0);
  }

  isAvailable(replica: ClusterNode): boolean {
    return this.isConnected(replica) && this.#state.shardOf(replica.id)?.inSync.includes(replica.id) === true;
  }

  isConnected(node: ClusterNode): boolean {
    return !node.is(Flag.pfail | Flag.fail);
  }

  wallOffset(): number {
    return this.world.wallOffset();
  }

  buffered(link: Link): number {
    return this.world.buffered(link);
  }

  /** Our own line follows the configuration at once, without waiting for an entry. */
  configured({ tcpPort, tlsPort, busPort, announced }: OwnAddresses): void {
    const { myself, table } = this;
    this.#own = { tcpPort, tlsPort, busPort, announced };
    table.setAddress(myself, myself.ip, tcpPort, tlsPort, busPort);
    myself.announced = announced;
  }

  stateChanged(patch: Patch | null): void {
    if (patch === null) this.#patches = null;
    else this.#patches?.push(patch);
  }

  get isServing(): boolean {
    return this.node().isServing;
  }

  /** Returns whether the table has changed. */
  refresh({
    requireFullCoverage,
    databases,
  }: {
    requireFullCoverage: boolean;
    databases?: DatabaseLayout;
  }): boolean {
    const patches = this.#patches;
    this.#patches = [];
    const isChanged = patches?.length !== 0 && this.#write(patches);
    if (patches?.length !== 0) this.moves = this.#ownMoves;
    const isHeldChanged = this.#hold(this.node().moves.heldSlots, isChanged);
    this.up = this.node().isServing && this.size > 0 && (this.#servedInAll === SLOTS || !requireFullCoverage);
    const { isServing, store } = this.node();
    this.servedDatabases =
      isServing && hasWholeDatabases(databases)
        ? Math.min(databases!.count, commonDatabases(store.state.nodes, store.myShard!))
        : 0;
    return isChanged || isHeldChanged;
  }

  /** Returns whether the patches concern a node or shard. */
  #write(patches: readonly Patch[] | null): boolean {
    const { nodes, shards } = this.#state;
    const nodeIds = patches === null ? [...this.table.nodes.map(idOf), ...nodes.keys()] : [];
    const shardIds = new Set(patches === null ? [...this.#served.keys(), ...shards.keys()] : []);
    for (const patch of patches ?? []) {
      for (const write of patch.nodes) nodeIds.push(idOf(write));
      for (const write of patch.shards) if (isShown(write)) shardIds.add(idOf(write));
    }
    const removed: string[] = [];
    const recounted = new Set(shardIds);
    for (const id of nodeIds) {
      const record = nodes.get(id);
      if (record === undefined) removed.push(id);
      else recounted.add(this.#writeNode(record).shardId);
    }
    for (const id of shardIds) if (shards.has(id)) this.#writeShard(shards.get(id)!);
    this.#followOpenSlots();
    for (const id of removed) this.#removeNode(id);
    for (const id of recounted) this.#count(id);
    return patches?.some((patch) => patch.nodes.length + patch.shards.length > 0) ?? true;
  }

  get #ownMoves(): Set<string> {
    const own = this.node().store.myself?.shard;
    const moves = [...this.#state.moves.values()];
    return new Set(moves.filter(({ source, target }) => source === own || target === own).map(idOf));
  }

  #writeNode({ id, shard, health, description: recorded }: NodeRecord): ClusterNode {
    const { table, world } = this;
    const description = id === this.myself.id ? { ...recorded, ...this.#own } : recorded;
    let node = table.find(id);
    if (node === undefined) {
      node = new ClusterNode(id, shard, 0, world.now());
      table.add(node);
    }
    if (node.shardId !== shard || !table.shards.get(shard)?.includes(node)) table.joinShard(node, shard);
    table.setAddress(node, description.ip, description.tcpPort, description.tlsPort, description.busPort);
    node.announced = description.announced;
    node.pingSent = 0;
    if (node !== this.myself && health === 'up') node.pongReceived = world.now();
    node.flags &= Flag.myself | Flag.primary | Flag.replica;
    if (description.noFailover) node.flags |= Flag.nofailover;
    if (node !== this.myself) node.flags |= HEALTH_FLAGS[health] | (description.ip === '' ? Flag.noaddr : 0);
    return node;
  }

  #writeShard({ nodes, primary: primaryId, epoch, slots }: Pick<ShardRecord, (typeof SHOWN)[number]>): void {
    const { table } = this;
    const primary = table.find(primaryId)!;
    for (const id of nodes) {
      const node = table.find(id)!;
      const head = node === primary ? null : primary;
      if (node.primary !== head) node.primary?.removeReplica(node);
      node.primary = head;
      head?.addReplica(node);
      node.flags =
        (node.flags & ~(Flag.primary | Flag.replica)) | (head === null ? Flag.primary : Flag.replica);
      node.configEpoch = head === null ? epoch : 0;
      if (head !== null && node.slots.count > 0) table.removeSlots(node);
    }
    const had = primary.slots.cachedRanges();
    for (const [first, last] of subtract(had, slots)) table.setOwners(first, last, null);
    for (const [first, last] of subtract(slots, had)) table.setOwners(first, last, primary);
  }

  #removeNode(id: string): void {
    const node = this.table.find(id);
    if (node === this.myself) this.table.removeSlots(node);
    else if (node !== undefined) this.table.delete(node);
  }

  /** An open slot follows its peer's failover, and closes when the slot has moved. */
  #followOpenSlots(): void {
    const { importing, migrating } = this.table;
    const before = this.#ownShard;
    const now = this.node().store.myShard;
    this.#ownShard = now;
    if (before !== undefined && before.id !== now?.id) this.table.closeSlots();
    const close = (open: Map<number, ClusterNode>, moved: Slots) => {
      for (const [slot, peer] of open) {
        if (moved.some(([first, last]) => first <= slot && slot <= last)) open.delete(slot);
        else open.set(slot, peer.primary ?? peer);
      }
    };
    close(importing, now?.slots ?? []);
    close(migrating, subtract(before?.slots ?? [], now?.slots ?? []));
  }

  #count(id: string): void {
    const shard = this.#state.shards.get(id);
    this.#servedInAll -= this.#served.get(id) ?? 0;
    if (shard === undefined || shard.slots.length === 0) {
      this.#served.delete(id);
      return;
    }
    const served = this.table.find(shard.primary)!.failed ? 0 : countOf(shard.slots);
    this.#served.set(id, served);
    this.#servedInAll += served;
  }

  #hold(slots: Slots, isChanged: boolean): boolean {
    const { table, myself } = this;
    const held = slots.join();
    if (held === this.#held && (held === '' || !isChanged)) return false;
    this.#held = held;
    for (const slot of [...table.unclaimed]) table.setOwners(slot, slot, table.owner(slot));
    for (const [first, last] of slots) if (table.owner(first) === myself) table.unclaim(first, last);
    return true;
  }
}
