/** Whether data fits on a server. Every tool that moves data measures, judges and words that here. */
import type { Fields } from '../base/info-text.js';

export interface Room {
  readonly name: string;
  /** Bytes left below maxmemory; infinite without a limit. */
  readonly free: number;
  /** The keys that it evicts when it is full. */
  readonly evicts: 'none' | 'volatile' | 'all';
}

/** An estimate in bytes. The true figure is between `low` and `high` times it. */
export interface Need {
  readonly bytes: number;
  readonly low: number;
  readonly high: number;
}

/** What MEMORY USAGE leaves out: a key's share of a hash table, and in a cluster the smallest tables of a slot that has keys. */
export const KEY_OVERHEAD_BYTES = 16;
export const SLOT_OVERHEAD_BYTES = 224;

/** The memory that counts against maxmemory. `info` has INFO's memory section, here and below. */
const countedMemory = (info: Fields): number =>
  Number(info.used_memory ?? 0) - Number(info.mem_not_counted_for_evict ?? 0);

/** About the memory that FLUSHALL would free. */
export const dataMemory = (info: Fields): number =>
  Math.max(
    0,
    countedMemory(info) - Number(info.used_memory_startup ?? 0) - Number(info.mem_replication_backlog ?? 0),
  );

/** @param isFlushed the server will be emptied first */
export function roomOf(name: string, info: Fields, isFlushed = false): Room {
  const limit = Number(info.maxmemory ?? 0);
  if (limit === 0) return { name, free: Infinity, evicts: 'none' };
  const policy = info.maxmemory_policy ?? '';
  return {
    name,
    free: Math.max(0, limit - countedMemory(info) + (isFlushed ? dataMemory(info) : 0)),
    evicts: policy.startsWith('allkeys') ? 'all' : policy.startsWith('volatile') ? 'volatile' : 'none',
  };
}

export function fits({ bytes, low, high }: Need, free: number): 'yes' | 'perhaps' | 'no' {
  return bytes * low > free ? 'no' : bytes * high > free ? 'perhaps' : 'yes';
}

export const megabytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MB`;

export const describeRoom = ({ name, free }: Room): string =>
  `${name} has ${megabytes(free)} left below its maxmemory`;

/** A sentence on how the need compares with the room of a server that has a limit. */
export function describeFit(need: Need, room: Room): string {
  const verb = { yes: 'fit', perhaps: 'may not fit', no: 'do not fit' }[fits(need, room.free)];
  const accuracy = need.low === 1 ? 'at least' : need.high >= 2 ? 'very roughly' : 'about';
  return `The keys ${verb}: they need ${accuracy} ${megabytes(need.bytes)}, and ${describeRoom(room)}.`;
}
