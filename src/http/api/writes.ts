import { ReplyError } from '../../base/reply-reader.js';
import type { Argument, Connection, Requester, Value } from '../../client/connection.js';
import { NodeError, RefusalError } from '../../client/errors.js';
import { HttpError } from '../errors.js';
import { listOf } from '../replies.js';
import type { Bytes } from './contract.js';

/**
 * Longer than the timeout for reads, to outlast a failover's write pause, but shorter than the browser's
 * timeout.
 */
const TIMEOUT_MS = 10_000;
/** A write to another element of the key also aborts the transaction, which is then tried again. */
const MAX_ATTEMPTS = 20;

export const KEY_MISSING = 'The key no longer exists.';

/**
 * Sends a command that may change data, and never repeats it. Resolves with error replies too.
 * @throws HttpError if the reply is lost, as during a long pause or when durable replication cannot commit.
 */
export async function sendWrite(node: Requester, args: readonly Argument[]): Promise<Value> {
  try {
    return await node.request(args, TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    const reason = error.message.replace(/\.$/, '');
    throw new HttpError(
      504,
      `The command may or may not take effect. Check before you repeat it. ${reason}.`,
    );
  }
}

function orThrow(node: Requester, reply: Value): Value {
  if (reply instanceof ReplyError) throw new RefusalError(node.name, reply.message, reply);
  return reply;
}

/** As sendWrite(). @throws NodeError for an error reply */
export async function askWrite(node: Requester, args: readonly Argument[]): Promise<Value> {
  return orThrow(node, await sendWrite(node, args));
}

/** Returns false if a watched key has changed. */
async function commit(node: Connection, commands: readonly Argument[][]): Promise<boolean> {
  // Not pipelined: if MULTI were refused, the commands would run at once and unconditionally.
  await node.ask(['MULTI']);
  const replies = await Promise.all([...commands, ['EXEC']].map((args) => sendWrite(node, args)));
  const results = replies.map((reply) => orThrow(node, reply)).at(-1);
  if (results === null) return false;
  const [first] = listOf(results).map((result) => orThrow(node, result));
  if (commands[0]![0] === 'HSETEX' && first === 0) throw new HttpError(409, 'The field has expired.');
  return true;
}

/** Runs the commands that `plan` returns in a transaction, unless the key has changed since `plan` read it. */
export async function writeIfUnchanged(
  node: Connection,
  key: Bytes,
  plan: () => Promise<Argument[][]>,
): Promise<null> {
  try {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      await node.ask(['WATCH', key]);
      const commands = await plan();
      if (commands.length === 0 || (await commit(node, commands))) return null;
    }
  } finally {
    // The connection returns to the pool, where it should not count as a watching client.
    await node.request(['UNWATCH']).catch(() => {});
  }
  throw new HttpError(409, 'Other clients write to this key too often. Nothing was saved; use a command.');
}
