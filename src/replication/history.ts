/**
 * The replication IDs and offsets of PSYNC. A history is the sequence of writes under one ID.
 *
 * A promoted server starts a new history and keeps the old ID as its second ID, so that replicas of the old primary
 * can continue with it. The core holds the current offset (native/core/state/replication/replication.h).
 */
import { randomBytes } from 'node:crypto';
import type { Log } from '../base/log.js';
import type { NativeServer } from '../native/addon.js';
import type { Position } from './replica-types.js';

/** The second ID when there is none. */
export const NO_ID = '0'.repeat(40);

const MAX_ANCESTORS = 8;
const TAIL_BYTES = 32 * 1024;

/** What a clean stop keeps, so that the nodes that stopped a little earlier need no full sync. */
export interface Past {
  /** The histories that this one continues, each up to its offset. */
  readonly ancestors: readonly Position[];
  /** The end of the log, in base64. */
  readonly tail: string;
}

export class History {
  #currentId = '';
  #secondId = NO_ID;
  #secondOffset = -1;
  /** The histories before the second one. */
  #earlier: readonly Position[] = [];
  /** The end of the log before the last restart. */
  #tail: { readonly bytes: string; readonly end: number } | null = null;
  readonly #native: NativeServer;
  readonly #log: Log;

  constructor(native: NativeServer, log: Log) {
    this.#native = native;
    this.#log = log;
    this.#id = newId();
  }

  get #id(): string {
    return this.#currentId;
  }

  /** The journal records it with each batch. */
  set #id(id: string) {
    this.#currentId = id;
    this.#native.journal.setReplicationId(id);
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

  get #ancestors(): readonly Position[] {
    const second = { id: this.#secondId, offset: this.#secondOffset - 1 };
    return second.id === NO_ID ? this.#earlier : [...this.#earlier, second].slice(-MAX_ANCESTORS);
  }

  /** Whether the data at this position are an earlier state of ours. */
  descendsFrom({ id, offset }: Position): boolean {
    return this.#ancestors.some((ancestor) => ancestor.id === id && offset <= ancestor.offset);
  }

  /** The log from this offset up to the last restart; '' if that is not kept. */
  tailFrom(offset: number): string {
    const tail = this.#tail;
    const isKept = tail !== null && offset < tail.end && tail.end - offset <= tail.bytes.length;
    return isKept ? tail.bytes.slice(offset - tail.end) : '';
  }

  get past(): Past {
    const recent = this.#native.replication.tail(TAIL_BYTES);
    const older = this.#tail?.end === this.offset - recent.length ? this.#tail.bytes : '';
    const tail = Buffer.from((older + recent).slice(-TAIL_BYTES), 'latin1').toString('base64');
    return { ancestors: this.#ancestors, tail };
  }

  /** `end`: the offset at which the server stopped. */
  restore({ ancestors, tail }: Past, end: number): void {
    this.#earlier = ancestors;
    this.#tail = { bytes: Buffer.from(tail, 'base64').toString('latin1'), end };
  }

  /** Starts a new history, with which no replica can continue. */
  renew(): void {
    this.#id = newId();
    this.clearSecondId();
  }

  clearSecondId(): void {
    this.#secondId = NO_ID;
    this.#secondOffset = -1;
    this.#earlier = [];
    this.#tail = null;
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
    this.#earlier = this.#ancestors;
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
