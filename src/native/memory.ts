/** Memory statistics for INFO and MEMORY. */

/** Bytes, where it says nothing else. */
export interface NativeMemory {
  used: number;
  peak: number;
  startup: number;
  /** These four were sampled together. */
  sampledUsed: number;
  sampledRss: number;
  active: number;
  resident: number;
  /** Arrays of the hash tables and what leads to them. */
  tables: number;
  tablesRehashing: number;
  /** Number of tables being resized. */
  rehashing: number;
  keys: number;
  /** The sum of every DatabaseOverhead. */
  keyspaceOverhead: number;
}

export interface DatabaseOverhead {
  index: number;
  /** Includes the headers of the entries. */
  keyTable: number;
  expireTable: number;
}

export interface DefragStats {
  /** The CPU share of the running pass; 0 if there is none. */
  cpuPercent: number;
  /** Allocations that were moved, and that were left in place. */
  hits: number;
  misses: number;
  keyHits: number;
  keyMisses: number;
  /** Elapsed time of all passes, and of the running one. */
  totalMs: number;
  currentMs: number;
}

export interface MemoryBinding {
  usage(): NativeMemory;
  /** Lists database 0 and the others that have tables. */
  databases(): DatabaseOverhead[];
  /** Returns unused memory to the system, and reports the bytes. With activedefrag, also starts a pass. */
  purge(): number;
  defragStats(): DefragStats;
}
