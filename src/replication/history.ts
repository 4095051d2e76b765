/**
 * Which history of changes the data are part of, and how far: the replication ids and offsets of PSYNC.
 *
 * A server that is promoted begins a history of its own, of which the old one is a part up to there: who followed the
 * old primary may go on with this one (the second id). Offsets count the bytes of a history; the core keeps the present
 * one (native/core/state/replication.h).
 */
import { randomBytes } from 'node:crypto';
import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';

/** No history. */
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

  /** The first byte that need not be of the second history; -1: there is none. */
  get secondOffset(): number {
    return this.#secondOffset;
  }

  /** Bytes of the present history. */
  get offset(): number {
    return this.#native.replication.state().offset;
  }

  /** Another history begins, of which nobody else knows. */
  renew(): void {
    this.#id = newId();
    this.forgetSecond();
  }

  forgetSecond(): void {
    this.#secondId = NO_ID;
    this.#secondOffset = -1;
  }

  /** The present history goes on as one of our own (promotion). */
  branch(): void {
    this.rename(newId());
    this.#log.notice(
      `Setting secondary replication ID to ${this.#secondId}, valid up to offset: ${this.#secondOffset}. ` +
        `New replication ID is ${this.#id}`,
    );
  }

  /** A primary's history is ours from now on; what is recorded begins behind `offset` bytes of it. */
  adopt(id: string, offset: number): void {
    this.#id = id;
    this.forgetSecond();
    this.#native.replication.recordFrom(offset);
  }

  /** It goes on under another id: ours, or that of a primary that was promoted while we followed it. */
  rename(id: string): void {
    this.#secondId = this.#id;
    // A replica asks for the first byte that it does not have.
    this.#secondOffset = this.offset + 1;
    this.#id = id;
  }

  /**
   * At start, before a primary loads its data: what it finds expired in them is a change that its replicas have to hear
   * of.
   */
  expectPast(): void {
    this.#native.replication.recordFrom(0);
  }

  /** The data were those of an old history up to there: who followed it may go on with this one. */
  succeed(id: string, offset: number): void {
    this.#secondId = id;
    this.#secondOffset = offset + 1;
    this.#native.replication.shift(offset);
  }

  /** The data are of no history. */
  expectNothing(): void {
    this.#native.replication.stopRecording();
    this.#native.replication.setOffset(0);
  }

  /** What a file of data said, at start: we have so much of that history. */
  resume(id: string, offset: number): void {
    this.#id = id;
    this.#native.replication.setOffset(offset);
  }
}

function newId(): string {
  return randomBytes(20).toString('hex');
}
