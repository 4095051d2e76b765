/** Saving and loading snapshots of the dataset. */
import type { ClientId, Int, Setter, Uint64 } from './types.js';

export interface SaveFailure {
  /** The failed operation, as Valkey's log names it; `open` for opening the file; `given-up` for lack of memory or of room in a tier. */
  operation: string;
  /** The text of errno. */
  error: string;
}

export interface LoadOptions {
  /** Remove all data once the file's version is accepted, on the background thread if `emptyLazily`. */
  empty: boolean;
  emptyLazily: boolean;
  /** Keys in the file replace existing keys. Without this, a duplicate key is an error. */
  merge: boolean;
  /** The file is an AOF base. Expired keys are loaded too, because the AOF's commands depend on them. */
  aofBase: boolean;
  /** Propagate a deletion for each expired key that is skipped. */
  propagate: boolean;
  /** The file was received from the primary. */
  fromPrimary: boolean;
  /** Load synchronously. */
  now: boolean;
}

/**
 * After `incompatible` the dataset is unchanged; after any other failure it is partly loaded. `unsupported` means valid data
 * that Kvasir cannot store. After `unreadable` or `exit` the process must end, unless a primary sent the file.
 * @cpp RdbLoadResult
 */
export type LoadResult = 'ok' | 'incompatible' | 'failed' | 'unsupported' | 'unreadable' | 'exit';

/** `error` is the text of errno, or '' if the file does not exist. */
export interface OpenFailure {
  error: string;
}

/** The current load, or the last one. */
export interface LoadStats {
  active: boolean;
  /** Unix time. */
  startTime: number;
  /** 0 if unknown. */
  totalBytes: number;
  loadedBytes: number;
  /** used_memory of the server that wrote the file; 0 if unknown. */
  usedMemory: number;
  keysLoaded: number;
  keysExpired: number;
  /** The load fills a second keyspace while clients are served from the first. */
  aside: boolean;
  /** The file's replication position; '' and -1 if it has none. */
  replicationId: string;
  replicationOffset: number;
  streamDb: number;
  /** Why the result is `unsupported`. It names the key, so it is not for the log. */
  refusal: string;
}

/** A line of the log that is written from inside a signal handler; `logfile` is empty for standard output. */
export interface SignalLine {
  logfile: string;
  before: string;
  after: string;
}

/** A slot import in progress (native/core/persist/rdb/load_types.h). */
export interface SlotImportRecord {
  name: string;
  /** The first and the last slot of each range. */
  slots: readonly Int[];
}

/** An AUX field at the start of an RDB file. */
export interface HeaderField {
  name: string;
  value: string;
}

export interface SaveFileOptions {
  /** The file is an AOF base. */
  aofBase: boolean;
  /** Keep the file in the page cache, because it will be read soon. */
  keepCache: boolean;
  /** Sync the file periodically while writing it. */
  incrementalFsync: boolean;
  /** CPU affinity of the writer thread; by default that of the main thread. */
  cpus?: Int[] | undefined;
  /** Write commands (AOF format) instead of RDB. */
  commands: boolean;
  /** saveNow only: on SIGINT, remove the file, log this line (latin1, with the time between its parts) and exit. */
  interrupt?: SignalLine | undefined;
  /** The RDB version. */
  version?: number;
  /** Spell listpacks as Valkey 9.1.0 to 9.1.2 need them (native/core/persist/rdb/back_lengths.h). */
  shortBackLengths?: boolean;
  /** Omit the checksum even if rdbchecksum is on. */
  skipChecksum?: boolean;
  withoutData?: boolean;
  withoutFunctions?: boolean;
  replicationId?: string;
  replicationOffset?: number;
  streamDb?: Int;
  /** Recorded both in an RDB and in the AOF format. */
  slotImports?: readonly SlotImportRecord[];
  /** RDB only: slots in a key-by-key migration (native/core/persist/rdb/load_types.h). */
  openSlots?: string;
  /** RDB only: further fields (src/persistence/choice/rdb-header.ts). */
  header?: readonly HeaderField[];
}

/** The migrations that a data file records. */
export type SlotFields = Pick<SaveFileOptions, 'slotImports' | 'openSlots'>;

/** The replication position of a file. */
export type ReplicationFields = Required<
  Pick<SaveFileOptions, 'replicationId' | 'replicationOffset' | 'streamDb'>
>;

export interface RdbBinding {
  /** Locks the file as an AOF is locked, instead of any other. False: another server has the lock. */
  lock(directory: string, dbfilename: string): boolean;
  unlock(): void;
  /** Blocks until all databases are written and synced. */
  saveNow(path: string, how: SaveFileOptions): SaveFailure | undefined;
  /** Starts a background save and returns its number. `saved` or `save-failed` reports its end. */
  beginSave(path: string, how: SaveFileOptions): Int | SaveFailure;
  /** beginSave() into the connections of replicas. Also emits `dataset-read`. */
  beginSync(replicas: readonly ClientId[], how: SaveFileOptions): Int | SaveFailure;
  cancelSave(save: Int): void;
  /** The RDB version that a save would have if it began now. */
  neededVersion(): Int;
  /** Reduces the count of unsaved changes, at most to zero. */
  markSaved(changes: Uint64): void;
  /** While set, writes are refused with MISCONF. */
  setSavesFailed: Setter<boolean, 'core.settings.saves_failed'>;
  /** Undefined: the load continues between turns, and `loaded` reports its end. */
  load(path: string, how: LoadOptions): LoadResult | OpenFailure | undefined;
  /** Returns an RDB of all databases and libraries. */
  saveToMemory(): Buffer | SaveFailure;
  /**
   * Loads the result of saveToMemory() into a second keyspace, for `links.swapInLoaded` or `links.discardLoaded`. Returns false if
   * that fails, or if another load is running.
   */
  stageFromMemory(rdb: Buffer): boolean;
  loading(): LoadStats;
}
