/**
 * The TLS connections that we open to other nodes, a few at a time.
 *
 * A handshake costs both ends milliseconds of computing. If all nodes of a cluster connect to all others at once, as when
 * it is formed or comes back, some are not done before those who began them give up; the work was for nothing, and begins
 * anew. What waits here has cost nobody anything.
 */
import type { Socket } from 'node:net';

const AT_A_TIME = 2;
/** One more for so many who wait, as it is then distance and not computing that takes long. */
const MORE_FOR = 64;
/** Who does not answer at all is not waited for. */
const REACHED_WITHIN_MS = 200;
/** Nor is who has stopped. */
const SECURED_WITHIN_MS = 2_000;

export class Handshakes {
  readonly #waiting: (() => Socket | null)[] = [];
  #running = 0;

  /** `begin` opens a connection when it is its turn. It must not throw. null: there is no connection. */
  add(begin: () => Socket | null): void {
    this.#waiting.push(begin);
    this.#next();
  }

  #next(): void {
    const waiting = this.#waiting;
    while (waiting.length > 0 && this.#running < AT_A_TIME + Math.floor(waiting.length / MORE_FOR)) {
      const socket = waiting.shift()!();
      if (socket !== null) this.#follow(socket);
    }
  }

  #follow(socket: Socket): void {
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
