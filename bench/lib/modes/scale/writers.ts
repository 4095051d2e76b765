/** One cluster client that appends to a list in every shard, and knows which appends were acknowledged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import type { FleetShard } from './fleet.js';

const WRITES_PER_SECOND = 250;
const RETRY_MS = 1000;

interface List {
  readonly key: string;
  readonly acknowledged: string[];
  /** When the last acknowledged append was sent. */
  sentAt: number;
}

export interface ShardKey {
  readonly key: string;
  readonly slot: number;
}

/** A key of each shard. */
export async function findKeys(shards: readonly FleetShard[]): Promise<ShardKey[]> {
  const owners = shards.flatMap(({ firstSlot, lastSlot }, i) =>
    Array<number>(lastSlot - firstSlot + 1).fill(i),
  );
  const found = new Map<number, ShardKey>();
  for (let n = 0; found.size < shards.length; n += 1000) {
    const keys = Array.from({ length: 1000 }, (_, i) => `list:${n + i}`);
    const slots = await shards
      .at(-1)!
      .replica.client.pipeline(keys.map((key) => ['CLUSTER', 'KEYSLOT', key]));
    for (const [i, key] of keys.entries())
      found.set(owners[Number(slots[i])]!, { key, slot: Number(slots[i]) });
  }
  return shards.map((_, i) => found.get(i)!);
}

export class Writers {
  readonly #client: Cluster;
  readonly #lists: List[];
  #loops: Promise<void>[] = [];
  #isWriting = true;

  constructor(shards: readonly FleetShard[], keys: readonly ShardKey[]) {
    const seeds = shards.slice(-3).map(({ replica }) => ({ host: '127.0.0.1', port: replica.port }));
    this.#client = new Cluster(seeds, {
      slotsRefreshTimeout: 10_000,
      retryDelayOnFailover: RETRY_MS,
      retryDelayOnClusterDown: RETRY_MS,
      redisOptions: { disableClientInfo: true, enableReadyCheck: false },
    });
    this.#client.on('error', () => {});
    this.#lists = keys.map(({ key }) => ({ key, acknowledged: [], sentAt: Number.NEGATIVE_INFINITY }));
  }

  get acknowledged(): number {
    return this.#lists.reduce((sum, { acknowledged }) => sum + acknowledged.length, 0);
  }

  start(): void {
    const period = (1000 * this.#lists.length) / WRITES_PER_SECOND;
    this.#loops = this.#lists.map(async (list, i) => {
      await sleep((i * period) / this.#lists.length);
      for (let n = 0; this.#isWriting; n++) {
        const sentAt = performance.now();
        const isAcknowledged = await this.#client.rpush(list.key, n).then(Boolean, () => false);
        if (isAcknowledged) {
          list.acknowledged.push(`${n}`);
          list.sentAt = sentAt;
        }
        await sleep(isAcknowledged ? period : RETRY_MS);
      }
    });
  }

  /** Whether every shard has acknowledged an append that was sent after this time. */
  haveWrittenSince(time: number): boolean {
    return this.#lists.every(({ sentAt }) => sentAt > time);
  }

  /** Stops writing, and returns the number of acknowledged appends that the lists lack. */
  async countLost(): Promise<number> {
    this.#isWriting = false;
    await Promise.all(this.#loops);
    const lost = await Promise.all(
      this.#lists.map(async ({ key, acknowledged }) => {
        const stored = new Set(await this.#client.lrange(key, 0, -1));
        return acknowledged.filter((value) => !stored.has(value)).length;
      }),
    );
    return lost.reduce((a, b) => a + b);
  }

  close(): void {
    this.#isWriting = false;
    this.#client.disconnect();
  }
}
