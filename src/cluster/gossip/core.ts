/**
 * The cluster bus state machine of one node. It reacts to time, connection events, messages and commands (commands.ts), and has
 * no sockets, files or clocks of its own (world.ts).
 *
 * The host calls `tick` every 100 ms, reports links and messages, and calls `settle` after each batch of such events (a turn).
 * `settle` runs the accumulated work once: it evaluates the cluster state, advances elections, saves nodes.conf, and broadcasts
 * changes. What to sync and to broadcast is derived from what has changed (shard-changes.ts).
 */
import { acceptable } from '../../base/announced.js';
import type { Slots } from '../../base/slots.js';
import type { BusStats } from '../../bus/wire/stats.js';
import { Flag } from '../../bus/wire/wire.js';
import { type Durability, whenIncomplete } from '../../node/durability.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { ClusterNode, Link } from '../view/node.js';
import type { NodeTable } from '../view/node-table.js';
import { restoreTable, type SavedCluster, savedLine } from '../view/nodes-conf.js';
import { NodesConfWriter } from '../view/nodes-conf-writer.js';
import { Views } from '../view/views.js';
import { Commands } from './commands.js';
import { BusContext, type BusDebug } from './context.js';
import { Failover } from './failover/failover.js';
import { ManualSteps } from './failover/manual.js';
import { Recovery } from './failover/recovery.js';
import { ReplicaMigration } from './failover/replica-migration.js';
import { Roles } from './failover/roles.js';
import { Votes } from './failover/votes.js';
import { WriteLease } from './failover/write-lease.js';
import { verify } from './invariants.js';
import { Failures, TICK_MS } from './membership/failures.js';
import { GossipReader } from './membership/gossip.js';
import { Links } from './membership/links.js';
import { Rediscovery } from './membership/rediscovery.js';
import { Receiver } from './receiver.js';
import { Sender } from './sender.js';
import { ShardChanges } from './shard-changes.js';
import { CededImports } from './slots/ceded-imports.js';
import { Claims } from './slots/claims.js';
import { DoubtfulSlots } from './slots/doubtful.js';
import { Handover } from './slots/handover.js';
import { ClusterState } from './state.js';
import { type ExtraVars, varsLine } from './vars-line.js';
import type { BusSettings, BusWorld } from './world.js';

const TICKS_PER_SECOND = 10;
/**
 * A cluster with more nodes than this saves nodes.conf at most once a second, apart from saves with fsync.
 * While a cluster forms, most messages change the file.
 */
const MAX_NODES_SAVED_AT_ONCE = 32;
/** The same limit for what messages say about other shards, which their senders repeat. */
const MAX_NODES_SAVED_PER_MESSAGE = 8;
/** See PendingWork.broadcastLater. */
const BROADCAST_INTERVAL_MS = 1000;
const SUPPORTED_FLAGS = Flag.extensions | Flag.lightPublish | Flag.lightModule;

export class ClusterBus {
  readonly commands: Commands;
  readonly views: Views;
  readonly handover: Handover;
  readonly #context: BusContext;
  readonly #sender: Sender;
  readonly #links: Links;
  readonly #rediscovery: Rediscovery;
  readonly #roles: Roles;
  readonly #failures: Failures;
  readonly #failover: Failover;
  readonly #manual: ManualSteps;
  readonly #replicaMigration: ReplicaMigration;
  readonly #doubtful: DoubtfulSlots;
  readonly #ceded: CededImports;
  readonly #recovery: Recovery;
  readonly #claims: Claims;
  readonly #receiver: Receiver;
  readonly #state: ClusterState;
  readonly #lease: WriteLease;
  readonly #shardChanges: ShardChanges;
  readonly #nodesConf: NodesConfWriter;
  #ticks = 0;
  #tickedAt = 0;
  #savedAtTick = 0;
  #broadcastAt = 0;
  #wasRoutine = false;

  /** `saved` is null for a new node, which gets a random ID. nodes.conf is written at the first settle(). */
  constructor(world: BusWorld, settings: BusSettings, saved: SavedCluster | null) {
    const context = new BusContext(world, settings);
    this.#context = context;
    if (saved === null) {
      context.table.add(context.myself);
      context.table.joinShard(context.myself, context.myself.shardId);
      context.notice(`No cluster configuration found, I'm ${context.myself.id}`);
    } else {
      context.myself = restoreTable(context.table, saved, context);
      context.currentEpoch = saved.currentEpoch;
      context.lastVoteEpoch = saved.lastVoteEpoch;
      if (saved.history !== undefined) context.history.restore(saved.history);
      context.savedRecoveryOffset = saved.recoveryOffset ?? null;
    }
    this.#nodesConf = new NodesConfWriter(context);
    context.myself.wantsController = settings.wantsController ?? false;
    this.#shardChanges = new ShardChanges(context);
    this.#sender = new Sender(context);
    this.#roles = new Roles(context);
    this.#links = new Links(context, this.#sender, this.#roles);
    this.#rediscovery = new Rediscovery(context, this.#links);
    this.#failures = new Failures(context, this.#sender, this.#links, this.#rediscovery);
    this.#failover = new Failover(context, this.#sender, this.#roles);
    this.#manual = new ManualSteps(context, this.#sender);
    this.#replicaMigration = new ReplicaMigration(context, this.#roles);
    this.#doubtful = new DoubtfulSlots(context, this.#sender);
    this.#ceded = new CededImports(context, this.#sender);
    this.#recovery = new Recovery(context, this.#sender);
    this.handover = new Handover(context, this.#sender, this.#shardChanges);
    this.#claims = new Claims(context, this.#roles);
    this.#receiver = new Receiver(context, {
      sender: this.#sender,
      links: this.#links,
      roles: this.#roles,
      failures: this.#failures,
      gossip: new GossipReader(context, this.#links, this.#failures, this.#roles),
      claims: this.#claims,
      rediscovery: this.#rediscovery,
      failover: this.#failover,
      manual: this.#manual,
      votes: new Votes(context, this.#sender),
    });
    this.#state = new ClusterState(context);
    this.#lease = new WriteLease(context, this.#sender, saved !== null);
    this.commands = new Commands(context, {
      sender: this.#sender,
      links: this.#links,
      roles: this.#roles,
      failures: this.#failures,
      manual: this.#manual,
    });
    this.views = new Views(context, this.#sender.stats);
    this.configured(settings);
    context.changed('topology');
    context.pendingWork.fsync = true;
  }

  // ------------------------------------------------------------------ state

  get view(): ClusterView {
    return this.#context;
  }

  get myself(): ClusterNode {
    return this.#context.myself;
  }

  get table(): NodeTable {
    return this.#context.table;
  }

  /** Whether this node considers the cluster up. */
  get up(): boolean {
    return this.#context.up;
  }

  /** Our replicas may have newer data, so they must not sync from us (recovery.ts). */
  get recovering(): boolean {
    return this.#context.recovering;
  }

  get currentEpoch(): number {
    return this.#context.currentEpoch;
  }

  get stats(): BusStats {
    return this.#sender.stats;
  }

  /** Modified by DEBUG. */
  get debug(): BusDebug {
    return this.#context.debug;
  }

  /** A manual failover is under way on either side, or the bus is frozen. An import must not take its slots. */
  get handingOver(): boolean {
    return this.#context.manual.pending || this.frozen;
  }

  /**
   * Whether no change is under way in our view, so that the controller could start from it. An election needs
   * a failed primary or a manual failover, so it needs no test of its own.
   */
  get isSteady(): boolean {
    const { table, manual, recovering, slots } = this.#context;
    if (recovering || manual.pending || table.unclaimed.count > 0 || slots.hasHandovers) return false;
    return table.nodes.every(isSteadyNode);
  }

  /**
   * Set while the cluster changes to the controller. This node then starts no election or replica migration,
   * takes no new epoch, and refuses the commands that change slots, roles or membership, except FORGET, RESET
   * and FAILOVER TAKEOVER. It still pings, votes, and applies the claims of other nodes.
   */
  get frozen(): boolean {
    return this.#context.frozen;
  }

  set frozen(frozen: boolean) {
    this.#context.frozen = frozen;
  }

  get successors(): ClusterNode[] {
    return this.#context.successors;
  }

  get isInTouch(): boolean {
    return this.#context.isInTouch;
  }

  // ------------------------------------------------------------------ time

  /**
   * The number of ticks after the last one that would do nothing. Any other call on the bus may lower it. It must take
   * all work of tick() into account.
   */
  get idleTicks(): number {
    const { up, pendingWork, manual, myself, world, now } = this.#context;
    if (pendingWork.saveLater || pendingWork.broadcastLater) return 0;
    if (!up || manual.pending || !this.#doubtful.isIdle) return 0;
    if (!this.#rediscovery.isIdle || this.#sender.hasNewcomers || this.#lease.isDue(now + 1000)) return 0;
    if (myself.isReplica && (myself.primary?.failed || !world.replicates())) return 0;
    const until = this.#failures.idleUntil(now + 1000);
    if (until <= now) return 0;
    const beforeNextSecond = TICKS_PER_SECOND - 1 - (this.#ticks % TICKS_PER_SECOND);
    return Math.min(beforeNextSecond, Math.floor((until - this.#tickedAt) / TICK_MS));
  }

  /**
   * Called every 100 ms. The caller may skip up to `idleTicks` calls, and passes their number as `skipped`.
   */
  tick(skipped = 0): void {
    this.#ticks += skipped;
    const context = this.#context;
    const { myself, world } = context;
    this.#tickedAt = context.now;
    const everySecond = ++this.#ticks % TICKS_PER_SECOND === 0;
    if (context.pendingWork.saveLater && this.#isSaveDue(MAX_NODES_SAVED_PER_MESSAGE))
      context.pendingWork.save = true;
    if (everySecond) this.#failures.pingOneAtRandom();
    this.#failures.checkNodes();
    this.#sender.announceNewcomers();
    this.#rediscovery.tick();
    const primary = myself.primary;
    if (myself.isReplica && primary !== null && !primary.is(Flag.noaddr) && !world.replicates()) {
      this.#roles.replicate(primary, 'resume');
    }
    this.#failover.tick();
    this.#manual.checkTimeout();
    if (myself.isReplica) {
      this.#manual.checkPrimaryExit();
      this.#manual.proceed();
      this.#failover.proceed();
      if (everySecond) this.#replicaMigration.migrate();
    }
    this.#doubtful.tick();
    this.#recovery.tick();
    if (everySecond) context.history.refresh();
    if (everySecond || this.#lease.isDue(context.now)) this.#lease.renew();
    if (!context.up) context.pendingWork.state = true;
  }

  #isSaveDue(maxNodesUnpaced: number): boolean {
    return this.table.count <= maxNodesUnpaced || this.#ticks - this.#savedAtTick >= TICKS_PER_SECOND;
  }

  #paceSave(maxNodesUnpaced: number): void {
    const { pendingWork } = this.#context;
    if (!pendingWork.save || pendingWork.fsync || this.#isSaveDue(maxNodesUnpaced)) return;
    pendingWork.save = false;
    pendingWork.saveLater = true;
  }

  /** Ends a turn and runs the pending work. */
  settle(): void {
    const { pendingWork, world, myself } = this.#context;
    const wasUp = this.up;
    this.#ceded.proceed();
    this.#shardChanges.collect();
    let stateIsStale = pendingWork.state;
    if (pendingWork.state) this.#state.update();
    if (pendingWork.manualFailover && myself.isReplica) this.#manual.proceed();
    if (pendingWork.failover && myself.isReplica) {
      this.#failover.proceed();
      this.#shardChanges.collect();
    }
    pendingWork.manualFailover = false;
    pendingWork.failover = false;
    // Evaluate the state again after an election, so that a new primary serves at once.
    stateIsStale ||= pendingWork.state;
    if (pendingWork.state) this.#state.update();
    if (stateIsStale && (wasUp || this.up)) this.#lease.renew();
    this.#context.history.followRole();
    if (pendingWork.slots) {
      pendingWork.slots = false;
      world.slotsChanged();
    }
    this.#paceSave(MAX_NODES_SAVED_AT_ONCE);
    if (pendingWork.save) {
      const { fsync } = pendingWork;
      pendingWork.save = false;
      pendingWork.saveLater = false;
      pendingWork.fsync = false;
      this.#savedAtTick = this.#ticks;
      world.saveNodes(fsync);
    }
    if (pendingWork.broadcast || (pendingWork.broadcastLater && this.#isBroadcastDue)) {
      pendingWork.broadcast = pendingWork.broadcastLater = false;
      this.#broadcastAt = world.now();
      this.#sender.broadcastPong();
    }
  }

  /** A newer epoch ends the wait: our source may be losing its last slot to another node, or failing over. */
  get #isBroadcastDue(): boolean {
    const { currentEpoch, myself, world } = this.#context;
    return currentEpoch > myself.configEpoch || world.now() - this.#broadcastAt >= BROADCAST_INTERVAL_MS;
  }

  /** Whether work is pending for `settle`. */
  get unsettled(): boolean {
    return this.hasPendingWork || this.#shardChanges.isPending;
  }

  /** The same, apart from changes of our shard that `settle` has yet to find. */
  get hasPendingWork(): boolean {
    const { pendingWork } = this.#context;
    return (
      pendingWork.state ||
      pendingWork.failover ||
      pendingWork.manualFailover ||
      pendingWork.slots ||
      pendingWork.save ||
      pendingWork.broadcast
    );
  }

  /** Checks the invariants that hold after settle(). It visits every node, so it is meant for tests. */
  verify(): void {
    verify(this.#context);
  }

  /**
   * The current text of nodes.conf. `durability` is written as the variable of that name (node/durability.ts).
   * While recovering, it must not say that the files are complete.
   */
  nodesConf(durability: Durability | null = null): string {
    return this.nodesConfBytes(durability).toString('latin1');
  }

  /** Like nodesConf(), but with `extra` variables. The bytes are valid until the next call of either method. */
  nodesConfBytes(durability: Durability | null, extra: ExtraVars = []): Buffer {
    const { recovering, hasLoadedAof } = this.#context;
    const recorded = recovering ? whenIncomplete(hasLoadedAof ? durability : null) : durability;
    return this.#nodesConf.write(varsLine(this.#context, recorded, extra));
  }

  // ------------------------------------------------------------------ links and messages

  /** Registers an inbound connection. An address is '' if the socket does not report it. */
  accepted(peerIp: string, localIp: string, handle: unknown): Link {
    return this.#links.accepted(peerIp, localIp, handle);
  }

  /** An outbound connection has been established. */
  linkUp(link: Link): void {
    this.#links.connected(link);
  }

  /** An outbound connection attempt has failed. */
  linkFailed(link: Link, error: string): void {
    if (link.closed) return;
    const { node } = link;
    if (node !== null && this.#context.logs('verbose')) {
      const where = `Node ${node.id} at ${node.ip}:${node.busPort}`;
      this.#context.log('verbose', `Connection with ${where} failed: ${error}`);
    }
    // The attempt counts as an unanswered ping. Otherwise the node timeout would start only when the next ping is due.
    if (node?.link === link) node.pingSent ||= this.#context.now;
    this.#manual.linkLost(link);
    this.#links.lost(link);
  }

  /** A connection has ended. */
  linkDown(link: Link): void {
    this.#manual.linkLost(link);
    this.#links.lost(link);
  }

  /** The result of `BusWorld.resolve`; no addresses if it failed. */
  resolved(id: string, addresses: readonly string[]): void {
    this.#rediscovery.resolved(id, addresses);
  }

  /** Handles one complete message (framer.ts). */
  received(link: Link, bytes: Buffer): void {
    const { pendingWork, table } = this.#context;
    const wasSaving = pendingWork.save;
    // An import may be waiting for this pong (ceded-imports.ts).
    this.#wasRoutine = this.#receiver.received(link, bytes) && !wasSaving && table.importing.size === 0;
    // A change of our own shard is not delayed, because settle() finds it afterwards.
    if (!wasSaving) this.#paceSave(MAX_NODES_SAVED_PER_MESSAGE);
  }

  /** Whether the event that was just reported was a routine ping (routine.ts), whose answer may leave without `settle`. */
  takeRoutine(): boolean {
    const wasRoutine = this.#wasRoutine;
    this.#wasRoutine = false;
    return wasRoutine;
  }

  /** The fast path for pub/sub traffic, which needs no `settle`. Returns the number of leading bytes that it handled. */
  receivedPublishes(link: Link, bytes: Buffer): number {
    return this.#receiver.receivedPublishes(link, bytes);
  }

  /** Closes a link whose input has an invalid signature or length (framer.ts). */
  invalidFrame(link: Link): void {
    const from = link.peerIp === '' ? '' : ` from ${link.peerIp}`;
    this.#context.warn(`Bad message length or signature received on the Cluster bus${from}`);
    this.#links.close(link);
  }

  /** DEBUG CLUSTERLINK KILL: from a node, to it, or both. */
  killLinks(node: ClusterNode, direction: 'from' | 'to' | 'all'): void {
    if (direction !== 'from' && node.link !== null) this.#links.close(node.link);
    if (direction !== 'to' && node.inbound !== null) this.#links.close(node.inbound);
  }

  // ------------------------------------------------------------------ this node

  /** Applies changed settings to this node's entry, which pings then announce. */
  configured(settings: BusSettings): void {
    const context = this.#context;
    const { myself, table } = context;
    // If cluster-announce-ip was cleared, the address must be learned again.
    const ip = settings.ip !== '' ? settings.ip : context.settings.ip !== '' ? '' : myself.ip;
    const line = savedLine(context, myself);
    const otherReplicationPort = settings.tlsReplication !== context.settings.tlsReplication;
    context.settings = settings;
    table.setTls(settings.tls);
    table.wakeAll();
    table.setAddress(myself, ip, settings.tcpPort, settings.tlsPort, settings.busPort);
    myself.announced = acceptable(settings.announced);
    myself.wantsController = settings.wantsController ?? false;
    myself.flags &= ~Flag.nofailover;
    myself.flags |= SUPPORTED_FLAGS | (settings.replicaNoFailover ? Flag.nofailover : 0);
    // Save only on a change, because a failed save stops the server.
    if (savedLine(context, myself) !== line) context.changed('node');
    if (otherReplicationPort && myself.primary !== null && !myself.primary.is(Flag.noaddr))
      this.#roles.replicate(myself.primary, 'new-address');
    context.pendingWork.state = true;
    context.pendingWork.slots = true;
  }

  /**
   * Reconciles keys and slots after the data set has loaded. `outdatedAt`: the replication offset of the
   * loaded data if they may lack writes, otherwise null. For the others see LoadedData.
   */
  loaded(outdatedAt: number | null = null, isFromAof = false, aofOffset = 0, rdbOffset = Infinity): void {
    const context = this.#context;
    const { history } = context;
    context.loadedOffset = context.world.offset();
    context.hasLoadedAof = isFromAof;
    context.savedRecoveryOffset = null;
    history.loaded(isFromAof, rdbOffset);
    // Any other AOF may be left from an earlier history, whose offsets can be higher.
    if (outdatedAt !== null) this.#recovery.begin(Math.max(outdatedAt, history.isInAof ? aofOffset : 0));
    this.#roles.verifySlots();
  }

  /** A replica may have synchronized with us. Returns whether nodes.conf must record that. */
  replicasChanged(): boolean {
    return this.#context.history.refresh();
  }

  /** The view comes from the controller, which has just ended. It is current, so there is no need to wait as after a start. */
  continues(wasUp: boolean): void {
    const { myself } = this.#context;
    this.#context.up = wasUp;
    if (myself.primary === null) this.#context.world.becomePrimary();
    else this.#roles.replicate(myself.primary, 'resume');
  }

  // ------------------------------------------------------------------ atomic slot migration

  /**
   * Stops serving the slots until their owner is known (doubtful.ts). Called when the target was allowed to
   * take them and has not answered in time.
   */
  doubt(slots: readonly number[]): void {
    this.#doubtful.add(slots);
  }

  /** Records the epoch of an import's source, so that we take the slots with a newer one. */
  observeEpoch(epoch: number): void {
    const context = this.#context;
    context.currentEpoch = Math.max(context.currentEpoch, epoch);
  }

  /** Takes granted slots under a new epoch, and broadcasts the change. */
  take(slots: Slots): void {
    const context = this.#context;
    context.bumpEpoch();
    context.slots.serve(slots);
  }

  /** The replication log says that our primary has taken these slots with this epoch. */
  applyPrimaryClaim(slots: Slots, epoch: number): void {
    this.#claims.applyPrimaryClaim(slots, epoch);
  }

  // ------------------------------------------------------------------ pub/sub and module messages

  /** PUBLISH to all nodes, SPUBLISH to those of our shard. */
  publish(channel: string, message: string, sharded: boolean): void {
    this.#sender.publish(channel, message, sharded);
  }

  /** Sends to all nodes if `to` is null. */
  sendModule(to: ClusterNode | null, module: bigint, event: number, payload: Uint8Array): void {
    this.#sender.module(to, module, event, payload);
  }
}

function isSteadyNode(node: ClusterNode): boolean {
  if (node.is(Flag.handshake | Flag.fail | Flag.pfail | Flag.noaddr)) return false;
  // A node learns its own address only from another node.
  if (node.ip === '' && !node.is(Flag.myself)) return false;
  return node.isReplica ? node.primary?.isPrimary === true : node.isPrimary;
}
