/** Repeats what a group's former primary has refused. Nothing else is repeated, because it may have run. */

import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { NOT_SERVING_ERROR } from '../../native/constants.js';
import { HttpError } from '../errors.js';
import { Stopped } from '../pool.js';
import type { Words } from './input.js';
import { MAX_PRIMARY_WAIT_S } from './limits.js';
import { splitReplies } from './resp.js';

export const RETRY_MS = 50;

const REFUSAL = Buffer.from(`-${NOT_SERVING_ERROR}\r\n`);

export class NoPrimary extends HttpError {
  constructor() {
    super(503, `MASTERDOWN No primary has answered within ${MAX_PRIMARY_WAIT_S} seconds. Nothing has run.`);
  }
}

/** For work that is refused as a whole, with an HttpError that quotes the reply. */
export async function untilServed<T>(attempt: () => Promise<T>): Promise<T> {
  for (let deadline: Deadline | undefined; ; await sleep(RETRY_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof HttpError && error.message.endsWith(NOT_SERVING_ERROR))) throw error;
    }
    deadline ??= new Deadline(MAX_PRIMARY_WAIT_S * 1000);
    if (deadline.hasPassed) throw new NoPrimary();
  }
}

/** Only those at the end: to repeat a command after a later one has run would change their order. */
function countRefused(replies: Buffer): number {
  if (!replies.subarray(-REFUSAL.length).equals(REFUSAL)) return 0;
  const each = splitReplies(replies);
  return each.length - 1 - each.findLastIndex((reply) => !reply.equals(REFUSAL));
}

/** Resolves with one reply for each command. A pipeline continues where a former primary has left off. */
export async function runAcrossFailover(
  commands: readonly Words[],
  run: (commands: readonly Words[]) => Promise<Buffer>,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let left = commands.length;
  try {
    await untilServed(async () => {
      const replies = await run(commands.slice(-left));
      left = countRefused(replies);
      if (replies.length > left * REFUSAL.length)
        parts.push(replies.subarray(0, replies.length - left * REFUSAL.length));
      if (left > 0) throw new HttpError(503, NOT_SERVING_ERROR);
    });
  } catch (error) {
    // These would tell the caller that none of its commands has run.
    const isUnsent =
      error instanceof NoPrimary || error instanceof Stopped || (error as HttpError).status === 401;
    if (!isUnsent || parts.length === 0) throw error;
    parts.push(Buffer.alloc(left * REFUSAL.length, REFUSAL));
  }
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}
