/**
 * Reads a shard's values by DUMP. A reply counts against maxmemory until it is sent, so a full cache would evict keys at the
 * command behind it. On a cache, replies therefore stay small in all, and a large value is read alone.
 */
import { readRoom } from '../../client/room.js';
import { type KeyName, SCAN_BATCH_BYTES, type Shard } from './deployment.js';

/** So much fits into the buffer that every connection has. */
const LEAST_BATCH_BYTES = 8 << 10;

export class ValueReader {
  private constructor(
    private readonly shard: Shard,
    private readonly evicts: boolean,
    readonly batchBytes: number,
  ) {}

  static async of(shard: Shard): Promise<ValueReader> {
    const room = await readRoom(shard);
    const batchBytes = Math.min(
      SCAN_BATCH_BYTES,
      Math.max(LEAST_BATCH_BYTES, (room?.free.memory ?? Infinity) / 8),
    );
    return new ValueReader(shard, room !== null && room.evicts !== 'none', batchBytes);
  }

  /** Calls `read` for each key, and for as many at once as the shard has room for. */
  async map<T>(names: readonly KeyName[], read: (name: KeyName) => Promise<T>): Promise<T[]> {
    if (!this.evicts) return Promise.all(names.map(read));
    const sizes = await Promise.all(names.map((name) => this.#sizeOf(name)));
    const results: T[] = [];
    for (let start = 0; start < names.length; ) {
      let [end, bytes] = [start + 1, sizes[start]!];
      while (end < names.length && bytes + sizes[end]! <= this.batchBytes) bytes += sizes[end++]!;
      results.push(...(await Promise.all(names.slice(start, end).map(read))));
      start = end;
    }
    return results;
  }

  async #sizeOf({ db, key }: KeyName): Promise<number> {
    const usage = await this.shard.request(['MEMORY', 'USAGE', key], db);
    return typeof usage === 'number' ? usage : LEAST_BATCH_BYTES;
  }
}
