/** Lies between the sockets and the control plane. It takes the survey's events, and drops the messages that a link's key does not admit. */

import { type KeySurvey, Question } from './key-survey.js';
import type { BusLink, BusLinks } from './link.js';

export interface LinkRules {
  /** Whether the key admits members only. */
  isStored(key: string): boolean;
  /** Whether the key is good only for the survey, until the check for a clone has ended. */
  isWithheld(key: string): boolean;
  isMember(id: string): boolean;
  /** Null for a message that names no sender. The control plane takes those only from a link that it has identified. */
  senderOf(bytes: Buffer): string | null;
}

export interface KeyedSockets {
  keyOf(link: BusLink): string;
  refused(link: BusLink): void;
  /** The link has lost a message, and must be closed once its key is no longer withheld. */
  withheld(link: BusLink): void;
}

export class KeyedLinks implements BusLinks {
  /** The last sender on each link that has a stored key. */
  readonly #senders = new WeakMap<BusLink, string>();

  constructor(
    private readonly plane: BusLinks,
    private readonly survey: KeySurvey,
    private readonly rules: LinkRules,
    private readonly sockets: KeyedSockets,
  ) {}

  accepted(peerIp: string, localIp: string, handle: unknown): BusLink {
    return this.plane.accepted(peerIp, localIp, handle);
  }

  linkUp(link: BusLink): void {
    if (!(link instanceof Question)) this.plane.linkUp(link);
  }

  linkFailed(link: BusLink, error: string): void {
    if (link instanceof Question) this.survey.end(link);
    else this.plane.linkFailed(link, error);
  }

  linkDown(link: BusLink): void {
    if (link instanceof Question) this.survey.end(link);
    else this.plane.linkDown(link);
  }

  invalidFrame(link: BusLink): void {
    if (link instanceof Question) this.survey.end(link);
    else this.plane.invalidFrame(link);
  }

  receivedPublishes(link: BusLink, bytes: Buffer): number {
    return link instanceof Question ? 0 : this.plane.receivedPublishes(link, bytes);
  }

  received(link: BusLink, bytes: Buffer): void {
    if (link.closed || this.survey.received(link, bytes)) return;
    if (this.rules.isWithheld(this.sockets.keyOf(link))) {
      this.sockets.withheld(link);
      return;
    }
    // The link stays open: the sender may be a new member of which we have yet to hear, and a durable node would take a
    // close for the answer of a node that runs gossip.
    if (this.#admits(link, bytes)) this.plane.received(link, bytes);
    else this.sockets.refused(link);
  }

  #admits(link: BusLink, bytes: Buffer): boolean {
    const { rules } = this;
    if (!rules.isStored(this.sockets.keyOf(link))) return true;
    const known = this.#senders.get(link);
    if (known !== undefined && rules.isMember(known)) return true;
    const sender = rules.senderOf(bytes);
    if (sender === null) return true;
    this.#senders.set(link, sender);
    return rules.isMember(sender);
  }
}
