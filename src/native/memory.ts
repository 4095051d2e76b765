/** Memory statistics for INFO and MEMORY. */
import type { Uint64 } from './types.js';

/** The quotient and the difference of two sizes. */
export interface MemoryExcess {
  ratio: number;
  bytes: number;
}

/** Bytes, unless it says otherwise. Ratios compare figures that were sampled at the same time. */
export interface MemoryFigures {
  used: number;
  peak: number;
  /** Percent of the peak that is in use. */
  peakPercent: number;
  startup: number;
  clientsNormal: number;
  clientsReplica: number;
  /** Of connections with the sources of slots that come, and with the targets of those that go. */
  slotImports: number;
  slotExports: number;
  /** Of what is kept of the stream of changes: for partial synchronisations, and in all. */
  backlog: number;
  replicationBuffers: number;
  /** Of it, what has come from our primary and waits for a data set to be loaded. */
  pendingStream: number;
  aofBuffer: number;
  /** Node holds these buffers, so they are not part of `used` or `overhead`. */
  clusterLinks: number;
  tables: number;
  /** The arrays that resizes are leaving behind. */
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
  /** Computed as in Valkey. The arguments are the two figures that only TypeScript knows. Visits no idle client. */
  figures(pendingStream: Uint64, clusterLinks: Uint64): MemoryFigures;
  /** Lists database 0 and the others that have tables. */
  databases(): DatabaseOverhead[];
  /** Returns unused memory to the system, and reports the bytes. With activedefrag, also starts a pass. */
  purge(): number;
}
