/**
 * Limits the number of concurrent outbound TLS handshakes.
 *
 * A handshake costs both ends milliseconds of CPU. If all nodes connect to all others at once, as when a cluster forms or
 * restarts, some handshakes time out, and their work is wasted and repeated. A connection queued here costs nothing.
 */
import type { BusSocket } from './bus-socket.js';

const BASE_CONCURRENCY = 2;
/** Allow one more handshake per this many queued, because latency rather than CPU is then the bottleneck. */
const QUEUED_PER_EXTRA_HANDSHAKE = 64;
/** A connection stops counting against the limit if TCP has not connected within this time. */
const REACHED_WITHIN_MS = 200;
/**
 * A connection also stops counting against the limit if its TLS handshake has not finished within this time.
 */
const SECURED_WITHIN_MS = 2_000;

export class Handshakes {
  readonly #waiting: (() => BusSocket | null)[] = [];
  #running = 0;

  /** Queues `begin`, which opens a connection and returns its socket, or null if it opens none. It must not throw. */
  add(begin: () => BusSocket | null): void {
    this.#waiting.push(begin);
    this.#next();
  }

  #next(): void {
    const waiting = this.#waiting;
    while (
      waiting.length > 0 &&
      this.#running < BASE_CONCURRENCY + Math.floor(waiting.length / QUEUED_PER_EXTRA_HANDSHAKE)
    ) {
      const socket = waiting.shift()!();
      if (socket !== null) this.#follow(socket);
    }
  }

  #follow(socket: BusSocket): void {
    this.#running++;
    let timer: NodeJS.Timeout | null = null;
    const done = () => {
      if (timer === null) return;
      clearTimeout(timer);
      timer = null;
      this.#running--;
      this.#next();
    };
    timer = setTimeout(done, REACHED_WITHIN_MS);
    socket.once('connect', () => {
      if (timer === null) return;
      clearTimeout(timer);
      timer = setTimeout(done, SECURED_WITHIN_MS);
    });
    socket.once('secureConnect', done);
    socket.once('close', done);
  }
}
