/** A client that gives up on a slow write, closes its connection, and tries again on a new one. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../interop/differential/random.js';
import { type RespArgument, type RespClient, RespError, type RespValue } from '../support/resp-client.js';
import type { Server } from './server.js';
import { Finding } from './walk/process.js';

export type Pipeline = readonly (readonly RespArgument[])[];

export interface Attempt {
  /** The client ID of its connection. */
  readonly connection: number;
  readonly acknowledged: boolean;
}

/** Describes what is wrong with `log`, the numbers of the attempts in the order in which they ran. */
export function findViolation(attempts: readonly Attempt[], log: readonly number[]): string | undefined {
  const ran = new Set<number>();
  let newest = -1;
  for (const serial of log) {
    if (ran.has(serial)) return `write ${serial} ran twice`;
    if (serial < newest) return `write ${serial} ran after the later, acknowledged write ${newest}`;
    if (attempts[serial]!.acknowledged) newest = serial;
    ran.add(serial);
  }
  const lost = attempts.findIndex(({ acknowledged }, serial) => acknowledged && !ran.has(serial));
  return lost < 0 ? undefined : `the acknowledged write ${lost} is lost`;
}

/** Each attempt appends its number to the list `key`. */
export class RetryingWriter {
  readonly attempts: Attempt[] = [];
  #client: RespClient | undefined;
  #connection = 0;
  /** A connection that is open before it is needed, as in a pool. */
  #spare: [RespClient, number] | undefined;

  constructor(
    private readonly server: Server,
    readonly key: string,
    private readonly random: Random,
  ) {}

  /** Sends a write alone or behind one of the pipelines `ahead`, and gives up after a random part of `patienceMs`. */
  async attempt(patienceMs: number, ahead: readonly Pipeline[] = []): Promise<Attempt> {
    const { random } = this;
    const client = this.#client ?? (await this.#connect());
    const replies = await Promise.race([
      client.pipeline([...random.pick([[], ...ahead]), ...this.#write(this.attempts.length)]),
      sleep(random.int(0, patienceMs), undefined, { ref: false }),
    ]);
    if (replies) this.#expectNoError(replies.flat());
    else await this.close();
    this.attempts.push({ connection: this.#connection, acknowledged: replies !== undefined });
    return this.attempts.at(-1)!;
  }

  async close(): Promise<void> {
    if (this.random.chance(0.3)) this.#client?.socket.resetAndDestroy();
    else this.#client?.close();
    await this.#client?.closed();
    this.#client = undefined;
  }

  async readLog(): Promise<number[]> {
    return ((await this.server.call('LRANGE', this.key, 0, -1)) as string[]).map(Number);
  }

  /** Lets the next retry be sent while the server is still stalled. */
  async openSpare(): Promise<void> {
    this.#spare ??= await this.#open();
  }

  async #connect(): Promise<RespClient> {
    [this.#client, this.#connection] = this.#spare ?? (await this.#open());
    this.#spare = undefined;
    return this.#client;
  }

  /** Waits for a reply first, as libraries do for HELLO. */
  async #open(): Promise<[RespClient, number]> {
    const client = await this.server.connect();
    const id = await client.send('CLIENT', 'ID');
    this.#expectNoError([id]);
    return [client, id as number];
  }

  #write(serial: number): Pipeline {
    const push = ['RPUSH', this.key, serial];
    return this.random.pick<Pipeline>([
      [push],
      [['INCR', 'hot'], push],
      [['MULTI'], ['INCR', 'hot'], push, ['EXEC']],
      [['EVAL', "return server.call('RPUSH', KEYS[1], ARGV[1])", 1, this.key, serial]],
    ]);
  }

  #expectNoError(replies: readonly RespValue[]): void {
    const error = replies.find((reply) => reply instanceof RespError);
    if (error) throw new Finding(`the retrying writer of ${this.key} got ${error.message}`);
  }
}
