/**
 * The state of each slot that this node owns, and what the node tells others about it.
 *
 *   served --offer--> offered --grant--> granted --the target's claim--> (not ours)
 *     ^                  |                  |
 *     +------revoke------+------------------+
 *     |                                     | no answer; from offered too, by a restart or a failover
 *     +------serve------ in-doubt <---------+
 *
 * A change of owner ends any state. handover.ts drives the upper row, and doubtful.ts the lower one.
 */
import { check } from '../../../base/check.js';
import { contains, overlaps, type Slots, subtract } from '../../../base/slots.js';
import type { ClusterNode } from '../../view/node.js';
import type { NodeTable } from '../../view/node-table.js';
import { ranges, SlotSet, writeBits } from '../../view/slot-set.js';

export interface Grant {
  readonly kind: 'granted';
  /** The node ID of the migration's target. */
  readonly target: string;
  /** Our config epoch at the time of the grant. */
  readonly epoch: number;
}

export type OwnSlot =
  | { readonly kind: 'served' }
  /** Still served, but a successor in our shard would start with it in doubt. */
  | { readonly kind: 'offered' }
  /** The target may take it at any moment. */
  | Grant
  /** Neither served nor claimed, because another shard may have taken it. */
  | { readonly kind: 'in-doubt' };

/** The receiver of a message. Only our replicas see offers. */
export type Audience = 'our-replica' | 'other-node';

const SERVED: OwnSlot = { kind: 'served' };
const OFFERED: OwnSlot = { kind: 'offered' };
const IN_DOUBT: OwnSlot = { kind: 'in-doubt' };

/** The part of BusContext that OwnSlots uses. */
interface Host {
  readonly table: NodeTable;
  readonly myself: ClusterNode;
  readonly pendingWork: { broadcast: boolean };
  setOwners(first: number, last: number, node: ClusterNode): void;
}

export class OwnSlots {
  /**
   * The offered and granted slots. A slot in doubt is stored in the table instead, as ours but unclaimed,
   * because the slot map, the CLUSTER replies and nodes.conf read it there.
   */
  readonly #handovers = new SlotSet();
  /** Disjoint parts of #handovers. None is empty. */
  #grants: { readonly grant: Grant; readonly slots: SlotSet }[] = [];

  constructor(private readonly host: Host) {}

  /** Null if the slot is not ours. */
  stateOf(slot: number): OwnSlot | null {
    const { table, myself } = this.host;
    if (!myself.slots.has(slot)) return null;
    if (table.isUnclaimed(slot)) return IN_DOUBT;
    if (!this.#handovers.has(slot)) return SERVED;
    return this.#grants.find(({ slots }) => slots.has(slot))?.grant ?? OFFERED;
  }

  /** The last slot, at most `end`, of the run from `first` that has one owner and one state. */
  endOfRun(first: number, end: number): number {
    let last = Math.min(this.host.table.endOfRun(first, end), this.#handovers.endOfRun(first));
    for (const { slots } of this.#grants) last = Math.min(last, slots.endOfRun(first));
    return last;
  }

  /** The states that occur among the slots; undefined for those that are not ours. */
  kindsOf(slots: Slots): Set<OwnSlot['kind'] | undefined> {
    const kinds = new Set<OwnSlot['kind'] | undefined>();
    for (const [first, last] of slots)
      for (let slot = first; slot <= last; slot = this.endOfRun(slot, last) + 1)
        kinds.add(this.stateOf(slot)?.kind);
    return kinds;
  }

  /** Whether any slot is offered or granted. */
  get hasHandovers(): boolean {
    return this.#handovers.count > 0;
  }

  /** The offered and granted slots, ascending. */
  get handovers(): Slots {
    return this.#handovers.cachedRanges();
  }

  /** Ascending. */
  get inDoubt(): number[] {
    return this.host.table.unclaimedOf(this.host.myself);
  }

  // ------------------------------------------------------------------ transitions

  offer(slots: Slots): void {
    for (const kind of this.kindsOf(slots))
      check(kind === 'served' || kind === 'offered', 'only a slot that we serve is offered');
    for (const [first, last] of slots) this.#handovers.addRange(first, last);
  }

  grant(slots: Slots, target: ClusterNode): void {
    check(contains(this.handovers, slots), 'a slot is offered before it is granted');
    const grant: Grant = { kind: 'granted', target: target.id, epoch: this.host.myself.configEpoch };
    const granted = new SlotSet();
    for (const [first, last] of slots) {
      this.#endGrants(first, last);
      granted.addRange(first, last);
    }
    this.#grants.push({ grant, slots: granted });
  }

  /** Ends offers and grants. Returns false if the slots had none. */
  revoke(slots: Slots): boolean {
    const { count } = this.#handovers;
    for (const [first, last] of slots) {
      this.#handovers.deleteRange(first, last);
      this.#endGrants(first, last);
    }
    return this.#handovers.count !== count;
  }

  #endGrants(first: number, last: number): void {
    for (const { slots } of this.#grants) slots.deleteRange(first, last);
    this.#grants = this.#grants.filter(({ slots }) => slots.count > 0);
  }

  /** Also takes the slots that are not ours yet. */
  holdInDoubt(slots: readonly number[]): void {
    const { host } = this;
    for (const [first, last] of ranges(slots)) {
      for (const [from, to] of subtract([[first, last]], host.myself.slots.cachedRanges()))
        host.setOwners(from, to, host.myself);
      this.revoke([[first, last]]);
      host.table.unclaim(first, last);
    }
  }

  /** Takes slots that were imported or in doubt, and announces the claim to all nodes. */
  serve(slots: Slots): void {
    const { host } = this;
    for (const [first, last] of slots) host.setOwners(first, last, host.myself);
    host.pendingWork.broadcast = true;
  }

  /** Called for every change of owner. The range is inclusive. */
  ownerChanged(first: number, last: number): void {
    if (this.hasHandovers) this.revoke([[first, last]]);
  }

  // ------------------------------------------------------------------ messages

  /** Writes the bitmap of the slots that we claim. */
  writeClaims(target: Uint8Array, at: number, audience: Audience): void {
    const { table, myself } = this.host;
    myself.slots.writeTo(target, at);
    writeBits(target, at, table.unclaimedRangesOf(myself), 0);
    if (audience === 'our-replica') writeBits(target, at, this.handovers, 0);
    for (const { grant, slots } of this.#grants) {
      // If our epoch has grown since the grant, because we imported other slots, our claim would take the
      // slots back from the target.
      if (grant.epoch < myself.configEpoch) writeBits(target, at, slots.cachedRanges(), 0);
    }
  }

  /** The value of MessageFlag.withholds. */
  withholdsFrom(audience: Audience): boolean {
    if (audience === 'our-replica' ? this.hasHandovers : this.#grants.length > 0) return true;
    return this.host.table.unclaimedRangesOf(this.host.myself).length > 0;
  }

  verify(): void {
    const { table, myself } = this.host;
    check(contains(myself.slots.cachedRanges(), this.handovers), 'an offered or granted slot is ours');
    check(
      !overlaps(table.unclaimed.cachedRanges(), this.handovers),
      'an offered or granted slot is not in doubt',
    );
    for (const { grant } of this.#grants)
      check(grant.epoch <= myself.configEpoch, 'our epoch never falls below a grant');
  }
}
