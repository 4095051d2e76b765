/** Makes the server what the state says: its shard's primary, a replica, or neither. */

import { NO_RANK, rankOf } from '../../../shard/copy.js';
import type { Report } from '../../metadata/election.js';
import { holdersOf, isLedBy, type ShardRecord } from '../../metadata/state.js';
import type { Exclusion } from '../notices.js';
import type { Store } from '../storage/store.js';
import { TICK, URGENT_GROWTH, WATCHFUL } from '../timing.js';
import type { ControllerWorld } from '../world.js';
import type { Contacts } from './lease.js';
import { Primary } from './primary.js';
import { Replica } from './replica.js';

export type Stance =
  /** Without our start entry, or in a term without a primary. `term` is 0 for the former. */
  | { readonly kind: 'waiting'; readonly term: number }
  /** Outside the cluster's shards. The node serves no slot and keeps its keys. */
  | { readonly kind: 'apart'; readonly reason: Exclusion }
  | { readonly kind: 'primary'; readonly primary: Primary }
  | { readonly kind: 'replica'; readonly replica: Replica };

export class Role {
  stance: Stance = { kind: 'waiting', term: 0 };
  /** When the stance began. */
  since = 0;
  /** This process has been a primary or a replica. */
  hasBegun = false;
  /** What the stance was chosen for. */
  #key = '';
  #isPaused = false;
  /** In the last term without a primary, our data may have lacked committed writes. */
  #mayLackWrites = false;
  #isStranded = false;
  /** The incarnation in which we have asked to be promoted. */
  #promotionAskedIn = 0;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly contacts: Contacts,
  ) {}

  /** Null unless this node is its shard's primary. */
  get leading(): Primary | null {
    return this.stance.kind === 'primary' ? this.stance.primary : null;
  }

  get report(): Report {
    const { data } = this.world;
    const { local, myself } = this.store;
    const stoppedIn = this.stance.kind === 'waiting' && !data.awaitsCopy?.() ? this.stance.term : 0;
    const counts = local.copy.shard === myself?.shard && !data.hasDiverged();
    return { stoppedIn, ...(counts ? rankOf(local.copy, data.offset()) : NO_RANK) };
  }

  /** When update() next has work. `updatedAt`: the time of its last call. */
  dueAt(updatedAt: number, isLeaving: boolean): number {
    const { leading, stance } = this;
    const now = this.world.now();
    if (stance.kind === 'replica') {
      const { isBusy, retryAt } = stance.replica;
      return Math.min(isBusy ? now + TICK : Infinity, retryAt > updatedAt ? retryAt : Infinity);
    }
    if (leading === null) return Infinity;
    if (leading.switchover.pausesWrites || (leading.keepsStoppedMembers && !isLeaving)) return now;
    return Math.min(
      leading.dueAt,
      leading.lacksMember ? now + TICK : leading.isAtRest ? Infinity : updatedAt + WATCHFUL,
      leading.isBusy ? now + Math.min(TICK, Math.floor((now - this.since) * URGENT_GROWTH)) : Infinity,
    );
  }

  /** Called once the data are loaded. */
  update(isLeaving: boolean): void {
    const { store } = this;
    const { myself, myShard: shard } = store;
    const { cluster, generation, successor } = store.state.header;
    store.copy.updateRetention();
    if (store.isRegistered) store.copy.assignTo(shard!.id);
    if (myself === undefined || shard === undefined) {
      this.#stayApart('removed');
    } else if (!store.isRegistered) {
      this.#wait(0);
    } else if (shard.unconfirmed.length > 0 || (successor !== null && successor !== 'gossip')) {
      // The record is about to be replaced. Until then the last one holds.
      if (this.#key === '') this.#wait(0);
    } else if (this.#conflictsWith(shard)) {
      this.#stayApart('conflict');
    } else if (this.#isLoadingSnapshotOf(shard)) {
      // A change of role would discard the snapshot, which may be all that is left of the data.
    } else if (!shard.led) {
      this.#wait(shard.term);
      this.#mayLackWrites = store.copy.kind !== 'complete' || !holdersOf(shard).includes(store.id);
    } else if (shard.primary === store.id && this.world.data.awaitsCopy?.()) {
      this.#wait(0);
    } else {
      const key = `${cluster} ${generation.id} ${shard.id} ${shard.term} ${myself.incarnation}`;
      if (key !== this.#key) this.#begin(key, shard);
      if (this.stance.kind === 'primary') this.stance.primary.update(shard, isLeaving);
      else if (this.stance.kind === 'replica') this.stance.replica.update(myself, shard);
      this.#warnIfStranded(shard);
    }
    const { leading, stance } = this;
    this.#pause(
      stance.kind === 'waiting' ||
        (leading !== null &&
          (leading.switchover.pausesWrites || leading.stopsAlone || !store.copy.mayAppend)),
    );
  }

  #isLoadingSnapshotOf({ id }: ShardRecord): boolean {
    const { stance } = this;
    return stance.kind === 'replica' && stance.replica.shard === id && this.world.data.link() === 'loading';
  }

  keepData(): void {
    this.#promotionAskedIn = this.store.myself?.incarnation ?? 0;
  }

  /** Whether a full sync may discard the data now. If not, the node asks for a new incarnation, in which it may. */
  permitFullSync(): boolean {
    const { stance, store } = this;
    return (
      stance.kind === 'replica' &&
      stance.replica.permitFullSync({
        promotionRequested: this.#promotionAskedIn === store.myself?.incarnation,
      })
    );
  }

  /** The operator has decided that our data may be discarded. */
  resolveConflict(): void {
    if (this.store.local.inherited !== null) this.store.update({ inherited: null });
  }

  /** The host replaces this node. */
  end(): void {
    this.#pause(false);
    this.world.data.setLease(null);
    this.world.data.stopAcknowledging();
  }

  #pause(paused: boolean): void {
    if (paused !== this.#isPaused) this.world.data.pauseWrites(paused);
    this.#isPaused = paused;
  }

  /** We led a term of an earlier generation that this one does not continue, so we may have writes that its primary lacks. */
  #conflictsWith(shard: ShardRecord): boolean {
    const { id, local } = this.store;
    const { inherited } = local;
    if (inherited === null) return false;
    const isUnknown = inherited.id !== shard.id || inherited.term > shard.inherited.term;
    if (isUnknown && inherited.slots.length > 0 && isLedBy(inherited, id) && !isLedBy(shard, id)) return true;
    this.store.update({ inherited: null });
    return false;
  }

  #change(key: string): boolean {
    if (key === this.#key) return false;
    this.#key = key;
    this.since = this.world.now();
    this.world.data.stopAcknowledging();
    return true;
  }

  #wait(term: number): void {
    if (!this.#change(`waiting ${term}`)) return;
    this.stance = { kind: 'waiting', term };
    this.world.data.detach();
  }

  #stayApart(reason: Exclusion): void {
    if (!this.#change(reason)) return;
    const { data } = this.world;
    this.stance = { kind: 'apart', reason };
    this.world.report({ type: 'excluded', reason });
    data.detach();
    // The operator must be able to look at the keys and to delete them.
    data.abandonReplies();
    data.setLease(null);
    data.require([], 0);
  }

  #begin(key: string, shard: ShardRecord): void {
    const { contacts, store, world } = this;
    this.#change(key);
    this.hasBegun = true;
    const { id, primary, term } = shard;
    if (primary !== store.id) {
      world.report({ type: 'became-replica', shard: id, term, primary });
      world.data.detach();
      this.stance = {
        kind: 'replica',
        replica: new Replica(world, store, contacts.session, primary, id, term),
      };
      return;
    }
    world.report({ type: 'became-primary', shard: id, term });
    const mayLackWrites = this.#mayLackWrites && shard.aheadInTerm !== term;
    if (this.stance.kind === 'waiting' && mayLackWrites && shard.slots.length > 0)
      world.report({ type: 'writes-lost' });
    const isForeign = store.copy.kind === 'foreign';
    const flush = isForeign && world.data.flushesForeignCopy;
    if (isForeign) world.data.abandonReplies();
    world.data.lead({ flush, hasReplicas: shard.nodes.length > 1 });
    store.copy.apply({
      type: 'promoted',
      lineage: { shard: id, term, since: world.data.offset() },
      hasFlushed: flush,
    });
    this.stance = { kind: 'primary', primary: new Primary(world, store, contacts) };
  }

  #warnIfStranded(shard: ShardRecord): void {
    const { id, state } = this.store;
    const isStranded = state.nodes.get(shard.primary)!.health === 'failed' && !holdersOf(shard).includes(id);
    if (isStranded && !this.#isStranded)
      this.world.log(
        'warning',
        'Currently unable to failover: I am not in the in-sync set, and may lack acknowledged writes.',
      );
    this.#isStranded = isStranded;
  }
}
