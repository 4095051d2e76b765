/** The keys that an import or a restore deletes from its target, and how it reports them. */
import { constants } from 'node:os';
import { monotonicMs } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import { counted } from '../../client/cluster/node-state.js';
import type { Deployment, Shard } from '../import/deployment.js';

const POLL_MS = 20;
export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Deletions {
  flushed = 0;
  /** The keys whose old value --replace is known to have removed. */
  overwritten = 0;
  /** The target has refused to say whether some key existed. */
  hasUncounted = false;

  constructor(private readonly options: { readonly flush?: boolean }) {}

  /** Empties the target, and returns when no shard is busy with that. @throws NodeError */
  async flush(target: Deployment, command: 'FLUSHALL' | 'FLUSHDB'): Promise<void> {
    const flushes = target.shards.map(async (shard) => {
      const keys = (await shard.databases()).reduce((sum, [, count]) => sum + count, 0);
      // Counted first, because the command may run without a reply.
      this.flushed += keys;
      await shard.ask([command], 0).catch((error: unknown) => {
        if (shard.connection.failure === null) this.flushed -= keys;
        throw error;
      });
      await waitUntilFreed(shard, target.endpoint.access.timeoutMs);
    });
    await Promise.allSettled(flushes);
    await Promise.all(flushes);
  }

  /** @param isComplete no write is still on its way */
  describe(isComplete: boolean): string {
    if (this.options.flush) return `Deleted from the target: ${counted(this.flushed, 'key')}.`;
    return `Overwritten on the target: ${isComplete && !this.hasUncounted ? '' : 'at least '}${counted(this.overwritten, 'key')}.`;
  }
}

/**
 * A server frees flushed keys in the background. Until then they count against its maxmemory, so it would refuse or evict
 * the new keys. SYNC would stall it instead, which can start a failover.
 */
async function waitUntilFreed(shard: Shard, timeoutMs: number): Promise<void> {
  for (const deadline = monotonicMs() + timeoutMs; monotonicMs() < deadline; await sleep(POLL_MS)) {
    const memory = await shard.info('memory');
    if (!(Number(memory.maxmemory) > 0 && Number(memory.lazyfree_pending_objects) > 0)) return;
  }
}

/** Runs `work`. A signal that ends the process meanwhile first prints `state()`. */
export async function reportingInterruption<T>(state: () => string, work: () => Promise<T>): Promise<T> {
  const interrupt = (signal: NodeJS.Signals): void => {
    process.stderr.write(`\n${state()}\n`);
    // Another listener cleans up, and then exits.
    if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
  };
  for (const signal of STOP_SIGNALS) process.prependListener(signal, interrupt);
  try {
    return await work();
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, interrupt);
  }
}
