/**
 * PUBLISH in a durable cluster. Messages take links of their own, opened on demand, so that they never delay the controller's.
 * They are sent in batches, and each batch to a few nodes in each turn of the event loop.
 */

import { lightPublish } from '../../bus/wire/codec.js';
import type { BusStats } from '../../bus/wire/stats.js';
import { Flag, MessageType } from '../../bus/wire/wire.js';
import type { BusWorld } from '../gossip/world.js';
import type { ClusterView } from '../view/cluster-view.js';
import { type ClusterNode, type Link, newLink } from '../view/node.js';

const IDLE = 60_000;
/** The wait before a new connection after one has failed, in ms. Messages are dropped meanwhile. */
const BACKOFF = 100;
/** Between warnings about the same node, in ms. */
const WARNING_INTERVAL = 60_000;
const NODES_PER_TURN = 64;
/** In bytes. A larger message is a batch of its own. */
const MAX_BATCH = 64 * 2 ** 20;

/** The batch that is being sent. `nodes` have yet to get it. */
interface Round {
  readonly messages: number;
  readonly bytes: Buffer;
  readonly nodes: ClusterNode[];
}

interface Outlet {
  link: Link | null;
  address: string;
  usedAt: number;
  notBefore: number;
  /** The unsent bytes at the last tick plus those added since, and when some last left or none waited. */
  buffered: number;
  drainedAt: number;
}

const addressOf = ({ ip, busPort }: ClusterNode): string => `${ip} ${busPort}`;

export class Publisher {
  readonly #outlets = new Map<ClusterNode, Outlet>();
  /** The messages for other shards that have come since the round began. */
  readonly #waiting: Buffer[] = [];
  readonly #warnedAt = new WeakMap<ClusterNode, number>();
  #round: Round | null = null;

  /** `greeting` makes the first message of a link. */
  constructor(
    private readonly world: BusWorld,
    private readonly view: ClusterView,
    private readonly stats: BusStats,
    private readonly greeting: (to: string) => Buffer,
  ) {}

  /** To all nodes, or to those of our shard. */
  publish(channel: string, message: string, sharded: boolean): void {
    const { table, myself } = this.view;
    const type = sharded ? MessageType.publishshard : MessageType.publish;
    const bytes = lightPublish(type, channel, message, Buffer.allocUnsafe);
    for (const node of table.shards.get(myself.shardId) ?? []) this.#send(node, type, bytes, 1);
    if (!sharded) this.#waiting.push(bytes);
  }

  get isBusy(): boolean {
    return this.#round !== null || this.#waiting.length > 0;
  }

  proceed(): void {
    if (!this.isBusy) return;
    const { table, myself } = this.view;
    if (this.#round === null) {
      const nodes = table.nodes.filter(({ shardId }) => shardId !== myself.shardId);
      const waiting = this.#waiting.splice(0, this.#batchLength());
      const bytes = waiting.length === 1 ? waiting[0]! : Buffer.concat(waiting);
      this.#round = { messages: waiting.length, bytes, nodes };
    }
    const { messages, bytes, nodes } = this.#round;
    for (const node of nodes.splice(-NODES_PER_TURN)) this.#send(node, MessageType.publish, bytes, messages);
    if (nodes.length === 0) this.#round = null;
  }

  #batchLength(): number {
    let bytes = 0;
    const over = this.#waiting.findIndex(({ length }) => {
      bytes += length;
      return bytes > MAX_BATCH;
    });
    return over < 0 ? this.#waiting.length : Math.max(1, over);
  }

  #send(node: ClusterNode, type: number, bytes: Buffer, messages: number): void {
    if (node.is(Flag.myself)) return;
    const link = node.is(Flag.noaddr | Flag.fail) ? null : this.#linkTo(node);
    if (link === null) {
      this.#dropped(node, bytes.length, 'it is unreachable');
      return;
    }
    const outlet = this.#outlets.get(node)!;
    if (outlet.buffered === 0) outlet.drainedAt = this.world.now();
    outlet.buffered += bytes.length;
    this.stats.countSent(type, bytes.length, messages);
    this.world.send(link, bytes);
  }

  #dropped(node: ClusterNode, bytes: number, reason: string): void {
    const now = this.world.now();
    this.stats.publishBytesDropped += bytes;
    if (bytes === 0 || now - (this.#warnedAt.get(node) ?? -Infinity) < WARNING_INTERVAL) return;
    this.#warnedAt.set(node, now);
    this.world.log('warning', `Dropping published messages for node ${node.id}, because ${reason}.`);
  }

  /** Returns false if the link is not ours. */
  lost(link: Link): boolean {
    const outlet = link.node === null ? undefined : this.#outlets.get(link.node);
    if (outlet?.link !== link) return false;
    this.#dropped(link.node!, outlet.buffered, 'its link has closed');
    outlet.buffered = 0;
    outlet.link = null;
    outlet.notBefore = link.up ? 0 : this.world.now() + BACKOFF;
    return true;
  }

  /** `limit`: cluster-link-sendbuf-limit. Without a majority no node is marked as failed, so a stalled link ends by itself. */
  tick(limit: number, nodeTimeout: number): void {
    const { world } = this;
    for (const [node, outlet] of this.#outlets) {
      const { link, usedAt, address } = outlet;
      const buffered = link === null ? 0 : world.buffered(link);
      if (outlet.buffered === 0 || buffered < outlet.buffered) outlet.drainedAt = world.now();
      outlet.buffered = buffered;
      const isStalled = world.now() - outlet.drainedAt > nodeTimeout;
      const isOverLimit = limit !== 0 && buffered > limit;
      if (isOverLimit) {
        world.log(
          'warning',
          `Freeing cluster link(to node ${node.id}) due to exceeding send buffer memory limit.`,
        );
        this.stats.linksOverLimit++;
      }
      const isGone = node.failed || node.position < 0 || address !== addressOf(node);
      if (!isOverLimit && !isStalled && !isGone && (buffered > 0 || world.now() - usedAt < IDLE)) continue;
      this.#dropped(node, buffered, isGone ? 'it is unreachable' : 'its link does not keep up');
      this.#outlets.delete(node);
      if (link === null) continue;
      link.closed = true;
      world.close(link);
    }
  }

  #linkTo(node: ClusterNode): Link | null {
    const { world } = this;
    const now = world.now();
    let outlet = this.#outlets.get(node);
    if (outlet === undefined) {
      outlet = { link: null, address: '', usedAt: now, notBefore: 0, buffered: 0, drainedAt: now };
      this.#outlets.set(node, outlet);
    }
    outlet.usedAt = now;
    if (outlet.link === null && now >= outlet.notBefore) {
      outlet.link = newLink({ node, inbound: false, createdAt: now, peerIp: node.ip });
      outlet.address = addressOf(node);
      world.connect(outlet.link, node.ip, node.busPort);
      world.send(outlet.link, this.greeting(node.id));
    }
    return outlet.link;
  }
}
