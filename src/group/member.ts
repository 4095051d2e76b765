/** A member of a group: a node of the controller, with the duties that only groups have. */

import { encodeFrame } from '../bus/frames.js';
import type { BusLink } from '../bus/link.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import { slowVotersNeeded } from '../controller/metadata/voters.js';
import { ControllerNode } from '../controller/node/controller-node.js';
import type { Envelope, Message } from '../controller/node/messages.js';
import type { Primary } from '../controller/node/roles/primary.js';
import type { Saved } from '../controller/node/storage/saved.js';
import { answerTimeout, failureTimeout, SILENT_PULSES } from '../controller/node/timing.js';
import type { ControllerSettings, ControllerWorld, DataPlane } from '../controller/node/world.js';
import { describeNotice } from '../controller/texts.js';
import type { PrimaryNode } from '../replication/replica-types.js';
import { NO_RETENTION } from '../shard/copy.js';
import type { GroupLinks } from './links.js';
import { Reachability } from './reachability.js';
import { Readers } from './readers.js';
import { dataShard, hasSuccessor, replacedNode, usableVoters, whyFailoverIsManual } from './roster.js';
import type { Standing } from './standing.js';
import { GROUP_TERMS, slowDisksText } from './texts.js';
import type { GroupWorld } from './world.js';

/** The longest that the first writes of a new group wait for its other nodes, in ms. */
const LONGEST_OPENING = 5000;
/** How long failover must have been manual before that is logged, in ms. Nodes join one by one. */
const MANUAL_FOR = 3000;
/** A group never merges with a cluster. */
const REFUSED: readonly Message['type'][] = ['meet', 'met', 'join', 'gossip'];

const nothing = (): void => {};

const NO_SLOTS = {
  flushesForeignCopy: false,
  deleteKeys: nothing,
  finishDeleting: nothing,
  mayLeaveShard: () => false,
  wantsMove: () => false,
  migrationAborted: nothing,
};

/** A witness leads a shard without data. */
const NO_DATA: DataPlane = {
  ...NO_SLOTS,
  offset: () => 0,
  hasKeys: () => false,
  hasDiverged: () => false,
  canWriteFiles: () => true,
  aofSyncs: () => null,
  lead: nothing,
  follow: nothing,
  detach: nothing,
  link: () => 'down',
  files: { retention: () => NO_RETENTION, marks: () => [] },
  reconnect: nothing,
  startAcknowledging: nothing,
  stopAcknowledging: nothing,
  pauseWrites: nothing,
  progress: () => ({ committed: 0, lastWrite: 0 }),
  replicas: () => [],
  require: nothing,
  abandonReplies: nothing,
  setLease: nothing,
  requestAcks: nothing,
};

export class Member {
  readonly node: ControllerNode;
  readonly reachability: Reachability;
  readonly readers = new Readers(
    () => this.world.now(),
    (id) => this.#mayBeLinked(id),
  );
  /** While a new group waits for its nodes: how many it expects, and until when. */
  #opening: { readonly nodes: number; readonly until: number } | null = null;
  #isPausedByRole = false;
  #isPaused = false;
  #manual: { readonly reason: string; readonly since: number; isLogged: boolean } | null = null;

  constructor(
    private readonly world: GroupWorld,
    links: GroupLinks,
    settings: () => ControllerSettings,
    process: string,
    saved: Saved,
  ) {
    const { isWitness } = world.settings;
    const pauseWrites = (paused: boolean) => {
      this.#isPausedByRole = paused;
      this.#applyPause();
    };
    const host: ControllerWorld = {
      now: () => world.now(),
      random: (below) => world.random(below),
      log: (level, text) => world.log(level, text),
      report: (notice) => {
        if (!isWitness || notice.type !== 'became-primary') world.log(...describeNotice(notice, GROUP_TERMS));
      },
      get settings() {
        return settings();
      },
      users: world.users,
      data: isWitness
        ? NO_DATA
        : {
            ...world.data,
            ...NO_SLOTS,
            pauseWrites,
            // Replicas are about to join, and an election among them compares offsets.
            lead: ({ flush }) => world.data.lead({ flush, hasReplicas: true }),
          },
      connect: (address, port) => links.connect(address, port),
      send: (link, envelope) =>
        links.send(link as BusLink, encodeFrame({ ...envelope, group: world.settings.name })),
      close: (link) => links.close(link as BusLink),
      attemptConnection: (address, port) => world.attemptConnection(address, port),
      file: world.file,
      stateChanged: nothing,
    };
    this.node = new ControllerNode(host, process, saved);
    this.reachability = new Reachability(world, this.node);
  }

  /** The time until settle() next has work, in ms. */
  get wakeIn(): number {
    return Math.min(this.node.wakeIn, Math.max(1, this.reachability.dueAt - this.world.now()));
  }

  /** Null unless this node is the group's primary. */
  get leading(): Primary | null {
    return this.world.settings.isWitness ? null : this.node.role.leading;
  }

  /** Whether this node may answer reads, and as the primary writes. */
  get isServing(): boolean {
    const { isServing, store } = this.node;
    if (!isServing || this.world.settings.isWitness) return false;
    return store.copy.kind === 'complete' || this.world.data.link() === 'synced';
  }

  /** Null until this node has its role, and while it does not know of a primary that serves. */
  get primary(): NodeRecord | null {
    const { session, store } = this.node;
    const shard = dataShard(store.state);
    if (!store.isRegistered || !shard?.led) return null;
    const primary = store.state.nodes.get(shard.primary)!;
    if (primary.id === store.id) return this.leading?.lease.mayServe ? primary : null;
    // The replication link outlives a partition by repl-timeout.
    const isHeard =
      this.world.now() - this.node.table.of(primary).heardAt <=
      failureTimeout(this.world.settings.nodeTimeout);
    const isLinked =
      isHeard && this.node.role.stance.kind === 'replica' && this.world.data.link() === 'synced';
    const isInformed = this.world.now() - session.heardAt <= this.world.settings.nodeTimeout;
    return primary.health === 'up' && (session.isConnected || isInformed || isLinked) ? primary : null;
  }

  /** The primary to which this node sends clients. It learns that from the controller even while it loads its data. */
  get announcedPrimary(): NodeRecord | null {
    const primary = this.#recordedPrimary;
    if (primary === null || primary.id === this.node.store.id) return primary;
    // The log names a primary before that node knows, and a client that is sent there would get MASTERDOWN.
    return this.node.table.of(primary).servingTerm === dataShard(this.node.store.state)!.term
      ? primary
      : null;
  }

  /** The primary's host is lost, or its pulses are long overdue. */
  get isPrimarySilent(): boolean {
    const { store, table } = this.node;
    const shard = dataShard(store.state);
    const primary = shard?.led ? store.state.nodes.get(shard.primary)! : null;
    if (primary === null || primary.id === store.id || table.of(primary).servingTerm !== shard!.term)
      return false;
    const patience = answerTimeout(this.world.settings.nodeTimeout) + SILENT_PULSES * table.pulseOf(primary);
    return table.verdictOn(primary) === 'lost' || this.world.now() - table.of(primary).heardAt > patience;
  }

  get #recordedPrimary(): NodeRecord | null {
    const { session, store } = this.node;
    if (store.isRegistered) return this.primary;
    const shard = dataShard(store.state);
    if (!session.isConnected || session.hasTwin || store.myself === undefined || !shard?.led) return null;
    const primary = store.state.nodes.get(shard.primary)!;
    return primary.id !== store.id && primary.health === 'up' ? primary : null;
  }

  /** Why the group would not survive the loss of its primary now, or null. */
  get failoverObstacle(): string | null {
    const { session, store } = this.node;
    const { state } = store;
    const lasting = whyFailoverIsManual(state);
    if (lasting !== null) return lasting;
    if (!session.isConnected) return 'no majority of voters answers';
    const primary = this.announcedPrimary;
    if (primary === null) return 'the group has no primary';
    if (this.isPrimarySilent) return 'the primary does not answer';
    const left = usableVoters(state).filter(({ id }) => id !== primary.id).length;
    if (2 * left <= state.voters.length)
      return `the loss of the primary would leave ${left} of ${state.voters.length} voters`;
    const slow = slowVotersNeeded(state, primary.id);
    if (slow.length > 0) return `a failover would be slow: ${slowDisksText(slow)}`;
    return hasSuccessor(state) ? null : 'no replica that may be promoted is up and in sync';
  }

  get primaryNode(): PrimaryNode {
    return { ...this.node.primaryNode, idCommand: 'SENTINEL' };
  }

  get refusesSyncs(): boolean {
    return this.leading === null && this.node.role.stance.kind !== 'replica';
  }

  /** Holds writes until the group has so many nodes, so that even the first write survives a failover. */
  openWith(nodes: number): void {
    this.#opening = { nodes, until: this.world.now() + LONGEST_OPENING };
    this.#applyPause();
  }

  received(link: BusLink, envelope: Envelope): void {
    const { node } = this;
    const { cluster, from, message } = envelope;
    if (REFUSED.includes(message.type)) return;
    node.received(link, envelope);
    if (cluster !== node.store.state.header.cluster) return;
    this.reachability.heard(from);
    if (message.type !== 'switch-over') return;
    const successor = this.leading?.switchover.successor;
    if (successor === undefined || !node.store.state.nodes.has(from) || this.leading!.switchover.isPending)
      return;
    this.world.log('notice', `Manual failover requested through node ${from}.`);
    this.leading!.switchover.begin(successor.id);
  }

  /** A newcomer repeats its request until our answer shows it in the state. */
  admit({ node, isWitness }: Standing): void {
    const { session, store } = this.node;
    const shard = isWitness ? node.id : dataShard(store.state)?.id;
    if (store.isRegistered && shard !== undefined && !store.state.nodes.has(node.id))
      session.ask({
        type: 'admit',
        id: node.id,
        process: node.process,
        description: node.description,
        shard,
      });
  }

  settle(): void {
    this.#forgetReplacedNode();
    this.node.settle();
    this.reachability.update();
    this.readers.update(this.node.store.state, this.node.pulses.caughtUp);
    this.#proceedOpening();
    this.#warnIfManual();
  }

  end(): void {
    this.#opening = null;
    this.node.end();
    this.#applyPause();
  }

  /** Only the two ends of a replication link know its state. */
  #mayBeLinked(id: string): boolean {
    const { data } = this.world;
    if (id === this.node.store.id) return data.link() === 'synced';
    return this.leading === null || data.replicas().some(({ nodeId, online }) => online && nodeId === id);
  }

  #applyPause(): void {
    const paused = this.#isPausedByRole || this.#opening !== null;
    if (paused !== this.#isPaused) this.world.data.pauseWrites(paused);
    this.#isPaused = paused;
  }

  #proceedOpening(): void {
    if (this.#opening === null) return;
    const { state } = this.node.store;
    const { inSync, nodes } = dataShard(state)!;
    const hasVoters = state.nodes.size < 3 || state.voters.length >= 3;
    const isComplete = state.nodes.size >= this.#opening.nodes && inSync.length === nodes.length && hasVoters;
    if (isComplete || this.world.now() >= this.#opening.until) this.#opening = null;
    this.#applyPause();
  }

  #forgetReplacedNode(): void {
    const { commands, session, store } = this.node;
    // An election without a complete copy waits for every node, so it cannot be left to a primary.
    const isOurDuty =
      this.leading !== null || (store.raft.isLeader && store.isRegistered && !dataShard(store.state)?.led);
    const replaced = isOurDuty && session.isConnected && commands.isEmpty && replacedNode(store.state);
    if (!replaced) return;
    commands.add(
      () => ({ type: 'forget', node: replaced.id }),
      (refusal) =>
        refusal === null &&
        this.world.log('notice', `Removed node ${replaced.id}, whose address has a new node.`),
    );
  }

  #warnIfManual(): void {
    const { world } = this;
    const { isRegistered, state } = this.node.store;
    const reason = isRegistered ? whyFailoverIsManual(state) : null;
    if (reason !== (this.#manual?.reason ?? null))
      this.#manual = reason === null ? null : { reason, since: world.now(), isLogged: false };
    if (this.#manual === null || this.#manual.isLogged || world.now() - this.#manual.since < MANUAL_FOR)
      return;
    this.#manual.isLogged = true;
    world.log(
      'warning',
      `Failover is manual: ${reason}. If the primary is lost, use GROUP FAILOVER TAKEOVER.`,
    );
  }
}
