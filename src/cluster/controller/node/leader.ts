/**
 * The duties of the log's leader. It decides one batch at a time against the committed state: the nodes' health, their
 * requests, and the failovers that follow. It sends the committed entries to every node.
 */
import type { Request } from '../metadata/changes.js';
import { mayReturnToGossip } from '../metadata/cluster-rules.js';
import { Draft } from '../metadata/draft.js';
import { elect, needsFailover, type ReportOf, type Waited } from '../metadata/election.js';
import { decide } from '../metadata/rules.js';
import { endTerm } from '../metadata/shard-rules.js';
import { type ShardRecord, voterKey } from '../metadata/state.js';
import { nextVoterStep } from '../metadata/voters.js';
import { Liveness } from './liveness.js';
import type { Envelope, MessageOf } from './messages.js';
import type { Peers } from './peers.js';
import type { Store } from './store.js';
import { answerTimeout, failureTimeout, TICK } from './timing.js';
import type { Connection, ControllerWorld } from './world.js';

/** Nodes repeat their requests, so more than this many can be dropped. */
const MAX_QUEUED_REQUESTS = 10_000;
/** In a cluster of up to this size every node learns all offsets. In a larger one it learns those of its shard. */
const MAX_NODES_WITH_ALL_OFFSETS = 32;
/** How long an election waits for the report of a node that is up, in ms. */
const REPORT_TIMEOUT = 500;
const REVIEW_VOTERS = 1000;

interface Subscriber {
  readonly process: string;
  /** The last entry that the node has, or was sent. */
  index: number;
}

export class Leader {
  readonly liveness: Liveness;
  readonly #subscribers = new Map<Connection, Subscriber>();
  #requests: Request[] = [];
  /** When each shard's current term without a primary was first seen. */
  readonly #leaderless = new Map<string, { readonly term: number; readonly since: number }>();
  #reviewAt = 0;
  #votersAt = 0;
  #seenIndex = 0;
  readonly #since: number;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly peers: Peers,
    readonly term: number,
    silentSince: number,
  ) {
    this.#since = world.now();
    this.liveness = new Liveness(world, store, peers, silentSince);
  }

  heartbeat(connection: Connection, { from, process }: Envelope, message: MessageOf<'heartbeat'>): void {
    let subscriber = this.#subscribers.get(connection);
    if (subscriber === undefined) {
      subscriber = { process, index: message.index };
      this.#subscribers.set(connection, subscriber);
    }
    if (this.liveness.heard(process, connection, message.report)) this.#reviewAt = this.#votersAt = 0;
    this.#send(connection, subscriber, this.#offsetsFor(from));
  }

  request(request: Request): void {
    if (this.#requests.length < MAX_QUEUED_REQUESTS) this.#requests.push(request);
  }

  closed(connection: Connection): void {
    const subscriber = this.#subscribers.get(connection);
    if (subscriber === undefined) return;
    this.#subscribers.delete(connection);
    this.liveness.closed(subscriber.process, connection);
    this.#reviewAt = 0;
  }

  vacated(id: string): void {
    const node = this.store.state.nodes.get(id);
    if (node !== undefined) this.liveness.vacated(node);
    this.#reviewAt = 0;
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

  /** Tells the nodes to look for the next leader. */
  resign(successor: string | null): void {
    for (const connection of this.#subscribers.keys())
      this.peers.reply(connection, { type: 'redirect', leader: successor });
  }

  update(): void {
    const { raft, state } = this.store;
    const now = this.world.now();
    if (state.index !== this.#seenIndex) {
      this.#seenIndex = state.index;
      this.#reviewAt = this.#votersAt = 0;
      for (const [connection, subscriber] of this.#subscribers)
        if (subscriber.index < state.index) this.#send(connection, subscriber, []);
    }
    if (!raft.isReady || state.index !== raft.lastIndex || state.header.successor !== null) return;
    if (now >= this.#reviewAt || this.#requests.length > 0) {
      this.#reviewAt = now + TICK / 2;
      this.liveness.probe();
      const { patch } = this.#decideBatch();
      if (patch !== null) raft.propose(patch);
    }
    if (now >= this.#votersAt && raft.isReady && state.index === raft.lastIndex) {
      this.#votersAt = now + REVIEW_VOTERS;
      const step = nextVoterStep(state, raft.key, (node) => this.liveness.isLive(node));
      if (step?.type === 'change') raft.changeVoters(step.voters);
      else if (step?.type === 'transfer') raft.transferTo(step.to);
    }
  }

  #decideBatch(): Draft {
    const { state } = this.store;
    const draft = new Draft(state);
    if (mayReturnToGossip(state)) {
      draft.header = { ...draft.header, successor: 'gossip' };
      return draft;
    }
    for (const node of state.nodes.values()) {
      const health = this.liveness.healthOf(node);
      if (health !== node.health) draft.updateNode(node.id, { health });
    }
    for (const request of this.#requests.splice(0)) decide(draft, request);
    const reportOf: ReportOf = (node) => this.liveness.reportOf(node);
    for (const shard of draft.shards.all) {
      if (shard.led) this.#leaderless.delete(shard.id);
      if (shard.unconfirmed.length > 0) continue;
      if (needsFailover(draft, shard, reportOf)) endTerm(draft, shard.id);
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

  #send(connection: Connection, subscriber: Subscriber, offsets: MessageOf<'update'>['offsets']): void {
    const { raft, state } = this.store;
    // A sole voter's entry counts as committed before it is saved, and is applied only afterwards.
    const entries =
      raft.committedAfter(subscriber.index)?.filter(({ index }) => index <= state.index) ?? null;
    const image = entries === null ? state.image : null;
    subscriber.index = image?.index ?? entries?.at(-1)?.index ?? subscriber.index;
    this.peers.reply(connection, { type: 'update', entries: entries ?? [], image, offsets });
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
