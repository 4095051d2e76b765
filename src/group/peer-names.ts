/**
 * Learns what the nodes of release 0.3 call their group. Their messages and directories lack the name, so a copy of such a
 * directory could otherwise join them under another one. Their standings have it.
 */
import type { BusLink } from '../bus/link.js';
import type { Envelope } from '../controller/node/messages.js';
import type { GroupLinks } from './links.js';
import type { Standing } from './standing.js';

const MAX_PROCESSES = 256;

export class PeerNames {
  /** By process ID: its name for the group, or the link on which it is being asked. */
  readonly #known = new Map<string, string | BusLink>();

  constructor(
    private readonly links: GroupLinks,
    private readonly question: () => Buffer,
  ) {}

  /** Null while the sender is being asked. */
  of(link: BusLink, { process, ip, busPort }: Envelope): string | null {
    const known = this.#known.get(process);
    if (typeof known === 'string') return known;
    if (known === undefined || known.closed) {
      const asked = this.links.connect(ip || link.peerIp, busPort);
      this.links.send(asked, this.question());
      this.#set(process, asked);
    }
    return null;
  }

  heard({ group, node }: Standing): void {
    this.#set(node.process, group);
  }

  #set(process: string, value: string | BusLink): void {
    this.#forget(process);
    this.#known.set(process, value);
    if (this.#known.size > MAX_PROCESSES) this.#forget(this.#known.keys().next().value!);
  }

  #forget(process: string): void {
    const known = this.#known.get(process);
    if (typeof known === 'object') this.links.close(known);
    this.#known.delete(process);
  }
}
