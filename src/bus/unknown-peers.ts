/** Bounds the inbound bus connections that belong to no node: in a TLS handshake, or without a message from a member. */
import type { BusSocket } from './bus-socket.js';

/** All nodes of the largest cluster may connect at once. */
export const MAX_CONNECTIONS = 2048;
/** Twice MAX_CONTROL_MESSAGE. */
const MAX_BYTES = 32 * 2 ** 20;

export class UnknownPeers {
  /** The memory that each holds, oldest first. */
  readonly #peers = new Map<BusSocket, number>();
  #bytes = 0;

  /** Beyond the limit, closes the oldest connection. */
  add(socket: BusSocket): void {
    this.#peers.set(socket, 0);
    socket.on('close', () => this.remove(socket));
    if (this.#peers.size > MAX_CONNECTIONS) this.#close(this.#peers.keys().next().value!);
  }

  /**
   * Records the memory that a connection holds. Beyond the limit, closes the connections that hold the most.
   */
  setBytes(socket: BusSocket, bytes: number): void {
    const before = this.#peers.get(socket);
    if (before === undefined) return;
    this.#bytes += bytes - before;
    this.#peers.set(socket, bytes);
    while (this.#bytes > MAX_BYTES) this.#close([...this.#peers].reduce((a, b) => (b[1] > a[1] ? b : a))[0]);
  }

  /** Leaves the connection open. */
  remove(socket: BusSocket): void {
    this.#bytes -= this.#peers.get(socket) ?? 0;
    this.#peers.delete(socket);
  }

  #close(socket: BusSocket): void {
    socket.destroy();
    this.remove(socket);
  }
}
