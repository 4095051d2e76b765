/** The commit offset of `durable-replication`: native/core/engine/replication/committer.h. */
import type { ClientId, Double, Setter, Uint64 } from './types.js';

export interface CommitStats {
  /** The replication offset at which the last write ends. */
  lastWrite: number;
  committed: number;
  heldClients: number;
  heldBytes: number;
  /** The number of reply batches that were held and then released. `waitUs` is their total wait. */
  released: number;
  waitUs: number;
  recentWaitUs: Double;
  /** Connections that were closed because their replies were not committed. */
  abandoned: number;
}

export interface DurableBinding {
  stats(): CommitStats;
  setEnabled(enabled: boolean): void;
  /** Commits nothing until require(), and then only after the required replicas have acknowledged the log. */
  suspend(): void;
  /** An unknown client blocks all commits. `copies` of the replicas count for min-replicas-to-write. */
  require(replicas: readonly ClientId[], copies: number): void;
  /** Closes the clients whose replies wait for a commit. */
  abandonReplies(): void;
  /** After so many ms, a primary holds every reply that shows data; -1: never. */
  setLease(ms: number): void;
  /** The ID of this replica's data in its acknowledgements; 0: none. */
  setCopyId(id: Uint64): void;
  setPrimaryAnnounces(announces: boolean): void;
  setMaxHoldMs: Setter<number, 'engine.committer.max_hold_ms'>;
  /** The event `replica-copy` comes at this interval while a write waits for its commit; 0: never. */
  setAlarmMs: Setter<number, 'engine.committer.alarm_ms'>;
}
