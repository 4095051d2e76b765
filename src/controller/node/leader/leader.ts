/**
 * The duties of the log's leader. It decides one batch at a time against the committed state: the nodes' health, their
 * requests, and the failovers that follow.
 */
import { countOf, SLOTS } from '../../../base/slots.js';
import type { Request } from '../../metadata/changes.js';
import { markUsedIfServing, mayReturnToGossip } from '../../metadata/cluster-rules.js';
import { Draft } from '../../metadata/draft.js';
import {
  type Deadlock,
  elect,
  findDeadlock,
  needsFailover,
  type ReportOf,
  type Waited,
} from '../../metadata/election.js';
import { decide } from '../../metadata/rules.js';
import { endTerm } from '../../metadata/shard-rules.js';
import { type ShardRecord, voterKey } from '../../metadata/state.js';
import { reviewUsers } from '../../metadata/user-rules.js';
import type { Envelope, MessageOf } from '../messages.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peers } from '../peers/peers.js';
import type { Store } from '../storage/store.js';
import { answerTimeout, decisionInterval, failureTimeout, isLarge, TICK } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';
import { Liveness } from './liveness.js';
import { Subscribers } from './subscribers.js';
import { VoterReview } from './voter-review.js';

/** Nodes repeat their requests, so more than this many can be dropped. */
const MAX_QUEUED_REQUESTS = 10_000;
/** In a cluster of up to this size every node learns all offsets. In a larger one it learns those of its shard. */
const MAX_NODES_WITH_ALL_OFFSETS = 32;
/** How long an election waits for the report of a node that is up, in ms. */
const REPORT_TIMEOUT = 500;
/** Between reviews of all nodes without a cause, in ms. They need no timer, because heartbeats wake the leader. */
const REVIEW_INTERVAL = 1000;

export class Leader {
  readonly liveness: Liveness;
  readonly #subscribers: Subscribers;
  readonly #voters: VoterReview;
  #requests: Request[] = [];
  /** When each shard's current term without a primary was first seen. */
  readonly #leaderless = new Map<string, { readonly term: number; readonly since: number }>();
  #reviewAt = 0;
  #decidedAt = Number.NEGATIVE_INFINITY;
  readonly #since: number;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    peers: Peers,
    table: PeerTable,
    readonly term: number,
    silentSince: number,
  ) {
    this.#since = world.now();
    this.#subscribers = new Subscribers(store, peers);
    this.liveness = new Liveness(world, store, peers, table, silentSince);
    this.#voters = new VoterReview(world, store, peers, this.liveness);
  }

  heartbeat(connection: Connection, { from, process }: Envelope, message: MessageOf<'heartbeat'>): void {
    const mayEnd = this.store.state.nodes.get(from)?.description.durable === false;
    if (this.liveness.heard(process, connection, message) || mayEnd) this.hurry();
    if (message.stopped !== undefined && this.liveness.stopped(from, message.stopped)) this.hurry();
    const confirmedAt = Math.max(0, Math.floor(message.sentAt - this.store.raft.majoritySilence));
    this.#subscribers.answer(
      connection,
      { node: from, process, index: message.index },
      { offsets: this.#offsetsFor(from), deadlock: this.#deadlockFor(from), confirmedAt },
    );
  }

  request(request: Request): void {
    if (this.#requests.length < MAX_QUEUED_REQUESTS) this.#requests.push(request);
  }

  closed(connection: Connection): void {
    const process = this.#subscribers.remove(connection);
    if (process === undefined) return;
    this.liveness.closed(process, connection);
    this.#reviewAt = 0;
  }

  vacated(id: string): void {
    const node = this.store.state.nodes.get(id);
    if (node !== undefined) this.liveness.vacated(node);
    this.#reviewAt = 0;
  }

  /** A connection for probes has ended, and the last probe may have been lost with it. */
  probeAgain(id: string): void {
    const node = this.store.state.nodes.get(id);
    if (node !== undefined && this.liveness.probeAgain(node)) this.#reviewAt = 0;
  }

  answered(id: string): void {
    this.#voters.answered(id);
  }

  /** This voter hears a node that cannot reach us. One broken link must not cost that node its shard, so the voter leads instead. */
  yieldTo(id: string): void {
    const { raft, state } = this.store;
    const voter = state.nodes.get(id);
    // If every voter has a broken link, the leadership must still stay somewhere for a while.
    const isRecent = this.world.now() - this.#since < answerTimeout(this.world.settings.nodeTimeout);
    if (voter !== undefined && !voter.description.leaving && !isRecent)
      raft.transferTo(voterKey(id, voter.description.file));
  }

  resign(): void {
    this.#subscribers.redirect();
  }

  /** When update() next has work. */
  get dueAt(): number {
    const { state } = this.store;
    if (state.nodes.size === 1) return Number.POSITIVE_INFINITY;
    const now = this.world.now();
    const notBefore = this.#decidedAt + decisionInterval(state);
    const isHeldBack = now < notBefore && (this.#requests.length > 0 || this.#reviewAt < notBefore);
    if (isHeldBack) return notBefore;
    return now + (this.#leaderless.size > 0 ? TICK : Math.max(TICK, this.liveness.dueAt - now));
  }

  update(): void {
    const { raft, state } = this.store;
    const now = this.world.now();
    if (this.#subscribers.update()) this.hurry();
    if (!raft.isReady || state.index !== raft.lastIndex || state.header.successor !== null) return;
    if (now < this.#decidedAt + decisionInterval(state)) return;
    if (now >= this.#reviewAt || this.#requests.length > 0) {
      this.#decidedAt = now;
      this.liveness.probe();
      const { patch } = this.#decideBatch();
      this.#reviewAt =
        this.#leaderless.size > 0 ? now + TICK / 2 : Math.min(this.liveness.dueAt, now + REVIEW_INTERVAL);
      if (patch !== null) raft.propose(patch);
    }
    this.#voters.update();
  }

  hurry(): void {
    this.#reviewAt = 0;
    this.#voters.hurry();
  }

  #decideBatch(): Draft {
    const { state } = this.store;
    const draft = new Draft(state);
    // Each node continues from its own copy of the state.
    if (mayReturnToGossip(state) && this.liveness.areAllCurrent) {
      draft.header = { ...draft.header, successor: 'gossip' };
      return draft;
    }
    for (const node of state.nodes.values()) {
      const health = this.liveness.healthOf(node);
      if (health !== node.health) draft.updateNode(node.id, { health });
    }
    // A later request of the same batch may withdraw a switch.
    const rank = ({ change }: Request) => Number(change.type === 'switch');
    for (const request of this.#requests.splice(0).sort((a, b) => rank(a) - rank(b))) {
      this.#subscribers.asked(request.node);
      decide(draft, request);
    }
    if (draft.header.successor === null) markUsedIfServing(draft);
    reviewUsers(draft);
    for (const id of this.#leaderless.keys())
      if (draft.shards.get(id) === undefined) this.#leaderless.delete(id);
    const reportOf: ReportOf = (node) => this.liveness.reportOf(node);
    for (const shard of draft.shards.all) {
      if (shard.led) this.#leaderless.delete(shard.id);
      if (shard.unconfirmed.length > 0) continue;
      if (
        needsFailover(draft, shard, reportOf) &&
        !this.liveness.isBusyForming(draft.nodes.get(shard.primary)!)
      )
        endTerm(draft, shard.id);
      else if (!shard.led) elect(draft, shard, reportOf, this.#waited(shard));
    }
    return draft;
  }

  #waited({ id, term }: ShardRecord): Waited {
    const now = this.world.now();
    if (this.#leaderless.get(id)?.term !== term) this.#leaderless.set(id, { term, since: now });
    const waited = now - this.#leaderless.get(id)!.since;
    if (waited > failureTimeout(this.world.settings.nodeTimeout)) return 'timeout';
    return waited > REPORT_TIMEOUT ? 'brief' : 'no';
  }

  /** A witness has a shard without slots, and is told about the one that has them all. */
  #deadlockFor(id: string): Deadlock | undefined {
    const { state } = this.store;
    const own = state.shardOf(id);
    const whole =
      own?.slots.length === 0 &&
      !isLarge(state) &&
      [...state.shards.values()].find(({ slots }) => countOf(slots) === SLOTS);
    const shard = whole || own;
    return (shard && findDeadlock(state, shard, (node) => this.liveness.reportOf(node))) ?? undefined;
  }

  #offsetsFor(id: string): [string, number][] {
    const { state } = this.store;
    const ids =
      state.nodes.size <= MAX_NODES_WITH_ALL_OFFSETS ? state.nodes.keys() : state.shardOf(id)?.nodes;
    return [...(ids ?? [])].map((other) => [
      other,
      this.liveness.reportOf(state.nodes.get(other)!)?.offset ?? 0,
    ]);
  }
}
