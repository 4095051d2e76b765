/** One disturbance on fresh servers. */
import { ok } from 'node:assert';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { killAllLoads } from '../../load/generator.js';
import type { ModeSettings } from '../../options.js';
import { until } from '../../servers/nodes.js';
import { type BenchServer, killAllServers, type ServerProgram } from '../../servers/server.js';
import type { ClientThread } from './client-thread.js';
import { Context, type Disturbance } from './context.js';
import { DEPLOYMENTS } from './deployments.js';
import {
  BUCKET_MS,
  CLIENTS,
  createTimeline,
  currentBucket,
  goodput,
  RECOVERY,
  recoveryMs,
  type Timeline,
  TRIAL_LIMIT_MS,
  total,
} from './timeline.js';

export interface Outcome {
  readonly goodputPercent: number;
  readonly longestWaitMs: number;
  /** Infinity if the application did not recover. */
  readonly recoveryMs: number;
  readonly evictedKeys: number;
  readonly peakMb: number;
  readonly seconds: number;
  readonly ownRequests: number | null;
}

export const MEMORY_SAMPLE_MS = 100;

/** Resident memory, with the pages that forked children no longer share. 0 if a process has just ended. */
function memoryBytes(server: BenchServer): number {
  try {
    const children =
      readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8').match(/\d+/g) ?? [];
    const copiedKb = children.map((pid) =>
      Number(/^Private_Dirty:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0),
    );
    return copiedKb.reduce((sum, kb) => sum + 1024 * kb, server.residentBytes());
  } catch {
    return 0;
  }
}

async function measureRecovery(timeline: Timeline): Promise<number> {
  const from = currentBucket(timeline);
  for (; ; await sleep(BUCKET_MS)) {
    const now = currentBucket(timeline);
    const ms = recoveryMs(timeline, from, now);
    if (ms < Infinity || (now - from) * BUCKET_MS >= RECOVERY.limitMs + RECOVERY.windowMs) return ms;
  }
}

export class Trial {
  readonly #cleanups: (() => unknown)[] = [killAllLoads, killAllServers];
  #fail!: (error: Error) => void;
  readonly #failed = new Promise<never>((_, reject) => {
    this.#fail = reject;
  });

  constructor(
    private readonly disturbance: Disturbance,
    private readonly settings: ModeSettings,
  ) {}

  async run(program: ServerProgram): Promise<Outcome> {
    const { disturbance, settings } = this;
    const limit = setTimeout(
      this.#fail,
      TRIAL_LIMIT_MS,
      new Error(`no end within ${TRIAL_LIMIT_MS / 1000} s`),
    );
    try {
      const deployment = await this.#step(DEPLOYMENTS[disturbance.deployment ?? 'single'](program, settings));
      const context = new Context(deployment, settings);
      this.#cleanups.push(() => context.close());
      const emptyBytes = memoryBytes(deployment.server);
      ok(emptyBytes > 0, "/proc does not show the server's memory and children");
      await this.#step(disturbance.prepare?.(context));
      const timeline = await this.#step(this.#startClients(context));
      return await this.#step(this.#measure(context, timeline, emptyBytes));
    } finally {
      clearTimeout(limit);
      for (const cleanup of this.#cleanups) await cleanup();
    }
  }

  /** Stops waiting for a step when the time is up, or a client thread or the background load has failed. */
  #step<T>(step: T): Promise<Awaited<T>> {
    return Promise.race([step, this.#failed]);
  }

  async #startClients(context: Context): Promise<Timeline> {
    const timeline = createTimeline();
    for (const role of ['application', 'bystander'] as const) {
      const workerData: ClientThread = {
        role,
        endpoint: context.endpoint,
        plainPort: context.deployment.server.port,
        timeline,
      };
      const worker = new Worker(new URL('client-thread.js', import.meta.url), { workerData });
      worker.on('error', this.#fail);
      this.#cleanups.unshift(() => worker.terminate());
    }
    this.disturbance.background?.(context, TRIAL_LIMIT_MS / 1000).catch(this.#fail);
    await until('the clients', async () => (await context.figure('connected_clients')) > CLIENTS + 1);
    await sleep(1000 * this.settings.warmup);
    ok((await measureRecovery(timeline)) < Infinity, 'goodput is low even before the disturbance');
    return timeline;
  }

  async #measure(context: Context, timeline: Timeline, emptyBytes: number): Promise<Outcome> {
    let peakBytes = memoryBytes(context.deployment.server);
    const sampler = setInterval(() => {
      peakBytes = Math.max(peakBytes, memoryBytes(context.deployment.server));
    }, MEMORY_SAMPLE_MS);
    this.#cleanups.push(() => clearInterval(sampler));

    const [from, began] = [currentBucket(timeline), performance.now()];
    const shortestObservation = sleep(context.durationMs);
    await this.disturbance.run(context);
    const seconds = (performance.now() - began) / 1000;
    const recoveryMs = await measureRecovery(timeline);
    await shortestObservation;
    const to = currentBucket(timeline);

    if (this.disturbance.causesRetries) ok(total(timeline.failed, from) > 0, 'no client had to retry');
    await context.deployment.verify?.();
    return {
      goodputPercent: goodput(timeline, from, to),
      longestWaitMs: Math.max(...timeline.waitUs.subarray(from, to + 1)) / 1000,
      recoveryMs,
      evictedKeys: await context.figure('evicted_keys'),
      peakMb: (peakBytes - emptyBytes) / 2 ** 20,
      seconds,
      ownRequests: context.answered,
    };
  }
}
