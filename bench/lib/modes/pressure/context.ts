import { ok } from 'node:assert';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { ModeSettings } from '../../options.js';
import { until } from '../../servers/nodes.js';
import { encode, infoField } from '../../servers/resp.js';
import type { DEPLOYMENTS, Deployment } from './deployments.js';
import { type Endpoint, RetryingClient, timetable } from './retrying-client.js';
import { TRIAL_LIMIT_MS } from './timeline.js';

export interface Disturbance {
  readonly name: string;
  readonly title: string;
  readonly deployment?: keyof typeof DEPLOYMENTS;
  /** Further deployments, which get a row each. */
  readonly variants?: readonly ('threads' | 'tls' | 'group')[];
  /** A load that runs before, during and after the disturbance. */
  background?(context: Context, seconds: number): Promise<void>;
  /** Whether attempts of the application must fail for the disturbance to have happened. */
  readonly causesRetries?: true;
  prepare?(context: Context): Promise<unknown>;
  /** Resolves at the end of the disturbance. Throws if it did not have its effect. */
  run(context: Context): Promise<unknown>;
}

type Word = string | number;

/** What a disturbance can do to its deployment. */
export class Context {
  /** The disturbance's own requests that were answered, if it counts them. */
  answered: number | null = null;
  readonly #cleanups: (() => void)[] = [];

  constructor(
    readonly deployment: Deployment,
    readonly settings: ModeSettings,
  ) {}

  get durationMs(): number {
    return Math.round(this.settings.seconds * 1000);
  }

  get policy(): string {
    return (this.deployment.server.program.id === 'kvasir' && this.settings.policy) || 'allkeys-lru';
  }

  get endpoint(): Endpoint {
    const { server, tlsPort } = this.deployment;
    return { port: tlsPort ?? server.port, tls: tlsPort !== undefined };
  }

  call(...words: Word[]): Promise<string> {
    return this.deployment.server.client.command(...words.map(String));
  }

  /** Runs a Lua statement for `i` from 0 to `count - 1`. */
  async fill(count: number, statement: string, args: readonly Word[] = []): Promise<void> {
    await this.call('EVAL', `for i = 0, ${count - 1} do ${statement} end`, 0, ...args);
  }

  async info(field: string): Promise<string> {
    const value = infoField(await this.call('INFO'), field);
    ok(value !== undefined, `INFO has no ${field}`);
    return value;
  }

  async figure(field: string): Promise<number> {
    return Number(await this.info(field));
  }

  async expectAtLeast(field: string, least: number): Promise<void> {
    const value = await this.figure(field);
    ok(value >= least, `${field} is ${value}, expected at least ${least}`);
  }

  untilZero(field: string): Promise<void> {
    return until(`${field} 0`, async () => (await this.figure(field)) === 0);
  }

  /** Makes the server a cache with room for `factor` times its present memory. Returns that limit. */
  async limitMemory(factor: number): Promise<number> {
    const limit = Math.round(factor * (await this.figure('used_memory')));
    await this.call('CONFIG', 'SET', 'maxmemory-policy', this.policy, 'maxmemory', limit);
    return limit;
  }

  client(timeoutMs = TRIAL_LIMIT_MS): RetryingClient {
    const client = new RetryingClient(this.endpoint, timeoutMs);
    this.#cleanups.push(() => client.close());
    return client;
  }

  /** Sends a command on a new connection, which discards what it receives. */
  async send(...words: string[]): Promise<Socket> {
    const socket = connect(this.deployment.server.port, '127.0.0.1');
    this.#cleanups.push(() => socket.destroy());
    await once(socket, 'connect');
    socket.on('error', () => {}).write(encode(words));
    return socket.resume();
  }

  count(answered: number): void {
    this.answered = (this.answered ?? 0) + answered;
  }

  /** Repeats `step` for the duration of a disturbance. */
  async repeat(step: () => Promise<unknown>): Promise<void> {
    for (const end = performance.now() + this.durationMs; performance.now() < end;) await step();
  }

  /** Runs kvasir-load, and counts its requests. */
  async load(args: string, seconds = this.settings.seconds): Promise<void> {
    const report = await this.settings.own.invoke(this.deployment.server, [
      '--seconds',
      `${seconds}`,
      ...args.split(' '),
    ]);
    ok(report.unanswered === 0, `${report.unanswered} requests went unanswered`);
    this.count(report.requests);
  }

  /**
   * Sends up to 20,000 SETs a second to the keys `key:N` below `keys`, and counts them. At a fixed rate,
   * kvasir-load would take the core from the application.
   */
  async writeSteadily(keys: number, valueSize: number, seconds = this.settings.seconds): Promise<void> {
    const [batch, periodMs] = [400, 20];
    const [client, value] = [this.client(), 'x'.repeat(valueSize)];
    const set = (): string => encode(['SET', `key:${`${randomInt(keys)}`.padStart(12, '0')}`, value]);
    let end = performance.now() + 1000 * seconds;
    let written = 0;
    this.#cleanups.push(() => {
      end = 0;
    });
    for await (const _ of timetable(periodMs, 0)) {
      if (performance.now() > end) break;
      const pipeline = Array.from({ length: batch }, set).join('') + encode(['PING']);
      if (await client.attempt(pipeline, /\+PONG\r\n$/)) written += batch;
    }
    this.count(written);
  }

  close(): void {
    for (const cleanup of this.#cleanups) cleanup();
    this.deployment.disk?.remove();
  }
}

export function inParallel<T>(count: number, task: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => task(index)));
}
