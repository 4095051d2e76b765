/** Builds and sends messages, and counts sent and received traffic. */

import { lightHeader, lightPublish, moduleBody, updateBody } from '../../bus/wire/codec.js';
import { type EncodedExtensions, ExtensionCache, encodeExtensions } from '../../bus/wire/extensions.js';
import { BusStats } from '../../bus/wire/stats.js';
import {
  BITMAP_BYTES,
  Field,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  KVASIR_MODULE,
  KvasirEvent,
  LIGHT_HEADER,
  MessageFlag,
  MessageType,
  messageName,
} from '../../bus/wire/wire.js';
import { WordBuffer } from '../view/gossip-records.js';
import type { ClusterNode, Link } from '../view/node.js';
import { writeBits } from '../view/slot-set.js';
import { type BusContext, sameShard } from './context.js';
import { HeaderWriter } from './header-writer.js';
import type { Audience } from './slots/own-slots.js';

/** The minimum number of gossip entries in a ping, if there are that many other nodes. */
const MIN_GOSSIP = 3;
/**
 * Nodes with a recent pong fill a ping up to this many entries. Each may save the receiver a ping, which costs far more than
 * an entry.
 */
const FILLED_GOSSIP = 64;
/** The greatest age of a recent pong, in ping intervals. Most nodes already know an older one. */
const RECENT_PONG = 0.4;
/** A cluster of up to this many nodes has hardly any pings to save. */
const MAX_NODES_UNFILLED = 16;
/** How long introductions wait for further handshakes, in ms. */
const LONGEST_INTRODUCTION_DELAY = 3000;

/** The minimum time in ms without progress after which a link does not drain. */
const SHORTEST_STALL = 1000;

type PingType = typeof MessageType.ping | typeof MessageType.pong | typeof MessageType.meet;

export class Sender {
  readonly stats = new BusStats();
  /** The buffer in which pings are built. */
  #scratch = new WordBuffer(64 * 1024);
  /** The nodes whose handshake with us has ended, and that we have yet to introduce. */
  #newcomers = new Set<ClusterNode>();
  #firstNewcomerAt = 0;
  readonly #cachedExtensions = new ExtensionCache();
  readonly #header: HeaderWriter;

  constructor(private readonly context: BusContext) {
    this.#header = new HeaderWriter(context);
  }

  // ------------------------------------------------------------------ pings

  /** PING, PONG or MEET, with gossip. A MEET lists all nodes. */
  ping(link: Link, type: PingType): void {
    this.#ping(
      link,
      type,
      type === MessageType.meet ? this.#allNodes(link.node) : this.#usualGossip(link.node),
    );
  }

  /** Pings a node whose handshake has ended, and queues it for announceNewcomers(). */
  introduce(link: Link): void {
    if (!this.hasNewcomers) this.#firstNewcomerAt = this.context.now;
    this.#newcomers.add(link.node!);
    this.ping(link, MessageType.ping);
  }

  get hasNewcomers(): boolean {
    return this.#newcomers.size > 0;
  }

  /**
   * Tells the newcomers of all nodes, and the other nodes of the newcomers. Random gossip would take many seconds to introduce
   * every pair. Running handshakes go first: on a shared host, the burst of connections could make them time out.
   */
  announceNewcomers(): void {
    if (!this.hasNewcomers) return;
    const { now, table } = this.context;
    const mayWait = now - this.#firstNewcomerAt < LONGEST_INTRODUCTION_DELAY;
    if (mayWait && table.nodes.some((node) => node.is(Flag.handshake))) return;
    const newcomers = this.#newcomers;
    this.#newcomers = new Set();
    const all = this.#allNodes(null);
    const added = all.filter((node) => newcomers.has(node));
    if (all.length > 1) this.broadcastPong((node) => newcomers.has(node), all);
    // We have usually learned from a newcomer of the nodes that have not answered us yet.
    this.broadcastPong((node) => !newcomers.has(node) && node.link!.pongs > 0, added);
  }

  #ping(link: Link, type: PingType, gossip: readonly ClusterNode[]): void {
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
    this.#send(link, type, this.#buildPing(type, node, gossip, takesExtensions(link)));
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

  #buildPing(
    type: PingType,
    receiver: ClusterNode | null,
    gossip: readonly ClusterNode[],
    withExtensions: boolean,
  ): Buffer {
    const count = this.#writeGossip(gossip);
    const end = FULL_HEADER + count * GOSSIP_ENTRY;
    let length = end;
    let extensions = 0;
    if (withExtensions) {
      const encoded = this.#extensions();
      this.#scratch = this.#scratch.atLeast(end + encoded.bytes.length);
      this.#scratch.bytes.set(encoded.bytes, end);
      length += encoded.bytes.length;
      extensions = encoded.count;
    }
    this.#header.writePing(this.#scratch, type, length, this.#audience(receiver));
    this.#scratch.fields.setUint16(Field.count, count);
    this.#scratch.fields.setUint16(Field.extensions, extensions);
    return this.#copy(length);
  }

  #extensions(): EncodedExtensions {
    const { myself, table, now } = this.context;
    const { announced, shardId } = myself;
    const { replicaPriority } = this.context.settings;
    const forgotten = table.forgotten(now);
    if (forgotten.length > 0) return encodeExtensions({ announced, forgotten, shardId, replicaPriority });
    return this.#cachedExtensions.encode(announced, shardId, replicaPriority);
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

  #allNodes(receiver: ClusterNode | null): ClusterNode[] {
    return this.context.table.nodes.filter((node) => node !== receiver && shouldGossip(node));
  }

  #usualGossip(receiver: ClusterNode | null): ClusterNode[] {
    const { count } = this.context.table;
    const random = Math.max(MIN_GOSSIP, Math.floor((count * this.context.settings.gossipPercent) / 100));
    if (count <= MAX_NODES_UNFILLED) return this.#pickGossip(receiver, random, 0);
    // Joining nodes wait for announceNewcomers().
    const isJoining = receiver === null || receiver.is(Flag.handshake) || this.#newcomers.has(receiver);
    return isJoining && this.hasNewcomers ? [] : this.#pickGossip(receiver, random, FILLED_GOSSIP);
  }

  /** Picks `random` nodes from a random place in the table, and then nodes with a recent pong until there are `filled`. */
  #pickGossip(receiver: ClusterNode | null, random: number, filled: number): ClusterNode[] {
    const { context } = this;
    const { nodes } = context.table;
    const { length } = nodes;
    const picked: ClusterNode[] = [];
    const wanted = Math.min(random, length - 2);
    const start = context.world.random(length);
    let i = 0;
    for (; i < wanted + 2 && picked.length < wanted; i++) {
      const node = nodes[(start + i) % length]!;
      if (node !== receiver && shouldGossip(node)) picked.push(node);
    }
    const maxAge = context.pingInterval * RECENT_PONG;
    // Entries hold whole seconds, so they save few pings if the interval is short.
    if (picked.length >= filled || maxAge < 1000) return picked;
    const recent = context.now - maxAge;
    for (; i < length && picked.length < filled; i++) {
      const node = nodes[(start + i) % length]!;
      if (node.pongReceived > recent && node !== receiver && shouldGossip(node)) picked.push(node);
    }
    return picked;
  }

  /** Writes entries for these nodes, and for all PFAIL nodes so that failure reports spread quickly. Returns their number. */
  #writeGossip(picked: readonly ClusterNode[]): number {
    const { table, world } = this.context;
    const nodes =
      table.pfail.size === 0
        ? picked
        : [...picked, ...[...table.pfail].filter((node) => !node.is(Flag.handshake | Flag.noaddr))];
    this.#scratch = this.#scratch.atLeast(FULL_HEADER + GOSSIP_ENTRY * nodes.length);
    table.writeGossip(this.#scratch, FULL_HEADER, nodes, world.wallOffset());
    return nodes.length;
  }

  /**
   * Announces our role, epoch and slots to every node that has a link. They are in the header, so the receivers share one
   * PONG with little gossip. With 2,000 nodes, the usual gossip would make it ten times as long.
   */
  broadcastPong(only?: (node: ClusterNode) => boolean, gossip = this.#pickGossip(null, MIN_GOSSIP, 0)): void {
    const { table, myself } = this.context;
    /** Without extensions, and with them. */
    const shared: (Buffer | undefined)[] = [];
    for (const node of table.nodes) {
      const { link } = node;
      if (link === null || node.is(Flag.myself | Flag.handshake) || only?.(node) === false) continue;
      // Our replicas get their own PONG, which omits offered slots.
      if (node.primary === myself) {
        this.#ping(link, MessageType.pong, gossip);
        continue;
      }
      const withExtensions = takesExtensions(link);
      const kind = withExtensions ? 1 : 0;
      shared[kind] ??= this.#buildPing(MessageType.pong, null, gossip, withExtensions);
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
  publish(channel: string, message: string, sharded: boolean): void {
    const { table, myself, world } = this.context;
    const type = sharded ? MessageType.publishshard : MessageType.publish;
    const light = lightPublish(type, channel, message, (length) => world.allocate(length));
    let full: Buffer | undefined;
    for (const node of sharded ? (table.shards.get(myself.shardId) ?? []) : table.nodes) {
      if (node.is(Flag.myself | Flag.handshake)) continue;
      const { link } = node;
      if (link === null || (node.failed && this.#isStalled(link))) {
        this.stats.publishBytesDropped += light.length;
        continue;
      }
      const isLight = node.is(Flag.lightPublish);
      if (!isLight) full ??= this.#full(type, light.subarray(LIGHT_HEADER));
      const bytes = isLight ? light : full!;
      this.stats.countSent(type, bytes.length);
      world.sendPublished(link, bytes);
    }
  }

  /** A node that is marked as failed may be back already, so its link gets the time for a round trip. */
  #isStalled(link: Link): boolean {
    const { settings, world } = this.context;
    const backlog = world.backlog(link);
    const limit = Math.max(settings.nodeTimeout / 2, SHORTEST_STALL);
    return backlog !== null && Math.min(backlog.age, backlog.sinceDrain) > limit;
  }

  /** Sends a MODULE message to one node, or to all. */
  module(receiver: ClusterNode | null, module: bigint, event: number, payload: Uint8Array): void {
    const body = moduleBody(module, event, payload);
    for (const node of receiver === null ? this.context.table.nodes : [receiver]) {
      if (node.link === null || node.is(Flag.myself | Flag.handshake)) continue;
      const light = understandsLightModule(node);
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
    this.#header.write(bytes, type, bytes.length, flags, this.#audience(receiver));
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
  if (node.is(Flag.myself | Flag.handshake | Flag.noaddr | Flag.pfail)) return false;
  return node.link !== null || node.slots.count > 0;
}

/**
 * A light message names no sender, so the receiver must have identified us on the link. An answer on the link
 * proves that it has.
 */
function understandsLightModule(node: ClusterNode): boolean {
  return node.is(Flag.lightModule) && node.link !== null && node.link.pongs > 0;
}
