/** PUBLISH in a durable cluster. Messages take links of their own, opened on demand, so that they never delay the controller's. */
import type { BusWorld } from '../gossip/world.js';
import type { ClusterView } from '../view/cluster-view.js';
import { type ClusterNode, type Link, newLink } from '../view/node.js';
import { publishBody } from '../wire/codec.js';
import type { BusStats } from '../wire/stats.js';
import { Flag, MessageType } from '../wire/wire.js';
import { lightMessage } from './frames.js';

const IDLE = 60_000;
/** The wait before a new connection after one has failed, in ms. Messages are dropped meanwhile. */
const BACKOFF = 100;

interface Outlet {
  link: Link | null;
  address: string;
  usedAt: number;
  notBefore: number;
}

const addressOf = ({ ip, busPort }: ClusterNode): string => `${ip} ${busPort}`;

export class Publisher {
  readonly #outlets = new Map<ClusterNode, Outlet>();

  /** `greeting` makes the first message of a link. */
  constructor(
    private readonly world: BusWorld,
    private readonly view: ClusterView,
    private readonly stats: BusStats,
    private readonly greeting: (to: string) => Buffer,
  ) {}

  /** To all nodes, or to those of our shard. */
  publish(channel: Uint8Array, message: Uint8Array, sharded: boolean): void {
    const { table, myself } = this.view;
    const type = sharded ? MessageType.publishshard : MessageType.publish;
    const bytes = lightMessage(type, publishBody(channel, message));
    for (const node of sharded ? (table.shards.get(myself.shardId) ?? []) : table.nodes) {
      const link = node.is(Flag.myself | Flag.noaddr | Flag.fail) ? null : this.#linkTo(node);
      if (link === null) continue;
      this.stats.countSent(type, bytes.length);
      this.world.send(link, bytes);
    }
  }

  /** Returns false if the link is not ours. */
  lost(link: Link): boolean {
    const outlet = link.node === null ? undefined : this.#outlets.get(link.node);
    if (outlet?.link !== link) return false;
    outlet.link = null;
    outlet.notBefore = link.up ? 0 : this.world.now() + BACKOFF;
    return true;
  }

  /** `limit`: cluster-link-sendbuf-limit */
  tick(limit: number): void {
    const { world } = this;
    for (const [node, { link, usedAt, address }] of this.#outlets) {
      const isOverLimit = link !== null && limit !== 0 && world.buffered(link) > limit;
      if (isOverLimit) {
        world.log(
          'warning',
          `Freeing cluster link(to node ${node.id}) due to exceeding send buffer memory limit.`,
        );
        this.stats.linksOverLimit++;
      }
      const isGone = node.failed || node.position < 0 || address !== addressOf(node);
      if (!isOverLimit && !isGone && world.now() - usedAt < IDLE) continue;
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
      outlet = { link: null, address: '', usedAt: now, notBefore: 0 };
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
