/** A primary during one term: it keeps the shard's in-sync set, tells the core which replicas to wait for, and holds the lease. */

import { check } from '../../../base/check.js';
import { contains, type Slots } from '../../../base/slots.js';
import { ackTimeout, type InSyncPolicy, InSyncSet, NO_CLIENT } from '../../../replication/in-sync-set.js';
import type { ReplicaConnection } from '../../../shard/core.js';
import type { Member } from '../../metadata/changes.js';
import type { ShardRecord } from '../../metadata/state.js';
import { nodeOfVoter } from '../../metadata/state.js';
import type { Store } from '../storage/store.js';
import type { ControllerWorld } from '../world.js';
import { type Contacts, Lease, LONGEST_ACK_GAP } from './lease.js';
import { SlowReplicas, type WatchedReplica } from './slow-replicas.js';
import { StoppedMembers } from './stopped-members.js';
import { Switchover } from './switchover.js';

/** A replica normally reconnects within a second. One that stays away for longer than this, in ms, leaves the set early. */
const RECONNECT_TIMEOUT = 2000;
/** How long the first commit of a term waits for a member that is stopping, which stays electable only if it takes part. */
const FIRST_COMMIT_PATIENCE = 100;
/** A voter that has been leaving for longer, in ms, is not stopping but cannot write its files. */
const LONGEST_STOP = 10_000;
const TERMS_PER_INCARNATION = 2 ** 20;

/** Identifies a replica's data in its acknowledgements. One from another incarnation or term does not count. */
export function copyIdOf(incarnation: number, term: number): number {
  return incarnation * TERMS_PER_INCARNATION + (term % TERMS_PER_INCARNATION);
}

const keyOf = ({ id, incarnation }: Member): string => `${id}:${incarnation}`;

function memberOf(key: string): Member {
  const [id, incarnation] = key.split(':');
  return { id: id!, incarnation: Number(incarnation) };
}

export class Primary {
  readonly switchover: Switchover;
  readonly lease: Lease;
  readonly term: number;
  readonly #inSync: InSyncSet;
  /** The shard's version in our last request, while that can still be accepted. */
  #askedAt: number | null = null;
  #recorded: readonly string[];
  /** The connections of replicas that have acknowledged in this term, by node. */
  #links = new Map<string, ReplicaConnection>();
  /** The last write at the previous call of takeCaughtUp(). */
  #pulsedOffset = Infinity;
  /** Since when a voter has been leaving. */
  #voterLeavesAt: number | null = null;
  #ceded = '';
  #slots: Slots;
  readonly #stopped = new StoppedMembers();
  readonly #slow: SlowReplicas;
  /** How often a replica has left the in-sync set in this term. */
  removals = 0;
  readonly #began: { readonly at: number; readonly offset: number };
  /** A write would have to wait until the members that have stopped are dropped. */
  keepsStoppedMembers = false;
  /** This node stops and has neither a member nor an AOF, so a write that only it has could end with it. */
  stopsAlone = false;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly contacts: Contacts,
  ) {
    const { nodes, slow = [], term } = store.myShard!;
    this.term = term;
    this.switchover = new Switchover(world, store, contacts, this);
    this.lease = new Lease(world, contacts);
    this.#slow = new SlowReplicas(this.#keys(slow.filter((id) => nodes.includes(id))));
    this.#recorded = this.#others(store.myShard!);
    this.#slots = store.myShard!.slots;
    this.#began = { at: world.now(), offset: world.data.offset() };
    this.#inSync = new InSyncSet(this.#keys(this.#recorded), world.now());
  }

  /** The members that are connected. */
  get inSyncReplicas(): string[] {
    return this.#recorded.filter((id) => this.#links.has(id));
  }

  /** How far each connected replica is behind the quickest, in ms. */
  get lags(): Map<string, number> {
    const nodes = [...this.#links.keys()].flatMap((id) => this.store.state.nodes.get(id) ?? []);
    return new Map(nodes.map((node) => [node.id, this.#slow.lagOf(keyOf(node))]));
  }

  get dueAt(): number {
    return this.#slow.dueAt;
  }

  get isBelowMinimum(): boolean {
    return this.#recorded.length < this.world.settings.minReplicas;
  }

  /** Whether writers or a replica wait for update(). */
  get isBusy(): boolean {
    return this.switchover.isPending || this.#awaitsFirstCommit || this.#inSync.joining.length > 0;
  }

  /** A member is not connected. The core reports its return. */
  get lacksMember(): boolean {
    return this.#links.size < this.#recorded.length;
  }

  /** No write waits for a replica, so none can be late. */
  get isAtRest(): boolean {
    const { committed, lastWrite } = this.world.data.progress();
    return committed >= lastWrite;
  }

  isCommitted(offset: number): boolean {
    return this.world.data.progress().committed >= offset;
  }

  /** Nothing commits while stopped members are candidates, and only a client's write would drop them. */
  requestCommit(offset: number): void {
    if (!this.isCommitted(offset)) this.#stopped.drop();
  }

  /** Whether a running replica is about to join: it replicates or synchronizes already, or it has yet to connect. */
  expectsReplica(stage: 'online' | 'connecting'): boolean {
    const { id, myShard, state } = this.store;
    const connections = this.world.data.replicas();
    return myShard!.nodes.some((other) => {
      const node = state.nodes.get(other)!;
      const { health, description } = node;
      if (other === id || health !== 'up' || description.leaving || this.inSyncReplicas.includes(other))
        return false;
      const connection = connections.findLast(({ nodeId }) => nodeId === other);
      if (connection === undefined || stage === 'connecting')
        return connection === undefined && stage === 'connecting';
      if (connection.online && connection.silentMs < LONGEST_ACK_GAP) return true;
      // During a full sync, only its echoes show that it runs.
      return state.header.used && !this.contacts.table.isUnresponsive(node);
    });
  }

  /** The replicas outside the in-sync set that have all that was written before the last call. */
  takeCaughtUp(): string[] {
    const offset = this.#pulsedOffset;
    const outside = [...this.#links].filter(([id]) => !this.#recorded.includes(id));
    this.#pulsedOffset = outside.length === 0 ? Infinity : this.world.data.progress().lastWrite;
    return outside.filter(([, { ackOffset }]) => ackOffset >= offset).map(([id]) => id);
  }

  linkOf(node: string): ReplicaConnection | undefined {
    return this.#links.get(node);
  }

  update(shard: ShardRecord, isLeaving: boolean): void {
    this.#updateSet(shard, isLeaving);
    this.#deleteCededKeys(shard);
    this.switchover.update(shard, isLeaving);
    const asked = this.#inSync.members.map((key) => memberOf(key).id);
    const electable = new Set([...this.#recorded, ...shard.candidates, ...asked]);
    this.lease.update(
      [...electable].map((id) => this.store.state.nodes.get(id)).filter((node) => node !== undefined),
      this.#links,
      this.store.state.header.used,
    );
  }

  #deleteCededKeys({ slots, ceded }: ShardRecord): void {
    const { data } = this.world;
    // A slot that returns by CLUSTER SETSLOT must not lose its new keys to the deletion of its old ones.
    if (this.#ceded !== '' && !contains(this.#slots, slots) && ceded.join() !== this.#ceded)
      data.finishDeleting();
    if (ceded.length > 0 && ceded.join() !== this.#ceded) data.deleteKeys(ceded);
    this.#ceded = ceded.join();
    this.#slots = slots;
  }

  #others({ inSync }: ShardRecord): string[] {
    return inSync.filter((id) => id !== this.store.id);
  }

  #keys(ids: readonly string[]): string[] {
    return ids.map((id) => keyOf(this.store.state.nodes.get(id)!)).sort();
  }

  #updateSet(shard: ShardRecord, isLeaving: boolean): void {
    const { store, world } = this;
    const { data, settings } = world;
    const connections = data.replicas();
    this.#links = new Map();
    for (const connection of connections) {
      const node = store.state.nodes.get(connection.nodeId);
      if (
        node?.shard === shard.id &&
        connection.online &&
        connection.copyId === copyIdOf(node.incarnation, shard.term)
      )
        this.#links.set(node.id, connection);
    }
    const links = [...this.#links].map(([id, { client, ackOffset }]) => ({
      key: keyOf(store.state.nodes.get(id)!),
      client,
      ackOffset,
    }));
    const progress = data.progress();
    const policy = this.#policy(shard, connections, this.#dropsSilentMembers(isLeaving));
    this.#slow.update(
      world.now(),
      progress.lastWrite,
      store.myself!,
      this.#watched(shard, isLeaving),
      settings,
    );
    this.#inSync.update(world.now(), progress, links, policy);

    const others = this.#others(shard);
    this.#logChanges(others);
    this.#recorded = others;
    const recorded = this.#keys(others);
    if (this.#askedAt !== shard.version) {
      // No request of ours can be accepted any more, so only the recorded members can be elected.
      this.#askedAt = null;
      this.#inSync.confirm(recorded);
    }
    this.#inSync.awaitAll(recorded, world.now());
    const wanted = this.#inSync.members;
    const wantedIds = wanted.map((key) => memberOf(key).id);
    const isStopping = isLeaving && !store.isDiskFailing;
    this.stopsAlone = isStopping && wanted.length === 0 && data.files.retention().kind === 'none';
    // If this node stops before any write of its term, it can do without the first commit.
    const stopsUnwritten = isStopping && progress.lastWrite <= this.#began.offset;
    this.keepsStoppedMembers =
      this.#stopped.keep(store.state, shard, wantedIds, world.now(), isLeaving) &&
      (this.isAtRest || stopsUnwritten || this.stopsAlone);
    const keepsCandidates = wanted.length < settings.minReplicas || this.keepsStoppedMembers;
    const hasCandidates = shard.candidates.length > 0;
    if (
      this.#askedAt !== null ||
      this.switchover.withdraws(shard) ||
      wanted.join() !== recorded.join() ||
      (hasCandidates && !keepsCandidates)
    ) {
      const { id, version } = shard;
      this.#askedAt = version;
      this.contacts.session.ask({
        type: 'set-in-sync',
        shard: id,
        version,
        replicas: wanted.map(memberOf),
        belowMinimum: keepsCandidates,
        slow: this.#slow.onProbation.map((key) => memberOf(key).id),
      });
    }

    const { required } = this.#inSync;
    check(required.length >= others.length, 'a primary waits for every member');
    if (required.length === 0) required.push(...this.#owedClients(policy));
    // Below the minimum the core commits nothing anyway, and it closes the writers that wait.
    const isBlocked = hasCandidates || others.length < settings.minReplicas;
    if (isBlocked && required.length >= settings.minReplicas) required.push(NO_CLIENT);
    data.require(required, Math.min(this.#inSync.copies, others.length));
  }

  /** A replica that was removed early gets the time that it would have had as the last member. */
  #owedClients(policy: InSyncPolicy): number[] {
    return this.#slow.onProbation.flatMap((key) => {
      const link = this.#links.get(memberOf(key).id);
      const waited = this.world.now() - (this.#slow.neededSince(key) ?? -Infinity);
      const isOwed = waited < (link === undefined ? policy.reconnectTimeout : policy.timeout);
      return isOwed && !policy.isGone(key) ? [link?.client ?? NO_CLIENT] : [];
    });
  }

  #watched(shard: ShardRecord, isLeaving: boolean): WatchedReplica[] {
    const { members, joining } = this.#inSync;
    return shard.nodes
      .filter((id) => id !== this.store.id)
      .map((id) => {
        const node = this.store.state.nodes.get(id)!;
        const key = keyOf(node);
        const state = members.includes(key) ? 'member' : joining.includes(key) ? 'joining' : 'outside';
        const isWanted = this.switchover.needs(id) || (isLeaving && this.switchover.successor === undefined);
        return { key, node, state, ackOffset: this.#links.get(id)?.ackOffset ?? null, isWanted };
      });
  }

  get #awaitsFirstCommit(): boolean {
    const { at, offset } = this.#began;
    return this.world.now() - at < FIRST_COMMIT_PATIENCE && this.world.data.progress().committed < offset;
  }

  /** Once a stopping voter is gone, there may be no majority to remove a silent member, and no write would commit. */
  #dropsSilentMembers(isLeaving: boolean): boolean {
    const { table } = this.contacts;
    const { nodes, voters } = this.store.state;
    if (isLeaving) {
      const { successor } = this.switchover;
      return successor !== undefined && !table.isUnresponsive(successor);
    }
    const now = this.world.now();
    const running = voters
      .flatMap((key) => nodes.get(nodeOfVoter(key)) ?? [])
      .filter((node) => node.health === 'up' && !table.isUnresponsive(node));
    const staying = running.filter(({ description }) => !description.leaving).length;
    this.#voterLeavesAt = staying < running.length ? (this.#voterLeavesAt ?? now) : null;
    return 2 * staying <= voters.length && now - (this.#voterLeavesAt ?? -Infinity) < LONGEST_STOP;
  }

  #policy(shard: ShardRecord, connections: readonly ReplicaConnection[], dropsSilent: boolean): InSyncPolicy {
    const { nodeTimeout, replicaTimeout } = this.world.settings;
    return {
      timeout: ackTimeout(nodeTimeout, replicaTimeout),
      reconnectTimeout: Math.min(nodeTimeout, RECONNECT_TIMEOUT),
      isGone: (key) => {
        const { id, incarnation } = memberOf(key);
        const node = this.store.state.nodes.get(id);
        if (node?.shard !== shard.id || node.incarnation !== incarnation) return true;
        if (this.#slow.excluded.has(key)) return true;
        if (node.description.leaving) return !this.#awaitsFirstCommit;
        if (dropsSilent && this.contacts.table.isUnresponsive(node)) return true;
        if (node.health !== 'up' && this.contacts.table.verdictOn(node) === 'lost') return true;
        const link = this.#links.get(id);
        if (link !== undefined) return node.health === 'failed' && link.silentMs >= LONGEST_ACK_GAP;
        return node.health !== 'up' || connections.some(({ nodeId, online }) => nodeId === id && !online);
      },
      // Without a majority, a new member could not be removed again.
      mayJoin: () => this.contacts.session.isConnected,
    };
  }

  #logChanges(members: readonly string[]): void {
    for (const id of members)
      if (!this.#recorded.includes(id)) this.world.log('notice', `Replica ${id} is in sync.`);
    const removed = this.#recorded.filter((id) => !members.includes(id));
    for (const id of removed) this.world.log('warning', `Replica ${id} is no longer in sync.`);
    this.removals += removed.length;
  }
}
