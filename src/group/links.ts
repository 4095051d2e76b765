/** The bus links of a node in a group. */

import type { BusLinks } from '../cluster/topology.js';
import { type Link, newLink } from '../cluster/view/node.js';
import type { Closing } from '../controller/node/router.js';
import type { GroupWorld } from './world.js';

/** An inbound link that has been silent for so long is closed, in ms. */
const IDLE = 60_000;

export interface LinkListener {
  received(link: Link, bytes: Buffer): void;
  closed(link: Link, how: Closing): void;
}

export class GroupLinks implements BusLinks {
  /** When each open link last had a message. */
  readonly #open = new Map<Link, number>();

  constructor(
    private readonly world: GroupWorld,
    private readonly listener: LinkListener,
  ) {}

  connect(host: string, port: number): Link {
    const link = this.#add(false, host);
    this.world.connect(link, host, port);
    return link;
  }

  send(link: Link, bytes: Buffer): void {
    if (!link.closed) this.world.send(link, bytes);
  }

  /** The listener is not told. */
  close(link: Link): void {
    if (!this.#open.delete(link)) return;
    link.closed = true;
    this.world.close(link);
  }

  abort(link: Link): void {
    this.#end(link, 'failed');
  }

  abortAll(): void {
    for (const link of [...this.#open.keys()]) this.#end(link, 'failed');
  }

  abortIdle(): void {
    for (const [link, heardAt] of this.#open)
      if (link.inbound && this.world.now() - heardAt > IDLE) this.#end(link, 'failed');
  }

  accepted(peerIp: string, localIp: string, handle: unknown): Link {
    return Object.assign(this.#add(true, peerIp), { localIp, handle });
  }

  linkUp(link: Link): void {
    link.up = true;
  }

  linkFailed(link: Link, error: string): void {
    this.#end(link, error.includes('ECONNREFUSED') ? 'refused' : 'failed');
  }

  linkDown(link: Link): void {
    this.#end(link, link.up ? 'ended' : 'failed');
  }

  received(link: Link, bytes: Buffer): void {
    if (link.closed) return;
    this.#open.set(link, this.world.now());
    this.listener.received(link, bytes);
  }

  /** Published messages reach the replicas through the replication log. */
  receivedPublishes(): number {
    return 0;
  }

  invalidFrame(link: Link): void {
    this.world.log('verbose', `Closing a bus link with ${link.peerIp} after an invalid message.`);
    this.#end(link, 'failed');
  }

  #add(inbound: boolean, peerIp: string): Link {
    const link = newLink({ node: null, inbound, createdAt: this.world.now(), peerIp });
    this.#open.set(link, link.createdAt);
    return link;
  }

  #end(link: Link, how: Closing): void {
    if (link.closed) return;
    this.close(link);
    this.listener.closed(link, how);
  }
}
