/** Manages connections to other nodes, their addresses, handshakes, and node removal. */

import type { Header } from '../../../bus/wire/codec.js';
import { Flag, MessageType } from '../../../bus/wire/wire.js';
import type { ClusterNode, Link } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Roles } from '../failover/roles.js';
import type { Sender } from '../sender.js';

/**
 * The published backlog that cluster-link-sendbuf-limit ignores. The limit leaves out what the kernel holds, by default up to
 * this much, but published messages wait outside the kernel (bus/published-output.ts).
 */
const EXEMPT_BACKLOG_BYTES = 4 * 1024 * 1024;
/** Connection attempts per half node timeout to an unreachable node. */
const TRIES_PER_TIMEOUT = 10;
/** All unreachable nodes share this many, so that the loss of a zone does not keep the other nodes busy with attempts. */
const SHARED_TRIES = 40;
const FEWEST_TRIES = 2;
/** The time limit for establishing a TLS connection, in node timeouts. */
const SECURED_WITHIN = 4;

export class Links {
  /** Inbound links whose sender was unknown at its last message, by the sender's ID. */
  readonly #unbound = new Map<string, Link>();
  /** The number of nodes without a link in the last tick, and so far in this one. */
  #unlinked = { last: 0, current: 0 };

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    private readonly roles: Roles,
  ) {}

  // ------------------------------------------------------------------ connections

  accepted(peerIp: string, localIp: string, handle: unknown): Link {
    this.sender.stats.linksAccepted++;
    return this.#link(null, 'inbound', peerIp, localIp, handle);
  }

  #link(
    node: ClusterNode | null,
    direction: 'inbound' | 'outbound',
    peerIp: string,
    localIp: string,
    handle: unknown,
  ): Link {
    const inbound = direction === 'inbound';
    const createdAt = this.context.now;
    return {
      node,
      inbound,
      createdAt,
      up: inbound || !this.context.settings.tls,
      extensions: false,
      pings: 0,
      pongs: 0,
      peerIp,
      localIp,
      closed: false,
      handle,
    };
  }

  /** Opens an extra link to an address that the node may have. */
  probe(node: ClusterNode, ip: string, busPort: number): Link {
    const link: Link = { ...this.#link(node, 'outbound', ip, '', null), probe: true };
    this.context.world.connect(link, ip, busPort);
    return link;
  }

  /**
   * Sends the first message: MEET during a handshake that we began, otherwise PING. A known node's address may belong to
   * another cluster by now, and a MEET would merge the two.
   */
  connected(link: Link): void {
    const { node } = link;
    if (link.closed || node === null) return;
    link.up = true;
    this.sender.stats.linksConnected++;
    const meets = node.is(Flag.meet) && node.is(Flag.handshake);
    this.sender.ping(link, meets ? MessageType.meet : MessageType.ping);
    this.context.log('debug', `Connecting with Node ${node.id} at ${node.ip}:${node.busPort}`);
  }

  /** Remembers an unknown sender. Its link is bound once we learn of it, because it may not ping us again for long. */
  awaitSender(link: Link, id: string): void {
    if (link.node !== null) return;
    this.#dropUnbound(link);
    link.senderId = id;
    this.#unbound.set(id, link);
  }

  #dropUnbound(link: Link): void {
    const { senderId } = link;
    if (senderId !== undefined && this.#unbound.get(senderId) === link) this.#unbound.delete(senderId);
  }

  /** Associates an inbound link with its sender. */
  bind(link: Link, node: ClusterNode): void {
    this.#dropUnbound(link);
    // The older link is more likely to be a dead connection that we have not noticed.
    if (node.inbound !== null) this.close(node.inbound);
    node.inbound = link;
    link.node = node;
    this.context.log(
      'verbose',
      `Bound cluster node ${this.context.name(node)} to connection of client ${link.peerIp}`,
    );
  }

  /** Closes the link from our side. Nothing more is sent or received on it. */
  close(link: Link): void {
    if (link.closed) return;
    this.lost(link);
    this.context.world.close(link);
  }

  /** Detaches a link whose connection has ended. */
  lost(link: Link): void {
    if (link.closed) return;
    link.closed = true;
    this.sender.stats.publishBytesDropped += this.context.world.backlog(link)?.bytes ?? 0;
    this.#dropUnbound(link);
    const { node } = link;
    if (node === null) return;
    if (node.link === link) node.link = null;
    if (node.inbound === link) {
      node.inbound = null;
      node.inboundFreed = this.context.now;
    }
    this.context.table.wake(node);
  }

  // ------------------------------------------------------------------ nodes

  /** Starts a handshake with an address. Returns false if one is already in progress. The node has a random ID until it answers. */
  meet(ip: string, port: number, busPort: number): boolean {
    const { context } = this;
    const { table, settings } = context;
    for (const node of table.nodes) {
      if (!node.is(Flag.handshake) || node.busPort !== busPort || table.port(node) !== port) continue;
      if (node.ip.toLowerCase() === ip.toLowerCase()) return false;
    }
    const node = context.newNode(context.randomId(), Flag.handshake | Flag.meet);
    table.setAddress(node, ip, settings.tls ? 0 : port, settings.tls ? port : 0, busPort);
    table.add(node);
    return true;
  }

  delete(node: ClusterNode): void {
    const { context } = this;
    if (context.logs('debug')) context.log('debug', `Deleting node ${context.name(node)} from cluster view`);
    context.table.delete(node);
    if (node.link !== null) this.close(node.link);
    if (node.inbound !== null) this.close(node.inbound);
    context.pendingWork.slots = true;
  }

  /** The IP that the sender announces, or else the connection's peer address. */
  ipOf(link: Link, header: Header): string {
    return header.ip !== '' ? header.ip : link.peerIp;
  }

  ports(header: { port: number; otherPort: number }): { tcpPort: number; tlsPort: number } {
    return this.context.settings.tls
      ? { tcpPort: header.otherPort, tlsPort: header.port }
      : { tcpPort: header.port, tlsPort: header.otherPort };
  }

  /** Updates the sender's address if the message shows a different one. Returns true if it changed. */
  updateAddress(node: ClusterNode, link: Link, header: Header): boolean {
    // On our outbound link, we chose the address ourselves.
    if (link === node.link) return false;
    const ip = this.ipOf(link, header);
    if (ip === '') return false;
    return this.moveTo(node, ip, this.ports(header), header.busPort);
  }

  /** Returns false if the address is unchanged. */
  moveTo(
    node: ClusterNode,
    ip: string,
    ports: { tcpPort: number; tlsPort: number },
    busPort: number,
  ): boolean {
    const { context } = this;
    const { tcpPort, tlsPort } = ports;
    if (node.ip === ip && node.tcpPort === tcpPort && node.tlsPort === tlsPort && node.busPort === busPort)
      return false;
    // A change of client ports does not affect the link. After a MEET, only one of them is known at first.
    if (node.link !== null && (node.ip !== ip || node.busPort !== busPort)) this.close(node.link);
    context.table.setAddress(node, ip, tcpPort, tlsPort, busPort);
    node.flags &= ~Flag.noaddr;
    context.notice(`Address updated for node ${context.name(node)}, now ${ip}:${context.table.port(node)}`);
    if (context.myself.isReplica && context.myself.primary === node)
      this.roles.replicate(node, 'new-address');
    context.changed('topology');
    return true;
  }

  // ------------------------------------------------------------------ every tick

  beginTick(): void {
    this.#unlinked = { last: this.#unlinked.current, current: 0 };
  }

  get handshakeTimeout(): number {
    return Math.max(this.context.settings.nodeTimeout, 1000);
  }

  isPastHandshake(node: ClusterNode): boolean {
    return this.context.now - node.createdAt > this.handshakeTimeout;
  }

  /**
   * Whether a TLS handshake is in progress and may continue. The peer may be busy with many handshakes: if all nodes retried
   * after one node timeout, it would spend all its time on abandoned ones.
   */
  #isStillConnecting(link: Link | null): boolean {
    const { now, settings } = this.context;
    return link !== null && !link.up && now - link.createdAt <= settings.nodeTimeout * SECURED_WITHIN;
  }

  /** Whether the peer may not have noticed this connection yet. With TLS, that takes a busy node a while. */
  isNew(link: Link): boolean {
    const { now, settings } = this.context;
    return !link.up || (settings.tls && now - link.createdAt <= this.handshakeTimeout);
  }

  /** Closes a link whose TLS handshake has timed out. */
  closeTimedOutHandshake(link: Link): void {
    if (!this.#isStillConnecting(link)) this.close(link);
  }

  /** Closes links over the send buffer limit, drops timed-out handshakes, repeats MEET where needed, and connects. */
  maintain(node: ClusterNode, now: number): void {
    const { context } = this;
    const { settings } = context;
    if (settings.sendBufferLimit !== 0) {
      this.#limit(node.link);
      this.#limit(node.inbound);
    }
    if (node.is(Flag.myself | Flag.noaddr) || context.debug.noReconnection) return;
    if (node.is(Flag.handshake) && this.isPastHandshake(node) && !this.#isStillConnecting(node.link)) {
      context.warn(`Clusterbus handshake timeout ${node.ip}:${node.busPort}`);
      this.delete(node);
      return;
    }
    const unbound = node.inbound === null && this.#unbound.size > 0 && this.#unbound.get(node.id);
    if (unbound) this.bind(unbound, node);
    if (node.link !== null) {
      if (node.inbound === null) this.#resendMeet(node, node.link);
      return;
    }
    this.#unlinked.current++;
    const backingOff = now - node.connectAttempt < settings.nodeTimeout / 2 / this.#tries(node);
    // An inbound link shows that the node is up, so the backoff does not apply.
    if (node.inbound === null && backingOff) return;
    node.connectAttempt = now;
    node.link = this.#link(node, 'outbound', node.ip, '', null);
    context.world.connect(node.link, node.ip, node.busPort);
  }

  /** Failure detection counts from the first ping, which needs an attempt. */
  #tries(node: ClusterNode): number {
    if (node.pingSent === 0) return TRIES_PER_TIMEOUT;
    return Math.max(FEWEST_TRIES, Math.min(TRIES_PER_TIMEOUT, SHARED_TRIES / this.#unlinked.last));
  }

  #limit(link: Link | null): void {
    const { context } = this;
    const { sendBufferLimit } = context.settings;
    if (link === null) return;
    const used = context.world.buffered(link);
    const exempt = context.world.backlog(link) === null ? 0 : EXEMPT_BACKLOG_BYTES;
    if (used - exempt <= sendBufferLimit) return;
    const direction = link.inbound ? 'from' : 'to';
    context.warn(
      `Freeing cluster link(${direction} node ${context.linkName(link)}, used memory: ${used}) due to exceeding send ` +
        'buffer memory limit.',
    );
    this.close(link);
    this.sender.stats.linksOverLimit++;
  }

  /** A node that accepts our connection but opens none to us probably does not know us, so send it a MEET. */
  #resendMeet(node: ClusterNode, link: Link): void {
    const { context } = this;
    if (node.is(Flag.handshake | Flag.meet | Flag.pfail | Flag.fail) || !node.is(Flag.multiMeet)) return;
    // Only a PONG shows that the link leads to this node.
    if (link.pongs === 0) return;
    const since = context.now - this.handshakeTimeout;
    if (node.inboundFreed >= since || node.meetSent >= since) return;
    node.flags |= Flag.meet;
    context.notice(
      `Sending MEET packet to node ${context.name(node)} because there is no inbound link for it`,
    );
    this.sender.ping(link, MessageType.meet);
  }
}
