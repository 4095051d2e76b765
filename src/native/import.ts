/** RDB files and DUMP payloads of other servers, decoded without a server. */
import type { KeysNeed } from './room.js';
import type { Int, Opaque, Uint64 } from './types.js';

/** @cpp RdbRecord::Kind */
export type RecordKind =
  | 'key'
  | 'library'
  | 'script'
  | 'stream-db'
  | 'slot-import'
  | 'unsupported-key'
  | 'unsupported-data'
  | 'notice'
  | 'index';

/** RdbRecord in native/core/persist/rdb/rdb_check.h. */
export interface DataRecord {
  kind: RecordKind;
  db: number;
  key: string;
  /** Unix time in milliseconds, or '-1'. It is text because it can exceed 2^53. */
  deadline: string;
  data: Buffer;
}

export interface RdbChunk {
  records: DataRecord[];
  done: boolean;
  /** More records remain in the pushed bytes: call resumeRdb() before the next push. */
  more: boolean;
  /** Empty unless the RDB is damaged. */
  error: string;
  /** When done: how many of the pushed bytes lie after the RDB. */
  surplus: number;
}

/** What MEMORY USAGE would report for a key with the default settings. */
export interface PayloadMemory {
  bytes: number;
  /** The part of `bytes` that a tier can hold. */
  tierable: number;
}

/** The server for which NeedEstimate (native/core/engine/room/need.h) adds up keys. */
export interface NeedTarget {
  isClustered: boolean;
  firstWholeDatabase: Int;
  sharesNames: boolean;
  hasTier: boolean;
  /** Whether to estimate compression. With a compressionProblem(), it saves nothing. */
  mayCompress: boolean;
  /** The databases in which it has keys. */
  occupied: readonly Int[];
}

export interface ImportBinding {
  /** Without `payloads`, the records of keys have no data. */
  createRdbReader(payloads: boolean): Opaque<object>;
  /** An empty buffer ends the input. */
  pushRdb(reader: Opaque<object>, bytes: Buffer): RdbChunk;
  resumeRdb(reader: Opaque<object>): RdbChunk;
  /** Returns the payload in Valkey's format, or a message that says why the key cannot be held. */
  convertPayload(payload: Buffer, key: string, db: Uint64): Buffer | string;
  /** The commands that build the value, in RESP. Undefined for a payload that cannot be converted. */
  payloadCommands(payload: Buffer, key: string): Buffer | undefined;
  /**
   * A hash of the value that does not depend on its encoding. Hash fields that expired before `nowMs` are left out, and ''
   * means that none remains. Its second half covers only a stream's delivery counts. Undefined for a payload that cannot be
   * converted.
   */
  payloadDigest(payload: Buffer, nowMs: number): string | undefined;
  /** Undefined for a payload that cannot be converted. */
  payloadMemory(payload: Buffer, key: string): PayloadMemory | undefined;
  /** Why this process cannot compress values; '' if it can. */
  compressionProblem(): string;
  createNeedEstimate(target: NeedTarget): Opaque<object>;
  /** `words`: an FT.CREATE or FT.ALTER. Only later keys count towards the index. */
  addIndexNeed(estimate: Opaque<object>, db: Int, words: readonly string[]): void;
  /**
   * `replaced`: the MEMORY USAGE of the key that it overwrites, or 0. Returns what the key counts for in the size of its
   * database, or undefined for a payload that cannot be converted.
   */
  addKeyNeed(
    estimate: Opaque<object>,
    db: Int,
    key: string,
    payload: Buffer,
    expires: boolean,
    replaced: number,
  ): number | undefined;
  /** What a slot with keys counts for in the size of a cluster's database. */
  slotCharge(): number;
  estimatedNeed(estimate: Opaque<object>): KeysNeed;
  /** A payload for FUNCTION RESTORE that holds one library. */
  libraryPayload(source: Buffer): Buffer;
  /** Not the slot of a key in a whole database: see client/key-slot.ts. */
  hashSlot(key: string): number;
}
