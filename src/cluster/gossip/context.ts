/**
 * State shared by the parts of the bus: the node table, this node, the epochs, and the work pending in this
 * turn (core.ts).
 */

import { randomId } from '../../base/node-id.js';
import { Flag } from '../../bus/wire/wire.js';
import type { ClusterView } from '../view/cluster-view.js';
import { ClusterNode, type Link } from '../view/node.js';
import { NodeTable } from '../view/node-table.js';
import { Election, ManualFailover } from './failover/failover-state.js';
import { OwnHistory } from './failover/own-history.js';
import { OwnSlots } from './slots/own-slots.js';
import type { BusSettings, BusWorld, Level } from './world.js';

/** Fault injection for tests, set by DEBUG. */
export interface BusDebug {
  /** Incoming messages of this type are dropped; -1: none, -2: all. */
  dropType: number;
  /** Also close the link of a dropped message. */
  closeOnDrop: boolean;
  noRandomPing: boolean;
  /** Disables new connections, repeated MEETs and handshake timeouts. */
  noReconnection: boolean;
  /** Replaces the unit of the election delay, and removes its random part. */
  failoverDelay?: number | undefined;
}

/** Work that runs once at the end of a turn, however often it was requested. */
export interface PendingWork {
  save: boolean;
  fsync: boolean;
  /** A change that can wait for the next save of nodes.conf, but at most a second. */
  saveLater: boolean;
  state: boolean;
  failover: boolean;
  manualFailover: boolean;
  broadcast: boolean;
  /** A broadcast that waits until a second has passed since the last one, or another node has a newer epoch. */
  broadcastLater: boolean;
  slots: boolean;
}

/**
 * The work that each kind of change causes. A delayed save is for frequent changes that other nodes repeat if we
 * forget them: during resharding every node learns of every moved slot.
 */
const WORK = {
  /** A node's line in nodes.conf, in a way that does not affect clients. */
  node: ['save'],
  /** The set of nodes, or a node's address, names or primary. */
  topology: ['save', 'state', 'slots'],
  /** A node's role, or its PFAIL or FAIL flag. */
  status: ['saveLater', 'state'],
  owner: ['saveLater', 'state', 'slots'],
  /** A new owner that changes neither the voters nor the coverage, so the state need not be evaluated. */
  move: ['saveLater', 'slots'],
  /** A node's epoch, or which of its slots it claims. */
  claim: ['saveLater'],
} as const satisfies Record<string, readonly (keyof PendingWork)[]>;

export type Change = keyof typeof WORK;

const LEVELS: Record<Level, number> = { debug: 0, verbose: 1, notice: 2, warning: 3 };

export class BusContext implements ClusterView {
  readonly #warned = new Set<string>();
  readonly table: NodeTable;
  myself: ClusterNode;
  currentEpoch = 0;
  /** The epoch of our last vote. */
  lastVoteEpoch = 0;
  /** Whether this node considers the cluster up. */
  up = false;
  /** The number of primaries that own slots, at the last state evaluation. */
  size = 0;
  /** False while a newly started primary may have an outdated view: see state.ts. */
  safeToVote = false;
  /** False if we flag a majority of the primaries that own slots as PFAIL or FAIL. */
  reachesMajority = true;
  /** The end of the write lease (write-lease.ts). */
  leaseUntil = Number.POSITIVE_INFINITY;
  /** We are a primary whose replicas may have newer data: see recovery.ts. */
  recovering = false;
  /** The replication offset of the data that were loaded at the start. */
  loadedOffset = 0;
  /** Those data come from the AOF that the last process wrote until its end. */
  hasLoadedAof = false;
  /** While recovering: the loaded data have everything that our last history began with. */
  hasLoadedHistory = false;
  /** The `recoveryOffset` of the previous process, until the data have loaded. */
  savedRecoveryOffset: number | null = null;
  /** See ClusterBus.frozen. */
  frozen = false;
  /** When any node last answered a ping of ours. */
  lastPong = 0;
  readonly pendingWork: PendingWork = noPendingWork();
  readonly debug: BusDebug = { dropType: -1, closeOnDrop: false, noRandomPing: false, noReconnection: false };
  readonly election = new Election();
  readonly manual: ManualFailover;
  /**
   * Slots whose change of owner or closing in this turn needs no fsync. Tools add and migrate slots one at a
   * time, and an fsync for each would slow them down.
   */
  readonly unsyncedSlots = new Set<number>();
  readonly slots: OwnSlots = new OwnSlots(this);
  readonly history: OwnHistory = new OwnHistory(this);

  constructor(
    readonly world: BusWorld,
    public settings: BusSettings,
  ) {
    this.table = new NodeTable(settings.tls);
    this.manual = new ManualFailover(world);
    this.myself = this.newNode(this.randomId(), Flag.myself | Flag.primary);
  }

  get isServing(): boolean {
    return this.safeToVote && this.reachesMajority && !this.recovering;
  }

  get now(): number {
    return this.world.now();
  }

  get pingInterval(): number {
    return this.settings.pingInterval || this.settings.nodeTimeout / 2;
  }

  get quorum(): number {
    return Math.floor(this.size / 2) + 1;
  }

  randomId(): string {
    return randomId(this.world);
  }

  /** Creates a node in a new shard. Does not add it to the table. */
  newNode(id: string, flags: number): ClusterNode {
    return new ClusterNode(id, this.randomId(), flags, this.now);
  }

  /** The primary of our shard: this node, or the one it replicates. */
  get myPrimary(): ClusterNode | null {
    return this.myself.isPrimary ? this.myself : this.myself.primary;
  }

  /**
   * Our write lease has expired, so a replica may have replaced us. If we took a new epoch, we might take the
   * shard back from that replica.
   */
  get mayBeReplaced(): boolean {
    return this.now > this.leaseUntil;
  }

  /**
   * Whether a majority has answered since our last stall or partition. If not, a node that looks failed to us
   * may be healthy.
   */
  get isInTouch(): boolean {
    return this.reachesMajority && !this.mayBeReplaced;
  }

  /** Our replicas, and the nodes of our shard that have yet to become our replicas after our promotion. */
  get successors(): ClusterNode[] {
    const { myself, table } = this;
    const nodes = new Set([...myself.replicas, ...(table.shards.get(myself.shardId) ?? [])]);
    return [...nodes].filter((node) => node !== myself && !node.votes);
  }

  /** Our current replication offset, or the one that another node last reported. */
  offsetOf(node: ClusterNode): number {
    return node === this.myself ? this.world.offset() : node.offset;
  }

  /**
   * The offset of an AOF that has none of its own, for nodes.conf. No offset is written during a recovery, so the AOF lacks one
   * if it is created or rewritten before the recovery ends. The next start must still compare the same offset.
   */
  get recoveryOffset(): number | null {
    return this.recovering && this.world.writesAof() ? this.loadedOffset : this.savedRecoveryOffset;
  }

  /** While recovering: whether the replica has all the loaded data, and more. */
  hasNewerData(replica: ClusterNode): boolean {
    if (this.hasLoadedHistory && this.history.isUnsynced(replica)) return false;
    // An AOF lacks at most its last seconds, whereas a replica's RDB file may have any age.
    return replica.offset > this.loadedOffset && !(this.hasLoadedAof && replica.isOffsetFromFile);
  }

  /** A replica that has failed, or has no data yet, is of no use to a client. */
  isAvailable(replica: ClusterNode): boolean {
    return !replica.failed && this.offsetOf(replica) !== 0;
  }

  isConnected(node: ClusterNode): boolean {
    // An attempt to connect does not count, or a dead node would seem reachable at each retry.
    return node.link?.up === true;
  }

  wallOffset(): number {
    return this.world.wallOffset();
  }

  buffered(link: Link): number {
    return this.world.buffered(link);
  }

  // ------------------------------------------------------------------ the log

  logs(level: Level): boolean {
    return LEVELS[level] >= LEVELS[this.world.verbosity];
  }

  log(level: Level, text: string): void {
    if (this.logs(level)) this.world.log(level, text);
  }

  notice(text: string): void {
    this.log('notice', text);
  }

  warn(text: string): void {
    this.log('warning', text);
  }

  /** For a condition that recurs with every message. Each text is remembered, so their number must be bounded. */
  warnOnce(text: string): void {
    if (this.#warned.has(text)) return;
    this.#warned.add(text);
    this.warn(text);
  }

  /** The node's human-readable name, or else its address. */
  displayName(node: ClusterNode): string {
    if (node.announced.nodename !== '') return node.announced.nodename;
    const port = this.table.port(node);
    return node.ip.includes(':') ? `[${node.ip}]:${port}` : `${node.ip}:${port}`;
  }

  /** The form that most log lines use for a node. */
  name(node: ClusterNode): string {
    return `${node.id} (${this.displayName(node)})`;
  }

  linkName(link: Link): string {
    return link.node === null ? '<unknown> (<unknown>)' : this.name(link.node);
  }

  // ------------------------------------------------------------------ pending work

  /** Reports a change of the table. Changes within our shard need no report (shard-changes.ts). */
  changed(change: Change): void {
    for (const work of WORK[change]) this.pendingWork[work] = true;
  }

  setOwner(slot: number, node: ClusterNode | null): void {
    this.setOwners(slot, slot, node);
  }

  /** The range is inclusive. */
  setOwners(first: number, last: number, node: ClusterNode | null): void {
    const { table } = this;
    const former = table.endOfRun(first, last) === last ? table.owner(first) : null;
    const hadSlots = servesSlots(node);
    table.setOwners(first, last, node);
    this.slots.ownerChanged(first, last);
    this.changed(hadSlots && servesSlots(former) ? 'move' : 'owner');
  }

  /** Lists slots as a node's although it has not claimed them. */
  setOwnersUnclaimed(first: number, last: number, node: ClusterNode): void {
    this.setOwners(first, last, node);
    this.table.unclaim(first, last);
  }

  /** Takes a new config epoch without consensus. Returns false if ours is already the greatest. */
  bumpEpoch(): boolean {
    const { myself } = this;
    const newestEpoch = this.table.maxEpoch(this.currentEpoch);
    // A tie with a node that is down would never be resolved.
    const isTied = this.table.nodes.some(
      (node) => node !== myself && node.isPrimary && node.configEpoch === newestEpoch,
    );
    if (myself.configEpoch !== 0 && myself.configEpoch === newestEpoch && !isTied) return false;
    this.currentEpoch = newestEpoch + 1;
    myself.configEpoch = this.currentEpoch;
    this.notice(`New configEpoch set to ${myself.configEpoch}`);
    return true;
  }
}

function servesSlots(node: ClusterNode | null): boolean {
  return node !== null && node.slots.count > 0 && !node.failed;
}

export function noPendingWork(): PendingWork {
  return {
    save: false,
    fsync: false,
    saveLater: false,
    state: false,
    failover: false,
    manualFailover: false,
    broadcast: false,
    broadcastLater: false,
    slots: false,
  };
}

export function sameShard(a: ClusterNode, b: ClusterNode): boolean {
  return a.shardId === b.shardId;
}
