/**
 * The simulated network. Each connection preserves order, but delays vary per message, so messages on
 * different connections can be reordered. One direction between two hosts can be cut: messages then wait, as
 * with TCP retransmission, and arrive when the cut is healed, unless the connection was closed. A host
 * without power never answers; one whose process has died refuses connections.
 */
import type { BacklogState } from '../../src/bus/publish-backlog.js';
import type { Link } from '../../src/cluster/view/node.js';
import type { Clock } from './clock.js';
import { messageCost } from './costs.js';
import type { MessagePool } from './message-pool.js';
import type { SimNode } from './node.js';
import { PublishedStream } from './published.js';
import type { Random } from './random.js';

export interface NetworkSettings {
  /** ms */
  readonly minDelay: number;
  readonly maxDelay: number;
}

const SYN_RETRY = 1000;
/** A shared empty queue. It saves memory, since few of the millions of connections have queued messages. */
const NOTHING: readonly unknown[] = [];

/** The event handler of a non-bus connection, which carries arbitrary values instead of bytes. */
export interface Holder {
  up(): void;
  received(what: unknown): void;
  /** The connection failed or was closed. */
  down(error: string): void;
}

/** One end of a connection. */
export interface End {
  readonly node: SimNode;
  /** The node's run number: a restarted process has none of the old connections. */
  readonly incarnation: number;
  /** The bus link, or the handler of a non-bus connection. */
  readonly holder: Link | Holder;
  /** The node being connected to; undefined if no node has that address, or if this is the accepting end. */
  target: SimNode | undefined;
  /** The other end; null until the connection is accepted. */
  peer: End | null;
  /** The arrival time of the last message sent. No later message may arrive before it. */
  arrives: number;
  /** Messages that wait for the connection to be established, or for a cut to be healed. */
  waiting: readonly unknown[];
  waitingBytes: number;
  closed: boolean;
  /** This end's own process has closed it, and reads no more from it. */
  shut: boolean;
}

function isHolder(holder: Link | Holder): holder is Holder {
  return 'received' in holder;
}

/** A host whose process has died refuses connections; one without power never answers. */
function refuses(target: SimNode): boolean {
  return target.bus === null && target.powered;
}

function direction(from: SimNode, to: SimNode): number {
  return from.number * 0x8000 + to.number;
}

export class Network {
  readonly #cuts = new Set<number>();
  /** Ends with messages that wait for a cut to be healed. */
  readonly #stalled = new Set<End>();
  readonly #published = new Map<End, PublishedStream>();
  readonly #blackholed = new WeakSet<End>();
  /** Totals of the bus traffic sent. */
  bytes = 0;
  messages = 0;

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
    private readonly settings: NetworkSettings,
    private readonly hosts: ReadonlyMap<string, SimNode>,
    private readonly pool: MessagePool | null,
  ) {}

  // ------------------------------------------------------------------ connections

  /** Opens a bus connection. */
  connect(node: SimNode, link: Link, host: string, port: number): void {
    const end = this.#end(node, link);
    link.handle = end;
    this.#sendSyn(end, this.hosts.get(`${host}:${port}`), (target) => {
      const accepted = target.bus!.accepted(node.ip, target.ip, null);
      const peer = this.#end(target, accepted);
      accepted.handle = peer;
      return peer;
    });
  }

  /** Opens a non-bus connection. `accept` returns the handler of the target's end. */
  open(node: SimNode, holder: Holder, target: SimNode, accept: (peer: () => End) => Holder): End {
    const end = this.#end(node, holder);
    this.#sendSyn(end, target, () => {
      const peer: End = this.#end(
        target,
        accept(() => peer),
      );
      return peer;
    });
    return end;
  }

  #end(node: SimNode, holder: Link | Holder): End {
    const end = {
      node,
      incarnation: node.incarnation,
      holder,
      target: undefined,
      peer: null,
      arrives: 0,
      waiting: NOTHING,
      waitingBytes: 0,
      closed: false,
      shut: false,
    };
    node.ends.add(end);
    return end;
  }

  #sendSyn(end: End, target: SimNode | undefined, accept: (target: SimNode) => End): void {
    end.target = target;
    this.clock.after(this.#delay(end.node), () => {
      if (end.closed || !this.#alive(end)) return;
      if (target === undefined || refuses(target)) {
        this.clock.after(this.#delay(end.node), () => {
          if (!end.closed && this.#alive(end)) this.#lost(end, 'Connection refused');
        });
        return;
      }
      if (target.bus === null || this.#cutBetween(end.node, target)) {
        this.clock.after(SYN_RETRY, () => {
          if (!end.closed && this.#alive(end)) this.#sendSyn(end, target, accept);
        });
        return;
      }
      const peer = accept(target);
      peer.peer = end;
      end.peer = peer;
      this.clock.after(this.#delay(end.node), () => {
        if (end.closed || !this.#alive(end)) return;
        const { holder } = end;
        end.node.deliver((bus) => (isHolder(holder) ? end.shut || holder.up() : bus.linkUp(holder)));
        this.#flush(end);
      });
    });
  }

  #lost(end: End, refusal?: string): void {
    const { holder } = end;
    this.#forget(end);
    end.node.deliver((bus) => {
      if (isHolder(holder)) holder.down(refusal ?? 'Connection reset by peer');
      else if (refusal === undefined) bus.linkDown(holder);
      else bus.linkFailed(holder, refusal);
    });
  }

  #forget(end: End): void {
    end.closed = true;
    end.waiting = NOTHING;
    end.node.ends.delete(end);
    this.#stalled.delete(end);
    // The bus still asks what it has lost.
    if (this.#published.has(end)) this.clock.after(0, () => this.#published.delete(end));
  }

  /** Creates an established connection without any exchange. Returns the link of the other end. */
  join(node: SimNode, link: Link, target: SimNode): Link {
    const end = this.#end(node, link);
    const accepted = target.bus!.accepted(node.ip, target.ip, null);
    const peer = this.#end(target, accepted);
    link.handle = end;
    accepted.handle = peer;
    end.peer = peer;
    peer.peer = end;
    return accepted;
  }

  /** Releases the message in the pool once it is received, copied or lost. */
  send(link: Link, bytes: Buffer): void {
    const end = link.handle as End;
    if (this.#published.size === 0 || !this.#published.get(end)?.delays(bytes)) this.#send(end, bytes);
  }

  sendPublished(link: Link, bytes: Buffer): void {
    const end = link.handle as End;
    if (end.closed) return;
    if (!this.#published.has(end)) {
      const stream = new PublishedStream(this.clock, {
        isClosed: () => end.closed,
        isAnswered: () => link.pongs > 0,
        isDraining: () => this.#alive(end.peer!) && !end.peer!.node.frozen && !this.#isBroken(end),
        transmit: (message) => this.#send(end, message),
        emptied: () => this.#published.delete(end),
      });
      this.#published.set(end, stream);
    }
    this.#published.get(end)!.add(this.pool === null ? bytes : Buffer.from(bytes));
  }

  backlog(link: Link): BacklogState | null {
    return this.#published.get(link.handle as End)?.state ?? null;
  }

  isPathBroken(link: Link): boolean {
    return this.#isBroken(link.handle as End);
  }

  #isBroken(end: End): boolean {
    if (end.peer === null) return false;
    return this.#blackholed.has(end) || !end.peer.node.powered || this.#cutBetween(end.node, end.peer.node);
  }

  #send(end: End, bytes: Buffer): void {
    if (!end.closed && !this.#blackholed.has(end)) {
      this.bytes += bytes.length;
      this.messages++;
      if (!this.#waits(end)) {
        this.#transmit(end, bytes);
        return;
      }
      // With half of a large cluster down, queueing for connections that will be refused would copy gigabytes.
      if (end.peer !== null || end.target === undefined || !refuses(end.target)) {
        this.#keep(end, this.pool === null ? bytes : Buffer.from(bytes));
        end.waitingBytes += bytes.length;
      }
    }
    this.pool?.release(bytes);
  }

  /** Sends on a non-bus connection. */
  pass(end: End, what: unknown): void {
    end.node.emit(() => {
      if (this.#waits(end)) this.#keep(end, what);
      else this.#transmit(end, what);
    });
  }

  #keep(end: End, what: unknown): void {
    if (end.waiting === NOTHING) end.waiting = [what];
    else (end.waiting as unknown[]).push(what);
    if (end.peer !== null) this.#stalled.add(end);
  }

  #waits(end: End): boolean {
    return end.peer === null || end.waiting.length > 0 || this.isCut(end.node, end.peer.node);
  }

  #transmit(end: End, what: unknown): void {
    end.arrives = Math.max(end.arrives, end.node.freeAt + this.#delay(end.node, end.peer!.node));
    this.clock.at(end.arrives, () => this.#arrive(end, what));
  }

  #arrive(end: End, what: unknown): void {
    const peer = end.peer!;
    const { holder } = peer;
    if (peer.closed || !this.#alive(peer)) {
      // A restarted host does not know the connection, and resets it.
      if (!peer.closed && peer.node.powered) this.#reset(end);
      if (!isHolder(holder)) this.pool?.release(what as Buffer);
      return;
    }
    peer.node.deliver((bus) => {
      if (isHolder(holder)) {
        if (!peer.shut) holder.received(what);
        return;
      }
      const bytes = what as Buffer;
      peer.node.charge(messageCost(bytes.length));
      const wasSettled = peer.node.simulation.verifiesTurns && !bus.unsettled;
      bus.received(holder, bytes);
      // A real server would not settle now.
      if (bus.takeRoutine() && wasSettled && bus.unsettled) throw new Error('a routine ping has left work');
      this.pool?.release(bytes);
    });
  }

  /** We have closed our end. */
  close(link: Link): void {
    this.shut(link.handle as End);
  }

  shut(end: End): void {
    end.shut = true;
    if (end.closed) return;
    this.#forget(end);
    const { peer } = end;
    if (peer === null || this.isCut(end.node, peer.node) || this.#blackholed.has(end)) return;
    const at = Math.max(end.arrives, this.clock.now + this.#delay(end.node, peer.node));
    this.clock.at(at, () => this.#reset(peer));
  }

  buffered(link: Link): number {
    return (link.handle as End).waitingBytes + (this.backlog(link)?.bytes ?? 0);
  }

  /** The peer, or a middlebox, has closed the connection. */
  #reset(end: End): void {
    if (!end.closed && this.#alive(end)) this.#lost(end);
  }

  /** A middlebox drops the connection. Both ends are reset, or only one, which leaves it half-open. */
  breakLink(end: End, both: boolean): void {
    const { peer } = end;
    this.#reset(end);
    if (peer !== null && both) this.#reset(peer);
  }

  /** A middlebox has forgotten the node's open bus connections, and drops their packets. New connections work. */
  blackholeLinks(node: SimNode, which: 'all' | 'outbound' = 'all'): void {
    for (const end of node.ends) {
      if (end.peer !== null && (which === 'all' || end.target !== undefined))
        this.#blackholed.add(end).add(end.peer);
    }
  }

  /** The process is gone: its host closes its connections. */
  died(node: SimNode): void {
    for (const end of node.ends) {
      const { peer } = end;
      this.#forget(end);
      if (peer !== null && node.powered && !this.isCut(node, peer.node)) {
        this.clock.after(this.#delay(node, peer.node), () => this.#reset(peer));
      }
    }
  }

  #alive(end: End): boolean {
    return end.node.incarnation === end.incarnation && end.node.bus !== null;
  }

  #delay(from: SimNode, to: SimNode = from): number {
    const { minDelay, maxDelay } = this.settings;
    return this.random.between(minDelay, maxDelay) + Math.max(from.lag, to.lag);
  }

  // ------------------------------------------------------------------ cuts

  /** Blocks traffic in one direction. */
  cut(from: SimNode, to: SimNode): void {
    this.#cuts.add(direction(from, to));
  }

  heal(): void {
    this.#cuts.clear();
    for (const end of this.#stalled) this.#flush(end);
    this.#stalled.clear();
  }

  isCut(from: SimNode, to: SimNode): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(direction(from, to));
  }

  #cutBetween(a: SimNode, b: SimNode): boolean {
    return this.isCut(a, b) || this.isCut(b, a);
  }

  /** Whether both nodes are running and can reach each other. */
  connects(a: SimNode, b: SimNode): boolean {
    return a.bus !== null && b.bus !== null && !a.frozen && !b.frozen && !this.#cutBetween(a, b);
  }

  #flush(end: End): void {
    if (end.peer === null || this.isCut(end.node, end.peer.node)) return;
    const { waiting } = end;
    end.waiting = NOTHING;
    end.waitingBytes = 0;
    for (const what of waiting) this.#transmit(end, what);
  }
}
