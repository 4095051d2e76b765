/** Unmodified cluster client libraries that write and read lists. Every element is checked afterwards. */
import { GlideClusterClient } from '@valkey/valkey-glide';
import { Cluster as IoCluster } from 'ioredis';
import { createCluster, DisconnectsClientError } from 'redis';
import { History } from './history.js';
import { WAIT_MS } from './timeouts.js';

export interface ClusterClient {
  readonly name: string;
  push(list: string, element: string): Promise<number>;
  range(list: string, first: number, last: number): Promise<string[]>;
  /** Whether the client library itself dropped the command. The server may still have run it. */
  dropped?(error: unknown): boolean;
  close(): void;
}

const HOST = '127.0.0.1';

export async function ioredisClient(ports: readonly number[]): Promise<ClusterClient> {
  const client = new IoCluster(ports.map((port) => ({ host: HOST, port })));
  return {
    name: 'ioredis',
    push: (list, element) => client.rpush(list, element),
    range: (list, first, last) => client.lrange(list, first, last),
    close: () => client.disconnect(),
  };
}

export async function nodeRedisClient(ports: readonly number[]): Promise<ClusterClient> {
  const client = createCluster({ rootNodes: ports.map((port) => ({ url: `redis://${HOST}:${port}` })) });
  // Connection errors are expected, because the tests kill nodes.
  client.on('error', () => {});
  client.on('node-error', () => {});
  await client.connect();
  return {
    name: 'node-redis',
    push: (list, element) => client.rPush(list, element),
    range: (list, first, last) => client.lRange(list, first, last),
    // When a MOVED makes node-redis refresh its slot map, it destroys its connection to a node without slots, including the
    // commands in flight.
    dropped: (error) => error instanceof DisconnectsClientError,
    close: () => client.destroy(),
  };
}

export async function glideClient(ports: readonly number[]): Promise<ClusterClient> {
  const client = await GlideClusterClient.createClient({
    addresses: ports.map((port) => ({ host: HOST, port })),
    requestTimeout: WAIT_MS,
  });
  return {
    name: 'valkey-glide',
    push: (list, element) => client.rpush(list, [element]),
    range: async (list, first, last) => (await client.lrange(list, first, last)).map(String),
    close: () => client.close(),
  };
}

const WORKERS = 4;
const LISTS = 10;

/** Writes continuously, and reads back each write. */
export class ClusterLoad {
  readonly errors: string[] = [];
  readonly history = new History();
  #over = true;
  #running: Promise<void>[] = [];

  constructor(readonly client: ClusterClient) {}

  begin(): void {
    this.#over = false;
    this.#running = Array.from({ length: WORKERS }, (_, worker) => this.#run(worker));
  }

  async end(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#running);
  }

  async #run(worker: number): Promise<void> {
    const { client, history, errors } = this;
    for (let i = 0; !this.#over; i++) {
      const list = `${client.name}:${worker}:${i % LISTS}`;
      const element = history.next(list);
      try {
        await client.push(list, `${element}`);
        history.acknowledged(list, element);
        const [last] = await client.range(list, -1, -1);
        if (last !== `${element}`) errors.push(`${list} ends in ${last} after ${element}`);
      } catch (error) {
        if (client.dropped?.(error) !== true) errors.push(`${client.name}: ${String(error)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  }

  /** Returns the errors, and the differences between the acknowledged writes and the stored data. */
  async faults(): Promise<string[]> {
    const faults = [...this.errors];
    for (const list of this.history.lists) {
      faults.push(...this.history.faults(list, await this.client.range(list, 0, -1)));
    }
    return faults;
  }
}
