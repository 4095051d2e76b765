/** The unit of the workload: one command or one transaction, within one slot. */
import { encode } from '../interop/differential/resp.js';
import { type RespClient, RespError, type RespValue } from '../support/resp-client.js';

export interface Call {
  readonly args: readonly string[];
  readonly keys: readonly string[];
  /** The reply may differ between equal servers. */
  readonly unstableReply?: boolean;
  /**
   * For a nondeterministic command: given its reply, returns a command that has the same effect on the
   * reference server (shadow.ts).
   */
  readonly mirror?: (reply: RespValue) => readonly string[];
}

/**
 * A database and a hash tag. Each namespace has its own copy of the keys that the random command generator
 * (test/interop/differential/grammar) uses.
 */
export interface Namespace {
  readonly db: number;
  readonly tag: string;
}

export interface Operation extends Namespace {
  readonly calls: readonly Call[];
  /** Use MULTI even for a single call. */
  readonly transaction?: boolean;
}

export const keyless = (...args: string[]): Call => ({ args, keys: [] });

/** Whether the call flushes or swaps whole databases or slots. */
export const isBulkWrite = ({ args }: Call): boolean => /^(flushdb|flushall|swapdb|cluster)$/i.test(args[0]!);

/** A single command whose first argument is its key. */
export function onKey(namespace: Namespace, name: string, key: string, ...rest: string[]): Operation {
  const tagged = namespace.tag + key;
  return { ...namespace, calls: [{ args: [name, tagged, ...rest], keys: [tagged] }] };
}

/** The first word of an error reply, otherwise empty. */
export const errorCode = (reply: RespValue | undefined): string =>
  reply instanceof RespError ? reply.message.split(' ', 1)[0]! : '';

/** Combines the client's writes in this tick into one system call. */
export function batchWrites(client: RespClient): void {
  client.socket.cork();
  process.nextTick(() => client.socket.uncork());
}

/**
 * Returns one reply per call; if a transaction is refused, each call gets the reason. Operations that are sent
 * in the same tick form one pipeline.
 */
export async function send(client: RespClient, operation: Operation, asking = false): Promise<RespValue[]> {
  const commands = operation.calls.map((call) => call.args);
  const transaction = operation.transaction || commands.length !== 1;
  const requests = [
    ['SELECT', `${operation.db}`],
    ...(asking ? [['ASKING']] : []),
    ...(transaction ? [['MULTI'], ...commands, ['EXEC']] : commands),
  ];
  batchWrites(client);
  // RespClient.pipeline allocates three buffers per argument, which is too slow here.
  client.write(requests.map(encode).join(''));
  const replies = await Promise.all(requests.map(() => client.readReply()));
  const error = replies.find((reply) => reply instanceof RespError);
  if (error !== undefined) {
    const reason = new RespError(error.message.replace(/^EXECABORT .*because of: /, ''));
    return commands.map(() => reason);
  }
  return transaction ? (replies.at(-1) as RespValue[]) : replies.slice(-1);
}
