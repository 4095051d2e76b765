/** One target's part in a benchmark: its keys, and its rounds. */
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../base/clock.js';
import type { Fields } from '../../base/info-text.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { countedMemory } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { LoadOutcome, LoadThread } from '../../native/benchmark.js';
import { requireSafe } from './guard.js';
import { Keys, type Naming } from './keys.js';
import { type Load, type Plan, shareOf } from './options.js';
import type { Sample } from './results.js';
import type { Target } from './target.js';

/** How often the servers are checked under load. */
const WATCH_MS = 100;
/** With replicas, whose buffers grow as fast as the load writes. */
const REPLICATED_WATCH_MS = 20;
/** The longest wait for a save, an AOF rewrite or the replicas after a round. */
const SETTLE_MS = 10_000;
const WARMUP_SHARE = 0.1;
const CPU_FIELDS = ['used_cpu_sys', 'used_cpu_user', 'used_cpu_sys_children', 'used_cpu_user_children'];

const sumOver = (infos: readonly Fields[], figure: (info: Fields) => number): number =>
  infos.reduce((sum, info) => sum + figure(info), 0);
const cpuSeconds = (info: Fields): number =>
  CPU_FIELDS.reduce((sum, name) => sum + Number(info[name] ?? 0), 0);
const dataMemory = (info: Fields): number =>
  countedMemory(info) - Number(info.mem_clients_normal ?? 0) - Number(info.mem_replication_backlog ?? 0);
const isBusy = (info: Fields): boolean =>
  Number(info.mem_clients_slaves) > 1 << 20 ||
  info.rdb_bgsave_in_progress === '1' ||
  info.aof_rewrite_in_progress === '1';
/** Null if the server does not report the figure, or if it has not grown. */
const measured = (value: number): number | null => (value > 0 ? value : null);

export class Side {
  /** The server may still run requests of the load, and so write keys after their removal. */
  hasUnanswered = false;
  readonly #keys: readonly Keys[];

  /** @throws ToolError */
  constructor(
    readonly target: Target,
    private readonly plan: Plan,
    naming: Naming,
    private readonly signal: AbortSignal,
  ) {
    const { length } = target.primaries;
    if (Math.min(plan.clients, plan.keys) < length)
      throw new ToolError(
        `${target.name} has ${length} primaries, so --clients and --keys must be at least that.`,
      );
    this.#keys = target.primaries.map(
      (primary, i) => new Keys(primary, shareOf(plan.keys, length, i), naming),
    );
  }

  /** Writes nothing. @throws NodeError */
  async requireReady(): Promise<void> {
    for (const [i, keys] of this.#keys.entries()) {
      // This also makes an unused database appear in INFO, with its limit.
      await keys.requireRemovable();
      await requireSafe(keys.primary, this.plan, { keys: keys.count, clients: this.#clientsOf(i) });
    }
  }

  /** Returns the bytes of memory per key. @throws NodeError */
  async fill(onProgress: (keys: number) => void): Promise<number | null> {
    const before = await this.#watch();
    for (const keys of this.#keys) {
      while (keys.written < keys.count) {
        this.signal.throwIfAborted();
        const { written } = keys;
        await requireSafe(keys.primary, this.plan, { keys: keys.count - written, clients: 0 });
        await keys.writeBatch(this.plan.valueSize);
        onProgress(keys.written - written);
      }
    }
    return measured(
      (sumOver(await this.#settle(), dataMemory) - sumOver(before, dataMemory)) / this.plan.keys,
    );
  }

  /** @throws ToolError if any request was not served */
  async measure(load: Load, round: number): Promise<Sample> {
    const threads = await this.#threadsOf(load, round);
    const before = await this.#watch();
    const { failures, replies, rate, p50Us, p99Us, busy, waited } = await this.#run(
      threads.map(({ thread }) => thread),
    );
    const [failure] = failures;
    if (failure !== undefined) {
      const advice = / (MOVED|ASK|TRYAGAIN) /.test(failure.reason) ? '. Try again when no slots move.' : '';
      throw new NodeError(threads[failure.thread]!.name, failure.reason + advice);
    }
    if (rate === 0)
      throw new NodeError(this.target.name, 'it answered no request within a round. Raise --seconds.');
    const cpu = sumOver(await this.#settle(), cpuSeconds) - sumOver(before, cpuSeconds);
    return {
      rate,
      p50Us,
      p99Us,
      cpuUs: measured((1e6 * cpu) / replies),
      generatorBusy: busy,
      generatorWaited: waited,
    };
  }

  /** Tries every primary. Returns the failures. */
  async removeKeys(): Promise<string[]> {
    const outcomes = await Promise.allSettled(this.#keys.map((keys) => keys.remove()));
    return outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? (outcome.reason as Error).message : [],
    );
  }

  #clientsOf(primary: number): number {
    return shareOf(this.plan.clients, this.#keys.length, primary);
  }

  /** A thread serves one primary, so each primary gets at least one. */
  async #threadsOf(
    { command, pipeline }: Load,
    round: number,
  ): Promise<{ name: string; thread: LoadThread }[]> {
    const { threads, valueSize, seconds } = this.plan;
    const all: { name: string; thread: LoadThread }[] = [];
    for (const [i, keys] of this.#keys.entries()) {
      const { node } = keys.primary;
      const { ip, address, access } = await node.connect();
      const count = Math.min(this.#clientsOf(i), Math.max(1, shareOf(threads, this.#keys.length, i)));
      for (let part = 0; part < count; part++) {
        const thread: LoadThread = {
          ip,
          port: address.port,
          login: node.login,
          clients: shareOf(this.#clientsOf(i), count, part),
          pipeline,
          command: keys.template(command),
          keys: keys.count,
          tags: keys.tags.join(''),
          valueSize,
          seed: round * 2 ** 16 + all.length,
          warmupSeconds: WARMUP_SHARE * seconds,
          seconds,
          timeoutSeconds: access.timeoutMs / 1000,
        };
        all.push({ name: node.name, thread });
      }
    }
    return all;
  }

  /** Even when it throws, the generator has ended, so that no write follows the removal of the keys. */
  async #run(threads: readonly LoadThread[]): Promise<LoadOutcome> {
    this.signal.throwIfAborted();
    const addon = openAddon();
    const load = addon.startLoad(threads);
    const stop = (): void => addon.stopLoad(load);
    this.signal.addEventListener('abort', stop);
    const isReplicated = this.target.primaries.some(({ info }) => Number(info.connected_slaves) > 0);
    try {
      while (true) {
        await sleep(isReplicated ? REPLICATED_WATCH_MS : WATCH_MS, null, { signal: this.signal });
        const outcome = addon.loadOutcome(load);
        if (outcome !== undefined) return outcome;
        await this.#watch();
      }
    } finally {
      stop();
      this.signal.removeEventListener('abort', stop);
      while (addon.loadOutcome(load) === undefined) await sleep(10);
      this.hasUnanswered ||= addon.loadOutcome(load)!.hasUnanswered;
    }
  }

  #watch(): Promise<Fields[]> {
    return Promise.all(this.target.primaries.map((primary) => requireSafe(primary, this.plan)));
  }

  /** A save that the load has caused counts towards its CPU time, and must not slow the other server's round. */
  async #settle(): Promise<Fields[]> {
    const deadline = monotonicMs() + SETTLE_MS;
    while (true) {
      const infos = await this.#watch();
      if (!infos.some(isBusy) || monotonicMs() > deadline) return infos;
      await sleep(WATCH_MS, null, { signal: this.signal });
    }
  }
}
