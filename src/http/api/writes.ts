import type { Argument, Connection, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { HttpError } from '../errors.js';

/**
 * Longer than the timeout for reads, to outlast a failover's write pause, but shorter than the browser's
 * timeout.
 */
const TIMEOUT_MS = 10_000;

/**
 * Sends a command that may change data, and never repeats it. Resolves with error replies too.
 * @throws HttpError if the reply is lost, as during a long pause or when durable replication cannot commit.
 */
export async function sendWrite(node: Connection, args: readonly Argument[]): Promise<Value> {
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
