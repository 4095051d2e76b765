/** Statistics that TypeScript reads. info.ts shows the others. */

/** Counters, under their INFO names where they have one. */
export interface NativeStats {
  current_save_keys_processed: number;
  current_save_keys_total: number;
  rdb_last_cow_size: number;
  aof_last_cow_size: number;
  dirty: number;
  server_time_usec: number;
  mem_snapshots: number;
  mem_snapshots_peak: number;
  lru_clock: number;
  io_threads: number;
  io_threads_active: number;
}

/**
 * [command's full name, sample count, buckets]. A bucket is [upper bound in µs, cumulative sample count]. The
 * bounds follow powers of two.
 */
export type HistogramRow = [string, number, [number, number][]];

export interface StatsBinding {
  counters(): NativeStats;
  /** CONFIG RESETSTAT. */
  reset(): void;
  /** Lists the commands whose latency has been recorded. */
  histograms(): HistogramRow[];
}
