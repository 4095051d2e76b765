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
  entryHeader: number;
  /** [db, keys, table of keys, table of deadlines] of databases that have tables, and of database 0. */
  databases: [number, number, number, number][];
}

export interface MemoryBinding {
  usage(): NativeMemory;
  /** Returns unused memory to the system, and reports the bytes. */
  purge(): number;
}
