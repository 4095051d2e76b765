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
  /** Bytes of the replication log kept for partial resyncs. `replicationBuffers` is the total. */
  backlog: number;
  replicationBuffers: number;
  /** The part of `replicationBuffers` that came from the primary and is buffered until the RDB has loaded. */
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
  /** `dataset` as a percentage of the memory in use beyond that at start-up. */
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
  /** Computed as in Valkey, without visiting idle clients. The arguments are sizes that TypeScript tracks. */
  stats(pendingStream: Uint64, clusterLinks: Uint64): MemoryStats;
  /** Lists database 0 and the others that have tables. */
  databases(): DatabaseOverhead[];
  /**
   * Returns unused memory to the system. The result is the bytes released. With activedefrag, also starts a
   * defragmentation pass.
   */
  purge(): number;
}
