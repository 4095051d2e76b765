/** The append-only file: native/core/persist/aof_writer.h and native/core/engine/aof_loader.h. */
import type { Int, Setter, Uint64 } from './types.js';

export interface AofWriterState {
  /** Bytes in the file being written. */
  size: number;
  /** Bytes that are not in it yet. */
  waiting: number;
  pendingSyncs: number;
  /** Writes that waited in vain for a sync to end. */
  delayedSyncs: number;
  /** errno of what failed last; 0: nothing did. */
  error: number;
  /** The end of the propagation stream, and what of it is on disk. */
  offset: number;
  synced: number;
  /** The running command is part of a transaction or a script. */
  nested: boolean;
}

/** @cpp AofLoader::Status */
export type AofLoadStatus = 'more' | 'done' | 'torn' | 'bad-format' | 'read-error' | 'bad-command';

export interface AofLoadStep {
  status: AofLoadStatus;
  /** How much of the file has been read. */
  offset: number;
  /** With any status but `more`: what of the file is whole commands and transactions. */
  validUpTo: number;
  /** The file ends within MULTI. */
  inTransaction: boolean;
  error: string;
}

export interface AofBinding {
  /** Takes over a descriptor that is open for appending. False: the current file ends in a torn command. */
  open(fd: Int): boolean;
  /** Writes all pending bytes. False: it failed, and the fsync policy forbids continuing. */
  flush(): boolean;
  /** flush(), then fsync. */
  sync(): boolean;
  stop(): void;
  discard(): void;
  clearErrors(): void;
  /** Deletes all keys without propagating. */
  clearKeyspace(): void;
  /** Whether a snapshot is being written, for no-appendfsync-on-rewrite. */
  setSaving: Setter<boolean, 'engine.aof.saving'>;
  setFlushSleepUs: Setter<number, 'engine.aof.flush_sleep_us'>;
  /** While loading, clients get -LOADING and nothing expires. */
  setLoading(loading: boolean, totalBytes: Uint64): void;
  state(): AofWriterState;
  /** Takes over a descriptor that is positioned at `offset`. */
  beginLoad(fd: Int, offset: Uint64): void;
  continueLoad(budgetUs: Uint64): AofLoadStep;
}
