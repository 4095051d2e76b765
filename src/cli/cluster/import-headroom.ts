/**
 * Stops `kvasir cluster import` before a primary evicts keys. A full primary would evict to accept each
 * MIGRATE, and the source deletes migrated keys, so the evicted keys would be lost.
 */

import type { Requester } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import { roomOf } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';

/**
 * The target's memory for a key, as a multiple of its size on the source. The target may encode the key less
 * compactly, and also holds the payload while it arrives.
 */
const SIZE_FACTOR = 3;
const REMEDY = 'The remaining keys are still on the source. Raise its maxmemory, or add --copy.';

/** The larger of the key's size on the source and in Kvasir. MEMORY USAGE alone may be refused, or count a compressed list. */
async function keyBytes(source: Requester, key: string): Promise<number> {
  const [usage, dump] = await Promise.all([
    source.request(['MEMORY', 'USAGE', key, 'SAMPLES', 0]),
    source.ask(['DUMP', key]),
  ]);
  if (typeof dump !== 'string') return 0;
  const decoded = openAddon().payloadMemory(Buffer.from(dump, 'latin1'), key)?.bytes ?? dump.length;
  return Math.max(decoded, typeof usage === 'number' ? usage : 0);
}

export class Headroom {
  /** A low estimate of the bytes left below maxmemory. */
  #free = 0;

  private constructor(
    private readonly primary: Requester,
    private readonly evictedBefore: string | undefined,
  ) {}

  /** Null for a primary that does not evict. */
  static async of(primary: Requester): Promise<Headroom | null> {
    const info = await readInfo(primary);
    return roomOf(primary.name, info).evicts === 'none' ? null : new Headroom(primary, info.evicted_keys);
  }

  /** @throws NodeError if the primary may have to evict keys for this one */
  async reserve(source: Requester, key: string): Promise<void> {
    const bytes = (await keyBytes(source, key)) * SIZE_FACTOR;
    if (bytes >= this.#free) await this.measure();
    if (bytes >= this.#free)
      throw new NodeError(this.primary.name, `it may have to evict keys to take more. ${REMEDY}`);
    this.#free -= bytes;
  }

  /** @throws NodeError if the primary has evicted keys despite the reservations */
  async measure(): Promise<void> {
    const info = await readInfo(this.primary);
    if (info.evicted_keys !== this.evictedBefore)
      throw new NodeError(this.primary.name, `it has evicted keys, which may include moved ones. ${REMEDY}`);
    this.#free = roomOf(this.primary.name, info).free;
  }
}
