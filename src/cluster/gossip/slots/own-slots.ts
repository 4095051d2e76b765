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
import type { ClusterNode } from '../../view/node.js';
import type { NodeTable } from '../../view/node-table.js';
import { ranges } from '../../view/slot-set.js';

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
  readonly #handovers = new Map<number, OwnSlot>();

  constructor(private readonly host: Host) {}

  /** Null if the slot is not ours. */
  stateOf(slot: number): OwnSlot | null {
    const { table, myself } = this.host;
    if (!myself.slots.has(slot)) return null;
    return table.isUnclaimed(slot) ? IN_DOUBT : (this.#handovers.get(slot) ?? SERVED);
  }

  /** Whether any slot is offered or granted. */
  get hasHandovers(): boolean {
    return this.#handovers.size > 0;
  }

  /** The offered and granted slots, ascending. */
  get handovers(): number[] {
    return [...this.#handovers.keys()].sort((a, b) => a - b);
  }

  /** Ascending. */
  get inDoubt(): number[] {
    return this.host.table.unclaimedOf(this.host.myself);
  }

  // ------------------------------------------------------------------ transitions

  offer(slots: readonly number[]): void {
    for (const slot of slots) {
      const kind = this.stateOf(slot)?.kind;
      check(kind === 'served' || kind === 'offered', 'only a slot that we serve is offered');
      this.#handovers.set(slot, OFFERED);
    }
  }

  grant(slots: readonly number[], target: ClusterNode): void {
    const grant: Grant = { kind: 'granted', target: target.id, epoch: this.host.myself.configEpoch };
    for (const slot of slots) {
      check(this.#handovers.has(slot), 'a slot is offered before it is granted');
      this.#handovers.set(slot, grant);
    }
  }

  /** Ends offers and grants. Returns false if the slots had none. */
  revoke(slots: readonly number[]): boolean {
    const { size } = this.#handovers;
    for (const slot of slots) this.#handovers.delete(slot);
    return this.#handovers.size !== size;
  }

  /** Also takes the slots that are not ours yet. */
  holdInDoubt(slots: readonly number[]): void {
    const { host } = this;
    for (const slot of slots) {
      if (!host.myself.slots.has(slot)) host.setOwners(slot, slot, host.myself);
      this.#handovers.delete(slot);
      host.table.unclaim(slot);
    }
  }

  /** Takes slots that were imported or in doubt, and announces the claim to all nodes. */
  serve(slots: Iterable<number>): void {
    const { host } = this;
    for (const [first, last] of ranges(slots)) host.setOwners(first, last, host.myself);
    host.pendingWork.broadcast = true;
  }

  /** Called for every change of owner. The range is inclusive. */
  ownerChanged(first: number, last: number): void {
    if (!this.hasHandovers) return;
    for (let slot = first; slot <= last; slot++) this.#handovers.delete(slot);
  }

  // ------------------------------------------------------------------ messages

  /** Writes the bitmap of the slots that we claim. */
  writeClaims(target: Uint8Array, at: number, audience: Audience): void {
    const { myself } = this.host;
    const omit = (slot: number) => {
      target[at + (slot >> 3)]! &= ~(1 << (slot & 7));
    };
    myself.slots.writeTo(target, at);
    for (const slot of this.inDoubt) omit(slot);
    for (const [slot, state] of this.#handovers) {
      // If our epoch has grown since the grant, because we imported other slots, our claim would take the
      // slot back from the target.
      const wouldWinBack = state.kind === 'granted' && state.epoch < myself.configEpoch;
      if (wouldWinBack || audience === 'our-replica') omit(slot);
    }
  }

  /** The value of MessageFlag.withholds. */
  withholdsFrom(audience: Audience): boolean {
    for (const { kind } of this.#handovers.values())
      if (kind === 'granted' || audience === 'our-replica') return true;
    return this.inDoubt.length > 0;
  }

  verify(): void {
    const { table, myself } = this.host;
    for (const [slot, state] of this.#handovers) {
      check(myself.slots.has(slot), 'an offered or granted slot is ours');
      check(!table.isUnclaimed(slot), 'an offered or granted slot is not in doubt');
      if (state.kind === 'granted')
        check(state.epoch <= myself.configEpoch, 'our epoch never falls below a grant');
    }
  }
}
