/** The bus links of a node in a durable cluster: encodes the controller's messages, and takes in published ones. */

import { decodeFrame, encodeFrame, frameKind } from '../../bus/frames.js';
import type { BusLinks } from '../../bus/link.js';
import { decode, scanLightPublishes } from '../../bus/wire/codec.js';
import type { BusStats } from '../../bus/wire/stats.js';
import { MessageType } from '../../bus/wire/wire.js';
import type { ControllerNode } from '../../controller/node/controller-node.js';
import type { Envelope } from '../../controller/node/messages.js';
import type { BusDebug } from '../gossip/context.js';
import type { BusWorld } from '../gossip/world.js';
import type { ClusterView } from '../view/cluster-view.js';
import { type ClusterNode, type Link, newLink } from '../view/node.js';
import { Publisher } from './publisher.js';

const DROP_ALL = -2;

export interface LinkHost {
  readonly world: BusWorld;
  readonly view: ClusterView;
  readonly node: ControllerNode;
  readonly stats: BusStats;
  readonly debug: BusDebug;
}

export class ControllerLinks implements BusLinks<Link> {
  readonly publisher: Publisher;
  /** The inbound link for published messages of each node. */
  readonly #inlets = new Map<string, Link>();
  readonly #isInlet = new WeakSet<Link>();
  #wasRoutine = false;

  constructor(private readonly host: LinkHost) {
    this.publisher = new Publisher(host.world, host.view, host.stats, (to) =>
      encodeFrame(host.node.peers.envelope(to, { type: 'present' }), 'publisher'),
    );
  }

  /** Whether the event that was just reported needs no settle(). */
  takeRoutine(): boolean {
    const wasRoutine = this.#wasRoutine;
    this.#wasRoutine = false;
    return wasRoutine;
  }

  connect(host: string, port: number): Link {
    const { world } = this.host;
    const link = newLink({ node: null, inbound: false, createdAt: world.now(), peerIp: host });
    world.connect(link, host, port);
    return link;
  }

  send(link: Link, envelope: Envelope): void {
    if (link.closed) return;
    const bytes = encodeFrame(envelope);
    this.host.stats.countSent(MessageType.module, bytes.length);
    this.host.world.send(link, bytes);
  }

  close(link: Link): void {
    if (link.closed) return;
    this.#detach(link);
    this.host.world.close(link);
  }

  kill(node: ClusterNode, direction: 'from' | 'to' | 'all'): void {
    if (direction !== 'from' && node.link !== null) this.#abort(node.link);
    if (direction !== 'to' && node.inbound !== null) this.#abort(node.inbound);
  }

  accepted(peerIp: string, localIp: string, handle: unknown): Link {
    this.host.stats.linksAccepted++;
    const link = newLink({ node: null, inbound: true, createdAt: this.host.world.now(), peerIp });
    return Object.assign(link, { localIp, handle });
  }

  linkUp(link: Link): void {
    this.host.stats.linksConnected++;
    link.up = true;
  }

  linkFailed(link: Link, error: string): void {
    this.#ended(link, error.includes('ECONNREFUSED') ? 'refused' : 'failed');
  }

  linkDown(link: Link): void {
    this.#ended(link, link.up ? 'ended' : 'failed');
  }

  invalidFrame(link: Link): void {
    const from = link.peerIp === '' ? '' : ` from ${link.peerIp}`;
    this.host.world.log('warning', `Bad message length or signature received on the Cluster bus${from}`);
    this.#abort(link);
  }

  received(link: Link, bytes: Buffer): void {
    const { debug, node, stats, view } = this.host;
    if (link.closed || this.receivedPublishes(link, bytes) > 0) return;
    const kind = frameKind(bytes);
    if (kind === null) {
      this.#receivedGossip(link, bytes);
      return;
    }
    stats.countReceived(MessageType.module, bytes.length);
    if (debug.dropType === DROP_ALL || debug.dropType === MessageType.module) {
      if (debug.closeOnDrop) this.#abort(link);
      return;
    }
    const envelope = decodeFrame(bytes);
    if (envelope === null) {
      this.host.world.log(
        'verbose',
        `Ignoring an unknown or malformed controller message from ${link.peerIp}`,
      );
    } else if (kind === 'controller') {
      this.#bind(link, envelope);
      this.#wasRoutine = node.receivedRoutine(link, envelope);
      if (!this.#wasRoutine) node.received(link, envelope);
    } else if (
      envelope.cluster === node.store.state.header.cluster &&
      envelope.to === node.store.id &&
      !this.#isForgotten(envelope.from)
    ) {
      const old = this.#inlets.get(envelope.from);
      if (old !== undefined && old !== link) this.close(old);
      this.#inlets.set(envelope.from, link);
      this.#isInlet.add(link);
      link.senderId = envelope.from;
      // A link with a node may carry large messages. We may not know a new sender yet.
      link.node = view.table.find(envelope.from) ?? view.myself;
    } else {
      this.close(link);
    }
  }

  receivedPublishes(link: Link, bytes: Buffer): number {
    const { stats, world } = this.host;
    if (link.closed || !this.#isInlet.has(link)) return 0;
    return scanLightPublishes(bytes, (type, length, channelAt, messageAt, end) => {
      stats.countReceived(type, length);
      world.publish(bytes, channelAt, messageAt, end, type === MessageType.publishshard);
    });
  }

  /** Closes the links on which removed nodes publish. */
  dropForgotten(): void {
    for (const [id, link] of this.#inlets) if (this.#isForgotten(id)) this.close(link);
  }

  #isForgotten(id: string): boolean {
    const { header, nodes } = this.host.node.store.state;
    return !nodes.has(id) && header.forgotten.includes(id);
  }

  #receivedGossip(link: Link, bytes: Buffer): void {
    const decoded = decode(bytes);
    const header = decoded.ok && decoded.message.type === MessageType.meet ? decoded.message.header : null;
    if (header !== null)
      this.host.node.meeting.invitedByGossip(
        { ip: header.ip || link.peerIp, busPort: header.busPort },
        header.port,
      );
    this.#abort(link);
  }

  /** For CLUSTER LINKS, and to exempt the link from the limits on unknown peers. */
  #bind(link: Link, { cluster, from }: Envelope): void {
    const { node: controller, view } = this.host;
    const node = link.node ?? view.table.find(from);
    if (node === undefined || node === view.myself || cluster !== controller.store.state.header.cluster)
      return;
    link.node = node;
    node.pongReceived = this.host.world.now();
    if (link.inbound) node.inbound = link;
    else node.link = link;
  }

  #abort(link: Link): void {
    this.#ended(link, 'failed');
    this.host.world.close(link);
  }

  #ended(link: Link, how: 'refused' | 'failed' | 'ended'): void {
    if (link.closed) return;
    this.#detach(link);
    if (!this.publisher.lost(link)) this.host.node.closed(link, how);
  }

  #detach(link: Link): void {
    link.closed = true;
    if (link.node?.link === link) link.node.link = null;
    if (link.node?.inbound === link) link.node.inbound = null;
    if (this.#inlets.get(link.senderId ?? '') === link) this.#inlets.delete(link.senderId!);
  }
}
