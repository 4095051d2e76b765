/** Decides which sockets of the bus need a password (bus-password.ts), and closes those that may not use it. */

import { isLoopback } from '../base/announced.js';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { type BusKeys, type ChannelEnds, offersPassword, PasswordChannel } from './bus-password.js';
import type { BusSocket } from './bus-socket.js';

const TASK = 'a cluster bus link';
/** The shortest interval between warnings, in ms. Nodes reconnect many times a second. */
const WARN_EVERY = 30_000;
const MAX_DESTINATIONS = 4096;
/** A refusal is reported for this long, in ms. */
const REFUSAL_LASTS = 5000;

export interface BusAccessRules {
  keys(): BusKeys;
  /** Links without a password are accepted only from this host. */
  isProtected(): boolean;
  warn(text: string): void;
}

export class BusAccess {
  /** Null for a socket that has no password because this node had none. */
  readonly #channels = new Map<BusSocket, PasswordChannel | null>();
  /** While passwords are being introduced: the destinations to try without one. */
  readonly #withoutPassword = new Set<string>();
  #refusal: { readonly peer: string; readonly at: number } | null = null;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly rules: BusAccessRules,
    private readonly boundary: ErrorBoundary,
  ) {}

  /** Returns the function that takes the socket's input. `destination` is null for an inbound socket. */
  add(
    socket: BusSocket,
    destination: string | null,
    ends: Omit<ChannelEnds, 'write'>,
  ): (chunk: Buffer) => void {
    const own = this.rules.keys();
    const isInbound = destination === null;
    const peer = destination ?? (socket.remoteAddress || 'an unknown address');
    const isShutOut = isInbound && this.rules.isProtected() && !isLoopback(peer);
    const allowsNone = own.allowsNone && !isShutOut;
    const isPlain = allowsNone && (own.keys.length === 0 || this.#withoutPassword.has(destination ?? ''));
    const write = (bytes: Buffer) => socket.write(bytes);
    const channel = isPlain
      ? null
      : new PasswordChannel(isInbound, { ...own, allowsNone }, { ...ends, write });
    let hasConnected = false;
    this.#channels.set(socket, channel);
    const connected = (): void => {
      hasConnected = true;
    };
    const closed = (): void => {
      this.#channels.delete(socket);
      const wasRefused = channel === null ? socket.bytesRead === 0 : !channel.isEstablished;
      if (!hasConnected || !wasRefused || (channel === null && own.keys.length === 0)) return;
      if (this.#withoutPassword.size >= MAX_DESTINATIONS) this.#withoutPassword.clear();
      if (allowsNone && channel !== null) this.#withoutPassword.add(peer);
      else this.#withoutPassword.delete(peer);
      if (!allowsNone && socket.hasEnded)
        this.#refused(peer, `${peer} does not accept our password for the bus.`);
    };
    socket.once('connect', this.boundary.wrap(TASK, 'continue', connected));
    socket.once('close', this.boundary.wrap(TASK, 'continue', closed));
    if (channel === null) return isInbound ? this.#plainInput(peer, ends.deliver) : ends.deliver;
    return (chunk) => {
      if (channel.receive(chunk)) return;
      socket.destroy();
      this.#refused(
        peer,
        isShutOut
          ? `Refusing ${peer} on the bus in protected mode. Set requirepass on every node, or protected-mode no.`
          : `Refusing ${peer} on the bus: it has no password that this node accepts.`,
      );
    };
  }

  /** The bus closes a link that begins with the handshake, but cannot tell why it is invalid. */
  #plainInput(peer: string, deliver: (bytes: Buffer) => void): (chunk: Buffer) => void {
    let isFirst = true;
    return (chunk) => {
      if (isFirst && offersPassword(chunk))
        this.#refused(
          peer,
          `${peer} uses a password on the bus, but this node has none. Give all nodes the same one.`,
        );
      isFirst = false;
      deliver(chunk);
    };
  }

  /** The address of a node with which this one has just failed to agree on a password. */
  get refusedPeer(): string | null {
    const refusal = this.#refusal;
    return refusal !== null && monotonicMs() - refusal.at < REFUSAL_LASTS ? refusal.peer : null;
  }

  /** The socket waits for the far end to prove its password. */
  isProving(socket: BusSocket): boolean {
    return this.#channels.get(socket)?.isEstablished === false;
  }

  write(socket: BusSocket, bytes: Buffer): void {
    const channel = this.#channels.get(socket);
    if (channel) channel.send(bytes);
    else socket.write(bytes);
  }

  buffered(socket: BusSocket): number {
    return this.#channels.get(socket)?.buffered ?? 0;
  }

  enforce(): void {
    const { keys, allowsNone } = this.rules.keys();
    for (const [socket, channel] of this.#channels) {
      const offered = channel?.isEstablished === false ? channel.own : null;
      const used = offered?.keys ?? (channel?.key ? [channel.key] : []);
      const needsNone = offered?.allowsNone ?? used.length === 0;
      if ((needsNone && !allowsNone) || used.some((key) => !keys.includes(key))) socket.destroy();
    }
  }

  #refused(peer: string, text: string): void {
    this.#refusal = { peer, at: monotonicMs() };
    if (monotonicMs() - this.#warnedAt < WARN_EVERY) return;
    this.#warnedAt = monotonicMs();
    this.rules.warn(text);
  }
}
