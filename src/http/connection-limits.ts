/** Bounds the open HTTP connections, so that no peer can keep another one, such as a health probe, from connecting. */
import type { Socket } from 'node:net';

export class ConnectionLimits {
  /** By peer address, oldest first. */
  readonly #peers = new Map<string, Set<Socket>>();
  #count = 0;

  constructor(
    private readonly maxConnections: number,
    private readonly maxPerPeer: number,
  ) {}

  /**
   * Closes a connection beyond its peer's limit. At the overall limit, the oldest connection of the peer that has the
   * most makes room for the new one.
   */
  add(socket: Socket): void {
    const peer = socket.remoteAddress ?? '';
    const own = this.#peers.get(peer) ?? new Set();
    if (own.size >= this.maxPerPeer) {
      socket.destroy();
      return;
    }
    this.#peers.set(peer, own.add(socket));
    this.#count++;
    socket.once('close', () => this.#remove(peer, socket));
    if (this.#count <= this.maxConnections) return;
    const [largest, [oldest]] = [...this.#peers].reduce((a, b) => (b[1].size > a[1].size ? b : a));
    this.#remove(largest, oldest!);
    oldest!.destroy();
  }

  closeAll(): void {
    for (const sockets of this.#peers.values()) for (const socket of sockets) socket.destroy();
  }

  #remove(peer: string, socket: Socket): void {
    const sockets = this.#peers.get(peer);
    if (!sockets?.delete(socket)) return;
    this.#count--;
    if (sockets.size === 0) this.#peers.delete(peer);
  }
}
