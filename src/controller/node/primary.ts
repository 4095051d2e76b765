/** A primary during one term: it keeps the shard's in-sync set, tells the core which replicas to wait for, and hands the role over. */

import { check } from '../../base/check.js';
import { contains, type Slots } from '../../base/slots.js';
import { ackTimeout, type InSyncPolicy, InSyncSet, NO_CLIENT } from '../../replication/in-sync-set.js';
import type { ReplicaConnection } from '../../shard/core.js';
import type { Member } from '../metadata/changes.js';
import type { NodeRecord, ShardRecord } from '../metadata/state.js';
import type { Session } from './session.js';
import { SlowReplicas, type WatchedReplica } from './slow-replicas.js';
import { StoppedMembers } from './stopped-members.js';
import type { Store } from './store.js';
import type { ControllerWorld } from './world.js';

/** A replica normally reconnects within a second. One that stays away for longer than this, in ms, leaves the set early. */
const RECONNECT_TIMEOUT = 2000;
/** An idle replica acknowledges once a second, and its silence is counted in whole seconds. */
const SHORTEST_LEASE = 2500;
/** How long a switch waits for the other members, once its target has the whole log, in ms. */
const SWITCH_PATIENCE = 50;
/** How long a primary that stops waits for its successor to answer before it tries another, in ms. */
const ANSWER_PATIENCE = 300;
const RETRY_SWITCH = 1000;
/** How long the first commit of a term waits for a member that is stopping, which stays electable only if it takes part. */
const FIRST_COMMIT_PATIENCE = 100;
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

interface Switch {
  readonly to: string;
  readonly since: number;
  readonly until: number;
  /** The end of the log when it began. */
  readonly offset: number;
  /** The target has been running since then. In an idle shard, a frozen replica has the whole log too. */
  target: 'unasked' | 'asked' | 'running';
  pausedAt: number | null;
}

export class Primary {
  readonly #inSync: InSyncSet;
  /** The shard's version in our last request, while that can still be accepted. */
  #askedAt: number | null = null;
  #recorded: readonly string[];
  #candidates: readonly string[] = [];
  /** The connections of replicas that have acknowledged in this term, by node. */
  #links = new Map<string, ReplicaConnection>();
  #ceded = '';
  #slots: Slots;
  #switch: Switch | null = null;
  #switchNotBefore = 0;
  /** The last target of a switch, if it has not answered. */
  #silent: string | null = null;
  readonly #stopped = new StoppedMembers();
  readonly #slow = new SlowReplicas();
  /** How often a replica has left the in-sync set in this term. */
  removals = 0;
  readonly #began: { readonly at: number; readonly offset: number };
  /** A write would have to wait until the members that have stopped are dropped. */
  keepsStoppedMembers = false;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
  ) {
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

  get isSwitching(): boolean {
    return this.#switch !== null;
  }

  get pausesWrites(): boolean {
    return (this.#switch?.pausedAt ?? null) !== null;
  }

  /** Whether writers or a replica wait for update(). */
  get isBusy(): boolean {
    return (
      this.isSwitching ||
      this.#awaitsFirstCommit ||
      this.#inSync.joining.length > 0 ||
      this.#links.size < this.#recorded.length
    );
  }

  /** No write waits for a replica, so none can be late. */
  get isAtRest(): boolean {
    const { committed, lastWrite } = this.world.data.progress();
    return committed >= lastWrite;
  }

  /** False once another node may have been elected without our knowledge. */
  get hasLease(): boolean {
    const lease = Math.max(this.world.settings.nodeTimeout, SHORTEST_LEASE);
    if (this.world.now() - this.session.heardAt <= lease) return true;
    const electable = [
      ...this.#recorded,
      ...this.#candidates,
      ...this.#inSync.members.map((key) => memberOf(key).id),
    ];
    return electable.every((id) => (this.#links.get(id)?.silentMs ?? Number.POSITIVE_INFINITY) <= lease);
  }

  isCommitted(offset: number): boolean {
    if (this.world.data.progress().committed >= offset) return true;
    this.#stopped.drop();
    return false;
  }

  /** Whether a running replica is about to join: it replicates already, or it has yet to connect. */
  expectsReplica(stage: 'online' | 'connecting'): boolean {
    const { id, myShard, state } = this.store;
    const connections = this.world.data.replicas();
    return myShard!.nodes.some((other) => {
      const { health, description } = state.nodes.get(other)!;
      if (other === id || health !== 'up' || description.leaving || this.inSyncReplicas.includes(other))
        return false;
      const connection = connections.findLast(({ nodeId }) => nodeId === other);
      return stage === 'online'
        ? connection?.online && connection.silentMs < SHORTEST_LEASE
        : connection === undefined;
    });
  }

  switchTo(to: string, timeout = this.world.settings.manualFailoverTimeout): void {
    const since = this.world.now();
    if (this.#switch?.to === to) return;
    const offset = this.world.data.offset();
    this.#switch = { to, since, until: since + timeout, offset, target: 'unasked', pausedAt: null };
  }

  answered(node: string): void {
    if (this.#silent === node) this.#silent = null;
    if (this.#switch?.to === node) this.#switch.target = 'running';
  }

  /** A replica outside the in-sync set joins it when a switch needs it. */
  isLinked(node: string): boolean {
    return this.#links.has(node);
  }

  /** A request that has been sent may still be accepted. */
  abortSwitch(): void {
    this.#switch = null;
  }

  update(shard: ShardRecord, isLeaving: boolean): void {
    this.#updateSet(shard, isLeaving);
    this.#deleteCededKeys(shard);
    // A target that has begun to stop too will never take over.
    if (this.store.state.nodes.get(this.#switch?.to ?? '')?.description.leaving) this.#switch = null;
    if (this.#switch?.target === 'asked' && this.world.now() - this.#switch.since > ANSWER_PATIENCE)
      this.#silent = this.#switch.to;
    const needsTarget =
      this.#switch === null || (this.#switch.target === 'asked' && this.#switch.to === this.#silent);
    if (isLeaving && needsTarget && this.world.now() >= this.#switchNotBefore) {
      const successor = this.successor;
      if (successor !== undefined) this.switchTo(successor.id);
    }
    this.#proceedSwitch(shard);
  }

  /** The member that should take over when this node leaves. */
  get successor(): NodeRecord | undefined {
    return this.inSyncReplicas
      .flatMap((id) => this.store.state.nodes.get(id) ?? [])
      .filter(({ health, description }) => health === 'up' && !description.leaving && !description.noFailover)
      .sort(
        (a, b) =>
          Number(a.id === this.#silent) - Number(b.id === this.#silent) ||
          a.description.priority - b.description.priority,
      )[0];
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
    const links = [...this.#links].map(([id, link]) => ({ ...link, key: keyOf(store.state.nodes.get(id)!) }));
    const progress = data.progress();
    const policy = this.#policy(shard, connections);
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
    this.#candidates = shard.candidates;
    const recorded = this.#keys(others);
    if (this.#askedAt !== shard.version) {
      // No request of ours can be accepted any more, so only the recorded members can be elected.
      this.#askedAt = null;
      this.#inSync.confirm(recorded);
    }
    const wanted = this.#inSync.members;
    const wantedIds = wanted.map((key) => memberOf(key).id);
    this.keepsStoppedMembers =
      this.#stopped.keep(store.state, shard, wantedIds, world.now(), isLeaving) && this.isAtRest;
    const keepsCandidates = wanted.length < settings.minReplicas || this.keepsStoppedMembers;
    const hasCandidates = shard.candidates.length > 0;
    if (this.#askedAt !== null || wanted.join() !== recorded.join() || (hasCandidates && !keepsCandidates)) {
      const { id, version } = shard;
      this.#askedAt = version;
      this.session.ask({
        type: 'set-in-sync',
        shard: id,
        version,
        replicas: wanted.map(memberOf),
        belowMinimum: keepsCandidates,
      });
    }

    const { required } = this.#inSync;
    check(required.length >= others.length, 'a primary waits for every member');
    if (required.length === 0) {
      // A replica that was removed early gets the time that it would have had as the last member.
      const isOwed = (key: string) =>
        world.now() - (this.#slow.neededSince(key) ?? -Infinity) < policy.timeout && !policy.isGone(key);
      required.push(...links.filter(({ key }) => isOwed(key)).map(({ client }) => client));
    }
    // Below the minimum the core commits nothing anyway, and it closes the writers that wait.
    const isBlocked = hasCandidates || others.length < settings.minReplicas;
    if (isBlocked && required.length >= settings.minReplicas) required.push(NO_CLIENT);
    data.require(required, Math.min(this.#inSync.copies, others.length));
  }

  #watched(shard: ShardRecord, isLeaving: boolean): WatchedReplica[] {
    const { members, joining } = this.#inSync;
    return shard.nodes
      .filter((id) => id !== this.store.id)
      .map((id) => {
        const node = this.store.state.nodes.get(id)!;
        const key = keyOf(node);
        const state = members.includes(key) ? 'member' : joining.includes(key) ? 'joining' : 'outside';
        const isWanted =
          (id === this.#switch?.to && this.#switch.target === 'running') ||
          (isLeaving && this.successor === undefined);
        return { key, node, state, ackOffset: this.#links.get(id)?.ackOffset ?? null, isWanted };
      });
  }

  get #awaitsFirstCommit(): boolean {
    const { at, offset } = this.#began;
    return this.world.now() - at < FIRST_COMMIT_PATIENCE && this.world.data.progress().committed < offset;
  }

  #policy(shard: ShardRecord, connections: readonly ReplicaConnection[]): InSyncPolicy {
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
        const link = this.#links.get(id);
        if (link !== undefined) return node.health === 'failed' && link.silentMs >= SHORTEST_LEASE;
        return node.health !== 'up' || connections.some(({ nodeId, online }) => nodeId === id && !online);
      },
      // Without a majority, a new member could not be removed again.
      mayJoin: () => this.session.isConnected,
    };
  }

  #logChanges(members: readonly string[]): void {
    for (const id of members)
      if (!this.#recorded.includes(id)) this.world.log('notice', `Replica ${id} is in sync.`);
    const removed = this.#recorded.filter((id) => !members.includes(id));
    for (const id of removed) this.world.log('warning', `Replica ${id} is no longer in sync.`);
    this.removals += removed.length;
  }

  #checkTarget(pending: Switch): void {
    if (pending.target === 'unasked') {
      pending.target = 'asked';
      this.session.probe(pending.to);
    }
    const link = this.#links.get(pending.to);
    if (link === undefined) return;
    // The probe may be lost. Silence is counted in whole seconds.
    const hasAcknowledged =
      link.ackOffset > pending.offset || this.world.now() - pending.since > link.silentMs + 1000;
    if (hasAcknowledged) this.answered(pending.to);
  }

  /** The entry may be accepted after we have given up. That loses nothing, because it needs the target to be a member. */
  #proceedSwitch({ id, term }: ShardRecord): void {
    const { world } = this;
    const pending = this.#switch;
    if (pending === null) return;
    const now = world.now();
    const link = this.inSyncReplicas.includes(pending.to) ? this.#links.get(pending.to) : undefined;
    this.#checkTarget(pending);
    if (now >= pending.until) {
      world.log('warning', 'Manual failover timed out.');
      this.#switch = null;
      this.#switchNotBefore = now + RETRY_SWITCH;
    } else if (link === undefined || pending.target !== 'running' || !this.session.isConnected) {
      pending.pausedAt = null;
    } else if (pending.pausedAt === null) {
      // The role pauses writes after this call. Until then the offset may still move.
      pending.pausedAt = now;
    } else if (link.ackOffset >= world.data.offset()) {
      const { committed, lastWrite } = world.data.progress();
      if (committed >= lastWrite || now - pending.pausedAt >= SWITCH_PATIENCE)
        this.session.ask({ type: 'switch', shard: id, term, to: pending.to });
    }
  }
}
