/** File operations that need no server. */
import type { HeaderField } from './rdb.js';
import type { Int, Uint64 } from './types.js';

/** Statistics of the values of one type in one database; sizes in bytes. */
export interface RdbProfile {
  readonly keys: number;
  readonly expires: number;
  readonly expired: number;
  readonly keyBytes: number;
  readonly elements: number;
  readonly elementBytes: number;
  readonly mostElements: number;
  readonly longestElement: number;
  readonly elementsP99: number;
  readonly elementsP90: number;
  readonly elementsP50: number;
  readonly sizeP99: number;
  readonly sizeP90: number;
  readonly sizeP50: number;
}

/** @cpp RdbCheck::Verdict */
export type RdbVerdict = 'sound' | 'bad' | 'broken';

/** The result of checking an RDB file: native/core/persist/rdb/rdb_check.h. */
export interface RdbFindings {
  readonly verdict: RdbVerdict;
  /** The report, as latin1 lines. */
  readonly text: string;
  readonly offset: number;
  readonly unknownVersion: boolean;
  readonly keys: number;
  readonly expires: number;
  readonly expired: number;
  readonly functions: number;
  readonly scripts: number;
  /** By database, then by type: string, list, set, zset, hash, module, stream. */
  readonly profiles: readonly (readonly RdbProfile[])[];
}

/** @cpp SegmentScan::End */
export type SegmentEnd = 'more' | 'whole' | 'torn' | 'damaged';

/** See native/core/persist/journal/batch_format.h. */
export interface SegmentFindings {
  readonly status: SegmentEnd;
  /** The file offset after the last valid batch. */
  readonly end: number;
  /** The replication position of that batch. The offset is -1 if it has none, and the ID may be empty. */
  readonly replicationId: string;
  readonly replicationOffset: number;
  readonly streamDb: number;
}

export interface FilesBinding {
  /** See descriptors.ts. Returns a descriptor, or a negated errno. */
  openDescriptor(path: string, flags: Int): Int;
  closeDescriptor(fd: Int): void;
  /**
   * Whether this is a regular file that no process has open. False if the kernel cannot tell, as for another user's file
   * or on a network file system.
   */
  isFileUnused(path: string): boolean;
  /**
   * Gives an open file the POSIX ACL of `path`, or none if that has none. Only the owner has access until the next chmod.
   * False if that failed.
   */
  copyPosixAcl(path: string, fd: Int): boolean;
  /** Whether a server, perhaps the caller, has locked that file (native/core/persist/aof/aof_lock.h). */
  isLocked(directory: string, name: string): boolean;
  /** Empty unless the file begins as an RDB file does. */
  readRdbHeader(path: string): readonly HeaderField[];
  /** Checks about `budget` bytes of a journal segment's batches, from `begin` on. Returns a negated errno after a failure. */
  scanSegment(path: string, id: string, begin: Uint64, budget: Uint64): SegmentFindings | Int;
  /** The file offset of the first `#OFFSET` line of an AOF whose checksum does not match, from `begin` on; -1: there is none. */
  findAofDamage(path: string, begin: Uint64): number;
  /** Reads an RDB file to its end; undefined if it cannot be opened. `profiled` adds statistics of the values. */
  checkRdb(path: string, profiled: boolean): RdbFindings | undefined;
}
