/** Saving and loading snapshots of the dataset. */
import type { ClientId, Int, Setter, Uint64 } from './types.js';

export interface SaveFailure {
  /** What could not be done, by the name it has in Valkey's log; `open` for opening the file. */
  operation: string;
  /** The text of errno. */
  error: string;
}

export interface LoadOptions {
  /** Remove all data once the file's version is accepted, on the background thread if `emptyLazily`. */
  empty: boolean;
  emptyLazily: boolean;
  /** Keys of the file replace those of the same name; otherwise there must be none. */
  merge: boolean;
  /** Load expired keys too: the commands that follow depend on them. */
  aofBase: boolean;
  /** Propagate a deletion for each expired key that is skipped. */
  propagate: boolean;
  /** It came from our primary. */
  fromPrimary: boolean;
  /** Do not return before it is done. */
  now: boolean;
}

/**
 * `incompatible`: nothing was changed. `failed`: part of it is loaded. `unsupported`: the same, because of valid data that
 * cannot be held. `unreadable` and `exit`: the same, and the process has to end unless a primary sent the file.
 * @cpp RdbLoadResult
 */
export type LoadResult = 'ok' | 'incompatible' | 'failed' | 'unsupported' | 'unreadable' | 'exit';

/** The text of errno, or '' if the file does not exist. */
export interface OpenFailure {
  error: string;
}

/** The current load, or the last one. */
export interface LoadFigures {
  active: boolean;
  /** Unix time. */
  startTime: number;
  /** 0: not known. */
  totalBytes: number;
  loadedBytes: number;
  /** Memory that the writer of the file had in use; 0: not known. */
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

/** Slots that another node is sending here (native/core/persist/load_types.h). */
export interface SlotImportRecord {
  name: string;
  /** The first and the last of each range. */
  slots: readonly Int[];
}

export interface SaveFileOptions {
  /** It is the base of an append-only file. */
  aofBase: boolean;
  /** It will be read again soon: it may stay in the page cache. */
  keepCache: boolean;
  /** It is brought to disk as it grows. */
  incrementalFsync: boolean;
  /** The path (latin1) of the file whose place it takes when it is complete and on disk. */
  installAs?: string;
  /** Where the thread that writes it runs; undefined: where the main thread does. */
  cpus?: Int[] | undefined;
  /** As the commands that make the data set, not as an RDB file. */
  commands: boolean;
  /** Of saveNow: SIGINT meanwhile removes the file, writes this line (Latin1, the time in between) and ends the process. */
  interrupt?: SignalLine | undefined;
  /** Of RDB. */
  version?: number;
  /** Even with rdbchecksum. */
  skipChecksum?: boolean;
  withoutData?: boolean;
  withoutFunctions?: boolean;
  replicationId?: string;
  replicationOffset?: number;
  streamDb?: Int;
  /** Of RDB and of commands. */
  slotImports?: readonly SlotImportRecord[];
  /** Of RDB: slots that are moved by hand (native/core/persist/load_types.h). */
  openSlots?: string;
}

/** The migrations that a data file records. */
export type SlotFields = Pick<SaveFileOptions, 'slotImports' | 'openSlots'>;

/** The replication position of a file. */
export type ReplicationFields = Required<
  Pick<SaveFileOptions, 'replicationId' | 'replicationOffset' | 'streamDb'>
>;

export interface RdbBinding {
  /** Blocks until all databases are written and synced. */
  saveNow(path: string, how: SaveFileOptions): SaveFailure | undefined;
  /** Starts a background save and returns its number. `saved` or `save-failed` reports its end. */
  beginSave(path: string, how: SaveFileOptions): Int | SaveFailure;
  /** beginSave() into the connections of replicas. Also emits `dataset-read`. */
  beginSync(replicas: readonly ClientId[], how: SaveFileOptions): Int | SaveFailure;
  cancelSave(save: Int): void;
  /** Reduces the count of unsaved changes, at most to zero. */
  markSaved(changes: Uint64): void;
  /** While set, writes are refused with MISCONF. */
  setSavesFailed: Setter<boolean, 'core.settings.saves_failed'>;
  /** Undefined: the load continues between turns, and `loaded` reports its end. */
  load(path: string, how: LoadOptions): LoadResult | OpenFailure | undefined;
  loading(): LoadFigures;
}
