/** The parts of DEBUG that need the core. */
import type { Int, Setter, Uint64 } from './types.js';

export type CrashKind = 'segfault' | 'panic' | 'assert' | 'oom';

export interface DebugBinding {
  /** The hexadecimal digest of the dataset. */
  digest(): string;
  /** The `bytes` of INFO dbstats for each database, computed from the data. */
  recount(): number[];
  /** All zeros if the key does not exist. */
  digestValue(db: Int, key: string): string;
  /** Describes how a key is stored; undefined if it does not exist. */
  object(db: Int, key: string, fast: boolean): string | undefined;
  /** Adds missing keys `name:N` with values `value:N`, cut or zero-padded to `size` unless that is 0. */
  populate(dbIndex: Int, count: Uint64, name: string, size: Uint64): void;
  tableStats(dbIndex: Int, full: boolean): string;
  /** Null if the value has no hash table; undefined if the key does not exist. */
  valueTableStats(db: Int, key: string, full: boolean): string | null | undefined;
  /**
   * Returns the name of the SIMD kernel set in use, followed by those of all available sets. Returns
   * undefined if `select` is neither an available set nor `auto`.
   */
  simdKernels(select?: string): string[] | undefined;
  /** Blocks the thread. */
  sleep(us: number): void;
  /** Matches random patterns against random strings, to find a crash or a hang. */
  fuzzGlob(): void;
  /** Does not return. */
  crash(how: CrashKind): void;
  setDictResizing(allowed: boolean): void;
  setForceTlsWriteError(on: boolean): void;
  setActiveExpire: Setter<boolean, 'core.debug.active_expire'>;
  setPauseCron: Setter<boolean, 'core.debug.cron_paused'>;
  setSkipChecksumValidation: Setter<boolean, 'core.debug.skip_checksum_validation'>;
  setListPackedThreshold: Setter<number, 'core.settings.encodings.list_packed_threshold'>;
  setEnforceReplyList: Setter<boolean, 'core.settings.enforce_reply_list'>;
}
