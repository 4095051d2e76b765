/** Stops a copy when its target evicts keys. Such a target reports no error: it accepts every write and drops other keys. */

import { counted } from '../../base/counted.js';
import { parseFields, parseInfo } from '../../base/info-text.js';
import { ToolError } from '../../client/errors.js';
import { type AskedServer, ROUGH, readRoom } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { PayloadMemory } from '../../native/import.js';
import type { MemorySpace } from '../../native/room.js';
import type { Confinement } from './shard.js';

/** For what a target allocates besides values: the connection's buffers, and the statistics of a command's first call. */
export const SPARE_BYTES = 128 << 10;

/** The memory that Kvasir needs for a DUMP payload. */
export const payloadMemory = (key: string, payload: Buffer): PayloadMemory =>
  openAddon().payloadMemory(payload, key) ?? { bytes: payload.length, tierable: 0 };

/** What is left of `space` after a value, by the top of the rough rule, because the target also holds the payload while it arrives. */
function spaceAfter({ memory, tier }: MemorySpace, { bytes, tierable }: PayloadMemory): MemorySpace {
  const inTier = Math.min(tier, tierable * ROUGH.high);
  return { memory: memory + inTier - bytes * ROUGH.high, tier: tier - inTier };
}

/** Whether the value surely fits below maxmemory without deleting anything. */
export async function hasRoomFor(target: AskedServer, key: string, payload: Buffer): Promise<boolean> {
  const room = await readRoom(target);
  return room === null || spaceAfter(room.free, payloadMemory(key, payload)).memory >= 0;
}

export interface WatchedServer extends AskedServer {
  readonly confinement?: Confinement | null;
}

/** A counter of the one database of a confined server. Null for other servers, and for those that do not count by database. */
export async function databaseCounter(
  server: WatchedServer,
  name: 'commands' | 'evictions',
): Promise<number | null> {
  if (!server.confinement) return null;
  const reply = String(await server.request(['INFO', 'dbstats']));
  if (!reply.startsWith('# Dbstats')) return null;
  return Number(parseFields(parseInfo(reply)[`dbstats_${server.confinement.db}`] ?? '')[name] ?? 0);
}

export const evictedKeys = async (target: WatchedServer): Promise<number> =>
  (await databaseCounter(target, 'evictions')) ??
  Number(parseInfo(String(await target.ask(['INFO', 'stats']))).evicted_keys ?? 0);

export class MemoryError extends ToolError {
  constructor(
    readonly node: string,
    predicate: string,
  ) {
    super(`${node} ${predicate}.`);
  }
}

export class EvictionGuard {
  /** A low estimate, which is counted down so that few values need a question. Null if it is out of date. */
  #free: MemorySpace | null = null;

  private constructor(
    private readonly target: WatchedServer,
    private readonly evictedBefore: number,
  ) {}

  /** Null for a server that does not evict. */
  static async of(target: WatchedServer): Promise<EvictionGuard | null> {
    const evicts = (await readRoom(target))?.evicts ?? 'none';
    return evicts === 'none' ? null : new EvictionGuard(target, await evictedKeys(target));
  }

  /**
   * False if the value may not fit beside those reserved since the last check(). Write those, call check(), and ask again.
   * @throws MemoryError if the target may have to evict keys for this value alone
   */
  async reserve(value: PayloadMemory): Promise<boolean> {
    const { target } = this;
    const isFirst = this.#free === null;
    const free = this.#free ?? (await readRoom(target))?.free ?? { memory: Infinity, tier: 0 };
    this.#free = spaceAfter(free, value);
    if (this.#free.memory >= SPARE_BYTES) return true;
    if (isFirst) throw new MemoryError(target.name, 'may have to evict keys to take more');
    return false;
  }

  /** @throws MemoryError if the target has evicted keys */
  async check(): Promise<void> {
    const { target } = this;
    const evicted = (await evictedKeys(target)) - this.evictedBefore;
    if (evicted > 0) throw new MemoryError(target.name, `has evicted ${counted(evicted, 'key')}`);
    // Clients take memory too.
    this.#free = null;
  }
}
