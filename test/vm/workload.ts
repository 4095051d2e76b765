/** Numbered transactions beside saves and rewrites, and the check that a server has a prefix of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { RespClient } from '../support/resp-client.js';
import { GUEST_WAIT, type Guest } from './guest.js';

const KEYS = 500;
const PIPELINE = 10;
/** Between saves and rewrites, so that an increment grows past its first fsync. */
const MAX_PAUSE_MS = 3000;

const keyOf = (write: number): string => `key:${write % KEYS}`;
const textOf = (write: number): string => `${write} `.repeat(1 + (write % 200));

/** The numbers of the last writes for which the server has promised something. */
export interface Promises {
  acknowledged: number;
  /** By WAITAOF. */
  synced: number;
  /** By a finished BGSAVE. */
  saved: number;
}

/** Returns the number of the last write in the data, which must be exactly as that write left them. */
export async function lastWriteIn(client: Pick<RespClient, 'send'>): Promise<number> {
  const last = Number(await client.send('GET', 'writes'));
  const writes = Array.from({ length: KEYS }, (_, i) => last + i + 1);
  expect(await client.send('MGET', ...writes.map(keyOf))).toEqual(
    writes.map((write) => (write > KEYS ? textOf(write - KEYS) : null)),
  );
  return last;
}

export class Workload {
  readonly #promises: Promises = { acknowledged: 0, synced: 0, saved: 0 };
  #rewrites = 0;
  #failure: unknown = null;

  /** Runs until the guest loses power. `ports`: the servers, the primary first. */
  static async start(guest: Guest, ports: readonly number[]): Promise<Workload> {
    const load = new Workload();
    const [writer, waiter] = [await guest.connect(ports[0]!), await guest.connect(ports[0]!)];
    const operators: RespClient[] = [];
    for (const port of ports) operators.push(await guest.connect(port));
    load.#repeat(() => load.#write(writer));
    load.#repeat(() => load.#awaitSync(waiter));
    // One server at a time, or the guest would have no time left for writes.
    load.#repeat(() => load.#saveAndRewrite(operators[load.#rewrites % operators.length]!));
    return load;
  }

  /** @throws if a request has failed */
  get promises(): Promises {
    if (this.#failure !== null) throw this.#failure;
    return { ...this.#promises };
  }

  /** Each has followed a save. */
  get rewrites(): number {
    return this.#rewrites;
  }

  /** Waits for the acknowledgement of a write that has not been sent yet. */
  async advanced(): Promise<void> {
    const { acknowledged } = this.promises;
    while (this.promises.acknowledged <= acknowledged + PIPELINE) await sleep(GUEST_WAIT.interval);
  }

  #repeat(step: () => Promise<void>): void {
    step().then(
      () => this.#repeat(step),
      (error) => (this.#failure ??= error),
    );
  }

  async #write(client: RespClient): Promise<void> {
    const writes = Array.from({ length: PIPELINE }, (_, i) => this.#promises.acknowledged + i + 1);
    const replies = await client.pipeline(
      writes.flatMap((write) => [
        ['MULTI'],
        ['INCR', 'writes'],
        ['SET', keyOf(write), textOf(write)],
        ['EXEC'],
      ]),
    );
    expect(replies.filter(Array.isArray)).toEqual(writes.map((write) => [write, 'OK']));
    this.#promises.acknowledged += PIPELINE;
  }

  async #awaitSync(client: RespClient): Promise<void> {
    const { acknowledged } = this.#promises;
    const replies = await client.pipeline([
      ['INCR', 'waits'],
      ['WAITAOF', 1, 0, 0],
    ]);
    expect(replies).toEqual([expect.any(Number), [1, expect.any(Number)]]);
    this.#promises.synced = acknowledged;
  }

  async #saveAndRewrite(client: RespClient): Promise<void> {
    const finish = async (command: string, success: string): Promise<void> => {
      await sleep(Math.random() * MAX_PAUSE_MS);
      expect(await client.send(command)).toMatch(/started/);
      let info: string;
      do {
        await sleep(GUEST_WAIT.interval);
        info = `${await client.send('INFO', 'persistence')}`;
      } while (/(bgsave|rewrite)_in_progress:1/.test(info));
      expect(info).toContain(success);
    };
    const { acknowledged } = this.#promises;
    await finish('BGSAVE', 'rdb_last_bgsave_status:ok');
    this.#promises.saved = acknowledged;
    await finish('BGREWRITEAOF', 'aof_last_bgrewrite_status:ok');
    this.#rewrites++;
  }
}
