/**
 * Whether keys fit on a server, for imports, restores and slot moves. Kvasir's core estimates need and room
 * (native/core/engine/room). Where it cannot be asked, one rough rule applies. The answer is advice: no deletion relies on it.
 */
import { type Fields, infoRows, parseInfo, protectedDatabases } from '../base/info-text.js';
import type { Slots } from '../base/slots.js';
import { VALUE_COMPRESSIONS, type ValueCompression } from '../config/parameters/memory.js';
import type { KeysNeed, MemorySpace, ServerRoom } from '../native/room.js';
import type { Argument } from './connection.js';

/** The rough rule: keys take between half and three times what another server, or another encoding, makes of them. */
export const ROUGH = { low: 0.5, high: 3 } as const;

export interface AskedServer {
  readonly name: string;
  request(args: readonly Argument[]): Promise<unknown>;
  ask(args: readonly Argument[]): Promise<unknown>;
}

export interface Room extends ServerRoom {
  readonly name: string;
  /** It was derived from INFO. */
  readonly isRough: boolean;
  readonly isKvasir: boolean;
  /** The keys that it evicts when it is full. */
  readonly evicts: 'none' | 'volatile' | 'all';
  /** The databases from which it evicts nothing. */
  readonly protectedDatabases: readonly number[];
  readonly hasTier: boolean;
  readonly compression: ValueCompression;
}

/** An estimate in bytes. The true figure is between `low` and `high` times it. */
export interface Need {
  readonly bytes: number;
  readonly low: number;
  readonly high: number;
  /** The part of `bytes` that can move to a tier; null if that is not known. */
  readonly tierable: number | null;
  /** What the keys add to the target's replication log. */
  readonly logged: number;
}

type Fit = 'yes' | 'perhaps' | 'no';

const readInfo = async (server: AskedServer): Promise<Fields> =>
  parseInfo(String(await server.ask(['INFO'])));

/** The fields of a reply to MEMORY NEED or MEMORY ROOM. Null if the server lacks or forbids the command. */
async function askCore(
  server: AskedServer,
  info: Fields,
  args: readonly Argument[],
): Promise<((name: string) => number) | null> {
  const reply = info.kvasir_version === undefined ? null : await server.request(['MEMORY', ...args]);
  if (!Array.isArray(reply)) return null;
  const words = reply.map(String);
  return (name) => Number(words[words.indexOf(name) + 1]);
}

export const countedMemory = (info: Fields): number =>
  Number(info.used_memory ?? 0) - Number(info.mem_not_counted_for_evict ?? 0);

/** About the size of all keys, in memory and in a tier. */
const dataBytes = (info: Fields): number =>
  Math.max(
    0,
    countedMemory(info) - Number(info.used_memory_startup ?? 0) - Number(info.mem_replication_backlog ?? 0),
  ) + Number(info.tier_cold_bytes ?? 0);

/** The share of all keys that `field` of INFO keyspace counts, in `databases` or else in all. */
function shareOfKeys(info: Fields, field: 'keys' | 'expires', databases: readonly number[] = []): number {
  let [part, all] = [0, 0];
  for (const [db, row] of infoRows(info, 'db')) {
    if (databases.length === 0 || databases.includes(Number(db))) part += Number(row[field]);
    all += Number(row.keys);
  }
  return part / (all || 1);
}

/** It takes a tier's file for memory. */
function roughRoom(info: Fields, evicts: Room['evicts']): ServerRoom {
  const inTier = Number(info.tier_capacity_bytes ?? 0) - Number(info.tier_cold_bytes ?? 0);
  const without = (share: number): MemorySpace => ({
    memory: Number(info.maxmemory) - countedMemory(info) + inTier + dataBytes(info) * share,
    tier: 0,
  });
  const backlog = info.repl_backlog_active === '1' ? Number(info.repl_backlog_size) : 0;
  const kept = protectedDatabases(info);
  const unprotected = kept.length === 0 ? 1 : 1 - shareOfKeys(info, 'keys', kept);
  return {
    free: without(0),
    evicting: without(unprotected * { none: 0, volatile: shareOfKeys(info, 'expires'), all: 1 }[evicts]),
    flushed: without(shareOfKeys(info, 'keys')),
    unfilledBacklog: Math.max(0, backlog - Number(info.mem_replication_backlog ?? 0)),
  };
}

/** Null for a server without maxmemory. @throws NodeError */
export async function readRoom(server: AskedServer): Promise<Room | null> {
  const info = await readInfo(server);
  if (Number(info.maxmemory ?? 0) === 0) return null;
  const policy = info.maxmemory_policy ?? '';
  const evicts = policy.startsWith('allkeys') ? 'all' : policy.startsWith('volatile') ? 'volatile' : 'none';
  const field = await askCore(server, info, ['ROOM']);
  const space = (name: string): MemorySpace => ({
    memory: field!(`${name}.memory`),
    tier: field!(`${name}.tier`),
  });
  return {
    name: server.name,
    isRough: field === null,
    isKvasir: info.kvasir_version !== undefined,
    evicts,
    protectedDatabases: protectedDatabases(info),
    hasTier: info.tier_status !== undefined,
    compression: VALUE_COMPRESSIONS.find((setting) => setting === info.value_compression) ?? 'no',
    ...(field === null
      ? roughRoom(info, evicts)
      : {
          free: space('free'),
          evicting: space('evicting'),
          flushed: space('flushed'),
          unfilledBacklog: field('unfilled-backlog'),
        }),
  };
}

/** False also under a volatile policy if no key has a TTL. */
export const hasEvictableKeys = (room: Room | null): room is Room =>
  room !== null && room.evicts !== 'none' && room.evicting.memory > room.free.memory;

/** What a source says of its keys. */
export type SourceNeed = Omit<KeysNeed, 'tierable' | 'extrapolated'> & Pick<Need, 'tierable'>;

/**
 * The need of the keys in `slots`, or of all keys.
 * @param measure the memory of those keys, for a server whose core cannot be asked. By default that of all its data.
 * @param databases counts only their keys. By default those of all.
 * @throws NodeError
 */
export async function readNeed(
  server: AskedServer,
  slots: Slots = [],
  measure = async (): Promise<number> => Infinity,
  databases: readonly number[] = [],
): Promise<SourceNeed> {
  const info = await readInfo(server);
  const filter = databases.length === 0 ? [] : ['DATABASES', ...databases];
  const field = await askCore(server, info, ['NEED', ...slots.flat(), ...filter]);
  if (field !== null)
    return {
      bytes: { no: field('bytes.no'), yes: field('bytes.yes'), dictionary: field('bytes.dictionary') },
      tierable: field('tierable'),
      expiring: field('expiring'),
      low: field('low'),
      high: field('high'),
    };
  const stored = shareOfKeys(info, 'keys', databases) * Math.min(await measure(), dataBytes(info));
  const saved = Number(info.compressed_plain_bytes ?? 0) - Number(info.compressed_stored_bytes ?? 0);
  const no = stored * (1 + saved / (dataBytes(info) || 1));
  const expiring = no * shareOfKeys(info, 'expires');
  return { bytes: { no, yes: stored, dictionary: stored }, tierable: null, expiring, ...ROUGH };
}

/**
 * What the keys of one database in `slots` count for in its size. Null if the server does not say, as Valkey and Kvasir 0.10 do not.
 * @param info with the section `server`
 * @throws NodeError
 */
export async function readCharge(
  server: AskedServer,
  info: Fields,
  slots: Slots,
  db: number,
): Promise<number | null> {
  const charge = (await askCore(server, info, ['NEED', ...slots.flat(), 'DATABASES', db]))?.('charge');
  return charge === undefined || Number.isNaN(charge) ? null : charge;
}

/**
 * The need on one server. By default the keys enter its replication log uncompressed. Its dictionary may be made of other
 * kinds of values, so they count as compressed without one.
 */
export function needIn(room: Room, keys: SourceNeed | KeysNeed, logged: number = keys.bytes.no): Need {
  const bytes = Math.max(0, keys.bytes[room.compression === 'no' ? 'no' : 'yes']);
  const error = 'extrapolated' in keys ? keys.extrapolated / (bytes || 1) : 0;
  const { low, high } = room.isRough ? ROUGH : keys;
  return { bytes, low: low - error, high: high + error, tierable: keys.tierable, logged };
}

/** The bytes of `space` that keys can use, if `tierable` of them can move to a tier. */
export const usableBytes = ({ memory, tier }: MemorySpace, tierable: number): number =>
  Math.max(0, memory + Math.min(tier, Math.max(0, tierable)));

export function fits({ bytes, tierable, low, high, logged }: Need, room: Room, space: MemorySpace): Fit {
  const backlog = Math.min(room.unfilledBacklog, logged);
  if (bytes * low + backlog > usableBytes(space, (tierable ?? bytes) * low)) return 'no';
  return bytes * high + backlog > usableBytes(space, (tierable ?? 0) * high) ? 'perhaps' : 'yes';
}

export const megabytes = (bytes: number): string => `${(Math.max(0, bytes) / 2 ** 20).toFixed(1)} MB`;

export const describeRoom = ({ name, hasTier }: Room, { memory, tier }: MemorySpace): string =>
  hasTier
    ? `${name} has room for ${megabytes(memory)}, and for ${megabytes(tier)} more in its tier`
    : `${name} has ${megabytes(memory)} left below its maxmemory`;

/** The object of "Raise" after describeRoom(). */
export const limitOf = ({ hasTier }: Room): string => (hasTier ? 'maxmemory or tier-size' : 'it');

export function describeFit(need: Need, room: Room, space: MemorySpace): string {
  const verb = { yes: 'fit', perhaps: 'may not fit', no: 'do not fit' }[fits(need, room, space)];
  const accuracy = need.high >= ROUGH.high ? 'very roughly' : 'about';
  const backlog = Math.min(room.unfilledBacklog, need.logged);
  const parts = [
    room.hasTier && need.tierable !== null ? `, of which ${megabytes(need.tierable)} can move to a tier` : '',
    backlog >= 2 ** 20 ? `, and ${megabytes(backlog)} in the replication backlog` : '',
  ];
  return `The keys ${verb}: they need ${accuracy} ${megabytes(need.bytes)}${parts.join('')}, and ${describeRoom(room, space)}.`;
}
