/** A node's link with the controller's leader: it finds the leader, sends heartbeats and requests, and applies updates. */
import type { Change } from '../../metadata/changes.js';
import { type Deadlock, lacksPrimary, type Report } from '../../metadata/election.js';
import { nodeOfVoter } from '../../metadata/state.js';
import type { Envelope, MessageOf, Suspect } from '../messages.js';
import type { Store } from '../storage/store.js';
import { answerTimeout, electionTimeout, heartbeatInterval, RETRY, searchInterval, TICK } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';
import type { PeerTable } from './peer-table.js';
import type { Peers } from './peers.js';

/** Every so many attempts to find the leader ask any node, because the voters that we know may be long gone. */
const ASK_ANY_NODE = 4;
/** How long other nodes must name a leader whose host we cannot reach, before we say that we are cut off. In ms. */
const CUT_OFF_AFTER = 1000;

export class Session {
  /** The node that we take for the leader. */
  leader: string | null = null;
  /** The process that has last answered as our leader. */
  leaderProcess = '';
  /** When a leader last answered. */
  heardAt = Number.NEGATIVE_INFINITY;
  /** When a leader with a majority last knew that this process runs. */
  confirmedAt = Number.NEGATIVE_INFINITY;
  /** The replication offsets that the leader has passed on, by node. */
  offsets: ReadonlyMap<string, number> = new Map();
  /** See membership/twin.ts. A copy sends and answers nothing. */
  isCopy = false;
  #deadlock: Deadlock | undefined;
  #isAnswered = false;
  #askedAt: number | null = null;
  #heartbeatAt = 0;
  #attempts = 0;
  /** The leader that has left our last heartbeats unanswered. */
  #unreachable: string | null = null;
  #lostLeaderNamedAt: number | null = null;
  /** When a node last said that another process with our ID leads. */
  #twinNamedAt = -Infinity;
  #reported = '';
  /** When another node last named a leader, and the nodes that have since named none or were not running. */
  #leaderNamedAt: number;
  readonly #leaderless = new Set<string>();
  /** The last request of each kind. */
  readonly #requests = new Map<string, { readonly text: string; readonly at: number }>();
  #repeatAt = Infinity;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly peers: Peers,
    private readonly table: PeerTable,
  ) {
    this.#leaderNamedAt = world.now();
  }

  /** The other nodes have no leader, or have not named one for long enough. */
  get knowsNoLeader(): boolean {
    const { store, world } = this;
    // While we wait for a leader that was named to us, we ask no other node.
    if (this.isConnected || (this.leader ?? store.id) !== store.id) return false;
    if (world.now() - this.#leaderNamedAt > electionTimeout(world.settings.nodeTimeout)) return true;
    for (const id of store.state.nodes.keys()) if (id !== store.id && !this.#leaderless.has(id)) return false;
    return true;
  }

  /** A leader answers, so a majority of the voters is reachable. */
  get isConnected(): boolean {
    return this.leader !== null && this.#isAnswered;
  }

  /** Before our start entry: the other nodes have a running process with our ID. We may be a copy of it. */
  get hasTwin(): boolean {
    const { isRegistered, myself } = this.store;
    if (isRegistered) return false;
    if (this.isCopy) return true;
    if (this.isConnected) return myself?.health === 'up';
    return this.world.now() - this.#twinNamedAt < electionTimeout(this.world.settings.nodeTimeout);
  }

  /** How long ago our leader had a majority; undefined without one. */
  get confirmedAgo(): number | undefined {
    return this.isConnected && this.confirmedAt > 0
      ? Math.ceil(this.world.now() - this.confirmedAt)
      : undefined;
  }

  /** The time since a leader last answered. */
  get silence(): number {
    return this.world.now() - this.heardAt;
  }

  /** Our state is current, or was within the node timeout. */
  get isInformed(): boolean {
    return this.isConnected || this.silence <= this.world.settings.nodeTimeout;
  }

  /** The leader has answered, or its answer is not late yet. */
  get isAtRest(): boolean {
    return this.isConnected && !this.#isOverdue(RETRY);
  }

  /** Why our shard has no primary, by the leader's last answer. */
  get deadlock(): Deadlock | null {
    const { state } = this.store;
    const shard = state.shards.get(this.#deadlock?.shard ?? '');
    return shard !== undefined && shard.term === this.#deadlock!.term && lacksPrimary(state, shard)
      ? this.#deadlock!
      : null;
  }

  get dueAt(): number {
    return this.isCopy ? Infinity : Math.min(this.#repeatAt, this.#heartbeatAt);
  }

  /** Called before the node's parts ask again for what they still want. */
  beginRound(): void {
    this.#repeatAt = Infinity;
  }

  /** Callers repeat this until they see the result. It sends only what is new, or has had time to get lost, and returns true then. */
  ask(change: Change): boolean {
    const key = 'id' in change ? `${change.type} ${change.id}` : change.type;
    // The state of a cluster that has ended is final, and may be large.
    const text = change.type === 'absorb' ? key : JSON.stringify(change);
    const now = this.world.now();
    const last = this.#requests.get(key);
    const isRecent = last?.text === text && now - last.at < RETRY;
    this.#repeatAt = Math.min(this.#repeatAt, (isRecent ? last.at : now) + RETRY);
    if (this.leader === null || isRecent) return false;
    this.#requests.set(key, { text, at: now });
    this.peers.send(this.leader, { type: 'request', change });
    return true;
  }

  /** The node answers `present` if it is running. */
  probe(node: string): void {
    this.peers.send(node, { type: 'probe' });
  }

  follow(leader: string | null): void {
    if (leader === this.leader) return;
    this.leader = leader;
    this.#isAnswered = false;
    this.#askedAt = null;
    this.#requests.clear();
    const { store, world } = this;
    const spread = searchInterval(store.state, 0) - TICK;
    this.#heartbeatAt = leader === null ? world.now() + TICK + (spread > 0 ? world.random(spread) : 0) : 0;
  }

  endAsCopy(): void {
    this.isCopy = true;
    this.follow(null);
  }

  /** Sends the next heartbeat at once. */
  hurry(): void {
    this.#heartbeatAt = this.#attempts = 0;
  }

  /** Asks the leader for a later `confirmedAt`. */
  renew(): void {
    if (this.isConnected) this.#heartbeatAt = 0;
  }

  /** Takes a hint from another node, unless our leader answers. */
  suggest(leader: string): void {
    if (!this.isConnected || this.#isOverdue(RETRY)) this.follow(leader);
  }

  update(report: Report, suspects: readonly Suspect[]): void {
    if (this.isCopy) return;
    const { store, world } = this;
    const now = world.now();
    const { nodeTimeout } = world.settings;
    if (this.#isOverdue(answerTimeout(nodeTimeout))) {
      this.#unreachable = this.leader;
      this.#leaderNamedAt = now;
      this.follow(null);
    }
    if (this.#isLost(this.leader)) this.follow(null);
    const elected = store.raft.leader === null ? null : nodeOfVoter(store.raft.leader);
    // Another voter must hear that we cannot reach the leader, before that takes us for failed.
    if (elected !== null && (elected !== this.#unreachable || elected === store.id)) this.follow(elected);
    for (const [key, { at }] of this.#requests) if (now - at > 2 * RETRY) this.#requests.delete(key);

    const index = world.settings.description.durable ? 0 : store.state.index;
    const news = `${report.stoppedIn} ${report.complete} ${store.isRegistered} ${index} ${suspects}`;
    if (now < this.#heartbeatAt && (news === this.#reported || this.leader === null)) return;
    this.#reported = news;
    const to = this.leader ?? this.#nextContact();
    if (this.leader !== null) this.#askedAt ??= now;
    const searchPause = searchInterval(store.state, this.#attempts);
    this.#heartbeatAt = now + (this.isConnected ? heartbeatInterval(nodeTimeout) : searchPause);
    if (to === undefined) return;
    this.peers.send(to, {
      type: 'heartbeat',
      index: store.state.index,
      report,
      timeout: nodeTimeout,
      sentAt: Math.floor(now),
      ...(suspects.length > 0 && { suspects }),
      ...(!store.isRegistered && { stopped: store.local.stopped }),
    });
  }

  received(
    connection: Connection,
    { from, process }: Envelope,
    { entries, image, offsets, deadlock, confirmedAt = -Infinity }: MessageOf<'update'>,
  ): void {
    const { store, world } = this;
    if (image !== null) store.advanceTo(image);
    if (!store.apply(entries)) {
      // The leader starts again from our index on a new connection.
      this.peers.close(connection);
      this.lost(from);
      return;
    }
    if (this.leader === null) this.follow(from);
    if (from !== this.leader) return;
    this.leaderProcess = process;
    this.#isAnswered = true;
    this.#askedAt = this.#unreachable = this.#lostLeaderNamedAt = null;
    this.#attempts = 0;
    this.heardAt = world.now();
    this.#leaderNamed();
    if (offsets.length === 0) return;
    this.offsets = new Map(offsets);
    this.#deadlock = deadlock;
    this.confirmedAt = Math.max(this.confirmedAt, Math.min(confirmedAt, this.heardAt));
  }

  redirected(from: string, leader: string | null): void {
    if (from === this.leader) this.follow(null);
    if (leader === null) this.#leaderless.add(from);
    else this.#leaderNamed();
    // We may be a copy of the sole voter, and must keep asking often enough to know that it still leads.
    if (leader === this.store.id) this.#attempts = 0;
    const now = this.world.now();
    if (leader === this.store.id) this.#twinNamedAt = now;
    const isLost = this.#isLost(leader);
    if (isLost) this.#lostLeaderNamedAt ??= now;
    const isCutOff =
      leader === this.#unreachable || (isLost && now - this.#lostLeaderNamedAt! > CUT_OFF_AFTER);
    if (leader !== null && isCutOff) this.peers.send(from, { type: 'cut-off', leader });
    if (isLost) return;
    // Our state is older than the leader's membership, so it has no address for it.
    if (leader !== null && !this.store.state.nodes.has(leader)) this.peers.send(from, { type: 'want-state' });
    // Two nodes that name each other must not be asked in a tight loop.
    if (leader !== null && this.leader === null && leader !== this.store.id) {
      const pause = this.#heartbeatAt;
      this.follow(leader);
      if (this.#attempts++ > ASK_ANY_NODE) this.#heartbeatAt = pause;
    }
  }

  /** The connection with this node has ended. If it is the leader, a new one shows at once whether it is dead. */
  lost(node: string): void {
    if (node !== this.leader) return;
    this.#heartbeatAt = Math.min(this.#heartbeatAt, this.#isAnswered ? 0 : this.world.now() + TICK);
    this.#isAnswered = false;
    this.#requests.clear();
  }

  /** The node is not at its address. */
  vacated(node: string): void {
    if (this.store.state.nodes.has(node)) this.#leaderless.add(node);
    if (node === this.leader && node !== this.store.id) this.follow(null);
  }

  /** After a stall of this process, the answer may be waiting to be read. */
  excuseSilence(): void {
    if (this.#askedAt !== null) this.#askedAt = this.world.now();
  }

  /** Keeps a lost host watched, and starts no watch. */
  #isLost(id: string | null): boolean {
    const node = this.store.state.nodes.get(id ?? '');
    return node !== undefined && this.table.verdictOn(node) === 'lost' && this.table.watch(node) === 'lost';
  }

  #leaderNamed(): void {
    this.#leaderNamedAt = this.world.now();
    this.#leaderless.clear();
  }

  #isOverdue(limit: number): boolean {
    return this.#askedAt !== null && this.world.now() - this.#askedAt > limit;
  }

  #nextContact(): string | undefined {
    const { id, state } = this.store;
    const voters = state.voters.map(nodeOfVoter).filter((node) => node !== id);
    const asksAny = ++this.#attempts % ASK_ANY_NODE === 0 || voters.length === 0;
    const moved = this.#attempts % 2 === 1 ? this.peers.moved : [];
    if (moved.length > 0) return moved[this.world.random(moved.length)]!.id;
    const choices = asksAny ? [...state.nodes.keys()].filter((node) => node !== id) : voters;
    return choices.length === 0 ? undefined : choices[this.world.random(choices.length)];
  }
}
