/**
 * Replicas that get their data set through a connection of its own and have not asked for the stream yet, on the other
 * one. What they are going to ask for is kept: by the connection as long as it is there, then by a place in the
 * stream, for a while. The words of the log are Valkey's.
 */

import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';

interface Waiting {
  name: string;
  /** ms; when the connection of its data set was lost. null: it is there. */
  lost: number | null;
  /** There was nothing in the backlog to hold on to when its data set was taken. */
  detached: boolean;
}

export class WaitingForPsync {
  /** DEBUG DELAY-RDB-CLIENT-FREE-SECONDS */
  graceSeconds = 60;
  readonly #native: NativeServer;
  readonly #log: Log;
  /** By the client that the data set goes to. */
  readonly #clients = new Map<number, Waiting>();

  constructor(native: NativeServer, log: Log) {
    this.#native = native;
    this.#log = log;
  }

  get size(): number {
    return this.#clients.size;
  }

  /** A data set has begun to be sent to it. */
  add(client: number, name: string): void {
    const detached = this.#native.replication.state().length === 0;
    this.#clients.set(client, { name, lost: null, detached });
    this.#debug(
      `Add rdb replica ${name} to waiting psync, with cid ${client}, ` +
        (detached ? 'no repl-backlog to track' : 'tracking repl-backlog tail'),
    );
  }

  /** The stream has been asked for: what was kept for it is no longer needed. */
  joined(client: number, name: string): void {
    if (!this.#clients.has(client)) return;
    this.#debug(
      `Remove psync waiting replica ${name} with cid ${client}, repl buffer block ` +
        (this.#native.replication.state().length > 0 ? 'ref count decreased' : "doesn't exist"),
    );
    this.#forget(client);
  }

  /** The connection is gone. */
  lost(client: number, now: number): void {
    const waiting = this.#clients.get(client);
    if (waiting === undefined) {
      this.#native.replication.release(client);
      return;
    }
    waiting.lost = now;
    this.#log.write(
      'verbose',
      `Dual channel replication: Postpone RDB client id=${client} (${waiting.name}) free for ${this.graceSeconds} seconds`,
    );
  }

  /** Nobody who waits will be served. */
  clear(): void {
    for (const client of [...this.#clients.keys()]) this.#forget(client);
  }

  /** Once a second. limit: bytes that may be kept for one of them; 0: any number. */
  tick(now: number, limit: number): void {
    const growing = this.#native.replication.state().length > 0;
    for (const [client, waiting] of this.#clients) {
      if (waiting.detached && growing) {
        waiting.detached = false;
        this.#debug(`Attach replica rdb client ${client} to repl buf block`);
      }
      if (waiting.lost === null) continue;
      const seconds = Math.floor((now - waiting.lost) / 1000);
      if (seconds > this.graceSeconds) {
        this.#log.notice(
          'Dual channel replication: Replica main channel failed to establish PSYNC within the grace period ' +
            `(${seconds} seconds). Freeing RDB client ${client}.`,
        );
        this.#forget(client);
      } else if (limit > 0 && this.#native.replication.retainedBytes(client) > limit) {
        this.#log.warning(
          `Client id=${client} (${waiting.name}) scheduled to be closed ASAP for overcoming of output buffer limits.`,
        );
        this.#forget(client);
      }
    }
  }

  #forget(client: number): void {
    this.#clients.delete(client);
    this.#native.replication.release(client);
  }

  #debug(text: string): void {
    this.#log.write('debug', `Dual channel replication: ${text}`);
  }
}
