/** Empties the target of an import or a restore. */
import { monotonicMs } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import type { Deployment } from './deployment.js';

const POLL_MS = 20;

/**
 * A server frees flushed keys in the background. Until then they count against its maxmemory, so it would refuse or evict
 * the new keys. SYNC would stall it instead, which can start a failover.
 */
export async function flushTarget(target: Deployment, command: 'FLUSHALL' | 'FLUSHDB'): Promise<void> {
  await target.each(async (shard) => {
    await shard.ask([command], 0);
    const deadline = monotonicMs() + target.endpoint.access.timeoutMs;
    for (; monotonicMs() < deadline; await sleep(POLL_MS)) {
      const memory = await shard.info('memory');
      if (!(Number(memory.maxmemory) > 0 && Number(memory.lazyfree_pending_objects) > 0)) return;
    }
  });
}
