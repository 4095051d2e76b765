/** RDB files and DUMP payloads of other servers, decoded without a server. */
import type { Opaque, Uint64 } from './types.js';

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
  /** The encoded field names of a hash that can share them with other hashes. Otherwise empty. */
  names: string;
  /** Replaces `bytes` once the names are shared. */
  bytesIfShared: number;
}

/** The bytes that a key would take less, by the value of `value-compression`. */
export interface CompressionSavings {
  yes: number;
  dictionary: number;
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
   * means that none remains. Undefined for a payload that cannot be converted.
   */
  payloadDigest(payload: Buffer, nowMs: number): string | undefined;
  /** Undefined for a payload that cannot be converted. */
  payloadMemory(payload: Buffer, key: string): PayloadMemory | undefined;
  /** Why this process cannot compress values; '' if it can. */
  compressionProblem(): string;
  /** For the keys of one database, if there is no such problem. */
  createSavingsEstimate(): Opaque<object>;
  estimateSavings(estimate: Opaque<object>, payload: Buffer, key: string): CompressionSavings;
  /** A payload for FUNCTION RESTORE that holds one library. */
  libraryPayload(source: Buffer): Buffer;
  keySlot(key: string): number;
}
