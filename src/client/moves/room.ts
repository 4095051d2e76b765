/** Whether data fits on a server. Every tool that moves data measures, judges and words that here. */

import type { Fields } from '../../base/info-text.js';
import { VALUE_COMPRESSIONS, type ValueCompression } from '../../config/parameters/memory.js';

export interface Room {
  readonly name: string;
  /** Bytes left below maxmemory; infinite without a limit. */
  readonly free: number;
  /** The keys that it evicts when it is full. */
  readonly evicts: 'none' | 'volatile' | 'all';
  readonly tier?: TierRoom;
}

interface TierRoom {
  /** Bytes left in the file. */
  readonly free: number;
  /** At most this much of the present data can still move there, and so make room for other types. */
  readonly movable: number;
}

/** An estimate in bytes. The true figure is between `low` and `high` times it. */
export interface Need {
  readonly bytes: number;
  /** The part of `bytes` that can move to a tier. */
  readonly tierable: number;
  readonly low: number;
  readonly high: number;
}

/** What MEMORY USAGE leaves out: a key's share of a hash table, and in a cluster the smallest tables of a slot that has keys. */
export const KEY_OVERHEAD_BYTES = 16;
export const SLOT_OVERHEAD_BYTES = 224;

/** The memory that counts against maxmemory. `info` has INFO's default sections, here and below. */
const countedMemory = (info: Fields): number =>
  Number(info.used_memory ?? 0) - Number(info.mem_not_counted_for_evict ?? 0);

/** About the memory that FLUSHALL would free. */
const dataMemory = (info: Fields): number =>
  Math.max(
    0,
    countedMemory(info) - Number(info.used_memory_startup ?? 0) - Number(info.mem_replication_backlog ?? 0),
  );

/** The memory that the replication backlog will still take as writes fill it. */
export const unfilledBacklog = (info: Fields): number =>
  info.repl_backlog_active === '1'
    ? Math.max(0, Number(info.repl_backlog_size) - Number(info.mem_replication_backlog ?? 0))
    : 0;

export const coldBytes = (info: Fields): number => Number(info.tier_cold_bytes ?? 0);

/** About the size of the data, in memory and in a tier. */
export const dataBytes = (info: Fields): number => dataMemory(info) + coldBytes(info);

function tierRoom(info: Fields, isFlushed: boolean): TierRoom {
  const capacity = info.tier_status === 'write_error' ? 0 : Number(info.tier_capacity_bytes);
  if (isFlushed) return { free: capacity, movable: 0 };
  if (info.tier_status !== 'ok') return { free: 0, movable: 0 };
  return { free: Math.max(0, capacity - coldBytes(info)), movable: dataMemory(info) };
}

/** @param isFlushed the server will be emptied first */
export function roomOf(name: string, info: Fields, isFlushed = false): Room {
  const limit = Number(info.maxmemory ?? 0);
  if (limit === 0) return { name, free: Infinity, evicts: 'none' };
  const policy = info.maxmemory_policy ?? '';
  return {
    name,
    free: Math.max(0, limit - countedMemory(info) + (isFlushed ? dataMemory(info) : 0)),
    evicts: policy.startsWith('allkeys') ? 'all' : policy.startsWith('volatile') ? 'volatile' : 'none',
    ...(info.tier_status !== undefined && { tier: tierRoom(info, isFlushed) }),
  };
}

/** The room for data of which `tierable` bytes can move to a tier. */
export const freeFor = ({ free, tier }: Room, tierable: number): number =>
  free + Math.min(tier?.free ?? 0, Math.max(0, tierable));

export function fits({ bytes, tierable, low, high }: Need, room: Room): 'yes' | 'perhaps' | 'no' {
  if (bytes * low > freeFor(room, tierable * low + (room.tier?.movable ?? 0))) return 'no';
  return bytes * high > freeFor(room, tierable * high) ? 'perhaps' : 'yes';
}

export const megabytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MB`;

export const describeRoom = ({ name, free, tier }: Room): string =>
  `${name} has ${megabytes(free)} left below its maxmemory${tier ? ` and ${megabytes(tier.free)} in its tier` : ''}`;

/** The object of "Raise" after describeRoom(). */
export const limitOf = ({ tier }: Room): string => (tier ? 'maxmemory or tier-size' : 'it');

/** A sentence on how the need compares with the room of a server that has a limit. */
export function describeFit(need: Need, room: Room): string {
  const verb = { yes: 'fit', perhaps: 'may not fit', no: 'do not fit' }[fits(need, room)];
  const accuracy = need.low === 1 ? 'at least' : need.high >= 2 ? 'very roughly' : 'about';
  const part = room.tier ? `, of which ${megabytes(Math.max(0, need.tierable))} can move to a tier` : '';
  return `The keys ${verb}: they need ${accuracy} ${megabytes(need.bytes)}${part}, and ${describeRoom(room)}.`;
}

export const compressionOf = (info: Fields): ValueCompression =>
  VALUE_COMPRESSIONS.find((setting) => setting === info.value_compression) ?? 'no';
