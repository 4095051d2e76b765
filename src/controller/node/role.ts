/** Makes the server what the state says: its shard's primary, a replica, or neither. */
import type { Report } from '../metadata/election.js';
import { holdersOf, isLedBy, type ShardRecord } from '../metadata/state.js';
import { Primary } from './primary.js';
import { Replica } from './replica.js';
import type { Session } from './session.js';
import type { Store } from './store.js';
import type { ControllerWorld } from './world.js';

export type Stance =
  /** Without our start entry, or in a term without a primary. `term` is 0 for the former. */
  | { readonly kind: 'waiting'; readonly term: number }
  /** Outside the cluster's shards. The node serves no slot and keeps its keys. */
  | { readonly kind: 'apart'; readonly reason: string }
  | { readonly kind: 'primary'; readonly primary: Primary }
  | { readonly kind: 'replica'; readonly replica: Replica };

const REMOVED =
  'this node was removed from the cluster; CLUSTER RESET makes it a new one, and `kvasir import` reads its files';
const CONFLICT =
  'this primary was elected on the other side of a CLUSTER FAILOVER TAKEOVER; send it CLUSTER FAILOVER TAKEOVER to ' +
  'keep its data, or CLUSTER REPLICATE to discard them';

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
  #candidacy = 0;
  /** While we have another shard's data: the number of full syncs after which they are this shard's. */
  #firstSync: { readonly shard: string; readonly term: number; readonly count: number } | null = null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
  ) {}

  get report(): Report {
    const { data } = this.world;
    const { copy } = this.store.local;
    const stoppedIn = this.stance.kind === 'waiting' ? this.stance.term : 0;
    if (copy.shard !== this.store.myself?.shard || data.hasDiverged())
      return { stoppedIn, term: 0, offset: 0, complete: false };
    const { complete } = copy;
    const offset = data.offset();
    return { stoppedIn, term: complete || offset >= copy.since ? copy.term : 0, offset, complete };
  }

  /** Called once the data are loaded. */
  update(isLeaving: boolean): void {
    const { store } = this;
    const { myself, myShard: shard } = store;
    const { cluster, generation, successor } = store.state.header;
    this.#noteFirstSync();
    if (myself === undefined || shard === undefined) {
      this.#stayApart(REMOVED);
    } else if (!store.isRegistered) {
      this.#wait(0);
    } else if (shard.unconfirmed.length > 0 || (successor !== null && successor !== 'gossip')) {
      // The record is about to be replaced. Until then the last one holds.
      if (this.#key === '') this.#wait(0);
    } else if (this.#conflictsWith(shard)) {
      this.#stayApart(CONFLICT);
    } else if (!shard.led) {
      this.#wait(shard.term);
      this.#mayLackWrites = !store.local.copy.complete || !holdersOf(shard).includes(store.id);
    } else {
      const key = `${cluster} ${generation.id} ${shard.id} ${shard.term} ${myself.incarnation}`;
      if (key !== this.#key) this.#begin(key, shard);
      if (this.stance.kind === 'primary') this.stance.primary.update(shard, isLeaving);
      else if (this.stance.kind === 'replica') this.stance.replica.update(myself, shard);
      this.#warnIfStranded(shard);
    }
    if (store.isRegistered) this.#noteMembership(shard!);
    const { stance } = this;
    this.#pause(stance.kind === 'waiting' || (stance.kind === 'primary' && stance.primary.pausesWrites));
  }

  keepData(): void {
    this.#candidacy = this.store.myself?.incarnation ?? 0;
  }

  /** Whether a full sync may discard the data now. If not, the node asks for a new incarnation, in which it may. */
  permitFullSync(): boolean {
    const { stance, store } = this;
    return (
      stance.kind === 'replica' &&
      stance.replica.permitFullSync(this.#candidacy === store.myself?.incarnation)
    );
  }

  /** The operator has decided that our data may be discarded. */
  resolveConflict(): void {
    if (this.store.local.inherited !== null) this.store.update({ inherited: null });
  }

  /** The host replaces this node. */
  end(): void {
    this.#pause(false);
    this.world.data.present(0);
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
    this.world.data.present(0);
    return true;
  }

  #wait(term: number): void {
    if (!this.#change(`waiting ${term}`)) return;
    this.stance = { kind: 'waiting', term };
    this.world.data.detach();
  }

  #stayApart(reason: string): void {
    if (!this.#change(reason)) return;
    const { data } = this.world;
    this.stance = { kind: 'apart', reason };
    this.world.log('warning', `Not serving: ${reason}.`);
    data.detach();
    // The operator must be able to look at the keys and to delete them.
    data.abandonReplies();
    data.require([], 0);
  }

  #begin(key: string, shard: ShardRecord): void {
    const { session, store, world } = this;
    this.#change(key);
    this.hasBegun = true;
    if (shard.primary !== store.id) {
      world.log('notice', `Following ${shard.primary} in term ${shard.term} of shard ${shard.id}.`);
      this.#expectFirstSync(shard);
      world.data.detach();
      this.stance = { kind: 'replica', replica: new Replica(world, store, session, shard.primary) };
      return;
    }
    world.log('notice', `Leading shard ${shard.id} in term ${shard.term}.`);
    if (this.stance.kind === 'waiting' && this.#mayLackWrites && shard.slots.length > 0)
      world.log(
        'warning',
        'No copy with all acknowledged writes has survived. The shard continues from the data of this node.',
      );
    this.#firstSync = null;
    const isForeign = store.local.copy.shard !== shard.id;
    if (isForeign) world.data.abandonReplies();
    world.data.lead({ flush: isForeign, hasReplicas: shard.nodes.length > 1 });
    store.update({ copy: { shard: shard.id, term: shard.term, since: world.data.offset(), complete: true } });
    store.save();
    this.stance = { kind: 'primary', primary: new Primary(world, store, session) };
  }

  #expectFirstSync({ id, term }: ShardRecord): void {
    const { data } = this.world;
    if (this.#firstSync?.shard === id) return;
    const count = data.fullSyncs() + 1;
    this.#firstSync = this.store.local.copy.shard === id ? null : { shard: id, term, count };
  }

  /** The primary may be gone before we can acknowledge. The data are then incomplete, but may be all that is left. */
  #noteFirstSync(): void {
    const first = this.#firstSync;
    const { data } = this.world;
    if (first === null || data.fullSyncs() < first.count) return;
    this.#firstSync = null;
    const { shard, term } = first;
    if (this.store.local.copy.shard !== shard)
      this.store.update({ copy: { shard, term, since: data.offset(), complete: false } });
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

  #noteMembership({ inSync }: ShardRecord): void {
    const { id, local } = this.store;
    if (!local.copy.complete && inSync.includes(id))
      this.store.update({ copy: { ...local.copy, complete: true } });
  }
}
