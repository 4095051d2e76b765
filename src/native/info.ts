/** The sections of INFO that mostly show native counters. Each method returns lines; its arguments are values that TypeScript tracks. */
import type { Double, Uint64 } from './types.js';

export interface InfoBinding {
  /** `migrationPauseMs`: the time left of a slot migration's write pause, if there is one. */
  clients(clusterLinks: Uint64, migrationPauseMs?: Double): string;
  /**
   * `scriptAndLimitLines` holds the INFO lines from total_system_memory to maxmemory_policy. The other
   * arguments are as in MemoryBinding.stats.
   */
  memory(pendingStream: Uint64, clusterLinks: Uint64, scriptAndLimitLines: string): string;
  stats(
    fullSyncs: Uint64,
    partialSyncs: Uint64,
    refusedPartialSyncs: Uint64,
    evictedScripts: Uint64,
    snapshotStartUs: Uint64,
    snapshots: Uint64,
  ): string;
  cpu(): string;
  commands(): string;
  errors(): string;
  /** `labels[i]` is the name under which `percentiles[i]` is shown. */
  latencies(percentiles: readonly Double[], labels: readonly string[]): string;
  hotKeys(): string;
  search(): string;
  hasSearchIndexes(): boolean;
  keyspace(): string;
  databases(): string;
  debug(): string;
}
