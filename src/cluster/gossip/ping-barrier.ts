import { MessageType } from '../../bus/wire/wire.js';
import type { Link } from '../view/node.js';
import type { BusContext } from './context.js';
import type { Sender } from './sender.js';

/** Interval between repeated pings on a link, in ms. */
const PING_RETRY = 1000;

/**
 * Tells whether a link has answered a ping that was sent after the barrier was created. The peer has then read and saved
 * our state, and we have read its state. `pongReceived` cannot tell this: gossip and answers to older pings advance it.
 *
 * Only for outbound links: inbound links also carry unsolicited pongs.
 */
export class PingBarrier {
  readonly #pings = new WeakMap<Link, { readonly number: number; sentAt: number }>();

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /**
   * Whether the link has answered a ping sent after the barrier was created. Sends that ping if it is due.
   */
  answered(link: Link | null): boolean {
    if (link === null || link.node === null || !link.up) return false;
    const { now } = this.context;
    const ping = this.#pings.get(link);
    if (ping !== undefined && link.pongs >= ping.number) return true;
    if (ping !== undefined && now - ping.sentAt < PING_RETRY) return false;
    this.sender.ping(link, MessageType.ping);
    this.#pings.set(link, { number: ping?.number ?? link.pings, sentAt: now });
    return false;
  }
}
