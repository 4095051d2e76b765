/** One target's part in a benchmark: its keys, and its rounds. */
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../base/clock.js';
import type { Fields } from '../../base/info-text.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { countedMemory } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { LoadOutcome, LoadThread } from '../../native/benchmark.js';
import type { Dataset } from './datasets.js';
import { requireSafe } from './guard.js';
import { Keys, type Naming } from './keys.js';
import { type Load, type Plan, shareOf } from './options.js';
import type { Sample } from './results.js';
import type { Target } from './target.js';
import { connectionsOf, type Share, threadsOf } from './threads.js';
import { datasetsOf } from './workloads.js';

/** How often the servers are checked under load. */
const WATCH_MS = 100;
/** With replicas, whose buffers grow as fast as the load writes. */
const REPLICATED_WATCH_MS = 20;
/** At a fixed rate, a check is due after this much load, or else this long. More checks would distort the CPU time. */
const PER_WATCH = { requests: 10_000, bytes: 1 << 20, ms: 5000 };
/** The longest wait for a save, an AOF rewrite or the replicas after a round. */
const SETTLE_MS = 10_000;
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

function msBetweenWatches({ rate, valueSize }: Plan): number {
  if (rate === null) return 0;
  return Math.min(PER_WATCH.ms, (1000 * Math.min(PER_WATCH.requests, PER_WATCH.bytes / valueSize)) / rate);
}

export class Side {
  /** The server may still run requests of the load, and so write keys after their removal. */
  hasUnanswered = false;
  readonly #shares: readonly Share[];

  /** @throws ToolError */
  constructor(
    readonly target: Target,
    private readonly plan: Plan,
    private readonly naming: Naming,
    private readonly signal: AbortSignal,
  ) {
    const { length } = target.primaries;
    if (Math.min(plan.clients, plan.keys) < length)
      throw new ToolError(
        `${target.name} has ${length} primaries, so --clients and --keys must be at least that.`,
      );
    this.#shares = target.primaries.map((primary, i) => {
      const clients = shareOf(plan.clients, length, i);
      return {
        primary,
        clients,
        threads: Math.min(clients, Math.max(1, shareOf(plan.threads, length, i))),
        keys: datasetsOf(plan).map(
          (dataset) => new Keys(primary, dataset, shareOf(plan.keys, length, i), naming),
        ),
      };
    });
  }

  /** The number of items that fill() writes for all datasets. */
  get items(): number {
    return this.#shares.flatMap(({ keys }) => keys).reduce((sum, { items }) => sum + items, 0);
  }

  /** Writes nothing. @throws NodeError */
  async requireReady(): Promise<void> {
    for (const share of this.#shares) {
      // This also makes an unused database appear in INFO, with its limit.
      for (const keys of share.keys) await keys.requireRemovable();
      await this.#requireRoom(share, connectionsOf(share, this.plan));
    }
  }

  /** Returns the bytes of memory per item. @throws NodeError */
  async fill(dataset: Dataset, onProgress: (items: number) => void): Promise<number | null> {
    const before = await this.#watch();
    let items = 0;
    for (const share of this.#shares) {
      const keys = share.keys.find((one) => one.dataset === dataset)!;
      items += keys.items;
      while (keys.written < keys.items) {
        this.signal.throwIfAborted();
        const { written } = keys;
        await this.#requireRoom(share, 0);
        await keys.writeBatch(this.plan.valueSize);
        onProgress(keys.written - written);
      }
    }
    return measured((sumOver(await this.#settle(), dataMemory) - sumOver(before, dataMemory)) / items);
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
    const outcomes = await Promise.allSettled(
      this.#shares.flatMap(({ keys }) => keys).map((keys) => keys.remove()),
    );
    const failures = outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? (outcome.reason as Error).message : [],
    );
    return [...new Set(failures)];
  }

  async #requireRoom({ primary, keys }: Share, clients: number): Promise<void> {
    const bytes = keys.reduce((sum, one) => sum + one.bytesToCome(this.plan.valueSize), 0);
    await requireSafe(primary, this.plan, { bytes, clients });
  }

  async #threadsOf(load: Load, round: number): Promise<{ name: string; thread: LoadThread }[]> {
    const all: { name: string; thread: LoadThread }[] = [];
    for (const share of this.#shares)
      for (const thread of await threadsOf(share, load, this.plan, this.naming))
        all.push({
          name: share.primary.node.name,
          thread: { ...thread, seed: round * 2 ** 16 + all.length },
        });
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
      for (let watchedMs = monotonicMs(); ;) {
        await sleep(isReplicated ? REPLICATED_WATCH_MS : WATCH_MS, null, { signal: this.signal });
        const outcome = addon.loadOutcome(load);
        if (outcome !== undefined) return outcome;
        if (monotonicMs() - watchedMs < msBetweenWatches(this.plan)) continue;
        watchedMs = monotonicMs();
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
