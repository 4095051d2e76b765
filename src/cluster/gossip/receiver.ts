/** Dispatches received messages by type and sender. */

import { isLoopback } from '../../base/announced.js';
import { isNodeId } from '../../base/node-id.js';
import { countOf } from '../../base/slots.js';
import { decode, type Header, type Message, scanLightPublishes } from '../../bus/wire/codec.js';
import { decodeExtensions } from '../../bus/wire/extensions.js';
import {
  BITMAP_BYTES,
  Field,
  Flag,
  FULL_HEADER,
  KVASIR_MODULE,
  KvasirEvent,
  MessageFlag,
  MessageType,
  messageName,
} from '../../bus/wire/wire.js';
import { WordBuffer } from '../view/gossip-records.js';
import type { ClusterNode, Link } from '../view/node.js';
import { bitmapHas } from '../view/slot-set.js';
import { type BusContext, sameShard } from './context.js';
import type { Failover } from './failover/failover.js';
import type { ManualSteps } from './failover/manual.js';
import type { Roles } from './failover/roles.js';
import type { Votes } from './failover/votes.js';
import type { Failures } from './membership/failures.js';
import type { GossipReader } from './membership/gossip.js';
import type { Links } from './membership/links.js';
import type { Rediscovery } from './membership/rediscovery.js';
import { COPIED_FLAGS, RoutinePings } from './routine.js';
import type { Sender } from './sender.js';
import type { Claims } from './slots/claims.js';

export interface ReceiverParts {
  readonly sender: Sender;
  readonly links: Links;
  readonly roles: Roles;
  readonly failures: Failures;
  readonly gossip: GossipReader;
  readonly claims: Claims;
  readonly failover: Failover;
  readonly manual: ManualSteps;
  readonly votes: Votes;
  readonly rediscovery: Rediscovery;
}

export class Receiver {
  /**
   * Whether another node has connected to our address since the start. Until then our address comes from
   * nodes.conf.
   */
  #addressConfirmed = false;
  readonly #routine: RoutinePings;
  /** See #align(). */
  #aligned = new WordBuffer(2 * FULL_HEADER);

  constructor(
    private readonly context: BusContext,
    private readonly parts: ReceiverParts,
  ) {
    this.#routine = new RoutinePings(context);
  }

  /** Handles one complete message. Returns true if it has changed only times and its sender's offset. */
  received(link: Link, bytes: Buffer): boolean {
    if (link.closed) return false;
    const type = (bytes[Field.type]! << 8) | bytes[Field.type + 1]!;
    if (bytes.length >= FULL_HEADER && this.#routine.isPossible(link, type)) {
      const message = this.#align(bytes);
      if (this.#routine.matches(link, message, bytes.length))
        return this.#routinePing(link, type, message, bytes.length);
    }
    this.#decode(link, bytes);
    return false;
  }

  /** Copies a ping, which may start at any address, to where its words can be read. */
  #align(bytes: Buffer): WordBuffer {
    this.#aligned = this.#aligned.atLeast(bytes.length);
    this.#aligned.bytes.set(bytes);
    return this.#aligned;
  }

  /** What remains of #full() for a message that RoutinePings has recognized. */
  #routinePing(link: Link, type: number, message: WordBuffer, length: number): boolean {
    const { context, parts } = this;
    const sender = link.node!;
    const { ip } = context.myself;
    parts.sender.stats.countReceived(type, length);
    sender.dataReceived = context.now;
    sender.offset = message.numberAt(Field.offset);
    if (type === MessageType.ping) {
      this.#learnOurAddress(link, type, sender);
      parts.sender.ping(link, MessageType.pong);
    } else {
      link.pongs++;
      this.#answered(link);
    }
    return parts.gossip.gossip(message, sender) && context.myself.ip === ip;
  }

  #decode(link: Link, bytes: Buffer): void {
    const { context } = this;
    const decoded = decode(bytes);
    const type = decoded.ok ? decoded.message.type : decoded.type;
    this.parts.sender.stats.countReceived(type, bytes.length);
    if (!decoded.ok) {
      if (decoded.reason !== '') context.log(decoded.level, decoded.reason);
      return;
    }
    if (this.#dropped(link, type)) return;
    const { message } = decoded;
    if (message.header === null) this.#light(link, message);
    else this.#full(link, message, message.header);
  }

  /**
   * Delivers the light PUBLISH and PUBLISHSHARD messages at the start of `bytes` as received() would, but without
   * allocating for each. Returns their total length.
   */
  receivedPublishes(link: Link, bytes: Buffer): number {
    const { context, parts } = this;
    const { node } = link;
    if (link.closed || node === null || node.is(Flag.handshake) || context.debug.dropType !== -1) return 0;
    const taken = scanLightPublishes(bytes, (type, length, channelAt, messageAt, end) => {
      parts.sender.stats.countReceived(type, length);
      context.world.publish(bytes, channelAt, messageAt, end, type === MessageType.publishshard);
    });
    if (taken > 0) node.dataReceived = context.now;
    return taken;
  }

  /** Applies DEBUG DROP-CLUSTER-PACKET-FILTER. */
  #dropped(link: Link, type: number): boolean {
    const { context } = this;
    const { dropType, closeOnDrop } = context.debug;
    if (dropType !== -2 && dropType !== type) return false;
    context.warn(`Dropping packet of type ${messageName(type)} that matches debug drop filter`);
    if (closeOnDrop) {
      this.parts.links.close(link);
      context.warn(`Closing link for matching packet type ${messageName(type)}`);
    }
    return true;
  }

  #light(link: Link, message: Message): void {
    // Gossip may have introduced the sender since its last full message.
    if (link.node === null && link.senderId !== undefined) this.#senderOf(link, link.senderId);
    const { node } = link;
    if (node === null || node.is(Flag.handshake)) {
      this.context.notice(
        `Closing link for node ${this.context.linkName(link)} that sent a lightweight message of type ` +
          `${messageName(message.type)} as its first message on the link`,
      );
      this.parts.links.close(link);
      return;
    }
    node.dataReceived = this.context.now;
    this.#deliver(message, node);
  }

  #full(link: Link, message: Message, header: Header): void {
    const { context, parts } = this;
    if (link.probe) {
      parts.rediscovery.answered(link, header);
      return;
    }
    if (header.sender === context.myself.id && this.#handleOwnMessage(link, message)) return;
    // Check this before anything in the header is attributed to the node.
    if (!link.inbound && !link.node!.is(Flag.handshake) && link.node!.id !== header.sender) {
      this.#addressTaken(link, link.node!);
      return;
    }
    const sender = this.#senderOf(link, header.sender);
    if ((header.messageFlags & MessageFlag.extensions) !== 0) link.extensions = true;
    if (sender !== null) this.#updateSender(sender, link, header);
    if (context.logs('debug')) {
      const from = `${context.linkName(link)} from client: ${link.peerIp}`;
      context.log('debug', `${messageName(message.type)} packet received from: ${from}`);
    }
    const { body } = message;
    switch (body.kind) {
      case 'ping':
      case 'pong':
      case 'meet':
        this.#ping(link, message, header, sender);
        return;
      case 'fail':
        this.#fail(sender, header, body.about);
        return;
      case 'publish':
      case 'publishshard':
      case 'module':
        if (sender !== null) this.#deliver(message, sender);
        return;
      case 'auth-req':
        if (sender === null) return;
        parts.votes.handleVoteRequest(sender, header);
        parts.failover.rivalAsked(sender, header.currentEpoch);
        return;
      case 'auth-ack':
        if (sender !== null) parts.failover.voted(sender, header.currentEpoch);
        return;
      case 'mfstart':
        if (sender !== null) parts.manual.requested(sender, link);
        return;
      case 'update':
        if (sender !== null) this.#update(sender, body.about, body.configEpoch, body.slots);
        return;
      case 'unknown':
        context.warnOnce(`Received unknown packet type: ${message.type}`);
    }
  }

  /**
   * Handles a message from this node itself, after a MEET to our own address. Returns false if the link was meant for another
   * node.
   */
  #handleOwnMessage(link: Link, message: Message): boolean {
    const { links, sender } = this.parts;
    if (!link.inbound) {
      if (!link.node!.is(Flag.handshake)) return false;
      links.delete(link.node!);
    } else if (message.type === MessageType.meet || message.type === MessageType.ping) {
      sender.ping(link, MessageType.pong);
    }
    return true;
  }

  /** Finds the sender by the link, or else by the ID in the message, and then binds an unbound inbound link to it. */
  #senderOf(link: Link, id: string): ClusterNode | null {
    if (link.node !== null && !link.node.is(Flag.handshake)) return link.node;
    const sender = this.context.table.find(id) ?? null;
    if (sender === null) this.parts.links.awaitSender(link, id);
    else if (link.node === null) this.parts.links.bind(link, sender);
    return sender;
  }

  #updateSender(sender: ClusterNode, link: Link, header: Header): void {
    const { context, parts } = this;
    if (link.extensions) sender.flags |= Flag.extensions;
    sender.flags = (sender.flags & ~COPIED_FLAGS) | (header.flags & COPIED_FLAGS);
    sender.dataReceived = context.now;
    if (sender.is(Flag.handshake)) return;
    sender.currentEpoch = header.currentEpoch;
    sender.wantsController = (header.messageFlags & MessageFlag.wantsController) !== 0;
    context.currentEpoch = Math.max(context.currentEpoch, header.currentEpoch);
    if (header.replicaOf === null && header.configEpoch > sender.configEpoch) {
      sender.configEpoch = header.configEpoch;
      // Our UPDATE messages must not pair the new epoch with slots that the sender has handed over.
      for (const [first, last] of sender.slots.surplus(header.slots)) context.table.unclaim(first, last);
      context.changed('claim');
      parts.failover.overtaken(sender);
    }
    sender.offset = header.offset;
    sender.isOffsetFromFile = (header.messageFlags & MessageFlag.offsetFromFile) !== 0;
    parts.manual.recordPausedOffset(sender, header);
  }

  // ------------------------------------------------------------------ PING, PONG, MEET

  #ping(link: Link, message: Message, header: Header, sender: ClusterNode | null): void {
    const { context, parts } = this;
    if (message.type === MessageType.pong) {
      link.pongs++;
    } else {
      this.#learnOurAddress(link, message.type, sender);
      if (message.type === MessageType.meet && !this.#met(link, message, header, sender)) return;
      parts.sender.ping(link, MessageType.pong);
    }
    if (sender?.is(Flag.meet)) {
      sender.flags &= ~Flag.meet;
      context.notice(`Successfully completed handshake with ${context.name(sender)}`);
    }
    if (!link.inbound && !this.#completeHandshake(link, header, sender)) return;
    if (sender !== null) {
      const nofailover = header.flags & Flag.nofailover;
      if ((sender.flags & Flag.nofailover) !== nofailover) {
        sender.flags ^= Flag.nofailover;
        context.changed('node');
      }
      if (message.type === MessageType.ping && !sender.is(Flag.handshake)) {
        parts.links.updateAddress(sender, link, header);
      }
    }
    if (message.type === MessageType.pong) this.#answered(link);
    // This answer has ended a handshake. Only the next one counts for the node's role, slots and gossip.
    if (sender === null && !link.inbound) parts.sender.introduce(link);
    if (sender === null) return;
    if (message.type === MessageType.ping) parts.manual.checkStillPaused(sender, header);
    sender.withholds = (header.messageFlags & MessageFlag.withholds) !== 0;
    const { isReplica: wasReplica, primary: former } = sender;
    if (header.replicaOf === null) {
      if (wasReplica && this.#shardIsUnclear(message, header)) return;
      if (wasReplica) parts.failover.promoted(sender, header.configEpoch);
      parts.roles.setAsPrimary(sender);
      if (former !== null) this.#checkLeftShard(sender, former, message, header);
    } else if (!this.#isReplica(sender, header, header.replicaOf)) {
      return;
    }
    // A node announces a new role on the link that it opened. This answer on ours may be older, and have undone that.
    if (sender.primary !== former && link === sender.link && sender.inbound !== null)
      parts.sender.ping(link, MessageType.ping);
    this.#slots(link, sender, header, wasReplica);
    if (context.myself.isPrimary && sender.isPrimary && header.configEpoch === context.myself.configEpoch) {
      parts.roles.resolveCollision(sender);
    }
    parts.gossip.gossip(this.#align(message.bytes), sender);
    parts.gossip.extensions(message, sender);
  }

  /** Learns this node's address from a MEET, or from a PING if the address is unknown or may have changed. */
  #learnOurAddress(link: Link, type: number, sender: ClusterNode | null): void {
    const { context } = this;
    const { myself, table, settings } = context;
    if (settings.ip !== '' || link.localIp === '') return;
    // A node on the same host may reach us at a loopback address, which other nodes cannot use.
    const mayHaveMoved =
      !this.#addressConfirmed && sender !== null && (isLoopback(myself.ip) || !isLoopback(link.localIp));
    if (type !== MessageType.meet && myself.ip !== '' && !mayHaveMoved) return;
    this.#addressConfirmed = true;
    if (link.localIp === myself.ip) return;
    table.setAddress(myself, link.localIp, myself.tcpPort, myself.tlsPort, myself.busPort);
    context.notice(`IP address for this node updated to ${myself.ip}`);
    context.changed('topology');
  }

  /** Handles a MEET. Returns false if it closed the link. */
  #met(link: Link, message: Message, header: Header, sender: ClusterNode | null): boolean {
    const { context, parts } = this;
    const { links } = parts;
    if (sender !== null) {
      // A MEET means that the sender thinks we do not know it. Reconnect, because a new connection from us
      // shows that we do.
      const { link: ours } = sender;
      if (ours !== null && ours !== link && !links.isNew(ours) && links.isPastHandshake(sender)) {
        context.notice(
          `Freeing outbound link to node ${context.name(sender)} after receiving a MEET packet from this known node`,
        );
        links.close(ours);
      }
      return true;
    }
    if (link.node === null) {
      const ip = links.ipOf(link, header);
      if (ip === '') {
        context.notice(
          'Closing cluster link due to failure to retrieve IP from the connection, possibly caused by a closed connection.',
        );
        links.close(link);
        return false;
      }
      // The node's real ID, role and flags arrive with its answer to our ping.
      const node = context.newNode(
        context.randomId(),
        Flag.handshake | (link.extensions ? Flag.extensions : 0),
      );
      const { tcpPort, tlsPort } = links.ports(header);
      context.table.setAddress(node, ip, tcpPort, tlsPort, header.busPort);
      links.bind(link, node);
      context.table.add(node);
    }
    // The nodes that it names are added only after its handshake.
    parts.gossip.gossip(this.#align(message.bytes), null);
    return true;
  }

  /** Completes a handshake on a link that we opened. False: the node was known already, and the link is closed. */
  #completeHandshake(link: Link, header: Header, sender: ClusterNode | null): boolean {
    const { context, parts } = this;
    const node = link.node!;
    if (node.is(Flag.handshake)) {
      if (sender !== null || !isNodeId(header.sender)) {
        if (sender !== null) {
          context.log(
            'verbose',
            `Handshake: we already know node ${context.name(sender)}, updating the address if needed.`,
          );
          parts.links.updateAddress(sender, link, header);
        }
        parts.links.delete(node);
        return false;
      }
      context.table.rename(node, header.sender);
      context.table.joinShard(node, node.shardId);
      if (context.logs('debug')) context.log('debug', `Handshake with node ${context.name(node)} completed.`);
      node.flags &= ~Flag.handshake;
      node.flags |= header.flags & (Flag.primary | Flag.replica);
      context.changed('node');
      return true;
    }
    return true;
  }

  /** Another node has answered at this node's address. */
  #addressTaken(link: Link, node: ClusterNode): void {
    const { context, parts } = this;
    context.notice(
      `PONG contains mismatching sender ID. About node ${context.name(node)} in shard ${node.shardId} added ` +
        `${context.now - node.createdAt} ms ago, having flags ${node.flags}`,
    );
    parts.links.close(link);
    node.flags |= Flag.noaddr;
    node.formerBusPort = node.busPort;
    context.table.setAddress(node, '', 0, 0, 0);
    parts.failures.addressLost(node);
    context.changed('topology');
  }

  /** A PONG on an inbound link is an announcement, unless we have repeated a ping there (failures.ts). */
  #answered(link: Link): void {
    const { node, reachedAt } = link;
    if (!link.inbound) {
      this.#ponged(node!);
    } else if (node !== null && reachedAt !== undefined) {
      link.reachedAt = undefined;
      node.pongReceived = Math.max(node.pongReceived, reachedAt);
      this.context.lastPong = Math.max(this.context.lastPong, reachedAt);
    }
  }

  #ponged(node: ClusterNode): void {
    node.pongReceived = this.context.now;
    this.context.lastPong = node.pongReceived;
    node.pingSent = 0;
    node.pingFactor = this.parts.failures.drawPingFactor();
    if (node.is(Flag.pfail)) {
      this.context.table.clearPfail(node);
      this.context.changed('status');
    } else if (node.failed) {
      this.parts.failures.clearFailureIfNeeded(node);
    }
  }

  // ------------------------------------------------------------------ roles and slots

  /**
   * Whether the message is from a primary without slots that omits extensions, because it does not know yet
   * that we support them. Its next message will name its shard.
   */
  #shardIsUnclear({ body }: Message, header: Header): boolean {
    if (!('extensions' in body) || body.extensions.length > 0) return false;
    return (header.messageFlags & MessageFlag.extensions) !== 0 && header.slots.every((byte) => byte === 0);
  }

  /** Records the sender as a replica of `primaryId`. Returns false if the message is stale and must be ignored. */
  #isReplica(sender: ClusterNode, header: Header, primaryId: string): boolean {
    const { context, parts } = this;
    const { roles } = parts;
    const primary = context.table.find(primaryId);
    if (sender.isPrimary) {
      if (primary !== undefined && sameShard(primary, sender)) {
        if (sender.epoch > header.configEpoch || primary.epoch > header.configEpoch) {
          context.notice(
            `Ignore stale message from ${context.name(sender)} in shard ${sender.shardId}; gossip config epoch: ` +
              `${header.configEpoch}, current config epoch: ${Math.max(sender.epoch, primary.epoch)}`,
          );
          return false;
        }
        if (primary.isReplica) {
          this.#failedOver(sender, primary, header.configEpoch);
        } else {
          // If the sender's successor has not claimed a slot, that slot moved to another shard while we were
          // down or unreachable, possibly under an epoch older than the sender's. Mark it unclaimed, so that
          // any claim wins. Valkey leaves such slots assigned to the replica forever.
          for (const [first, last] of sender.slots.cachedRanges()) context.table.unclaim(first, last);
        }
      } else {
        const slots = context.table.removeSlots(sender);
        context.notice(
          `Node ${context.name(sender)} is no longer primary of shard ${sender.shardId}; removed all ${slots} slot(s) ` +
            'it used to own',
        );
        if (primary !== undefined) {
          context.notice(`Node ${context.name(sender)} is now part of shard ${primary.shardId}`);
        }
      }
      sender.flags = (sender.flags & ~(Flag.primary | Flag.migrateTo)) | Flag.replica;
      context.changed('topology');
    } else if (!sender.isReplica) {
      // The node was known only from gossip that did not include its role.
      sender.flags |= Flag.replica;
      context.table.removeSlots(sender);
      context.changed('topology');
    }
    if (primary === undefined || primary === sender || sender.primary === primary) return true;
    if (this.#follows(primary, sender)) {
      // One of the claims is stale, and Valkey refuses a nodes.conf with a cycle.
      context.notice(
        `Ignoring claim of node ${context.name(sender)} that it replicates node ${context.name(primary)}: it would close a replicaof cycle`,
      );
      return true;
    }
    sender.primary?.removeReplica(sender);
    context.notice(
      `Node ${context.name(sender)} is now a replica of node ${context.name(primary)} in shard ${primary.shardId}`,
    );
    primary.addReplica(sender);
    sender.primary = primary;
    this.#leaveChain();
    roles.updateShard(sender, primary.shardId);
    context.changed('topology');
    return true;
  }

  /** Whether the node replicates `head`, also through other replicas. A loaded nodes.conf may have a cycle. */
  #follows(node: ClusterNode, head: ClusterNode): boolean {
    const chain = new Set<ClusterNode>();
    for (let next = node.primary; next !== null && !chain.has(next); next = next.primary) chain.add(next);
    return chain.has(head);
  }

  /**
   * CLUSTER RESET and REPLICATE NO ONE make a replica a primary in a new shard. Its epoch may be higher than that of its former
   * primary, so in the old shard its claim would count as a failover.
   */
  #checkLeftShard(sender: ClusterNode, former: ClusterNode, { body, bytes }: Message, header: Header): void {
    if (!('extensions' in body) || countOf(former.slots.surplus(header.slots)) < former.slots.count) return;
    const { shardId } = decodeExtensions(bytes, body.extensions).extensions;
    if (shardId !== null) this.parts.roles.updateShard(sender, shardId);
  }

  /** Applies a failover that we learned of from the old primary, before hearing from the new one. */
  #failedOver(old: ClusterNode, primary: ClusterNode, epoch: number): void {
    const { context, parts } = this;
    const moved = parts.roles.moveSlots(old, primary);
    parts.roles.setAsPrimary(primary);
    primary.configEpoch = epoch;
    const to = `${context.name(primary)}`;
    if (moved.slots > 0) {
      context.notice(
        `A failover occurred in shard ${old.shardId}; node ${context.name(old)} lost ${moved.slots} slot(s) and failed ` +
          `over to node ${to} with a config epoch of ${epoch}`,
      );
    }
    if (moved.importing > 0) {
      context.notice(
        `A failover occurred in migration source. Update importing source of ${moved.importing} slot(s) to node ${to} ` +
          `in shard ${primary.shardId}.`,
      );
    }
    if (moved.migrating > 0) {
      context.notice(
        `A failover occurred in migration target. Update migrating target of ${moved.migrating} slot(s) to node ${to} ` +
          `in shard ${primary.shardId}.`,
      );
    }
  }

  /**
   * If our primary has become a replica, follows that node's primary. A full sync is forced only if that
   * primary is in another shard.
   */
  #leaveChain(): void {
    const { context, parts } = this;
    const { myself } = context;
    const primary = myself.primary;
    const head = primary?.primary;
    if (!primary || !head || head === myself) return;
    context.notice(`I'm a sub-replica! Reconfiguring myself as a replica of ${head.id} from ${primary.id}`);
    parts.roles.follow(head, sameShard(head, myself) ? 'same-shard' : 'other-shard');
  }

  /** Applies a primary's slot claims, and sends it an UPDATE if they are outdated. */
  #slots(link: Link, sender: ClusterNode, header: Header, wasReplica: boolean): void {
    const { context, parts } = this;
    if (header.replicaOf !== null) return;
    // Our primary announces offered slots (handover.ts) on the link that it opened. A claim on the link that
    // we opened may predate the offer, so it must not clear the unclaimed marks.
    if (link.inbound || sender !== context.myPrimary) parts.claims.reclaimSlots(sender, header.slots);
    if (!wasReplica && sender.slots.equals(header.slots)) return;
    context.notice(
      `Mismatch in topology information for sender node ${context.name(sender)} in shard ${sender.shardId}`,
    );
    parts.claims.claim(sender, header.configEpoch, header.slots);
    // The sender's slots may have moved to an owner with a newer epoch, which the sender may be unable to reach.
    const { table, myself } = context;
    const newer = table.newerOwner(sender.slots.missing(header.slots), header.configEpoch);
    if (newer !== null) parts.sender.update(sender, newer.owner);
    // A replaced primary must also give up the slots that we hold in doubt. Our pings do not claim those, so
    // send it an UPDATE.
    const replaced = header.configEpoch < Math.min(myself.configEpoch, table.rivalEpoch(sender));
    if (replaced && context.slots.inDoubt.some((slot) => bitmapHas(header.slots, slot)))
      parts.sender.updateWithSlotsInDoubt(sender);
  }

  // ------------------------------------------------------------------ the other messages

  #fail(sender: ClusterNode | null, header: Header, about: string): void {
    const { context } = this;
    if (sender === null) {
      context.notice(`Ignoring FAIL message from unknown node ${header.sender} about ${about}`);
      return;
    }
    const node = context.table.find(about);
    if (node !== undefined) this.parts.failures.announced(node, sender);
  }

  #update(sender: ClusterNode, about: string, epoch: number, slots: Uint8Array): void {
    const { context, parts } = this;
    const node = context.table.find(about);
    if (node === undefined) return;
    if (node.configEpoch >= epoch) {
      this.#applyMissedClaim(node, epoch, slots);
      return;
    }
    context.notice(
      `Processing UPDATE message received from ${context.name(sender)} in shard ${sender.shardId} about node ` +
        `${context.name(node)} in shard ${node.shardId}. old configEpoch ${node.configEpoch}, new configEpoch ${epoch}`,
    );
    if (node !== context.myself) parts.roles.setAsPrimary(node);
    node.configEpoch = epoch;
    context.changed('node');
    // Other nodes do not know which slots our primary has offered (handover.ts).
    if (node !== context.myPrimary) parts.claims.reclaimSlots(node, slots);
    parts.claims.claim(node, epoch, slots);
  }

  /**
   * Handles an UPDATE whose epoch we already know from other nodes, but which includes slots that we still
   * claim. If their owner is down, no other message will tell us that we have lost them, and our next epoch
   * would take them back.
   */
  #applyMissedClaim(owner: ClusterNode, epoch: number, slots: Uint8Array): void {
    const { context, parts } = this;
    const { myself } = context;
    if (owner === myself || !owner.isPrimary || owner.configEpoch !== epoch || myself.epoch >= epoch) return;
    const missed = myself.isPrimary ? [...myself.slots].filter((slot) => bitmapHas(slots, slot)) : [];
    if (missed.length === 0) return;
    const claimed = Buffer.alloc(BITMAP_BYTES);
    owner.slots.writeTo(claimed, 0);
    for (const slot of missed) claimed[slot >> 3]! |= 1 << (slot & 7);
    parts.claims.claim(owner, epoch, claimed);
  }

  #deliver({ body, bytes }: Message, sender: ClusterNode): void {
    const { world } = this.context;
    if (body.kind === 'publish' || body.kind === 'publishshard') {
      const messageAt = bytes.length - body.message.length;
      world.publish(
        bytes,
        messageAt - body.channel.length,
        messageAt,
        bytes.length,
        body.kind === 'publishshard',
      );
    } else if (body.kind === 'module') {
      if (body.module !== KVASIR_MODULE || !this.#busEvent(sender, body.event, body.payload))
        world.moduleMessage(sender.id, body.module, body.event, body.payload);
    }
  }

  /** Returns false for the events of other parts of the server. */
  #busEvent(sender: ClusterNode, event: number, payload: Buffer): boolean {
    const { claims, manual } = this.parts;
    switch (event) {
      case KvasirEvent.takeOver:
        manual.takeOverRequested(sender);
        return true;
      case KvasirEvent.withheld:
        if (payload.length === BITMAP_BYTES) claims.withheld(sender, payload);
        return true;
      default:
        return false;
    }
  }
}
