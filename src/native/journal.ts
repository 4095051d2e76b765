/** The journal: native/core/persist/journal/journal_writer.h. */
import type { Int, Setter, Uint64 } from './types.js';

/** Names and text are latin1 bytes. */
export interface SegmentOptions {
  directory: string;
  name: string;
  id: string;
  /** Precedes the first batch. */
  header: string;
  owner: Uint64;
  group: Uint64;
  mode: Int;
  /** The database that the replication log has selected. */
  streamDb: Int;
}

/** @cpp JournalWriter::Failure */
export type JournalFailure = 'none' | 'write' | 'sync' | 'slow' | 'deleted';

export interface JournalWriterState {
  isActive: boolean;
  /** Why the writer has last become inactive by itself. */
  failure: JournalFailure;
  /** The text of errno, with `write` and `sync`. */
  error: string;
  /** The length of the present or last segment. */
  size: number;
  /** The part of that which a thread has yet to write. */
  unwritten: number;
}

export interface JournalBinding {
  /** Sends later writes to this segment. If the writer is active, endSegment() must precede it. */
  beginSegment(segment: SegmentOptions): void;
  /** Writes the last batch. `isFlushing`: FLUSHALL is running, and that batch gets it. */
  endSegment(isFlushing: boolean): void;
  /** Writes everything, starts an fsync and becomes inactive. */
  stop(): void;
  /** Writes and syncs everything. False: the writer is inactive. */
  sync(): boolean;
  /** While set, nothing is written, because the start has not restored the replication position yet. */
  setDeferred(isDeferred: boolean): void;
  /** The snapshot on the disk leads to the present segment, so WAITAOF may count its writes. */
  markLive(): void;
  /** The event `journal` reports when the segment has reached this length. */
  setReportAt(size: Uint64): void;
  setReplicationId(id: string): void;
  /** The highest offset that a batch may record with that ID; -1: any. */
  setOffsetLimit(offset: number): void;
  /** Whether WAITAOF accepts `numlocal`. */
  setHasLocalLog: Setter<boolean, 'core.settings.aof_enabled'>;
  state(): JournalWriterState;
}
