/** Failure detection: by this node alone (PFAIL), and by agreement of a majority of primaries (FAIL). */

import { Flag, MessageType } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Sender } from '../sender.js';
import { FailAnnouncer } from './fail-announcer.js';
import type { Links } from './links.js';
import type { Rediscovery } from './rediscovery.js';

/** How long a failure report is valid, in node timeouts. */
const REPORT_VALID = 2;
export const FAIL_UNDONE_AFTER = 2;
const ADDRESS_CURRENT_FOR = 2;
/** The random ping goes to the node with the least freshness() among this many samples. */
const RANDOM_PING_SAMPLES = 16;
const PONG_WEIGHT = 4;
/** After a new suspicion, #notifyPrimaries() covers at least this many nodes per tick until it has visited all. */
const NOTIFIED_PER_TICK = 10;

/** How long a ping waits behind a published message before #pingInbound() repeats it, in node timeouts. */
const REPEAT_AFTER = 1 / 8;

const PING_FACTOR_STEPS = 1024;
const PING_SPREAD_DIVISOR = 800;
export const TICK_MS = 100;

export class Failures {
  /** The table position that #notifyPrimaries() has reached. */
  #told = 0;
  /** The number of nodes that it has yet to visit since the last new suspicion. */
  #untold = 0;
  readonly #announcer: FailAnnouncer;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    private readonly links: Links,
    private readonly rediscovery: Rediscovery,
  ) {
    this.#announcer = new FailAnnouncer(context, sender);
  }

  // ------------------------------------------------------------------ periodic work

  /** Called every second. */
  pingOneAtRandom(): void {
    const { context } = this;
    if (context.debug.noRandomPing) return;
    const { nodes } = context.table;
    let oldest: ClusterNode | null = null;
    for (let i = 0; i < RANDOM_PING_SAMPLES; i++) {
      const node = nodes[context.world.random(nodes.length)]!;
      if (node.link === null || node.pingSent !== 0 || node.is(Flag.myself | Flag.handshake)) continue;
      if (oldest === null || freshness(node) < freshness(oldest)) oldest = node;
    }
    if (oldest === null) return;
    if (context.logs('debug')) context.log('debug', `Pinging node ${context.name(oldest)}`);
    this.sender.ping(oldest.link!, MessageType.ping);
  }

  /** Every tick: connects to nodes, pings silent ones, and flags unreachable ones. */
  checkNodes(): void {
    const { context } = this;
    const { table, now, manual } = context;
    const { nodes } = table;
    if (manual.replica !== null) table.wake(manual.replica);
    this.links.beginTick();
    // Iterate backwards: a deleted node's position is filled with a node that was already visited.
    for (let at = table.lastAwake(nodes.length, now); at >= 0; at = table.lastAwake(at, now)) {
      const node = nodes[at]!;
      this.links.maintain(node, now);
      this.rediscovery.watch(node, now);
      if (!node.is(Flag.myself | Flag.noaddr | Flag.handshake)) this.#watch(node, now);
      else if (node.is(Flag.noaddr)) this.#awaitAddress(node, now);
      if (this.#canSkip(node)) table.rest(node, this.#pingDue(node));
    }
    if (table.pfail.size > 0 && context.myself.votes) this.#notifyPrimaries();
    this.#announcer.sendDue();
  }

  /** The time up to which checkNodes() has nothing to do, unless something else happens; at most `limit`. */
  idleUntil(limit: number): number {
    const { table, myself, settings, pingInterval, world } = this.context;
    const { nodes } = table;
    if (table.pfail.size > 0 || !this.#announcer.isIdle) return 0;
    // A routine pong does not wake the timer, so the earliest ping that could follow it counts already.
    const afterPing = Math.min(settings.nodeTimeout / 2, pingInterval * (1 - this.#pingSpread));
    let until = limit;
    for (let at = table.lastAwake(nodes.length, until); at >= 0; at = table.lastAwake(at, until)) {
      const node = nodes[at]!;
      if (node === myself) continue;
      if (this.#linksNeedMaintenance(node)) return 0;
      if (node.pingSent !== 0 && world.backlog(node.link!) !== null) return 0;
      const due = node.pingSent === 0 ? this.#pingDue(node) : node.pingSent + afterPing;
      until = Math.min(until, due);
    }
    return until;
  }

  /**
   * FAIL needs reports from a majority within two node timeouts, but among thousands of nodes a given pair exchanges a message
   * only every few minutes. So a node that suspects another pings all primaries, and again in each ping interval.
   */
  #notifyPrimaries(): void {
    const { nodes } = this.context.table;
    const urgent = Math.min(this.#untold, NOTIFIED_PER_TICK);
    const count = Math.max(urgent, Math.ceil((nodes.length * TICK_MS) / this.context.pingInterval));
    this.#untold = Math.max(0, this.#untold - count);
    for (let left = count; left > 0; left--) {
      this.#told = (this.#told + 1) % nodes.length;
      const node = nodes[this.#told]!;
      if (node.link === null || node.pingSent !== 0 || !node.votes || node.is(Flag.myself | Flag.fail))
        continue;
      this.sender.ping(node.link, MessageType.ping);
    }
  }

  /**
   * Whether the node can be skipped until its next ping: both links are up and no pong is outstanding. Any
   * change to the node ends the skipping (NodeTable.wake).
   */
  #canSkip(node: ClusterNode): boolean {
    return node.pingSent === 0 && !this.#linksNeedMaintenance(node);
  }

  #linksNeedMaintenance(node: ClusterNode): boolean {
    if (!node.link?.up || node.inbound === null) return true;
    return node.is(Flag.handshake) || this.context.settings.sendBufferLimit !== 0;
  }

  #pingDue(node: ClusterNode): number {
    return node.pongReceived + this.context.pingInterval * node.pingFactor;
  }

  /**
   * A random fraction of the ping interval. Gossip gives all nodes the same last pong time for a node, so with equal intervals
   * thousands would ping it at once. With jitter, a few ping it and the rest learn the result by gossip. Small clusters use
   * little jitter, which avoids early pings.
   */
  drawPingFactor(): number {
    return 1 - (this.#pingSpread * this.context.world.random(PING_FACTOR_STEPS)) / PING_FACTOR_STEPS;
  }

  get #pingSpread(): number {
    return Math.min(0.5, this.context.table.count / PING_SPREAD_DIVISOR);
  }

  #watch(node: ClusterNode, now: number): void {
    const { myself, settings, manual } = this.context;
    const { nodeTimeout } = settings;
    if (node.link !== null && !node.link.up) this.links.closeTimedOutHandshake(node.link);
    else if (node.pingSent !== 0) this.#closeSilentLink(node, now, nodeTimeout);
    if (node.link !== null) {
      const due = node.pingSent === 0 && now > this.#pingDue(node);
      // A replica in a manual failover waits for the offset at which we paused.
      if (due || (manual.active && myself.isPrimary && manual.replica === node)) {
        this.sender.ping(node.link, MessageType.ping);
        return;
      }
    }
    if (node.pingSent === 0) return;
    this.#pingInbound(node, now, nodeTimeout);
    this.#suspect(node, now, nodeTimeout);
  }

  /**
   * A ping cannot overtake a published message that has begun to leave, and a large one may take longer than the node timeout
   * and the write lease. So the ping is repeated on the link that the node has opened. A PONG there may be unsolicited, so it
   * counts only for the time at which the node last took some of the message.
   */
  #pingInbound(
    { link, inbound, pingSent, pongReceived }: ClusterNode,
    now: number,
    nodeTimeout: number,
  ): void {
    if (link === null || inbound === null || inbound.reachedAt !== undefined) return;
    const reachedAt = Math.floor(now - (this.context.world.backlog(link)?.sinceDrain ?? Infinity));
    if (reachedAt - Math.max(pingSent, pongReceived) < nodeTimeout * REPEAT_AFTER) return;
    inbound.reachedAt = reachedAt;
    this.sender.ping(inbound, MessageType.ping);
  }

  /**
   * Closes a link whose ping is unanswered, because the node may be healthy and only the connection broken. The write lease needs
   * a pong on this link, so data on the node's own link does not keep it for ever. A node that may only be busy gets longer with
   * TLS, since a new handshake also delays its answers to other nodes, and while published messages would be lost.
   */
  #closeSilentLink(node: ClusterNode, now: number, nodeTimeout: number): void {
    const { settings, world } = this.context;
    const { link } = node;
    const waited = now - node.pingSent;
    if (link === null || waited <= nodeTimeout / 2 || now - link.createdAt <= nodeTimeout) return;
    const backlog = world.backlog(link);
    const silence = Math.min(waited, now - node.dataReceived);
    const patience = settings.tls || backlog !== null ? nodeTimeout : nodeTimeout / 2;
    const isStuck = Math.min(waited, backlog?.sinceDrain ?? Infinity) > nodeTimeout;
    if (silence > patience || isStuck || world.isPathBroken(link)) this.links.close(link);
  }

  /**
   * Marks a silent node as PFAIL. Any received data shows that the node is up, because a busy link delays
   * pongs.
   */
  #suspect(node: ClusterNode, now: number, nodeTimeout: number): void {
    const { context } = this;
    const delay = Math.min(now - node.pingSent, now - node.dataReceived);
    if (delay <= nodeTimeout || node.is(Flag.pfail | Flag.fail)) return;
    context.table.markPfail(node);
    this.#untold = context.table.count;
    context.pendingWork.state = true;
    if (context.myself.votes) this.failIfAgreed(node);
    else context.notice(`NODE ${context.name(node)} possibly failing.`);
  }

  // ------------------------------------------------------------------ FAIL

  /** Marks a node that we suspect as FAIL, and broadcasts that, once a quorum of primaries agrees. */
  failIfAgreed(node: ClusterNode): void {
    const { context } = this;
    if (!node.is(Flag.pfail) || node.failed) return;
    const agreed = this.reports(node) + (context.myself.votes ? 1 : 0);
    if (agreed < context.quorum) return;
    context.notice(`Marking node ${context.name(node)} as failing (quorum reached).`);
    this.#declareFailed(node);
  }

  /**
   * Another node has answered at this node's address. Nodes without an address are left out of gossip, so we
   * must decide alone. If the node was reachable until just now, it has failed. Otherwise it may have moved
   * while we were down or unreachable, and gets one node timeout to contact us.
   */
  addressLost(node: ClusterNode): void {
    const { now, settings } = this.context;
    if (node.failed) return;
    const recentlyActive = now - node.dataReceived <= settings.nodeTimeout * ADDRESS_CURRENT_FOR;
    if (recentlyActive && node.inbound === null) this.#declareFailed(node);
    else node.pingSent = now;
  }

  #awaitAddress(node: ClusterNode, now: number): void {
    const { context } = this;
    if (node.failed || node.pingSent === 0) return;
    if (now - Math.max(node.pingSent, node.dataReceived) <= context.settings.nodeTimeout) return;
    context.notice(`Marking node ${node.id} as failing (no address).`);
    this.#declareFailed(node);
  }

  #declareFailed(node: ClusterNode): void {
    this.#fail(node);
    this.#announcer.announce(node);
  }

  /** Handles a FAIL message. */
  announced(node: ClusterNode, by: ClusterNode): void {
    const { context } = this;
    this.#announcer.announcedByOther(node);
    if (node.is(Flag.fail | Flag.myself)) return;
    context.notice(`FAIL message received from ${context.name(by)} about ${context.name(node)}`);
    this.#fail(node);
  }

  #fail(node: ClusterNode): void {
    const { context } = this;
    const { myself } = context;
    node.flags |= Flag.fail;
    node.failTime = context.now;
    context.table.clearPfail(node);
    if (myself.isReplica && myself.primary === node) {
      // The flag tells the sibling replicas that our offset is final.
      myself.flags |= Flag.myPrimaryFail;
      context.pendingWork.failover = true;
    }
    context.changed('status');
  }

  /** A node that has failed answers again. */
  clearFailureIfNeeded(node: ClusterNode): void {
    const { context } = this;
    const { myself, settings } = context;
    if (!node.votes) {
      const what = node.isReplica ? 'replica' : 'primary without slots';
      context.notice(`Clear FAIL state for node ${context.name(node)}: ${what} is reachable again.`);
    } else if (context.now - node.failTime > settings.nodeTimeout * FAIL_UNDONE_AFTER) {
      context.notice(
        `Clear FAIL state for node ${context.name(node)}: is reachable again and nobody is serving its slots after ` +
          'some time.',
      );
    } else {
      return;
    }
    node.flags &= ~Flag.fail;
    if (myself.primary === node) myself.flags &= ~Flag.myPrimaryFail;
    context.changed('status');
  }

  /** The number of other primaries that report the node as unreachable. */
  reports(node: ClusterNode): number {
    const { context } = this;
    return context.table.countReports(node, context.now - context.settings.nodeTimeout * REPORT_VALID);
  }
}

/**
 * Orders the candidates for the random ping. Renewing an old pong saves other nodes their pings. A long silence counts too,
 * because gossip carries no slots, offsets or names.
 */
function freshness(node: ClusterNode): number {
  return PONG_WEIGHT * node.pongReceived + node.dataReceived;
}
