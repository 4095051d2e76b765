/** Stops a copy when its target evicts keys. Such a target reports no error: it accepts every write and drops other keys. */
import type { Fields } from '../../base/info-text.js';
import { counted } from '../../client/cluster/node-state.js';
import { ToolError } from '../../client/errors.js';
import { freeFor, roomOf } from '../../client/moves/room.js';
import { openAddon } from '../../native/addon.js';

/** The target may encode a key less compactly than this program, and also holds the payload while it arrives. */
const SIZE_FACTOR = 3;
/** Allows for hash tables, and for the hot strings that a tier leaves in memory. */
const RESIDENT_FACTOR = 2;

interface Target {
  readonly name: string;
  info(section: string): Promise<Fields>;
}

/** The memory that Kvasir needs for a DUMP payload. */
export const decodedBytes = (key: string, payload: Buffer): number =>
  openAddon().payloadMemory(payload, key)?.bytes ?? payload.length;

/** Whether the value surely fits below maxmemory without deleting anything. */
export async function hasRoomFor(target: Target, key: string, payload: Buffer): Promise<boolean> {
  const { free } = roomOf(target.name, await target.info('default'));
  return free === Infinity || decodedBytes(key, payload) * SIZE_FACTOR <= free;
}

export const evictedKeys = async (target: Target): Promise<number> =>
  Number((await target.info('stats')).evicted_keys ?? 0);

export class EvictionGuard {
  /** A low estimate of the bytes left below maxmemory and in a tier. */
  #free = 0;

  private constructor(
    private readonly target: Target,
    private readonly evictedBefore: number,
    private readonly remedy: string,
    /** With a tier, the memory left for data that cannot move. It is counted down, because strings fill all free memory. */
    private residentRoom: number,
  ) {}

  /** Null for a server that does not evict. */
  static async of(target: Target, remedy = 'Raise its maxmemory.'): Promise<EvictionGuard | null> {
    const { evicts, free, tier } = roomOf(target.name, await target.info('default'));
    if (evicts === 'none') return null;
    return new EvictionGuard(target, await evictedKeys(target), remedy, tier ? free : Infinity);
  }

  /**
   * @param residentBytes the part for which a tier must not be counted on
   * @throws ToolError if the target may have to evict keys for values of this size
   */
  async reserve(bytes: number, residentBytes = 0): Promise<void> {
    const { target, remedy } = this;
    const needed = bytes * SIZE_FACTOR;
    if (needed > this.#free)
      this.#free = freeFor(roomOf(target.name, await target.info('default')), Infinity);
    this.residentRoom -= residentBytes * RESIDENT_FACTOR;
    if (needed > this.#free || this.residentRoom < 0)
      throw new ToolError(`${target.name} may have to evict keys to take more. ${remedy}`);
    this.#free -= needed;
  }

  /** @throws ToolError if the target has evicted keys */
  async check(): Promise<void> {
    const { target, remedy } = this;
    const evicted = (await evictedKeys(target)) - this.evictedBefore;
    if (evicted > 0) throw new ToolError(`${target.name} has evicted ${counted(evicted, 'key')}. ${remedy}`);
    // Clients take memory too.
    this.#free = 0;
  }
}
