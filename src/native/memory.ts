/** Memory statistics for INFO and MEMORY. */
import type { Uint64 } from './types.js';

/** The quotient and the difference of two sizes. */
export interface MemoryExcess {
  ratio: number;
  bytes: number;
}

/** Sizes are in bytes. Ratios compare values that were sampled at the same time. */
export interface MemoryStats {
  used: number;
  peak: number;
  /** Percent of the peak that is in use. */
  peakPercent: number;
  startup: number;
  clientsNormal: number;
  clientsReplica: number;
  /** Buffers of slot import and export connections. */
  slotImports: number;
  slotExports: number;
  /** The replication log: the part kept for partial resyncs, and the total. */
  backlog: number;
  replicationBuffers: number;
  /** The part of that total that was received from the primary and is buffered until the RDB has loaded. */
  pendingStream: number;
  aofBuffer: number;
  /** Node holds these buffers, so they are not part of `used` or `overhead`. */
  clusterLinks: number;
  tables: number;
  /** The old bucket arrays of tables that are being rehashed. */
  tablesRehashing: number;
  /** Number of tables being resized. */
  rehashing: number;
  /** Everything that is not data: start-up, clients, tables, headers of entries. */
  overhead: number;
  dataset: number;
  /** Percent of what was allocated since the start. */
  datasetPercent: number;
  keys: number;
  bytesPerKey: number;
  rss: number;
  allocated: number;
  active: number;
  resident: number;
  fragmentation: MemoryExcess;
  allocatorFragmentation: MemoryExcess;
  allocatorRss: MemoryExcess;
  rssOverhead: MemoryExcess;
}

export interface DatabaseOverhead {
  index: number;
  /** Includes the headers of the entries. */
  keyTable: number;
  expireTable: number;
}

export interface MemoryBinding {
  /** Computed as in Valkey. The arguments are sizes that TypeScript tracks. Visits no idle client. */
  stats(pendingStream: Uint64, clusterLinks: Uint64): MemoryStats;
  /** Lists database 0 and the others that have tables. */
  databases(): DatabaseOverhead[];
  /** Returns unused memory to the system, and reports the bytes. With activedefrag, also starts a pass. */
  purge(): number;
}
