/**
 * Reads values by DUMP. A reply counts against maxmemory until it is sent, so a full cache would evict keys at the
 * command behind it. On a cache, replies therefore stay small in all, and a large value is read alone.
 */
import { ReplyError } from '../../base/reply-reader.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import { type Deployment, type KeyName, SCAN_BATCH_BYTES } from './deployment.js';

/** So much fits into the buffer that every connection has. */
const LEAST_BATCH_BYTES = 8 << 10;

export class ValueReader {
  private constructor(
    private readonly deployment: Deployment,
    private readonly evicts: boolean,
    readonly batchBytes: number,
  ) {}

  static async of(deployment: Deployment): Promise<ValueReader> {
    const rooms = (await deployment.each(readRoom)).filter((room) => room !== null);
    const share = Math.min(...rooms.map(({ free }) => free.memory / 8));
    const evicts = rooms.some(hasEvictableKeys);
    return new ValueReader(
      deployment,
      evicts,
      Math.min(SCAN_BATCH_BYTES, Math.max(LEAST_BATCH_BYTES, share)),
    );
  }

  /** Calls `read` for each key, and for as many at once as there is room for. */
  async map<Name extends KeyName, T>(names: readonly Name[], read: (name: Name) => Promise<T>): Promise<T[]> {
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
    // Records of other kinds have no key, and a database may be missing.
    if (key === '' || !(await this.deployment.hasDatabase(db))) return 0;
    const usage = await this.deployment.shardOf(key).request(['MEMORY', 'USAGE', key, 'SAMPLES', 0], db);
    return usage instanceof ReplyError ? LEAST_BATCH_BYTES : Number(usage);
  }
}
