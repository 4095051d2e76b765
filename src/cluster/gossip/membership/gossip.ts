/** Applies the gossip and the extensions of received pings. */
import { type Announced, acceptable } from '../../../base/announced.js';
import { decodeGossip, type GossipEntry, type Message } from '../../../bus/wire/codec.js';
import { decodeExtensions } from '../../../bus/wire/extensions.js';
import {
  Field,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  Gossip,
  isNodeIdAt,
  MessageFlag,
} from '../../../bus/wire/wire.js';
import type { WordBuffer } from '../../view/gossip-records.js';
import { type ClusterNode, flagNames } from '../../view/node.js';
import { type BusContext, sameShard } from '../context.js';
import type { Roles } from '../failover/roles.js';
import type { Failures } from './failures.js';
import type { Links } from './links.js';

const DOWN = Flag.fail | Flag.pfail;
const UNREACHABLE = DOWN | Flag.noaddr;
const UNSETTLED = DOWN | Flag.handshake | Flag.meet;
/** How far another node's clock may be ahead of ours, in ms. */
const CLOCK_TOLERANCE = 500;

export class GossipReader {
  /** The node of each entry in the current message; undefined for an unknown node. */
  readonly #found: (ClusterNode | undefined)[] = [];

  constructor(
    private readonly context: BusContext,
    private readonly links: Links,
    private readonly failures: Failures,
    private readonly roles: Roles,
  ) {}

  /**
   * Applies the entries of a valid ping. If `sender` is null (unknown), no new nodes or failure reports are accepted. Returns
   * true if they have changed only pong times.
   */
  gossip(message: WordBuffer, sender: ClusterNode | null): boolean {
    const { context } = this;
    const { fields } = message;
    const count = fields.getUint16(Field.count);
    if (!this.#resolveEntries(message, count, sender)) return false;
    const wallOffset = context.world.wallOffset();
    const latestPong = context.now + CLOCK_TOLERANCE;
    const debugging = context.logs('debug');
    let isRoutine = true;
    for (let i = 0, at = FULL_HEADER; i < count; i++, at += GOSSIP_ENTRY) {
      if (debugging) this.#logEntry(entryOf(message, i));
      const node = this.#found[i];
      if (node === undefined) {
        isRoutine = false;
        if (sender !== null) this.#add(entryOf(message, i));
      } else if (node !== context.myself) {
        const flags = fields.getUint16(at + Gossip.flags);
        const isDown = (flags & DOWN) !== 0;
        const isUnreachable = (node.flags & UNREACHABLE) !== 0;
        if (isDown || isUnreachable) isRoutine = false;
        if (sender !== null && (isDown || node.reports !== null)) this.#report(node, flags, sender);
        if (isDown) continue;
        const seconds = fields.getUint32(at + Gossip.pongReceived);
        const pongAt = seconds * 1000 - wallOffset;
        if (seconds !== 0 && pongAt > node.pongReceived && pongAt <= latestPong)
          this.#adoptPong(node, pongAt);
        if (isUnreachable) this.#adoptAddress(node, entryOf(message, i));
      }
    }
    return isRoutine;
  }

  /** Looks up the node of each entry. Returns false if an ID is invalid, which means that the sender's memory is corrupt. */
  #resolveEntries(message: WordBuffer, count: number, sender: ClusterNode | null): boolean {
    const { context } = this;
    const { table } = context;
    let bad = 0;
    for (let i = 0, at = FULL_HEADER; i < count; i++, at += GOSSIP_ENTRY) {
      const node = table.findAt(message, at);
      if (node === undefined && !isNodeIdAt(message.bytes, at)) bad++;
      this.#found[i] = node;
    }
    if (bad === 0) return true;
    const origin = sender === null ? 'Unknown node' : `Node ${context.name(sender)}`;
    context.warn(`${origin} gossiped ${bad} nodes with invalid IDs.`);
    return false;
  }

  /** Another node has received a pong from this one, so our own ping can wait. */
  #adoptPong(node: ClusterNode, pongAt: number): void {
    if (node.pingSent !== 0 || (node.flags & UNSETTLED) !== 0) return;
    if (node.reports === null || this.failures.reports(node) === 0) node.pongReceived = pongAt;
  }

  /** Takes the sender's address for a node that it can reach and we cannot. */
  #adoptAddress(node: ClusterNode, entry: GossipEntry): void {
    // A node stays marked as failed for a while after it has answered at a new address.
    const answers = node.failed && node.link !== null && node.link.pongs > 0 && node.pingSent === 0;
    if (answers || (entry.flags & Flag.noaddr) !== 0 || entry.ip === '') return;
    this.links.moveTo(node, entry.ip, this.links.ports(entry), entry.busPort);
  }

  #report(node: ClusterNode, flags: number, sender: ClusterNode): void {
    const { context } = this;
    const { table } = context;
    if ((flags & DOWN) !== 0) {
      if (sender.votes && table.addReport(node, sender, context.now) && context.logs('verbose')) {
        context.log(
          'verbose',
          `Node ${context.name(sender)} reported node ${context.name(node)} as not reachable.`,
        );
      }
      this.failures.failIfAgreed(node);
    } else if (node.reports !== null && table.deleteReport(node, sender) && context.logs('verbose')) {
      context.log(
        'verbose',
        `Node ${context.name(sender)} reported node ${context.name(node)} is back online.`,
      );
    }
  }

  /**
   * Adds an unknown node under its gossiped ID, without a handshake. Its address may belong to another
   * cluster by now, and a handshake would merge the two clusters.
   */
  #add(entry: GossipEntry): void {
    const { context } = this;
    const { table } = context;
    if (entry.ip === '' || (entry.flags & Flag.noaddr) !== 0 || table.isForgotten(entry.id, context.now))
      return;
    // Drop the flags that only describe the sender's relation to the node.
    const node = context.newNode(entry.id, entry.flags & ~(Flag.myself | Flag.handshake | Flag.meet));
    const { tcpPort, tlsPort } = this.links.ports(entry);
    table.setAddress(node, entry.ip, tcpPort, tlsPort, entry.busPort);
    table.add(node);
    table.joinShard(node, node.shardId);
  }

  /** Applies a known node's extensions: its announced values, its shard, and the nodes that it has forgotten. */
  extensions(message: Message, sender: ClusterNode): void {
    const { context } = this;
    const { table, myself } = context;
    if (message.body.kind !== 'ping' && message.body.kind !== 'pong' && message.body.kind !== 'meet') return;
    // A node that has just started sends no extensions until it knows that we support them. From then on it
    // always sends at least its shard ID.
    const withheld =
      message.body.extensions.length === 0 && (message.header!.messageFlags & MessageFlag.extensions) !== 0;
    const { extensions, unknown } = decodeExtensions(message.bytes, message.body.extensions);
    for (const type of unknown) context.warnOnce(`Received unknown extension type ${type}`);
    for (const { id, ttl } of extensions.forgotten) {
      const node = table.find(id);
      if (node === undefined || node === myself || node === myself.primary || node === sender) continue;
      table.forget(id, context.now + ttl * 1000, context.now);
      this.links.delete(node);
      context.changed('topology');
    }
    if (!withheld) {
      const announced = acceptable(extensions.announced);
      const isZoneText = ![...announced.availabilityZone].some((c) => c < ' ');
      this.#announced(sender, isZoneText ? announced : { ...announced, availabilityZone: '' });
      sender.replicaPriority = extensions.replicaPriority ?? 0;
    }
    const wasInOurShard = sameShard(sender, myself);
    this.roles.updateShard(sender, extensions.shardId ?? (sender.primary ?? sender).shardId);
    if (!wasInOurShard && sameShard(sender, myself)) this.roles.followIfSuccessor(sender);
  }

  /** Replaces the announced values. A value that is no longer sent is cleared. */
  #announced(node: ClusterNode, announced: Announced): void {
    const known = node.announced;
    for (const key of Object.keys(announced) as (keyof Announced)[]) {
      if (known[key] === announced[key]) continue;
      this.context.table.setAnnounced(node, announced);
      this.context.changed('topology');
      return;
    }
  }

  #logEntry({ id, ip, port, busPort, flags }: GossipEntry): void {
    this.context.log('debug', `GOSSIP ${id} ${ip}:${port}@${busPort} ${flagNames(flags)}`);
  }
}

function entryOf(message: WordBuffer, index: number): GossipEntry {
  return decodeGossip(message.bytes.subarray(FULL_HEADER), index);
}
