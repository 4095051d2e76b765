/**
 * One node of a durable cluster (docs/internals/controller.md). It has no sockets, files or clocks of its own (world.ts). The
 * host reports connections and messages, and calls settle() after each batch of them and when `wakeIn` says.
 */

import { check } from '../../base/check.js';
import type { PrimaryNode } from '../../replication/replica-types.js';
import { NO_RANK } from '../../shard/copy.js';
import type { CopyKeeper } from '../../shard/copy-keeper.js';
import type { HostedNode } from '../../shard/host.js';
import type { Report } from '../metadata/election.js';
import { holdersOf } from '../metadata/state.js';
import type { RaftHost } from '../raft/types.js';
import { CommandQueue } from './commands/command-queue.js';
import { Operations } from './commands/operations.js';
import { Consensus } from './leader/consensus.js';
import { NodeDeparture } from './membership/departure.js';
import { Meeting } from './membership/meeting.js';
import { Registration } from './membership/registration.js';
import { ReplicaMigration } from './membership/replica-migration.js';
import { TwinCheck } from './membership/twin.js';
import type { Envelope } from './messages.js';
import { PeerTable } from './peers/peer-table.js';
import { LOOPBACK, Peers } from './peers/peers.js';
import { Session } from './peers/session.js';
import { Moves } from './roles/moves.js';
import { Pulses } from './roles/pulses.js';
import { Role } from './roles/role.js';
import { type Closing, Router } from './router.js';
import { DiskWatch } from './storage/disk-watch.js';
import type { Saved } from './storage/saved.js';
import { Store } from './storage/store.js';
import { electionTimeout, pulseInterval, SILENT_PULSES, TICK, URGENT, WATCHFUL } from './timing.js';
import { UserSync } from './users/user-sync.js';
import { Waits } from './waits.js';
import type { Connection, ControllerWorld, Ending } from './world.js';

/** A call that is later than this, in ms, shows a stall of this process. */
const STALL = 300;
const MAX_ROUNDS = 100_000;
const NO_REPORT: Report = { stoppedIn: 0, ...NO_RANK };

export class ControllerNode implements HostedNode {
  readonly store: Store;
  readonly session: Session;
  readonly role: Role;
  readonly meeting: Meeting;
  readonly moves: Moves;
  readonly commands: CommandQueue;
  readonly operations: Operations;
  readonly peers: Peers;
  readonly table: PeerTable;
  readonly pulses: Pulses;
  /** Set once the host must replace this node. */
  ending: Ending | null = null;
  readonly departure: NodeDeparture;
  readonly waits: Waits;
  readonly users: UserSync;
  readonly #registration: Registration;
  readonly #twin: TwinCheck;
  readonly #consensus: Consensus;
  readonly #router: Router;
  readonly #disk: DiskWatch;
  readonly #replicaMigration: ReplicaMigration;
  /** The state changes only in settle(), so that the host never sees it differ from its views or the server's role. */
  readonly #events: (() => void)[] = [];
  #expectedAt: number;
  #settledAt = 0;
  #housekeepingAt = 0;

  constructor(
    private readonly world: ControllerWorld,
    process: string,
    saved: Saved,
  ) {
    this.#expectedAt = world.now();
    const end = (ending: Ending) => {
      this.ending = ending;
    };
    const store = new Store(world, this.#raftHost(), process, saved);
    this.#disk = new DiskWatch(world, store);
    const peers = new Peers(world, store);
    const table = new PeerTable(world);
    const session = new Session(world, store, peers, table);
    const consensus = new Consensus(world, store, session, peers, table);
    const registration = new Registration(world, store, session, this.#disk);
    const role = new Role(world, store, { session, peers, table });
    const pulses = new Pulses(world, store, { session, peers, table }, role);
    const commands = new CommandQueue(world, store, session);
    const meeting = new Meeting(world, store, session, peers, end);
    const parts = { store, peers, table, session, consensus, registration, role, pulses, commands, meeting };
    this.pulses = pulses;
    this.store = store;
    this.peers = peers;
    this.session = session;
    this.role = role;
    this.commands = commands;
    this.meeting = meeting;
    this.moves = new Moves(world, store, session);
    this.operations = new Operations(world, parts, end);
    this.departure = new NodeDeparture(world, store, session, role, table);
    this.waits = new Waits(world, parts);
    this.users = new UserSync(world, parts);
    this.#consensus = consensus;
    this.table = table;
    this.#registration = registration;
    this.#twin = new TwinCheck(world, store, session, peers);
    this.#router = new Router(
      world,
      { operations: this.operations, twin: this.#twin, users: this.users, ...parts },
      end,
    );
    this.#replicaMigration = new ReplicaMigration(world, store, role, commands);
  }

  #raftHost(): RaftHost {
    const { world } = this;
    return {
      now: () => world.now(),
      random: (below) => world.random(below),
      electionTimeout: () => electionTimeout(world.settings.nodeTimeout),
      longestHeartbeat: () => pulseInterval(world.settings.nodeTimeout),
      mayCampaign: () => this.#consensus.mayCampaign,
    };
  }

  // ------------------------------------------------------------------ queries

  /** This node is stopping, or cannot write its files. */
  get isLeaving(): boolean {
    return this.departure.isStopping || this.store.isDiskFailing;
  }

  get copy(): CopyKeeper {
    return this.store.copy;
  }

  get shard(): string {
    return this.store.myself?.shard ?? this.store.local.copy.shard;
  }

  get hasOtherCopy(): boolean {
    const { id, myShard } = this.store;
    return myShard !== undefined && holdersOf(myShard).some((holder) => holder !== id);
  }

  get following(): HostedNode['following'] {
    const { stance } = this.role;
    return stance.kind === 'replica' ? { shard: stance.replica.shard, term: stance.replica.term } : null;
  }

  /** What replication must know before it connects or syncs. */
  get primaryNode(): PrimaryNode {
    const { role, session, store } = this;
    const { stance } = role;
    if (stance.kind !== 'replica') return { id: '', confirmedByBus: false, isDetached: true };
    const id = stance.replica.primary;
    return {
      id,
      confirmedByBus: session.isConnected && store.state.nodes.get(id)?.health === 'up',
      isDetached: !stance.replica.mayReplicate,
      permitFullSync: () => role.permitFullSync(),
    };
  }

  /** Whether requests may be served or redirected from our state. */
  get isServing(): boolean {
    const { stance } = this.role;
    if (this.meeting.isMerging || !this.store.isRegistered) return false;
    if (stance.kind === 'primary') return stance.primary.lease.mayServe;
    return (
      stance.kind === 'replica' ||
      (stance.kind === 'waiting' && this.store.myShard!.primary !== this.store.id)
    );
  }

  /** The time until settle() next has work, in ms. */
  get wakeIn(): number {
    const { isLeaving, store } = this;
    const now = this.world.now();
    const isBusy = this.meeting.isBusy || this.operations.isBusy || this.users.isBusy;
    const isWatchful = !this.session.isAtRest || isLeaving !== store.myself?.description.leaving;
    const dueAt = Math.min(
      store.raft.dueAt,
      this.#disk.dueAt,
      this.session.dueAt,
      this.#twin.dueAt,
      this.table.dueAt,
      this.pulses.dueAt,
      this.role.dueAt(this.#settledAt, isLeaving),
      this.#consensus.leader?.dueAt ?? Infinity,
      isBusy ? now + TICK : isWatchful ? this.#settledAt + WATCHFUL : Infinity,
    );
    return Math.max(URGENT, dueAt - now);
  }

  // ------------------------------------------------------------------ events

  /** See Registration. */
  loaded(isIntact: boolean): void {
    this.#registration.loaded(isIntact);
  }

  rewriteFile(): boolean {
    // The directory may be a new one.
    if (this.session.isCopy) this.#twin.markDirectory();
    this.store.invalidate();
    return this.store.saveNow();
  }

  closeFile(): void {
    this.store.cancelSave();
  }

  stopped(): void {
    const { store } = this;
    if (store.isRegistered) store.update({ stopped: store.process });
    store.saveNow();
  }

  closed(connection: Connection, how: Closing): void {
    this.#events.push(() => this.#router.closed(connection, how));
  }

  received(connection: Connection, envelope: Envelope): void {
    this.#events.push(() => this.#router.received(connection, envelope));
  }

  /**
   * Handles a pulse or an echo that is on time, and returns true then. It only moves deadlines back, so the host need not call
   * settle(), which is most of a pulse's cost. The next pulse passes the longer lease to the core.
   */
  receivedRoutine(connection: Connection, envelope: Envelope): boolean {
    const { role, store, table, world } = this;
    const { type } = envelope.message;
    if ((type !== 'pulse' && type !== 'echo') || this.#events.length > 0) return false;
    const node = store.state.nodes.get(envelope.from);
    if (node?.process !== envelope.process || this.departure.isStopping || role.leading?.switchover.isPending)
      return false;
    const now = world.now();
    const { echoedAt, servingAt } = table.of(node);
    if (now - (type === 'echo' ? echoedAt : servingAt) >= SILENT_PULSES * table.pulseOf(node)) return false;
    this.#router.received(connection, envelope);
    if (type === 'pulse') {
      table.watch(node);
      this.#expectedAt = Math.max(this.#expectedAt, now + this.wakeIn);
    }
    return true;
  }

  /** The host replaces this node. */
  end(): void {
    this.closeFile();
    this.role.end();
    this.users.end();
    this.table.end();
    this.operations.failAll(this.ending);
  }

  /** Runs all pending work. */
  settle(): void {
    const { peers, store, world } = this;
    const now = world.now();
    if (now - this.#expectedAt > STALL) {
      this.#consensus.leader?.liveness.excuseSilence(now - this.#expectedAt);
      this.session.excuseSilence();
      peers.excuseSilence();
      this.table.excuseSilence(now - this.#expectedAt);
    }
    for (const event of this.#events.splice(0)) event();
    if (now >= this.#housekeepingAt) {
      this.#housekeepingAt = now + WATCHFUL / 2;
      for (const connection of peers.expired()) this.#router.close(connection);
      this.#replicaMigration.helpOrphans();
      this.#consensus.keepLinks();
      if (this.#registration.isLoaded) this.waits.update();
    }
    if (this.table.update(store.state)) this.#consensus.leader?.hurry();
    for (const node of this.table.takeReturned()) this.#router.redial(node);
    this.#consensus.watchLeader();
    store.raft.tick();
    this.#disk.update();
    for (let round = 0; this.ending === null; round++) {
      check(round < MAX_ROUNDS, 'a node settles');
      this.#consensus.advance();
      const { index } = store.state;
      this.#act();
      const envelopes = peers.takeLoopback();
      for (const envelope of envelopes) this.#router.received(LOOPBACK, envelope);
      const hasUnsaved = store.raft.unsaved !== null && !store.isFailing && store.pendingWrite === null;
      if (envelopes.length === 0 && !hasUnsaved && index === store.state.index) break;
    }
    this.#consensus.advance();
    this.#settledAt = now;
    this.#expectedAt = world.now() + Math.max(this.wakeIn, TICK);
  }

  #act(): void {
    const { isLeaving, role, store } = this;
    const { isLoaded } = this.#registration;
    this.session.beginRound();
    if (isLoaded) role.update(isLeaving);
    this.pulses.update(this.departure.isStopping);
    this.session.update(isLoaded ? role.report : NO_REPORT, this.pulses.watchHosts());
    this.#twin.update();
    this.#disk.testIfPrimaryFails();
    if (isLoaded) {
      this.#registration.update(isLeaving, this.operations.isTakingOver);
      if (!this.operations.isResetting) this.meeting.update();
      if (role.stance.kind === 'primary') this.moves.update();
      this.#replicaMigration.followLastSlots();
      this.operations.update(() => this.#registration.describe(isLeaving));
    }
    this.users.update();
    this.#consensus.leader?.update();
    if (isLoaded && store.state.header.successor === 'gossip' && store.myself !== undefined)
      this.ending ??= { kind: 'gossip' };
  }
}
