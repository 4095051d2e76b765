/** The append-only file: native/core/persist/aof/aof_writer.h and native/core/engine/persistence/aof_loader.h. */
import type { ModuleDialect } from './settings.js';
import type { Int, Setter, Uint64 } from './types.js';

export interface AofWriterState {
  /** Bytes in the file being written. */
  size: number;
  /** Bytes queued but not yet written. */
  waiting: number;
  pendingSyncs: number;
  /** The duration of the last fsync on the serving thread. */
  blockingSyncUs: number;
  /** Writes that went ahead after timing out on a running fsync. */
  delayedSyncs: number;
  /** errno of the failed write or fsync that is still unresolved, or 0. */
  error: number;
  /** An fsync has failed, and only a new base resolves that. */
  needsRewrite: boolean;
  /** The running command is part of a transaction or a script. */
  nested: boolean;
}

/** @cpp AofLoader::Status */
export type AofLoadStatus =
  'more' | 'done' | 'torn' | 'bad-format' | 'damaged' | 'read-error' | 'bad-command';

export interface AofLoadStep {
  status: AofLoadStatus;
  /** How much of the file has been read. */
  offset: number;
  /** The end of the last complete command or transaction. Not set while the status is `more`. */
  validUpTo: number;
  /** The file ends within MULTI. */
  inTransaction: boolean;
  error: string;
  /** A command of this step has returned an error. */
  commandFailed: boolean;
  /** The commands in the file so far, without SELECT, MULTI and EXEC. */
  writes: number;
  /** `used_memory` if the process has reached the margin below its memory limit, and otherwise 0. */
  memoryAtLimit: number;
  /** The SELECTs in the file so far. */
  selects: number;
  /** How many of them precede the last JSON write that has no mark and was given Redis's dialect; -1: none was. */
  selectsBeforeGuess: number;
}

/** The part of a file that is replayed, by its file offsets. */
export interface AofPart {
  begin: Uint64;
  end?: Uint64;
  /** The file is an excerpt of an AOF, so its checksums do not apply. */
  isExcerpt?: boolean;
}

/** @cpp AofLock::Result */
export type AofLockOutcome = 'acquired' | 'unsupported' | 'held' | 'busy' | 'failed';

export interface AofLockResult {
  outcome: AofLockOutcome;
  /** The text of errno, with `failed`. */
  error: string;
}

export interface AofBinding {
  /** See native/core/persist/aof/aof_lock.h. */
  lock(directory: string, appendfilename: string): AofLockResult;
  unlock(): void;
  /** At start-up, takes over the last increment, which is open for appending and holds `size` synced bytes. */
  open(fd: Int, size: Uint64): void;
  /** Takes over the next increment, which is open for appending and empty. */
  startIncrement(fd: Int): void;
  /** Annotates the file with replication offsets from the current one on, as durable replication always does. */
  recordOffsets(on: boolean): void;
  /**
   * Call once a synced manifest lists the current increment, preceded by synced files that hold all earlier
   * writes.
   */
  markLoadable(): void;
  /** Writes all pending bytes. False: it failed, and the fsync policy forbids continuing. */
  flush(): boolean;
  /** flush(), then a background fsync. */
  startSync(): void;
  /** Whether the writes before the last startSync() are durable. That never comes true after an error or a stop(). */
  hasSynced(): boolean;
  /** flush(), then fsync. False: some writes are not on disk. */
  sync(): boolean;
  /** sync(), then closes. */
  stop(): void;
  discard(): void;
  /** Deletes all keys without propagating. */
  clearKeyspace(): void;
  /** Whether a snapshot is being written, for no-appendfsync-on-rewrite and for the journal. */
  setSaving(isSaving: boolean): void;
  setFlushSleepUs: Setter<number, 'engine.aof.flush_sleep_us'>;
  /** While loading, clients get -LOADING and nothing expires. */
  setLoading(loading: boolean, totalBytes: Uint64): void;
  /** The same after a load, whose statistics stay. */
  extendLoading(extended: boolean): void;
  state(): AofWriterState;
  /** Sets the dialect of unmarked JSON writes for this load, unless the base implies Valkey's. */
  assumeDialect(dialect: ModuleDialect): void;
  /** Covers the exact text and expiry time of every JSON document. DEBUG DIGEST is the same for many that differ. */
  digestDocuments(): string;
  /** See StandaloneReplay in native/core/keyspace/keyspace.h. */
  beginStandaloneReplay(): void;
  /** Returns whether a compaction rule has been used between slots, which no later replay would repeat. */
  endStandaloneReplay(): boolean;
  /** Takes over the descriptor. */
  beginLoad(fd: Int, part: AofPart): void;
  continueLoad(budgetUs: Uint64): AofLoadStep;
  /**
   * The replication offset in the last annotation that the load at start-up applied, or -1. The data can also
   * hold later writes, such as those of a torn batch, so a partial sync must not continue from this offset.
   */
  loadedOffset(): number;
}
