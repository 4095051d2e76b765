/** Bounds the inbound bus connections that belong to no node: in a TLS handshake, or without a message from a member. */
import type { Socket } from 'node:net';

/** All nodes of the largest cluster may connect at once. */
export const MAX_CONNECTIONS = 2048;
/** Twice MAX_CONTROL_MESSAGE. */
const MAX_BYTES = 32 * 2 ** 20;

/** The same for a TCP socket and the TLS socket on top of it. */
export function connectionId(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
}

export class UnknownPeers {
  /** By connectionId(), oldest first. */
  readonly #peers = new Map<string, { readonly socket: Socket; bytes: number }>();
  #bytes = 0;

  /** Beyond the limit, closes the oldest connection. */
  add(socket: Socket): void {
    const id = connectionId(socket);
    this.#close(id);
    this.#peers.set(id, { socket, bytes: 0 });
    socket.once('close', () => {
      if (this.#peers.get(id)?.socket === socket) this.remove(id);
    });
    if (this.#peers.size > MAX_CONNECTIONS) this.#close(this.#peers.keys().next().value!);
  }

  /**
   * Records the memory that a connection holds. Beyond the limit, closes the connections that hold the most.
   */
  setBytes(id: string, bytes: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#bytes += bytes - peer.bytes;
    peer.bytes = bytes;
    while (this.#bytes > MAX_BYTES)
      this.#close([...this.#peers].reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a))[0]);
  }

  /** Leaves the connection open. */
  remove(id: string): void {
    this.#bytes -= this.#peers.get(id)?.bytes ?? 0;
    this.#peers.delete(id);
  }

  closeAll(): void {
    for (const id of this.#peers.keys()) this.#close(id);
  }

  #close(id: string): void {
    this.#peers.get(id)?.socket.destroy();
    this.remove(id);
  }
}
