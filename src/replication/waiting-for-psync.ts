/**
 * Dual-channel replicas whose main channel has not sent PSYNC yet. The replication log is retained for each from the
 * offset of its snapshot: while its RDB channel is open, and for a grace period after that.
 */

import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';

interface Waiting {
  name: string;
  /** When the RDB channel closed, in monotonic ms; null: it is open. */
  closedAt: number | null;
  /** The backlog was empty when the snapshot began. Only affects the debug log. */
  detached: boolean;
}

export class WaitingForPsync {
  /** DEBUG DELAY-RDB-CLIENT-FREE-SECONDS */
  graceSeconds = 60;
  readonly #native: NativeServer;
  readonly #log: Log;
  /** By the client ID of the RDB channel. */
  readonly #clients = new Map<number, Waiting>();

  constructor(native: NativeServer, log: Log) {
    this.#native = native;
    this.#log = log;
  }

  get size(): number {
    return this.#clients.size;
  }

  /** Called when the snapshot for an RDB channel has started. */
  add(client: number, name: string): void {
    const detached = this.#native.replication.state().length === 0;
    this.#clients.set(client, { name, closedAt: null, detached });
    this.#debug(
      `Add rdb replica ${name} to waiting psync, with cid ${client}, ` +
        (detached ? 'no repl-backlog to track' : 'tracking repl-backlog tail'),
    );
  }

  /**
   * Called when the main channel has sent PSYNC. That channel now retains the replication log, so the RDB
   * channel no longer has to.
   */
  onPsync(client: number, name: string): void {
    if (!this.#clients.has(client)) return;
    this.#debug(
      `Remove psync waiting replica ${name} with cid ${client}, repl buffer block ` +
        (this.#native.replication.state().length > 0 ? 'ref count decreased' : "doesn't exist"),
    );
    this.#forget(client);
  }

  /** Called when any replica connection has closed. */
  onClosed(client: number, now: number): void {
    const waiting = this.#clients.get(client);
    if (waiting === undefined) {
      this.#native.replication.release(client);
      return;
    }
    waiting.closedAt = now;
    this.#log.write(
      'verbose',
      `Dual channel replication: Postpone RDB client id=${client} (${waiting.name}) free for ${this.graceSeconds} seconds`,
    );
  }

  /** Stops retaining the replication log for all waiting replicas. */
  clear(): void {
    for (const client of [...this.#clients.keys()]) this.#forget(client);
  }

  /** Called once a second. `limit`: the most bytes to retain for one replica; 0: no limit. */
  tick(now: number, limit: number): void {
    const growing = this.#native.replication.state().length > 0;
    for (const [client, waiting] of this.#clients) {
      if (waiting.detached && growing) {
        waiting.detached = false;
        this.#debug(`Attach replica rdb client ${client} to repl buf block`);
      }
      if (waiting.closedAt === null) continue;
      const seconds = Math.floor((now - waiting.closedAt) / 1000);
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
