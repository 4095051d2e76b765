/**
 * The replication IDs and offsets of PSYNC. A history is the sequence of writes under one ID.
 *
 * A promoted server starts a new history and keeps the old ID as its second ID, so that replicas of the old primary
 * can continue with it. The core holds the current offset (native/core/state/replication.h).
 */
import { randomBytes } from 'node:crypto';
import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';

/** The second ID when there is none. */
export const NO_ID = '0'.repeat(40);

export class History {
  #id = newId();
  #secondId = NO_ID;
  #secondOffset = -1;
  readonly #native: NativeServer;
  readonly #log: Log;

  constructor(native: NativeServer, log: Log) {
    this.#native = native;
    this.#log = log;
  }

  /** 40 hexadecimal digits. */
  get id(): string {
    return this.#id;
  }

  get secondId(): string {
    return this.#secondId;
  }

  /** The highest PSYNC offset that is valid with the second ID; -1: none. */
  get secondOffset(): number {
    return this.#secondOffset;
  }

  /** The replication offset. */
  get offset(): number {
    return this.#native.replication.offset();
  }

  /** Starts a new history, with which no replica can continue. */
  renew(): void {
    this.#id = newId();
    this.clearSecondId();
  }

  clearSecondId(): void {
    this.#secondId = NO_ID;
    this.#secondOffset = -1;
  }

  /** Continues the history under a new ID, after a promotion. */
  branch(): void {
    this.rename(newId());
    this.#log.notice(
      `Setting secondary replication ID to ${this.#secondId}, valid up to offset: ${this.#secondOffset}. ` +
        `New replication ID is ${this.#id}`,
    );
  }

  /** Takes over the primary's ID and offset after a full sync, with an empty backlog. */
  adopt(id: string, offset: number): void {
    this.#id = id;
    this.clearSecondId();
    this.#native.replication.recordFrom(offset);
  }

  /** Continues the history under `id`, and keeps the current ID as the second one. */
  rename(id: string): void {
    this.#secondId = this.#id;
    // PSYNC names the first byte that the replica lacks.
    this.#secondOffset = this.offset + 1;
    this.#id = id;
  }

  /** Called before a primary loads its RDB file, so that the deletions of expired keys reach the backlog. */
  recordDuringLoad(): void {
    this.#native.replication.recordFrom(0);
  }

  /** Makes the position in the loaded file the second ID, so that former replicas can continue. */
  continueFromFile(id: string, offset: number): void {
    this.#secondId = id;
    this.#secondOffset = offset + 1;
    this.#native.replication.shift(offset);
  }

  /** Called when the loaded file has no replication position. */
  startEmpty(): void {
    this.#native.replication.stopRecording();
    this.#native.replication.setOffset(0);
  }

  /** Sets a replica's position from the file that it loaded at start-up. */
  resume(id: string, offset: number): void {
    this.#id = id;
    this.#native.replication.setOffset(offset);
  }
}

export function newId(): string {
  return randomBytes(20).toString('hex');
}
