/**
 * Reads values by DUMP. A reply counts against maxmemory until it is sent, so a full cache would evict keys at the
 * command behind it. On a cache, replies therefore stay small in all, and a large value is read alone.
 */

import { monotonicMs } from '../../base/clock.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Argument } from '../../client/connection.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import type { Deployment } from './deployment.js';
import { type KeyState, stateRequests, toKeyStates } from './key-state.js';
import { type KeyName, SCAN_BATCH_BYTES } from './shard.js';

/** So much fits into the buffer that every connection has. */
const LEAST_BATCH_BYTES = 8 << 10;

export class ValueReader {
  private constructor(
    private readonly deployment: Deployment,
    readonly evicts: boolean,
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

  /** The state of each key. @throws RefusalError */
  async read(names: readonly KeyName[]): Promise<KeyState[]> {
    if (!this.evicts) return this.#readAtOnce(names);
    const sizes = (await readMemoryUsage(this.deployment, names, ['SAMPLES', 0])).map(
      (bytes) => bytes ?? LEAST_BATCH_BYTES,
    );
    const states: KeyState[] = [];
    for (let start = 0; start < names.length;) {
      let [end, bytes] = [start + 1, sizes[start]!];
      while (end < names.length && bytes + sizes[end]! <= this.batchBytes) bytes += sizes[end++]!;
      states.push(...(await this.#readAtOnce(names.slice(start, end))));
      start = end;
    }
    return states;
  }

  async #readAtOnce(names: readonly KeyName[]): Promise<KeyState[]> {
    const { deployment } = this;
    const start = monotonicMs();
    const replies = await deployment.askAll(stateRequests(deployment, names));
    deployment.longestReadMs = Math.max(deployment.longestReadMs, Math.ceil(monotonicMs() - start));
    return toKeyStates(deployment, replies);
  }
}

/** MEMORY USAGE, which does not count as an access. 0 for a missing key; undefined if the server refuses it. */
export async function readMemoryUsage(
  deployment: Deployment,
  names: readonly KeyName[],
  options: readonly Argument[] = [],
): Promise<(number | undefined)[]> {
  const requests = names.map(({ db, key }) => ({ db, key, args: ['MEMORY', 'USAGE', key, ...options] }));
  return (await deployment.requestAll(requests)).map((reply) =>
    reply instanceof ReplyError ? undefined : Number(reply),
  );
}
