/** Runs the handshake (bus-password.ts) on the sockets of the bus, and closes those whose key is no longer offered. */

import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { type ChannelEnds, NO_PASSWORD, PasswordChannel } from './bus-password.js';
import type { BusSocket } from './bus-socket.js';

const TASK = 'a cluster bus link';
/** The shortest interval between warnings, in ms. Nodes reconnect many times a second. */
const WARN_EVERY = 30_000;
const MAX_DESTINATIONS = 4096;
/** A refusal is reported for this long, in ms. */
const REFUSAL_LASTS = 5000;

export interface BusAccessRules {
  /** In order of preference. */
  readonly offered: readonly string[];
  /** See LinkRules. */
  isWithheld(key: string): boolean;
  /** Protected mode refuses links from this address that have no password. */
  shutsOut(ip: string): boolean;
  warn(text: string): void;
}

export class BusAccess {
  /** Null for an outbound socket without a handshake. */
  readonly #channels = new Map<BusSocket, PasswordChannel | null>();
  /** The destinations to try without a handshake, which Valkey and a node of 0.9.0 without a password refuse. */
  readonly #withoutPassword = new Set<string>();
  /** The destinations that have closed the last link during its handshake. */
  readonly #closedLast = new Set<string>();
  #refusal: { readonly peer: string; readonly at: number } | null = null;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly rules: BusAccessRules,
    private readonly boundary: ErrorBoundary,
  ) {}

  /**
   * Returns the function that takes the socket's input. `destination` is null for an inbound socket. The link of a question
   * always has a handshake, also with a withheld key, and its refusal does not count.
   */
  add(
    socket: BusSocket,
    destination: string | null,
    ends: Omit<ChannelEnds, 'write'>,
    isQuestion: boolean,
  ): (chunk: Buffer) => void {
    const isInbound = destination === null;
    const peer = destination ?? (socket.remoteAddress || 'an unknown address');
    const offered = this.rules.offered.filter(
      (key) => isInbound || isQuestion || !this.rules.isWithheld(key),
    );
    const isShutOut = isInbound && offered.includes(NO_PASSWORD) && this.rules.shutsOut(peer);
    const keys = isShutOut ? offered.filter((key) => key !== NO_PASSWORD) : offered;
    const allowsNone = keys.includes(NO_PASSWORD);
    const isPlain =
      !isInbound && !isQuestion && allowsNone && (keys.length === 1 || this.#withoutPassword.has(peer));
    const write = (bytes: Buffer) => socket.write(bytes);
    const established = (): void => {
      this.#closedLast.delete(peer);
      ends.established();
    };
    const channel = isPlain ? null : new PasswordChannel(isInbound, keys, { ...ends, write, established });
    // A node also closes a handshake when it drops a key or stops, so only a refused retry is reported.
    const isRetry = this.#closedLast.has(peer);
    let hasConnected = false;
    this.#channels.set(socket, channel);
    const connected = (): void => {
      hasConnected = true;
    };
    const closed = (): void => {
      this.#channels.delete(socket);
      const wasRefused = channel === null ? socket.bytesRead === 0 : !channel.isEstablished;
      if (isInbound || isQuestion) return;
      this.#closedLast.delete(peer);
      if (!hasConnected || !wasRefused) return;
      if (this.#withoutPassword.size >= MAX_DESTINATIONS) this.#withoutPassword.clear();
      if (allowsNone && channel !== null) this.#withoutPassword.add(peer);
      else this.#withoutPassword.delete(peer);
      if (allowsNone || !socket.hasEnded) return;
      if (this.#closedLast.size >= MAX_DESTINATIONS) this.#closedLast.clear();
      this.#closedLast.add(peer);
      if (isRetry) this.refused(peer, `${peer} does not accept our password for the bus.`);
    };
    socket.once('connect', this.boundary.wrap(TASK, 'continue', connected));
    socket.once('close', this.boundary.wrap(TASK, 'continue', closed));
    if (channel === null) return ends.deliver;
    return (chunk) => {
      if (channel.receive(chunk)) return;
      socket.destroy();
      if (isShutOut)
        this.refused(
          peer,
          `Refusing ${peer} on the bus in protected mode. Set requirepass on every node, or protected-mode no.`,
        );
      else if (allowsNone && keys.length === 1)
        this.refused(
          peer,
          `${peer} uses a password on the bus, but this node has none. Give all nodes the same one.`,
        );
      else this.refused(peer, `Refusing ${peer} on the bus: it has no password that this node accepts.`);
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

  /** The key of an established socket. */
  keyOf(socket: BusSocket): string {
    return this.#channels.get(socket)?.key ?? NO_PASSWORD;
  }

  enforce(): void {
    const { offered } = this.rules;
    for (const [socket, channel] of this.#channels) {
      const used = channel?.isEstablished === false ? channel.keys : [this.keyOf(socket)];
      if (used.some((key) => !offered.includes(key))) socket.destroy();
    }
  }

  refused(peer: string, text: string): void {
    this.#refusal = { peer, at: monotonicMs() };
    if (monotonicMs() - this.#warnedAt < WARN_EVERY) return;
    this.#warnedAt = monotonicMs();
    this.rules.warn(text);
  }
}
