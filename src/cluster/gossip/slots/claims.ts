/**
 * Applies a primary's slot claim, received in its own message or in an UPDATE about it. claim-rule.ts decides each slot.
 * Also updates open slots, deletes the keys of lost slots, and changes our role if necessary.
 */

import { countOf, type SlotRange, type Slots, slotsIn } from '../../../base/slots.js';
import type { ClusterNode } from '../../view/node.js';
import { bitmapHas } from '../../view/slot-set.js';
import { type BusContext, sameShard } from '../context.js';
import type { Roles } from '../failover/roles.js';
import { claimWins, type Standing } from './claim-rule.js';

export class Claims {
  constructor(
    private readonly context: BusContext,
    private readonly roles: Roles,
  ) {}

  claim(claimer: ClusterNode, epoch: number, slots: Uint8Array): void {
    const { context } = this;
    if (claimer === context.myself) {
      context.notice('Discarding UPDATE message about myself.');
      return;
    }
    const claim = new Claim(context, this.roles, claimer, epoch, slots);
    claim.run();
  }

  /** Our primary holds these slots without claiming them (handover.ts, doubtful.ts). Does not override a newer claim. */
  withheld(primary: ClusterNode, slots: Uint8Array): void {
    const { context } = this;
    const { table } = context;
    if (primary !== context.myself.primary) return;
    for (const [first, last] of primary.slots.missing(slots)) {
      for (let slot = first; slot <= last; slot++) {
        if (!table.isUnclaimed(slot) && table.owner(slot)!.configEpoch >= primary.configEpoch) continue;
        context.setOwnersUnclaimed(slot, slot, primary);
      }
    }
  }

  /** Applies a claim from the replication log, which may be ahead of the bus or far behind. Does not override a newer claim. */
  applyPrimaryClaim(slots: Slots, epoch: number): void {
    const { context } = this;
    const { table } = context;
    const { primary } = context.myself;
    if (primary === null) return;
    const isNewer = primary.configEpoch <= epoch;
    for (const [first, last] of slots) {
      for (let from = first, to = 0; from <= last; from = to + 1) {
        to = table.endOfRun(from, last);
        const owner = table.owner(from);
        if (owner === primary) continue;
        if (owner === null || owner.configEpoch < epoch || (isNewer && table.isUnclaimed(from)))
          context.setOwners(from, to, primary);
      }
    }
    primary.configEpoch = Math.max(primary.configEpoch, epoch);
    context.currentEpoch = Math.max(context.currentEpoch, epoch);
  }

  /** Clears the unclaimed mark of the slots that their owner claims again. */
  reclaimSlots(owner: ClusterNode, slots: Uint8Array): void {
    const { context } = this;
    const { count } = context.table.unclaimed;
    context.table.reclaimSlots(owner, slots);
    if (context.table.unclaimed.count !== count) context.changed('claim');
  }
}

class Claim {
  /** The primary of our shard: this node, or the one it replicates. */
  readonly #ours: ClusterNode | null;
  readonly #sameShard: boolean;
  readonly #isReplaced: boolean;
  /** The slots that this node loses to the claim. */
  readonly #given: SlotRange[] = [];
  #claimed = 0;
  #lost = 0;
  #run: { first: number; last: number; from: ClusterNode } | null = null;

  constructor(
    private readonly context: BusContext,
    private readonly roles: Roles,
    private readonly claimer: ClusterNode,
    private readonly epoch: number,
    private readonly slots: Uint8Array,
  ) {
    this.#ours = context.myPrimary;
    this.#sameShard = sameShard(claimer, context.myself);
    this.#isReplaced = context.table.rivalEpoch(claimer) > epoch;
  }

  run(): void {
    const { claimer } = this;
    const { table } = this.context;
    const gained = claimer.slots.missing(this.slots);
    const ceded = claimer.slots.surplus(this.slots);
    this.#claimed = claimer.slots.count + countOf(gained) - countOf(ceded);
    for (const [first, last] of gained) {
      for (let from = first; from <= last;) {
        const to = this.#endOfRun(from, last);
        this.#areClaimed(from, to);
        from = to + 1;
      }
    }
    // Slots that the claimer no longer claims stay assigned to it until another node claims them, so that
    // clients can be redirected.
    for (const [first, last] of ceded) table.unclaim(first, last);
    this.#inheritDoubtfulSlots();
    this.#logRun();
    this.#updateOpenSlots();
    this.#applyRoleChanges();
  }

  /** A new primary of our shard inherits the slots in doubt, although it does not claim them (doubtful.ts). */
  #inheritDoubtfulSlots(): void {
    const { context, claimer } = this;
    const old = this.#ours;
    if (!this.#sameShard || old === null || old === claimer || old.configEpoch >= this.epoch) return;
    // A second primary in the shard, with slots of its own, has not replaced the old one.
    if (this.#lost === 0 && this.#claimed > 0) return;
    const left = [...context.table.unclaimedOf(old), ...slotsIn(context.slots.handovers)];
    for (const slot of left) {
      context.setOwnersUnclaimed(slot, slot, claimer);
      this.#lost++;
      if (old === context.myself) this.#given.push([slot, slot]);
    }
  }

  /**
   * Returns the last slot, at most `end`, of the run from `first` in which all slots have the same state. An
   * open (migrating or importing) slot is a run of its own.
   */
  #endOfRun(first: number, end: number): number {
    const { slots, table } = this.context;
    const { migrating, importing } = table;
    const isOpen = (slot: number) => migrating.has(slot) || importing.has(slot);
    if (isOpen(first)) return first;
    const runEnd = slots.endOfRun(first, end);
    if (migrating.size + importing.size === 0) return runEnd;
    let last = first;
    while (last < runEnd && !isOpen(last + 1)) last++;
    return last;
  }

  /** Applies the claim to a run of slots (see #endOfRun) that are unassigned or belong to another node. */
  #areClaimed(first: number, last: number): void {
    const { context, claimer } = this;
    const { table } = context;
    const owner = table.owner(first);
    const wins = claimWins(this.#standing(first, last), {
      isNewer: owner === null || this.#isNewer(first, owner),
      fromOurShard: this.#sameShard,
      fromReplacedPrimary: this.#isReplaced,
      redeemsGrant: this.#redeemsGrant(first),
    });
    if (!wins) return;
    if (!table.isUnclaimed(first) && !sameShard(owner!, claimer)) this.#extendRun(first, last, owner!);
    if (owner === context.myself) this.#given.push([first, last]);
    if (owner !== null && owner === this.#ours) this.#lost += last - first + 1;
    // If a power loss undoes the end of a key-by-key migration, the claimer repeats its claim. Any other slot
    // needs an fsync: it might be in doubt afterwards, and we might take it back without its keys.
    if (owner === this.#ours && table.migrating.get(first) === claimer) context.unsyncedSlots.add(first);
    this.#endMoves(first);
    context.setOwners(first, last, claimer);
  }

  /** A migration's target wins a tie. Otherwise the collision could return the slot, and the target would delete its keys. */
  #isNewer(slot: number, owner: ClusterNode): boolean {
    if (this.epoch !== owner.configEpoch) return this.epoch > owner.configEpoch;
    return this.context.table.migrating.get(slot) === this.claimer;
  }

  /** The standing of a run of slots (see #endOfRun). */
  #standing(first: number, last: number): Standing {
    const { table, slots, world } = this.context;
    const owner = table.owner(first);
    if (owner === null) return 'unassigned';
    const own = slots.stateOf(first);
    if (own !== null) return own.kind;
    if (!table.isUnclaimed(first)) return 'claimed';
    if (owner !== this.#ours) return 'ceded';
    // Our primary has completed the handover if it is working, withholds nothing, and has deleted the keys.
    const mayHold = owner.failed || owner.withholds || world.slotsWithKeys([[first, last]]).length > 0;
    return mayHold ? 'withheld' : 'ceded';
  }

  /**
   * Whether we granted the slot to the claimer, or to the primary that the claimer replaced. A target takes
   * slots with an epoch newer than ours at the grant. Any other claim is stale: it comes from a former owner
   * that has lost its disk.
   */
  #redeemsGrant(slot: number): boolean {
    const own = this.context.slots.stateOf(slot);
    if (own?.kind !== 'granted' || this.epoch <= own.epoch) return false;
    const node = this.context.table.find(own.target);
    return node !== undefined && (node === this.claimer || sameShard(node, this.claimer));
  }

  /** Updates an open slot. A claim from another shard is an operator's decision; one from the same shard is a failover. */
  #endMoves(slot: number): void {
    const { context, claimer } = this;
    const { migrating, importing } = context.table;
    const target = migrating.get(slot);
    if (target !== undefined && !this.#sameShard) {
      context.notice(
        `Slot ${slot} is no longer being migrated to node ${context.name(target)} in shard ${target.shardId}.`,
      );
      migrating.delete(slot);
    }
    const source = importing.get(slot);
    if (source === undefined || source === claimer) return;
    if (sameShard(claimer, source)) {
      context.log(
        'verbose',
        `Failover occurred in migration source. Update importing source for slot ${slot} to node ` +
          `${context.name(claimer)} in shard ${claimer.shardId}.`,
      );
      importing.set(slot, claimer);
    } else {
      context.notice(
        `Slot ${slot} is no longer being imported from node ${context.name(source)} in shard ${source.shardId}.`,
      );
      importing.delete(slot);
    }
  }

  /** Updates the migrating and importing slots that the claim does not include. */
  #updateOpenSlots(): void {
    const { context, claimer } = this;
    const { migrating, importing } = context.table;
    for (const [slot, target] of migrating) {
      if (bitmapHas(this.slots, slot) || target === claimer || !sameShard(target, claimer)) continue;
      if (target.configEpoch >= this.epoch && !target.isReplica) continue;
      context.log(
        'verbose',
        `Failover occurred in migration target. Slot ${slot} is now being migrated to node ${context.name(claimer)} in ` +
          `shard ${claimer.shardId}.`,
      );
      migrating.set(slot, claimer);
    }
    if (!context.myself.isPrimary) return;
    for (const [slot, source] of importing) {
      if (bitmapHas(this.slots, slot) || source !== claimer) continue;
      // If the slot is ours, the primary that we replaced has completed the import. For a slot that is not
      // ours yet, see ceded-imports.ts.
      if (context.table.owner(slot) !== context.myself) continue;
      importing.delete(slot);
    }
  }

  #applyRoleChanges(): void {
    const { context, claimer } = this;
    const { myself } = context;
    const dirty = this.#given.length === 0 ? [] : context.world.slotsWithKeys(this.#given);
    let deletes = dirty.length > 0;
    // If neither node has slots, the epochs alone decide which one leads the shard.
    const leadsEmptyShard =
      this.#lost === 0 &&
      myself.primary !== claimer &&
      this.#claimed === 0 &&
      myself.slots.count === 0 &&
      myself.epoch < this.epoch &&
      this.#sameShard;
    const emptied =
      (this.#lost > 0 || leadsEmptyShard) && this.#ours !== null && this.#ours.slots.count === 0;
    if (emptied) {
      deletes = false;
      const successor = this.#sameShard ? claimer : this.#successor();
      if (this.roles.mayLeaveEmptyShard || successor !== undefined) {
        const leader = successor ?? claimer;
        context.notice(
          'Configuration change detected. Reconfiguring myself as a replica of node ' +
            `${context.name(leader)} in shard ${leader.shardId}`,
        );
        this.roles.follow(leader, this.#sameShard ? 'same-shard' : 'other-shard');
      } else if (myself.isPrimary && this.#claimed >= this.#lost) {
        context.notice(
          `My last slot was migrated to node ${context.name(claimer)} in shard ${claimer.shardId}. I am now an empty ` +
            'primary.',
        );
        deletes = dirty.length > 0;
      }
    }
    if (!deletes) return;
    const where = `on node ${context.name(myself)} in shard ${myself.shardId}`;
    context.world.deleteKeys(dirty, (slot) => `Deleting keys in dirty slot ${slot} ${where}`);
  }

  /**
   * Returns a newer primary of our shard, if there is one. It is not always the claimer: the new primary may
   * have migrated our last slot to another shard before we learned of its promotion.
   */
  #successor(): ClusterNode | undefined {
    const { myself, table } = this.context;
    const { configEpoch } = this.#ours!;
    return table.shards
      .get(myself.shardId)
      ?.find((node) => node.isPrimary && node.slots.count > 0 && node.configEpoch > configEpoch);
  }

  // ------------------------------------------------------------------ logging of slots that move between shards

  #extendRun(first: number, last: number, from: ClusterNode): void {
    if (this.#run !== null && this.#run.from === from && this.#run.last === first - 1) {
      this.#run.last = last;
      return;
    }
    this.#logRun();
    this.#run = { first, last, from };
  }

  #logRun(): void {
    const { context, claimer } = this;
    if (this.#run === null) return;
    const { first, last, from } = this.#run;
    context.notice(
      `Slot range [${first}, ${last}] is migrated from node ${context.name(from)} in shard ${from.shardId} to node ` +
        `${context.name(claimer)} in shard ${claimer.shardId}.`,
    );
    this.#run = null;
  }
}
