/** The only way in which a transfer deletes the target's own keys. It counts them. */

import { counted } from '../../base/counted.js';
import { Deadline } from '../../base/deadline.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import { RefusalError, ToolError } from '../../client/errors.js';
import { flushCommand, type Policy } from '../policy.js';
import type { Safeguard } from '../save/undo-copy.js';
import type { Deployment, KeyRequest } from '../server/deployment.js';
import type { Reply, Shard } from '../server/shard.js';

const POLL_MS = 20;

export class Deletions {
  #flushed = 0;
  /** The keys whose old value is known to have been removed. */
  #overwritten = 0;
  /** The target has refused to say whether some key existed. */
  #hasUncounted = false;

  constructor(
    private readonly target: Deployment,
    private readonly policy: Policy,
    readonly safeguard: Safeguard,
  ) {}

  /** Empties the target, and returns when no shard is busy with that. @throws NodeError */
  async flush(): Promise<void> {
    const { target, policy } = this;
    const flushes = target.shards.map(async (shard) => {
      const keys = (await shard.databases()).reduce((sum, { keys }) => sum + keys, 0);
      // Counted first, because the command may run without a reply.
      this.#flushed += keys;
      await shard.ask([flushCommand(policy)], shard.firstDb).catch((error: unknown) => {
        if (shard.connection.failure === null) this.#flushed -= keys;
        if (!(error instanceof RefusalError)) throw error;
        throw new ToolError(
          `${error.message}\nIf the target does not allow that, leave out --flush, which keeps its other keys.`,
        );
      });
      await waitUntilFreed(shard, target.endpoint.access.timeoutMs);
    });
    await Promise.allSettled(flushes);
    await Promise.all(flushes);
  }

  /** As Deployment.requestAll(), for requests that remove the old value of their key. */
  async overwrite(requests: readonly KeyRequest[]): Promise<Reply[]> {
    const { target } = this;
    if (this.policy.flush) return target.requestAll(requests);
    const [types, replies] = await Promise.all([
      target.requestAll(requests.map(({ db, key }) => ({ db, key, args: ['TYPE', key] }))),
      target.requestAll(requests),
    ]);
    for (const [i, type] of types.entries()) {
      if (replies[i] instanceof ReplyError) continue;
      if (type instanceof ReplyError) this.#hasUncounted = true;
      else if (type !== 'none') this.#overwritten++;
    }
    return replies;
  }

  /** @param isComplete no write is still on its way */
  describe(isComplete: boolean): string {
    if (this.policy.flush) return `Deleted from the target: ${counted(this.#flushed, 'key')}.`;
    return `Overwritten on the target: ${isComplete && !this.#hasUncounted ? '' : 'at least '}${counted(this.#overwritten, 'key')}.`;
  }
}

/**
 * A server frees flushed keys in the background. Until then they count against its maxmemory, so it would refuse or evict
 * the new keys. SYNC would stall it instead, which can start a failover.
 */
async function waitUntilFreed(shard: Shard, timeoutMs: number): Promise<void> {
  for (const deadline = new Deadline(timeoutMs); !deadline.hasPassed; await sleep(POLL_MS)) {
    const memory = await shard.info('memory');
    if (!(Number(memory.maxmemory) > 0 && Number(memory.lazyfree_pending_objects) > 0)) return;
  }
}
