/** Whether keys fit on a server: native/core/engine/room. Sizes are in bytes. */
import type { Int } from './types.js';

/** By the target's `value-compression`. */
export interface SizeByCompression {
  no: number;
  yes: number;
  dictionary: number;
}

/** The memory that keys would take on Kvasir, with their tables and search indexes. */
export interface KeysNeed {
  bytes: SizeByCompression;
  /** The parts of `bytes.no` that a tier can hold, and that have a TTL. */
  tierable: number;
  expiring: number;
  /** The true figure is between these multiples of `bytes`, give or take `extrapolated`. */
  low: number;
  high: number;
  extrapolated: number;
}

export interface MemorySpace {
  /** For keys of any type. Negative above maxmemory. */
  memory: number;
  /** Further bytes, only for strings that a tier can hold. */
  tier: number;
}

export interface ServerRoom {
  free: MemorySpace;
  /** If the server evicts most of what its policy allows. */
  evicting: MemorySpace;
  /** After FLUSHALL. */
  flushed: MemorySpace;
  /** The replication backlog takes this much more of each, as writes fill it. */
  unfilledBacklog: number;
}

export interface RoomBinding {
  /**
   * From a sample of the keys in `databases`, or in all if that is empty. A server that is not in cluster mode has all
   * its keys in slot 0.
   */
  needOfSlots(slots: readonly Int[], databases: readonly Int[]): KeysNeed;
  /** The part of the databases' `bytes` in INFO dbstats that is in these slots. Indexes count by the share of the keys. */
  chargeOfSlots(slots: readonly Int[], databases: readonly Int[]): number;
  /** Null without maxmemory. */
  measure(): ServerRoom | null;
  /** The bytes that all slot imports together may take, including what they hold already; null without maxmemory. */
  forSlots(tierable: number): number | null;
}
