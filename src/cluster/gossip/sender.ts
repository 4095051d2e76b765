/** Builds and sends messages, and counts sent and received traffic. */

import { WordBuffer } from '../view/gossip-records.js';
import type { ClusterNode, Link } from '../view/node.js';
import { writeBits } from '../view/slot-set.js';
import { lightHeader, moduleBody, publishBody, updateBody, writeCounts, writeHeader } from '../wire/codec.js';
import { type EncodedExtensions, type Extensions, encodeExtensions } from '../wire/extensions.js';
import { BusStats } from '../wire/stats.js';
import {
  BITMAP_BYTES,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  KVASIR_MODULE,
  KvasirEvent,
  LIGHT_HEADER,
  MessageFlag,
  MessageType,
  messageName,
} from '../wire/wire.js';
import { type BusContext, sameShard } from './context.js';
import type { Audience } from './slots/own-slots.js';

/** The minimum number of gossip entries in a ping, if there are that many other nodes. */
const MIN_GOSSIP = 3;

type PingType = typeof MessageType.ping | typeof MessageType.pong | typeof MessageType.meet;

export class Sender {
  readonly stats = new BusStats();
  /** The buffer in which pings are built. */
  #scratch = new WordBuffer(64 * 1024);
  #pings = 0;
  #cachedExtensions: (Extensions & { encoded: EncodedExtensions }) | null = null;

  constructor(private readonly context: BusContext) {}

  // ------------------------------------------------------------------ pings

  /** PING, PONG or MEET, with gossip. */
  ping(link: Link, type: PingType): void {
    const { context } = this;
    this.#logPing(link, type);
    const { node } = link;
    if (node?.primary === context.myself) this.#sendWithheld(link);
    if (type !== MessageType.pong) link.pings++;
    if (!link.inbound && node !== null) {
      if (type === MessageType.ping) {
        // Failure detection counts from the oldest unanswered ping.
        node.pingSent ||= context.now;
        context.table.wake(node);
      } else if (type === MessageType.meet) {
        node.meetSent = context.now;
      }
    }
    const gossip = Math.floor((context.table.count * context.settings.gossipPercent) / 100);
    this.#send(link, type, this.#buildPing(type, node, Math.max(MIN_GOSSIP, gossip), takesExtensions(link)));
  }

  #logPing(link: Link, type: PingType): void {
    const { context } = this;
    if (!context.logs('debug')) return;
    const direction = link.inbound ? 'inbound' : 'outbound';
    context.log(
      'debug',
      `Sending ${messageName(type)} packet to node ${context.linkName(link)} on ${direction} link`,
    );
  }

  /** `gossip`: how many nodes to pick at random. */
  #buildPing(type: PingType, receiver: ClusterNode | null, gossip: number, withExtensions: boolean): Buffer {
    const { count, end } = this.#writeGossip(receiver, gossip);
    let length = end;
    let extensions = 0;
    if (withExtensions) {
      const encoded = this.#extensions();
      this.#scratch = this.#scratch.atLeast(end + encoded.bytes.length);
      this.#scratch.bytes.set(encoded.bytes, end);
      length += encoded.bytes.length;
      extensions = encoded.count;
    }
    // Always advertise extension support, even in a message without extensions.
    this.#writeHeader(this.#scratch.bytes, type, length, MessageFlag.extensions, receiver);
    writeCounts(this.#scratch.bytes, count, extensions);
    return this.#copy(length);
  }

  #extensions(): EncodedExtensions {
    const { myself, table, now } = this.context;
    const { announced, shardId } = myself;
    const { replicaPriority } = this.context.settings;
    const forgotten = table.forgotten(now);
    const extensions = { announced, forgotten, shardId, replicaPriority };
    if (forgotten.length > 0) return encodeExtensions(extensions);
    let cached = this.#cachedExtensions;
    if (
      cached?.announced !== announced ||
      cached.shardId !== shardId ||
      cached.replicaPriority !== replicaPriority
    ) {
      cached = { ...extensions, encoded: encodeExtensions(extensions) };
      this.#cachedExtensions = cached;
    }
    return cached.encoded;
  }

  /**
   * Tells a replica which slots we hold without claiming them (offered or in doubt). Otherwise a replica that
   * has never seen us claim such a slot would delete the slot's keys when promoted.
   */
  #sendWithheld(link: Link): void {
    const { table, myself } = this.context;
    const slots = [...this.context.slots.handovers, ...table.unclaimedRangesOf(myself)];
    if (slots.length === 0) return;
    const bitmap = Buffer.alloc(BITMAP_BYTES);
    writeBits(bitmap, 0, slots, 1);
    const body = moduleBody(KVASIR_MODULE, KvasirEvent.withheld, bitmap);
    this.#send(link, MessageType.module, this.#full(MessageType.module, body, 0, link.node));
  }

  /** Writes entries for some random nodes, and for all PFAIL nodes so that failure reports spread quickly. */
  #writeGossip(receiver: ClusterNode | null, gossip: number): { count: number; end: number } {
    const { table, myself } = this.context;
    const wallOffset = this.context.world.wallOffset();
    const number = ++this.#pings;
    const wanted = Math.min(gossip, Math.max(0, table.count - 2));
    this.#scratch = this.#scratch.atLeast(FULL_HEADER + GOSSIP_ENTRY * (wanted + table.pfail.size));
    let end = FULL_HEADER;
    let count = 0;
    const { nodes } = table;
    const start = this.context.world.random(nodes.length);
    const candidates = Math.min(wanted + 2, nodes.length);
    for (let i = 0; i < candidates && count < wanted; i++) {
      const place = start + i;
      const node = nodes[place < nodes.length ? place : place - nodes.length]!;
      if (node === myself || node === receiver || !shouldGossip(node) || node.gossipedIn === number) continue;
      node.gossipedIn = number;
      table.writeGossip(this.#scratch, end, node, wallOffset);
      end += GOSSIP_ENTRY;
      count++;
    }
    for (const node of table.pfail) {
      if (node.is(Flag.handshake | Flag.noaddr)) continue;
      table.writeGossip(this.#scratch, end, node, wallOffset);
      end += GOSSIP_ENTRY;
      count++;
    }
    return { count, end };
  }

  /**
   * Announces our role, epoch and slots to every node that has a link. They are in the header, so the receivers share one
   * PONG with little gossip. With 2,000 nodes, the usual gossip would make it ten times as long.
   */
  broadcastPong(only?: (node: ClusterNode) => boolean): void {
    const { table, myself } = this.context;
    /** Without extensions, and with them. */
    const shared: (Buffer | undefined)[] = [];
    for (const node of table.nodes) {
      const { link } = node;
      if (link === null || node.is(Flag.myself | Flag.handshake) || only?.(node) === false) continue;
      // Our replicas get their own PONG, which omits offered slots.
      if (node.primary === myself) {
        this.ping(link, MessageType.pong);
        continue;
      }
      const withExtensions = takesExtensions(link);
      const kind = withExtensions ? 1 : 0;
      shared[kind] ??= this.#buildPing(MessageType.pong, null, MIN_GOSSIP, withExtensions);
      this.#logPing(link, MessageType.pong);
      this.#send(link, MessageType.pong, shared[kind]);
    }
  }

  // ------------------------------------------------------------------ other messages

  fail(about: string): void {
    this.#broadcast(MessageType.fail, this.#full(MessageType.fail, Buffer.from(about, 'latin1')));
  }

  /** Sends an UPDATE with the slots of `about` to a receiver whose view is outdated. */
  update(receiver: ClusterNode, about: ClusterNode): void {
    const { context } = this;
    // We may know our primary's epoch from the replication log, but not which slots it has handed over since
    // its last bus message. So only our own shard gets an UPDATE about our primary.
    if (about === context.myself.primary && !sameShard(receiver, about)) return;
    context.log(
      'verbose',
      `Node ${context.name(receiver)} has old slots configuration, sending an UPDATE message about ${context.name(about)}`,
    );
    const slots = Buffer.alloc(BITMAP_BYTES);
    if (about === context.myself) context.slots.writeClaims(slots, 0, this.#audience(receiver));
    else about.slots.writeTo(slots, 0);
    // Omit the slots that it no longer claims.
    writeBits(slots, 0, context.table.unclaimed.cachedRanges(), 0);
    this.#sendUpdate(receiver, about, slots);
  }

  /** Sends an UPDATE with all our slots, whatever their state. */
  updateWithSlotsInDoubt(receiver: ClusterNode): void {
    const { myself } = this.context;
    const slots = Buffer.alloc(BITMAP_BYTES);
    myself.slots.writeTo(slots, 0);
    this.#sendUpdate(receiver, myself, slots);
  }

  #sendUpdate({ link }: ClusterNode, about: ClusterNode, slots: Buffer): void {
    if (link === null) return;
    const body = updateBody(about.configEpoch, about.id, slots);
    this.#send(link, MessageType.update, this.#full(MessageType.update, body));
  }

  requestVotes({ force }: { force: boolean }): void {
    const flags = force ? MessageFlag.forceAck : 0;
    this.#broadcast(MessageType.authRequest, this.#full(MessageType.authRequest, EMPTY, flags));
  }

  vote(replica: ClusterNode): void {
    if (replica.link !== null)
      this.#send(replica.link, MessageType.authAck, this.#full(MessageType.authAck, EMPTY));
  }

  startManualFailover(primary: ClusterNode): void {
    if (primary.link !== null)
      this.#send(primary.link, MessageType.mfstart, this.#full(MessageType.mfstart, EMPTY));
  }

  /** To all nodes, or to those of our shard. */
  publish(channel: Uint8Array, message: Uint8Array, sharded: boolean): void {
    const { table, myself } = this.context;
    const type = sharded ? MessageType.publishshard : MessageType.publish;
    const body = publishBody(channel, message);
    const light = this.#light(type, body);
    let full: Buffer | undefined;
    for (const node of sharded ? (table.shards.get(myself.shardId) ?? []) : table.nodes) {
      if (node.link === null || node.is(Flag.myself | Flag.handshake)) continue;
      if (understandsLight(node, Flag.lightPublish)) {
        this.#send(node.link, type, light);
      } else {
        full ??= this.#full(type, body);
        this.#send(node.link, type, full);
      }
    }
  }

  /** Sends a MODULE message to one node, or to all. */
  module(receiver: ClusterNode | null, module: bigint, event: number, payload: Uint8Array): void {
    const body = moduleBody(module, event, payload);
    for (const node of receiver === null ? this.context.table.nodes : [receiver]) {
      if (node.link === null || node.is(Flag.myself | Flag.handshake)) continue;
      const light = understandsLight(node, Flag.lightModule);
      const bytes = light ? this.#light(MessageType.module, body) : this.#full(MessageType.module, body);
      this.#send(node.link, MessageType.module, bytes);
    }
  }

  // ------------------------------------------------------------------ sending

  #send(link: Link, type: number, bytes: Buffer): void {
    this.stats.countSent(type, bytes.length);
    this.context.world.send(link, bytes);
  }

  /** All receivers share the bytes. */
  #broadcast(type: number, bytes: Buffer): void {
    for (const node of this.context.table.nodes) {
      if (node.link !== null && !node.is(Flag.myself | Flag.handshake)) this.#send(node.link, type, bytes);
    }
  }

  // ------------------------------------------------------------------ bytes

  #full(type: number, body: Uint8Array, flags = 0, receiver: ClusterNode | null = null): Buffer {
    const bytes = this.context.world.allocate(FULL_HEADER + body.length);
    this.#writeHeader(bytes, type, bytes.length, flags, receiver);
    bytes.set(body, FULL_HEADER);
    return bytes;
  }

  #light(type: number, body: Uint8Array): Buffer {
    const bytes = this.context.world.allocate(LIGHT_HEADER + body.length);
    lightHeader(bytes, type, bytes.length);
    bytes.set(body, LIGHT_HEADER);
    return bytes;
  }

  #audience(receiver: ClusterNode | null): Audience {
    return receiver?.primary === this.context.myself ? 'our-replica' : 'other-node';
  }

  /**
   * Whether to report writes as paused for a manual failover. Not while slots are offered or granted: the promoted replica
   * would claim them too.
   */
  get #stoppedForReplica(): boolean {
    const { manual, myself, slots } = this.context;
    return manual.active && myself.isPrimary && !slots.hasHandovers;
  }

  /**
   * The offset to report. A recovering primary reports the higher offset of the replica that takes over, so
   * that the replica does not wait for more writes (recovery.ts).
   */
  get #offset(): number {
    const { recovering, loadedOffset, manual, world } = this.context;
    const theirs = manual.replica?.offset ?? 0;
    return recovering && theirs > loadedOffset ? theirs : world.offset();
  }

  /** A replica sends its primary's slots and epoch. */
  #writeHeader(
    target: Buffer,
    type: number,
    length: number,
    flags: number,
    receiver: ClusterNode | null = null,
  ): void {
    const { context } = this;
    const { myself, settings, slots } = context;
    const shown = (myself.isReplica ? myself.primary : null) ?? myself;
    const audience = this.#audience(receiver);
    writeHeader(target, type, length, {
      currentEpoch: context.currentEpoch,
      configEpoch: shown.configEpoch,
      offset: this.#offset,
      sender: myself.id,
      slots:
        shown === myself ? { writeTo: (bytes, at) => slots.writeClaims(bytes, at, audience) } : shown.slots,
      replicaOf: myself.primary?.id ?? null,
      ip: settings.ip,
      port: settings.tls ? settings.tlsPort : settings.tcpPort,
      otherPort: settings.tls ? settings.tcpPort : settings.tlsPort,
      busPort: settings.busPort,
      flags: myself.flags & 0xffff,
      state: context.up ? 0 : 1,
      messageFlags:
        flags |
        (myself.wantsController ? MessageFlag.wantsController : 0) |
        (this.#stoppedForReplica ? MessageFlag.paused : 0) |
        (slots.withholdsFrom(audience) ? MessageFlag.withholds : 0),
    });
  }

  /** Copies the finished message out of the scratch buffer. */
  #copy(length: number): Buffer {
    const bytes = this.context.world.allocate(length);
    this.#scratch.bytes.copy(bytes, 0, 0, length);
    return bytes;
  }
}

const EMPTY = Buffer.alloc(0);

function takesExtensions(link: Link): boolean {
  return link.extensions || link.node?.is(Flag.extensions) === true;
}

/** A node in a handshake has no real ID yet. One without an address, or with neither a link nor slots, is of no use to others. */
function shouldGossip(node: ClusterNode): boolean {
  if (node.is(Flag.handshake | Flag.noaddr | Flag.pfail)) return false;
  return node.link !== null || node.slots.count > 0;
}

/**
 * A light message names no sender, so the receiver must have identified us on the link. An answer on the link
 * proves that it has.
 */
function understandsLight(node: ClusterNode, flag: number): boolean {
  return node.is(flag) && node.link !== null && node.link.pongs > 0;
}
