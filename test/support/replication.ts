/** Helpers for replication tests: INFO queries, waits, and a background write load. */
import { parseInfo } from '../../src/base/info-text.js';
import type { RespArgument, RespClient } from './resp-client.js';
import { WAIT_MS } from './timeouts.js';

/** Reads one INFO field. */
export async function infoField(
  client: RespClient,
  name: string,
  section = 'default',
): Promise<string | undefined> {
  const info = (await client.send('INFO', section)) as string;
  return parseInfo(info)[name];
}

export async function until<T>(
  what: string,
  read: () => Promise<T>,
  good: (value: T) => boolean,
  timeoutMs = WAIT_MS,
): Promise<T> {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const value = await read();
    if (good(value)) return value;
    if (Date.now() > deadline) throw new Error(`${what}: still ${String(value)}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Waits until the server's link to its primary is up. */
export const linked = (client: RespClient) =>
  until(
    'link',
    () => infoField(client, 'master_link_status'),
    (status) => status === 'up',
  );

/** Waits until the replica has caught up with the primary's offset and has the same data. */
export async function same(primary: RespClient, replica: RespClient): Promise<void> {
  const offset = Number(await infoField(primary, 'master_repl_offset'));
  await until(
    'offset',
    async () => Number(await infoField(replica, 'slave_repl_offset')),
    (at) => at >= offset,
  );
  // Polls, because a replica keeps expired keys until the primary propagates their deletion.
  await until(
    'digest',
    async () => [await primary.send('DEBUG', 'DIGEST'), await replica.send('DEBUG', 'DIGEST')].join(),
    (both) => both.split(',')[0] === both.split(',')[1],
  );
}

/**
 * Waits until the keys with a TTL that `Load` wrote are gone, because a later expiry would add to the
 * replication log. The keys are queried by name, because KEYS hides expired keys that DEBUG DIGEST still
 * counts. Leaves the client in database 0.
 */
export async function expired(client: RespClient): Promise<void> {
  const timed = Array.from({ length: 100 }, (_, i) => `load timed:${i}`);
  for (const db of ['1', '2', '0']) {
    await client.send('SELECT', db);
    await until(
      'keys with a deadline',
      () => client.send('EXISTS', ...timed),
      (n) => n === 0,
    );
  }
}

/** Keeps writing until it is told to stop: values, counters, deadlines, transactions, pops. */
export class Load {
  #stopped = false;
  readonly #done: Promise<void>;
  commands = 0;

  constructor(client: RespClient) {
    this.#done = this.#run(client);
  }

  async #run(client: RespClient): Promise<void> {
    for (let i = 0; !this.#stopped; i++) {
      const batch: RespArgument[][] = [
        ['SET', `load:${i % 1000}`, `value:${i}`],
        ['INCRBY', 'load counter', '3'],
        ['HSET', `load hash:${i % 50}`, `field:${i % 200}`, 'x'.repeat(i % 90)],
        ['HPEXPIRE', `load hash:${i % 50}`, '100000', 'FIELDS', '1', `field:${i % 200}`],
        ['RPUSH', 'load list', `element:${i}`],
        ['LPOP', 'load list'],
        ['ZADD', 'load zset', String(i % 977), `member:${i % 500}`],
        ['SPOP', 'load set'],
        ['SADD', 'load set', String(i)],
        ['XADD', 'load stream', 'MAXLEN', '~', '100', '*', 'n', String(i)],
        ['MULTI'],
        ['SET', `load tx:${i % 10}`, String(i)],
        ['APPEND', `load tx:${i % 10}`, '!'],
        ['EXEC'],
        ['SELECT', String(i % 3)],
        ['SET', `load timed:${i % 100}`, 'v', 'PX', '50'],
        ['SELECT', '0'],
      ];
      await client.pipeline(batch);
      this.commands += batch.length;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  /** Waits until `commands` more commands have been answered. */
  async waitForCommands(commands: number): Promise<void> {
    const enough = this.commands + commands;
    await until(
      'load',
      async () => this.commands,
      (n) => n >= enough,
    );
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }
}
