import { intersect, SLOTS, type SlotRange, slotsIn } from '../../base/slots.js';
import { Flag } from '../../bus/wire/wire.js';
import { FailureReports } from './failure-reports.js';
import { GossipRecords, type WordBuffer } from './gossip-records.js';
import type { ClusterNode } from './node.js';
import { rangesOf, SlotSet } from './slot-set.js';

/**
 * This node's view of the cluster: the known nodes, slot owners, open (migrating or importing) slots, and the blacklist.
 *
 * Invariants: `owner(slot)` is `node` exactly when `node.slots` has the slot; a replica with a primary is in the primary's
 * list; a node is in its shard's list from `joinShard` on; `pfail` holds exactly the nodes with that flag; a node is skipped by
 * ticks (`rest`) only while it needs no periodic work.
 */
export class NodeTable {
  readonly #byId = new Map<string, ClusterNode>();
  /** All nodes, without gaps, so that one can be picked at random. */
  readonly #list: ClusterNode[] = [];
  /** By index; owners and records refer to nodes by index. */
  readonly #byIndex: (ClusterNode | null)[] = [];
  readonly #free: number[] = [];
  /** The owner's index + 1, by slot; 0: unassigned. */
  readonly #owners = new Uint16Array(SLOTS);
  readonly #assigned = new SlotSet();
  /** Slots that their owner has stopped claiming, and that no other node claims yet. */
  readonly #unclaimed = new SlotSet();
  /** See takeChangedSlots(); null until they are first taken. */
  #changed: SlotSet | null = null;
  readonly #shards = new Map<string, ClusterNode[]>();
  readonly #blacklist = new Map<string, number>();
  /** Null until gossip needs them, which it never does under the controller. */
  #records: GossipRecords | null = null;
  /** By position: the time in ms until which ticks skip the node; 0: not skipped. */
  #skipUntil = new Float64Array(16);

  readonly pfail = new Set<ClusterNode>();
  readonly migrating = new Map<number, ClusterNode>();
  readonly importing = new Map<number, ClusterNode>();

  /** `tls`: the bus uses TLS, so the `port` field of gossip holds the TLS port. */
  constructor(private tls: boolean) {}

  setTls(tls: boolean): void {
    if (tls === this.tls) return;
    this.tls = tls;
    for (const node of this.#list) this.#record(node);
  }

  // ------------------------------------------------------------------ nodes

  get count(): number {
    return this.#list.length;
  }

  /** Unordered; do not modify. Iterate over a copy when adding or deleting nodes. */
  get nodes(): readonly ClusterNode[] {
    return this.#list;
  }

  find(id: string): ClusterNode | undefined {
    return this.#byId.get(id);
  }

  /** Finds the node whose ID is at byte `at` of a message, a multiple of four. */
  findAt(message: WordBuffer, at: number): ClusterNode | undefined {
    const index = this.#gossip.find(message, at);
    return index < 0 ? undefined : this.#byIndex[index]!;
  }

  /** Whether the node's ID is at byte `at`, a multiple of four. */
  isAt(message: WordBuffer, at: number, node: ClusterNode): boolean {
    return this.#gossip.isAt(message, at, node);
  }

  /** Does not add the node to its shard's list: see joinShard. */
  add(node: ClusterNode): void {
    node.index = this.#free.pop() ?? this.#byIndex.length;
    this.#byIndex[node.index] = node;
    node.position = this.#list.push(node) - 1;
    this.#byId.set(node.id, node);
    if (node.is(Flag.pfail)) this.pfail.add(node);
    this.#record(node);
    this.#records?.added(node, this.#list);
    this.wake(node);
  }

  /** Replaces a node's temporary ID with its real one after the handshake. */
  rename(node: ClusterNode, id: string): void {
    this.#byId.delete(node.id);
    node.id = id;
    this.#byId.set(id, node);
    this.#record(node);
    this.#records?.changed(this.#list);
  }

  /** Also unassigns its slots, detaches its replicas, and drops its failure reports. */
  delete(node: ClusterNode): void {
    for (const slots of [this.migrating, this.importing]) {
      for (const [slot, other] of slots) if (other === node) slots.delete(slot);
    }
    this.removeSlots(node);
    for (const other of this.#list) other.reports?.delete(node);
    this.leaveShard(node);
    for (const replica of node.replicas) replica.primary = null;
    node.primary?.removeReplica(node);
    this.pfail.delete(node);
    this.#byId.delete(node.id);
    const last = this.#list.pop()!;
    if (last !== node) {
      this.#list[node.position] = last;
      last.position = node.position;
      this.wake(last);
    }
    node.position = -1;
    this.#byIndex[node.index] = null;
    this.#free.push(node.index);
    this.#records?.removed(node, this.#list);
  }

  setAddress(node: ClusterNode, ip: string, tcpPort: number, tlsPort: number, busPort: number): void {
    node.ip = ip;
    node.tcpPort = tcpPort;
    node.tlsPort = tlsPort;
    node.busPort = busPort;
    if (node.index >= 0) this.#record(node);
    this.#addressChanged(node);
  }

  setAnnounced(node: ClusterNode, announced: ClusterNode['announced']): void {
    node.announced = announced;
    this.#addressChanged(node);
  }

  #addressChanged(node: ClusterNode): void {
    for (const [first, last] of node.slots.cachedRanges()) this.#changed?.addRange(first, last);
  }

  /** The TLS client port if the bus uses TLS, otherwise the plain one. */
  port(node: ClusterNode): number {
    return this.tls ? node.tlsPort : node.tcpPort;
  }

  markPfail(node: ClusterNode): void {
    node.flags |= Flag.pfail;
    this.pfail.add(node);
  }

  clearPfail(node: ClusterNode): void {
    node.flags &= ~Flag.pfail;
    this.pfail.delete(node);
  }

  /** The maximum of `currentEpoch` and all config epochs. */
  maxEpoch(currentEpoch: number): number {
    let most = currentEpoch;
    for (const node of this.#list) most = Math.max(most, node.configEpoch);
    return most;
  }

  // ------------------------------------------------------------------ gossip

  /** Writes the node's gossip entry at byte `at` of a message, a multiple of four. */
  writeGossip(target: WordBuffer, at: number, nodes: readonly ClusterNode[], wallOffset: number): void {
    this.#gossip.write(target, at, nodes, wallOffset);
  }

  get #gossip(): GossipRecords {
    if (this.#records !== null) return this.#records;
    this.#records = new GossipRecords();
    for (const node of this.#list) this.#record(node);
    this.#records.changed(this.#list);
    return this.#records;
  }

  #record(node: ClusterNode): void {
    this.#records?.set(node, this.port(node), this.tls ? node.tcpPort : node.tlsPort);
  }

  // ------------------------------------------------------------------ skipping idle nodes

  /**
   * Makes ticks skip the node until `until`, or until wake(). Few among thousands of nodes need work on a given tick, and
   * visiting them all would evict client data from the CPU cache.
   */
  rest(node: ClusterNode, until: number): void {
    this.#skipUntil[node.position] = until;
  }

  wake(node: ClusterNode): void {
    if (node.position < 0) return;
    if (node.position >= this.#skipUntil.length) {
      const more = new Float64Array(2 * node.position);
      more.set(this.#skipUntil);
      this.#skipUntil = more;
    }
    this.#skipUntil[node.position] = 0;
  }

  wakeAll(): void {
    this.#skipUntil.fill(0);
  }

  /** The position of the last node before `end` that is not skipped; -1 if there is none. */
  lastAwake(end: number, now: number): number {
    let position = end - 1;
    while (position >= 0 && this.#skipUntil[position]! > now) position--;
    return position;
  }

  // ------------------------------------------------------------------ shards

  /** By shard id, each with its nodes. */
  get shards(): ReadonlyMap<string, readonly ClusterNode[]> {
    return this.#shards;
  }

  /**
   * The greatest config epoch among the other primaries of the node's shard; -1 if there are none. A failover
   * raises it.
   */
  rivalEpoch(node: ClusterNode): number {
    const rivals = (this.#shards.get(node.shardId) ?? []).filter(
      (other) => other !== node && other.isPrimary,
    );
    return Math.max(-1, ...rivals.map(({ configEpoch }) => configEpoch));
  }

  joinShard(node: ClusterNode, shardId: string): void {
    this.leaveShard(node);
    node.shardId = shardId;
    const shard = this.#shards.get(shardId);
    if (shard === undefined) this.#shards.set(shardId, [node]);
    else shard.push(node);
  }

  leaveShard(node: ClusterNode): void {
    const shard = this.#shards.get(node.shardId);
    const place = shard?.indexOf(node) ?? -1;
    if (place < 0) return;
    shard!.splice(place, 1);
    if (shard!.length === 0) this.#shards.delete(node.shardId);
  }

  // ------------------------------------------------------------------ slots

  owner(slot: number): ClusterNode | null {
    const index = this.#owners[slot]!;
    return index === 0 ? null : this.#byIndex[index - 1]!;
  }

  /** Whether the slot is unassigned, or its owner no longer claims it. */
  isUnclaimed(slot: number): boolean {
    return this.#owners[slot] === 0 || this.#unclaimed.has(slot);
  }

  /** Do not modify. */
  get unclaimed(): SlotSet {
    return this.#unclaimed;
  }

  /** Ascending. */
  unclaimedOf(node: ClusterNode): number[] {
    return slotsIn(this.unclaimedRangesOf(node));
  }

  unclaimedRangesOf(node: ClusterNode): SlotRange[] {
    return this.#unclaimed.count === 0
      ? []
      : intersect(this.#unclaimed.cachedRanges(), node.slots.cachedRanges());
  }

  /** The first of the slots whose owner claims it with an epoch greater than `epoch`. */
  newerOwner(slots: readonly SlotRange[], epoch: number): { slot: number; owner: ClusterNode } | null {
    for (const [first, last] of slots) {
      for (let slot = first; slot <= last; slot = this.endOfRun(slot, last) + 1) {
        const owner = this.owner(slot);
        if (owner !== null && owner.configEpoch > epoch && !this.isUnclaimed(slot)) return { slot, owner };
      }
    }
    return null;
  }

  /**
   * The last slot, at most `end`, of the run of slots from `first` that have the same owner and the same
   * unclaimed state.
   */
  endOfRun(first: number, end: number): number {
    const slots = this.owner(first)?.slots ?? this.#assigned;
    return Math.min(end, slots.endOfRun(first), this.#unclaimed.endOfRun(first));
  }

  /** Marks slots that their owner no longer claims. Ranges are inclusive, here and below. */
  unclaim(first: number, last = first): void {
    this.#unclaimed.addRange(first, last);
    this.#changed?.addRange(first, last);
  }

  /** Clears the unclaimed mark of the slots that their owner claims again. */
  reclaimSlots(owner: ClusterNode, bitmap: Uint8Array): void {
    const unclaimed = this.unclaimedRangesOf(owner);
    if (unclaimed.length === 0) return;
    for (const [first, last] of intersect(unclaimed, rangesOf(bitmap))) {
      this.#unclaimed.deleteRange(first, last);
      this.#changed?.addRange(first, last);
    }
  }

  /** A null `node` unassigns the slots. */
  setOwners(first: number, last: number, node: ClusterNode | null): void {
    for (let from = first; from <= last;) {
      const to = this.endOfRun(from, last);
      this.owner(from)?.slots.deleteRange(from, to);
      from = to + 1;
    }
    this.#unclaimed.deleteRange(first, last);
    this.#changed?.addRange(first, last);
    this.#owners.fill(node === null ? 0 : node.index + 1, first, last + 1);
    if (node === null) {
      this.#assigned.deleteRange(first, last);
      return;
    }
    this.#assigned.addRange(first, last);
    // A primary that gets its first slots becomes a target for replica migration, if other primaries have replicas.
    if (node.slots.count === 0 && this.#anyReplicas()) node.flags |= Flag.migrateTo;
    node.slots.addRange(first, last);
  }

  /** The slots whose owner, owner's address or unclaimed mark may have changed since the last call. */
  takeChangedSlots(): SlotRange[] {
    const changed: SlotRange[] = this.#changed?.ranges() ?? [[0, SLOTS - 1]];
    this.#changed = new SlotSet();
    return changed;
  }

  #anyReplicas(): boolean {
    return this.#list.some((node) => !node.isReplica && node.replicas.length > 0);
  }

  /** Returns the number of removed slots. */
  removeSlots(node: ClusterNode): number {
    const { count } = node.slots;
    for (const [first, last] of node.slots.ranges()) this.setOwners(first, last, null);
    return count;
  }

  closeSlots(): void {
    this.migrating.clear();
    this.importing.clear();
  }

  // ------------------------------------------------------------------ failure reports

  /** Returns true if the report is new. Reports about a node already marked FAIL are ignored. */
  addReport(node: ClusterNode, reporter: ClusterNode, now: number): boolean {
    if (node.failed) return false;
    node.reports ??= new FailureReports(now, this.#byIndex.length);
    return node.reports.add(reporter, now);
  }

  /** Returns true if there was a report. */
  deleteReport(node: ClusterNode, reporter: ClusterNode): boolean {
    return node.reports?.delete(reporter) ?? false;
  }

  /** Counts the reports newer than `cutoff` (in ms), and drops the others. */
  countReports(node: ClusterNode, cutoff: number): number {
    const count = node.reports?.count(cutoff) ?? 0;
    if (count === 0) node.reports = null;
    return count;
  }

  // ------------------------------------------------------------------ the blacklist

  /** Blacklists the node until `until`. */
  forget(id: string, until: number, now: number): void {
    for (const [other, end] of this.#blacklist) if (end < now) this.#blacklist.delete(other);
    this.#blacklist.set(id, until);
  }

  isForgotten(id: string, now: number): boolean {
    const until = this.#blacklist.get(id);
    return until !== undefined && until >= now;
  }

  /** The blacklisted nodes with their remaining seconds, for the ping extension. */
  forgotten(now: number): { id: string; ttl: number }[] {
    const found = [];
    for (const [id, until] of this.#blacklist) {
      if (until >= now) found.push({ id, ttl: Math.floor((until - now) / 1000) });
    }
    return found;
  }

  clearBlacklist(): void {
    this.#blacklist.clear();
  }
}
