/** The slot map and the keys of slots. */
import type { SlotImportRecord } from './rdb.js';
import type { ClientId, Int, Utf8 } from './types.js';

/** native/core/state/cluster/cluster_map.h. Nodes are indices. Each has four endpoints: plain and TLS, over IPv4 and IPv6. */
export interface ClusterMapState {
  myself: number;
  /** Our primary, or `myself` on a primary; -1 if unknown. */
  primary: number;
  up: boolean;
  /** Whole databases below this number are served whatever `up` says. 0 while this node's shard is down. */
  servedDatabases?: Int;
  /** Indexed by slot; -1 if unassigned. */
  owners: Int16Array;
  /** Flattened pairs of slot and node. */
  migrating: readonly Int[];
  importing: readonly Int[];
  /** So many nodes keep their endpoints from the previous map. `endpoints` are those of the later ones. */
  keptNodes: Int;
  endpoints: readonly Utf8[];
}

export interface LoadedSlots {
  imports: SlotImportRecord[];
  open: string;
}

/** @wakesLoop */
export interface ClusterBinding {
  setMap(map: ClusterMapState): void;
  /** The core's monotonic clock in ms. */
  clockMs(): number;
  /** native/core/state/cluster/write_lease.h. Times are on the clockMs() clock; -1 is unlimited. */
  setWriteLease(writesUntil: number, repliesUntil: number): void;
  /** Counts over all databases. */
  countKeys(slot: Int): number;
  /** `ranges` holds the first and the last slot of each range. The indexes of a whole database count as keys. */
  slotsWithKeys(ranges: readonly Int[]): Int[];
  hasKeys(): boolean;
  /** Deletes the keys of these slots between turns, and propagates the deletions. */
  sweep(slots: readonly Int[]): void;
  finishSweeps(): void;
  /** Keys of hidden slots are visible only to commands that name them. */
  setHidden(slots: readonly Int[], hidden: boolean): void;
  /** Refuses flushes of these hidden slots until they are revealed. */
  acceptImport(slots: readonly Int[]): void;
  /** The migrations recorded in the file that was loaded last. */
  loadedSlots(): LoadedSlots;
  /** Sends the running command to replicas unchanged. */
  replicateCommand(): void;
  /** Sends the running command to replicas and the AOF unchanged. */
  propagateCommand(): void;
  /** Sends a command to replicas and the AOF, as part of the running command if there is one. */
  propagate(argv: readonly string[]): void;
  /** These three are from native/core/search/index/definitions.h. The digest is '' if no index has that name or alias. */
  indexDigest(db: Int, name: string): string;
  indexVersion(db: Int): string;
  indexDefinitions(db: Int): string;
  /** From native/core/search/commands/abandonment.h. */
  isQueryAbandoned(clientId: ClientId, ageMs: number): boolean;
  /** Locks a file until the server stops. Returns '', 'busy' or the text of errno. */
  lockFile(path: string): string;
}
