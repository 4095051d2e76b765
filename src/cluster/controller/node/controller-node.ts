/**
 * One node of a durable cluster (docs/internals/controller.md). It has no sockets, files or clocks of its own (world.ts). The
 * host reports connections and messages, and calls settle() after each batch of them and when `wakeIn` says.
 */
import { check } from '../../../base/check.js';
import { type Command, type Refusal, STALE } from '../metadata/changes.js';
import type { Report } from '../metadata/election.js';
import type { Slots } from '../metadata/slot-ranges.js';
import { compareGenerations, type Image, nodeOfVoter } from '../metadata/state.js';
import type { RaftHost } from '../raft/types.js';
import { CommandQueue } from './command-queue.js';
import { Leader } from './leader.js';
import { Meeting } from './meeting.js';
import type { Envelope, MessageOf } from './messages.js';
import { Moves } from './moves.js';
import { LOOPBACK, Peers } from './peers.js';
import { type LoadedFiles, Registration } from './registration.js';
import { orphanedPrimary, ownerOfLastSlots } from './replica-migration.js';
import { Role } from './role.js';
import type { Saved } from './saved.js';
import { Session } from './session.js';
import { Store } from './store.js';
import { Takeover } from './takeover.js';
import { answerTimeout, electionTimeout, TICK } from './timing.js';
import type { Connection, ControllerWorld, Ending } from './world.js';

/** The interval of settle() while writers wait for a change of role, and for how long after that change. In ms. */
const URGENT = 2;
const URGENT_WINDOW = 1000;
const LONGEST_SLEEP = 1000;
/** A call that is later than this, in ms, shows a stall of this process. */
const STALL = 300;
const ORPHANED_FOR = 5000;
const MAX_ROUNDS = 100_000;
const NO_REPORT: Report = { stoppedIn: 0, term: 0, offset: 0, complete: false };

export class ControllerNode {
  readonly store: Store;
  readonly session: Session;
  readonly role: Role;
  readonly meeting: Meeting;
  readonly moves: Moves;
  readonly commands: CommandQueue;
  readonly peers: Peers;
  /** Set once the host must replace this node. */
  ending: Ending | null = null;
  /** The server is about to stop. */
  isStopping = false;
  readonly #registration: Registration;
  #leader: Leader | null = null;
  #takeover: Takeover | null = null;
  #reset: {
    readonly hard: boolean;
    readonly done: (refusal: Refusal) => void;
    readonly until: number;
  } | null = null;
  /** The connections on which other voters have last asked, by voter. */
  readonly #askers = new Map<string, Connection>();
  readonly #startedAt: number;
  #expectedAt: number;
  #housekeepingAt = 0;
  #isLoaded = false;
  #slots: Slots = [];
  #orphanedSince: number | null = null;

  constructor(
    private readonly world: ControllerWorld,
    process: string,
    saved: Saved,
  ) {
    this.#startedAt = this.#expectedAt = world.now();
    const store = new Store(world, this.#raftHost(), process, saved);
    this.store = store;
    this.peers = new Peers(world, store);
    const session = new Session(world, store, this.peers);
    this.session = session;
    this.#registration = new Registration(world, store, session);
    this.role = new Role(world, store, session);
    this.moves = new Moves(world, store, session);
    this.commands = new CommandQueue(world, store, session);
    this.meeting = new Meeting(world, store, session, this.peers, (ending) => {
      this.ending = ending;
    });
  }

  #raftHost(): RaftHost {
    const { world } = this;
    return {
      now: () => world.now(),
      random: (below) => world.random(below),
      electionTimeout: () => electionTimeout(world.settings.nodeTimeout),
      mayCampaign: () => {
        const { raft, state, isFailing, isRegistered } = this.store;
        if (isFailing || (state.index > raft.lastIndex && !state.voters.includes(raft.key))) return false;
        // A leader that ignores our log has another process as this voter.
        return isRegistered || !this.session.isConnected;
      },
    };
  }

  // ------------------------------------------------------------------ queries

  /** This node is stopping, or cannot write its files. */
  get isLeaving(): boolean {
    return this.isStopping || this.store.isFailing || !this.world.data.canWriteFiles();
  }

  /** This node has given up all that another one can take: the primary role, its place in the set, and the leadership. */
  get hasLeft(): boolean {
    const { id, myself, myShard, raft, state, isRegistered } = this.store;
    const { stance } = this.role;
    if (!isRegistered || state.nodes.size === 1) return true;
    // The leadership may be on its way to another voter.
    if (!this.session.isConnected) return this.world.now() - this.session.heardAt > 5 * TICK;
    if (!myself!.description.leaving) return false;
    if (stance.kind === 'primary' && stance.primary.successor !== undefined) return false;
    if (stance.kind === 'replica' && myShard!.inSync.includes(id)) return false;
    const isFit = (node: string) => {
      const record = state.nodes.get(node);
      return node !== id && record?.health === 'up' && !record.description.leaving;
    };
    if (state.nodes.size > 2) return !raft.isLeader || !raft.voters.map(nodeOfVoter).some(isFit);
    return stance.kind !== 'replica' || !isFit(myShard!.primary) || !state.voters.includes(raft.key);
  }

  /** Whether requests may be served or redirected from our state. */
  get isServing(): boolean {
    const { stance } = this.role;
    if (this.meeting.isMerging || !this.store.isRegistered) return false;
    if (stance.kind === 'primary') return stance.primary.hasLease;
    return (
      stance.kind === 'replica' ||
      (stance.kind === 'waiting' && this.store.myShard!.primary !== this.store.id)
    );
  }

  /** The time until settle() next has work, in ms. */
  get wakeIn(): number {
    const { role, store, world } = this;
    const { stance } = role;
    const now = world.now();
    const isChanging =
      (stance.kind === 'primary' && stance.primary.isBusy) ||
      (stance.kind === 'replica' && stance.replica.isBusy);
    const isPaused = stance.kind === 'primary' && stance.primary.pausesWrites;
    if (isPaused || (isChanging && now - role.since < URGENT_WINDOW)) return URGENT;
    const isBusy =
      isChanging || this.meeting.isBusy || !this.commands.isEmpty || (this.#takeover ?? this.#reset) !== null;
    const watches = isBusy || (this.#leader !== null && store.state.nodes.size > 1);
    const dueAt = Math.min(store.raft.dueAt, this.session.dueAt);
    return Math.max(URGENT, Math.min(dueAt - now, watches ? TICK : LONGEST_SLEEP));
  }

  // ------------------------------------------------------------------ events

  loaded(files: LoadedFiles): void {
    this.#isLoaded = true;
    this.#registration.loaded(files);
  }

  /** `refused`: nothing listens at the address. `ended`: the far end has closed an established connection. */
  closed(connection: Connection, how: 'refused' | 'failed' | 'ended'): void {
    const destination = this.peers.destinationOf(connection);
    if (
      how === 'ended' &&
      destination?.address &&
      destination.node === '' &&
      !this.peers.hasAnswered(connection)
    )
      this.meeting.metGossip(destination.address);
    this.peers.forget(connection);
    this.meeting.closed(connection);
    this.#leader?.closed(connection);
    for (const [voter, asked] of this.#askers) if (asked === connection) this.#askers.delete(voter);
    if (destination === undefined) return;
    if (destination.address === null) this.session.lost(destination.node);
    if (how === 'refused') this.#vacated(destination.node);
  }

  received(connection: Connection, envelope: Envelope): void {
    const { peers, store } = this;
    const { from, to, message } = envelope;
    const expected = peers.destinationOf(connection)?.node ?? '';
    if (expected !== '' && expected !== from) {
      this.#close(connection);
      this.#vacated(expected);
      return;
    }
    peers.heard(connection, envelope);
    if (to !== '' && to !== store.id) {
      peers.reply(connection, { type: 'present' });
      return;
    }
    if (message.type !== 'present') this.#registration.learnAddress(connection);
    if (this.#receiveFromAnyCluster(connection, envelope)) return;
    const { cluster, generation } = store.state.header;
    const lead = envelope.cluster === cluster ? compareGenerations(envelope.generation, generation) : null;
    if (lead === 0) this.#receiveFromOurLog(connection, envelope);
    else if (!store.state.nodes.has(from)) peers.reply(connection, { type: 'present' });
    else if (lead !== null && lead > 0) peers.reply(connection, { type: 'want-state' });
    else peers.reply(connection, { type: 'state', image: store.state.image });
  }

  /** CLUSTER FAILOVER TAKEOVER */
  takeOver(done: (refusal: Refusal) => void): void {
    const { session, store, world } = this;
    if (this.#takeover !== null) {
      done('A takeover is in progress');
      return;
    }
    this.#takeover = new Takeover(world, store, session, this.peers, done);
    session.hurry();
  }

  /** CLUSTER RESET. The node first has itself removed, so that the others keep their majority. It is reset even if that fails. */
  reset(hard: boolean, done: (refusal: Refusal) => void): void {
    const { commands, store, world } = this;
    if (this.#reset !== null) {
      done('A reset is in progress');
      return;
    }
    this.#reset = { hard, done, until: world.now() + answerTimeout(world.settings.nodeTimeout) };
    if (store.state.nodes.size > 1 && store.myself !== undefined)
      commands.add(
        () => ({ type: 'forget', node: store.id }),
        () => {},
      );
  }

  /** The host replaces this node. */
  end(): void {
    this.role.end();
    this.commands.failAll(STALE);
    this.#takeover?.done(STALE);
    this.#reset?.done(this.ending?.kind === 'reset' ? null : STALE);
  }

  /** Asks to become the primary. No full sync may discard the data meanwhile. */
  promote(build: () => Command, done: (refusal: Refusal) => void): void {
    this.commands.add(() => {
      this.role.keepData();
      return build();
    }, done);
  }

  /** Runs all pending work. */
  settle(): void {
    const { peers, store, world } = this;
    const now = world.now();
    if (now - this.#expectedAt > STALL) {
      this.#leader?.liveness.excuseSilence(now - this.#expectedAt);
      this.session.excuseSilence();
      peers.excuseSilence();
    }
    if (now >= this.#housekeepingAt) {
      this.#housekeepingAt = now + LONGEST_SLEEP / 2;
      for (const connection of peers.expired()) this.#close(connection);
      this.#helpOrphans(now);
    }
    store.raft.tick();
    for (let round = 0; this.ending === null; round++) {
      check(round < MAX_ROUNDS, 'a node settles');
      this.#advanceLog();
      const { index } = store.state;
      this.#act();
      const envelopes = peers.takeLoopback();
      for (const envelope of envelopes) this.received(LOOPBACK, envelope);
      const hasUnsaved = store.raft.unsaved !== null && !store.isFailing;
      if (envelopes.length === 0 && !hasUnsaved && index === store.state.index) break;
    }
    this.#advanceLog();
    this.#expectedAt = world.now() + Math.max(this.wakeIn, TICK);
  }

  // ------------------------------------------------------------------ messages

  /** Returns false for the messages that only make sense within one log. */
  #receiveFromAnyCluster(connection: Connection, envelope: Envelope): boolean {
    const { peers, store } = this;
    const { from, process, message } = envelope;
    switch (message.type) {
      case 'meet':
      case 'met':
        if (this.#isLoaded) this.meeting.met(connection, envelope, message.rank);
        return true;
      case 'join':
        this.meeting.join(connection, message.image);
        return true;
      case 'want-state':
        peers.reply(connection, { type: 'state', image: store.state.image });
        return true;
      case 'state':
        this.#takeover?.answered(from);
        this.#consider(message.image);
        return true;
      case 'present':
        if (store.state.nodes.get(from)?.process !== process) this.#leader?.vacated(from);
        return true;
      case 'gossip': {
        const address = peers.destinationOf(connection)?.address;
        if (message.ended === store.state.header.cluster && this.#isLoaded) this.ending = { kind: 'gossip' };
        else if (address) this.meeting.metGossip(address);
        return true;
      }
      default:
        return false;
    }
  }

  #receiveFromOurLog(connection: Connection, envelope: Envelope): void {
    const { peers, session, store } = this;
    const { from, process, message } = envelope;
    const leader = this.#leader;
    switch (message.type) {
      case 'raft':
        this.#receiveRaft(connection, message);
        break;
      case 'heartbeat':
        if (leader !== null) leader.heartbeat(connection, envelope, message);
        else
          peers.reply(connection, { type: 'redirect', leader: session.isConnected ? session.leader : null });
        if (leader === null && message.index < store.state.index && !session.isConnected)
          peers.reply(connection, { type: 'state', image: store.state.image });
        break;
      case 'request':
        leader?.request({ node: from, process, change: message.change });
        break;
      case 'update':
        session.received(connection, from, message);
        break;
      case 'redirect':
        if (store.raft.leader !== null && nodeOfVoter(store.raft.leader) === from) store.raft.leaderDied();
        session.redirected(from, message.leader);
        break;
      case 'cut-off':
        if (leader !== null) leader.yieldTo(from);
        else if (session.isConnected && session.leader === message.leader)
          peers.send(message.leader, message);
        break;
      case 'probe':
        peers.reply(connection, { type: 'present' });
        if (from !== store.id) session.suggest(from);
        break;
      case 'switch-to-me':
        if (this.role.stance.kind === 'primary' && store.myShard?.nodes.includes(from)) {
          this.world.log('notice', `Manual failover requested by replica ${from}.`);
          this.role.stance.primary.switchTo(from);
        }
        break;
      case 'abort-migration':
        this.world.data.migrationAborted(from, message.name, message.reason);
        break;
    }
  }

  #receiveRaft(connection: Connection, { raft, image }: MessageOf<'raft'>): void {
    const { store } = this;
    if (store.isFailing || raft.to !== store.raft.key) return;
    if (raft.body.type === 'snapshot') {
      if (image === null || image.index < raft.body.base.index) return;
      store.advanceTo(image);
    }
    if (connection.inbound) this.#askers.set(raft.from, connection);
    store.raft.step(raft);
  }

  /** Adopts another node's state if it continues ours: later in the log, in a newer generation, or after a merge. */
  #consider(image: Image): void {
    const { store } = this;
    const { header } = store.state;
    if (image.header.cluster === header.cluster) {
      const lead = compareGenerations(image.header.generation, header.generation);
      if (lead === 0) store.advanceTo(image);
      if (lead <= 0) return;
      if (store.state.index > 0) store.update({ inherited: store.local.inherited ?? store.myShard ?? null });
      this.world.log('notice', `Joining generation ${image.header.generation.number} of the controller.`);
    } else {
      const theirs = image.nodes.find(({ id }) => id === store.id);
      const ours = store.myself;
      if (ours === undefined || theirs?.origin !== ours.origin || theirs.merges <= ours.merges) return;
      this.world.log('notice', `Joined a cluster of ${image.nodes.length} nodes.`);
    }
    this.#resign();
    store.switchTo(image, false);
    this.session.follow(null);
    this.session.hurry();
  }

  #close(connection: Connection): void {
    this.closed(connection, 'failed');
    this.world.close(connection);
  }

  /** The node is not at its address. */
  #vacated(node: string): void {
    const { raft } = this.store;
    this.#leader?.vacated(node);
    if (raft.leader !== null && nodeOfVoter(raft.leader) === node) raft.leaderDied();
    if (node === this.session.leader && node !== this.store.id) this.session.follow(null);
  }

  // ------------------------------------------------------------------ pending work

  /** Saves the log, and only then sends its messages and applies what is committed. */
  #advanceLog(): void {
    const { peers, store } = this;
    if (store.raft.rolledBack) {
      this.world.log('warning', "The controller's file is older than what it has acknowledged. Voting anew.");
      store.discardLog();
    }
    const { raft } = store;
    const isSaved = store.save();
    if (!isSaved) raft.stepDown();
    for (const message of raft.takeMessages()) {
      if (!isSaved) break;
      const { type } = message.body;
      const image = type === 'snapshot' ? store.state.image : null;
      const asker = type === 'voted' || type === 'appended' ? this.#askers.get(message.to) : undefined;
      if (asker !== undefined) peers.reply(asker, { type: 'raft', raft: message, image });
      else peers.send(nodeOfVoter(message.to), { type: 'raft', raft: message, image });
    }
    if (isSaved && raft.commitIndex > store.state.index) store.apply(raft.committedAfter(store.state.index)!);
    if (!raft.isLeader || this.#leader?.term !== raft.term) this.#resign();
    if (raft.isLeader && this.#leader === null) {
      if (store.state.nodes.size > 1)
        this.world.log('notice', `Leading the controller in term ${raft.term}.`);
      const silentSince = Math.max(raft.leaderHeardAt, this.session.heardAt, this.#startedAt);
      this.#leader = new Leader(this.world, store, peers, raft.term, silentSince);
    }
  }

  #resign(): void {
    this.#leader?.resign(null);
    this.#leader = null;
  }

  #act(): void {
    const { role, store } = this;
    const { isLeaving } = this;
    if (this.#isLoaded) role.update(isLeaving);
    this.session.update(this.#isLoaded ? role.report : NO_REPORT);
    if (this.#isLoaded) {
      this.#registration.update(isLeaving);
      this.meeting.update();
      if (role.stance.kind === 'primary') this.moves.update();
      this.#followLastSlots();
      this.#proceedTakeover();
      this.commands.update();
      this.#proceedReset();
    }
    this.#leader?.update();
    if (this.#isLoaded && store.state.header.successor === 'gossip') this.ending = { kind: 'gossip' };
  }

  #proceedTakeover(): void {
    const takeover = this.#takeover;
    const { raft } = this.store;
    if (takeover === null || !takeover.update(this.#registration.describe(this.isLeaving))) return;
    this.#takeover = null;
    if (this.store.raft !== raft) {
      this.#resign();
      this.store.raft.tick();
    }
    this.promote(() => ({ type: 'take-over', incarnation: this.store.myself!.incarnation }), takeover.done);
  }

  #proceedReset(): void {
    const { myself, raft, state } = this.store;
    if (this.#reset === null) return;
    const isOut = myself === undefined ? !state.voters.includes(raft.key) : state.nodes.size === 1;
    if (isOut || this.world.now() >= this.#reset.until)
      this.ending = { kind: 'reset', hard: this.#reset.hard };
  }

  #followLastSlots(): void {
    const { myShard, state } = this.store;
    const lost = this.#slots;
    this.#slots = myShard?.slots ?? [];
    if (lost.length === 0 || this.role.stance.kind !== 'primary' || !this.world.data.mayLeaveShard()) return;
    const owner = this.world.settings.allowReplicaMigration ? ownerOfLastSlots(state, myShard!, lost) : null;
    if (owner !== null)
      this.#migrate(owner, 'Lost my last slot during slot migration. Reconfiguring myself as a replica of');
  }

  #helpOrphans(now: number): void {
    const { settings } = this.world;
    const mayMove =
      settings.allowReplicaMigration && this.role.stance.kind === 'replica' && this.store.isRegistered;
    const orphan = mayMove
      ? orphanedPrimary(
          this.store.state,
          this.store.id,
          Math.max(settings.migrationBarrier, settings.minReplicas),
        )
      : null;
    this.#orphanedSince = orphan === null ? null : (this.#orphanedSince ?? now);
    if (orphan === null || now - this.#orphanedSince! < ORPHANED_FOR || !this.commands.isEmpty) return;
    this.#migrate(orphan, 'Migrating to orphaned primary');
  }

  #migrate(primary: string, reason: string): void {
    this.world.log('notice', `${reason} ${primary}`);
    this.commands.add(
      () => ({ type: 'replicate', primary }),
      (refusal) => refusal !== null && this.world.log('notice', `Not replicating ${primary}: ${refusal}`),
    );
  }
}
