/** Asks the addresses in `failover-peers` for their standing. One of them may be this node. */

import { isLoopback } from '../base/announced.js';
import type { BusLink } from '../bus/link.js';
import { formatPeer, type Peer } from '../config/peers.js';
import { answerTimeout, RETRY } from '../controller/node/timing.js';
import type { Answer } from './formation.js';
import type { GroupLinks } from './links.js';
import { encodeStanding, type Standing } from './standing.js';
import type { GroupWorld } from './world.js';

/** The interval of a member that has a leader, in ms. It only looks out for mistakes in the configuration. */
const RELAXED = 5000;

interface Contact {
  readonly peer: Peer;
  link: BusLink | null;
  /** The last answer on `link`. */
  standing: Standing | null;
  /** When the oldest unanswered question was sent. */
  askedAt: number | null;
  /** Why the last link could not connect. */
  error?: string | undefined;
}

export type SilentPeer = Peer & Pick<Contact, 'error'>;

export class Discovery {
  /** The entry at which this process has answered. */
  myself: Peer | null = null;
  /** Our best address on a link with another node; '' until there was one. */
  localIp = '';
  /** Our address on the link with ourselves; '' until there was one. */
  ownIp = '';
  #localIpMerit = 0;
  #contacts: Contact[] = [];
  #askedAt = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly world: GroupWorld,
    private readonly links: GroupLinks,
    private readonly process: string,
  ) {}

  get answers(): Answer[] {
    return this.#contacts.flatMap(({ peer, standing }) => (standing === null ? [] : [{ peer, standing }]));
  }

  get silent(): SilentPeer[] {
    return this.#contacts
      .filter(({ standing }) => standing === null)
      .map(({ peer, error }) => ({ ...peer, error }));
  }

  configure(peers: readonly Peer[]): void {
    const old = new Map(this.#contacts.map((contact) => [formatPeer(contact.peer), contact]));
    this.#contacts = peers.map(
      (peer) => old.get(formatPeer(peer)) ?? { peer, link: null, standing: null, askedAt: null },
    );
    for (const contact of old.values()) if (!this.#contacts.includes(contact)) this.#disconnect(contact);
    if (this.#contacts.some(({ peer }) => !old.has(formatPeer(peer)))) this.hurry();
  }

  /** Asks again at the next update(). */
  hurry(): void {
    this.#askedAt = Number.NEGATIVE_INFINITY;
  }

  dueAt(isEager: boolean): number {
    return this.#askedAt + (isEager ? RETRY / 2 : RELAXED);
  }

  update(isEager: boolean, ours: () => Standing): void {
    const { links, world } = this;
    const now = world.now();
    if (now < this.dueAt(isEager)) return;
    this.#askedAt = now;
    const question = encodeStanding(ours());
    for (const contact of this.#contacts) {
      if (now - (contact.askedAt ?? now) > answerTimeout(world.settings.nodeTimeout))
        this.#disconnect(contact);
      contact.link ??= links.connect(contact.peer.host, contact.peer.busPort);
      contact.askedAt ??= now;
      links.send(contact.link, question);
    }
  }

  /** Returns the peer, unless the link is not ours. */
  answered(link: BusLink, standing: Standing): Peer | undefined {
    const contact = this.#contacts.find((one) => one.link === link);
    if (contact === undefined) return undefined;
    contact.standing = standing;
    contact.askedAt = null;
    if (standing.node.process === this.process) [this.myself, this.ownIp] = [contact.peer, link.localIp];
    return contact.peer;
  }

  /**
   * Another node of the group is on this link. Other hosts cannot use a loopback address. We listen at the address of an
   * inbound link, but perhaps not at the source address of an outbound one.
   */
  learnAddress({ inbound, localIp }: BusLink): void {
    const merit = localIp === '' ? 0 : (isLoopback(localIp) ? 1 : 3) + Number(inbound);
    if (merit > this.#localIpMerit) [this.localIp, this.#localIpMerit] = [localIp, merit];
  }

  /** Returns false if the link is not ours. */
  closed(link: BusLink, error?: string): boolean {
    const contact = this.#contacts.find((one) => one.link === link);
    if (contact !== undefined) this.#disconnect(contact, error);
    return contact !== undefined;
  }

  #disconnect(contact: Contact, error?: string): void {
    // Node may append the source port, which would make each attempt a new reason.
    contact.error = error?.replace(/ - Local .*/, '');
    if (contact.link !== null) this.links.close(contact.link);
    contact.link = contact.standing = contact.askedAt = null;
  }
}
