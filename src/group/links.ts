/** The bus links of a node in a group. */

import type { BusLink, BusLinks } from '../bus/link.js';
import type { Closing } from '../controller/node/router.js';
import type { GroupWorld } from './world.js';

/** An inbound link that has been silent for so long is closed, in ms. */
const IDLE = 60_000;

export interface LinkListener {
  received(link: BusLink, bytes: Buffer): void;
  closed(link: BusLink, how: Closing, error?: string): void;
}

export class GroupLinks implements BusLinks {
  /** When each open link last had a message. */
  readonly #open = new Map<BusLink, number>();

  constructor(
    private readonly world: GroupWorld,
    private readonly listener: LinkListener,
  ) {}

  connect(host: string, port: number): BusLink {
    const link = this.#add(false, host);
    this.world.connect(link, host, port);
    return link;
  }

  send(link: BusLink, bytes: Buffer): void {
    if (!link.closed) this.world.send(link, bytes);
  }

  /** The listener is not told. */
  close(link: BusLink): void {
    if (!this.#open.delete(link)) return;
    link.closed = true;
    this.world.close(link);
  }

  abort(link: BusLink): void {
    this.#end(link, 'failed');
  }

  abortAll(): void {
    for (const link of [...this.#open.keys()]) this.#end(link, 'failed');
  }

  abortIdle(): void {
    for (const [link, heardAt] of this.#open)
      if (link.inbound && this.world.now() - heardAt > IDLE) this.#end(link, 'failed');
  }

  accepted(peerIp: string, localIp: string, handle: unknown): BusLink {
    return Object.assign(this.#add(true, peerIp), { localIp, handle });
  }

  linkUp(link: BusLink): void {
    link.up = true;
  }

  linkFailed(link: BusLink, error: string): void {
    this.#end(link, error.includes('ECONNREFUSED') ? 'refused' : 'failed', error);
  }

  linkDown(link: BusLink): void {
    this.#end(link, link.up ? 'ended' : 'failed');
  }

  received(link: BusLink, bytes: Buffer): void {
    if (link.closed) return;
    this.#open.set(link, this.world.now());
    this.listener.received(link, bytes);
  }

  /** Published messages reach the replicas through the replication log. */
  receivedPublishes(): number {
    return 0;
  }

  invalidFrame(link: BusLink): void {
    this.world.log('verbose', `Closing a bus link with ${link.peerIp} after an invalid message.`);
    this.#end(link, 'failed');
  }

  #add(inbound: boolean, peerIp: string): BusLink {
    const link = { node: null, inbound, up: inbound, peerIp, localIp: '', closed: false, handle: null };
    this.#open.set(link, this.world.now());
    return link;
  }

  #end(link: BusLink, how: Closing, error?: string): void {
    if (link.closed) return;
    this.close(link);
    this.listener.closed(link, how, error);
  }
}
