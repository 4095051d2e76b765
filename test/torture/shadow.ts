/**
 * Runs operations on the subject (the server under test), repeats them on the shadow (an undisturbed
 * reference server), and compares the replies.
 */
import { formatCommand } from '../interop/differential/resp.js';
import { OVERREAD_RUN } from '../interop/differential/versions.js';
import { RespError, type RespValue } from '../support/resp-client.js';
import { type Call, errorCode, isBulkWrite, type Operation, send } from './operation.js';
import type { Server } from './server.js';
import { Difference, keyLabel, showDifference, withoutNegativeZero } from './state.js';

export interface Outcome {
  readonly operation: Operation;
  readonly replies: readonly RespValue[];
}

/**
 * Runs operations on the subject and, through `Shadow.repeat`, on the shadow. The result leaves out the
 * operations that the subject refused.
 */
export type Executor = (operations: readonly Operation[]) => Promise<Outcome[]>;

/** Leaves out the calls that the subject refused without effect. */
export function withoutRefused({ operation, replies }: Outcome, refusal: RegExp): Outcome {
  const accepted = replies.map((reply) => !(reply instanceof RespError && refusal.test(reply.message)));
  return {
    operation: { ...operation, calls: operation.calls.filter((_, i) => accepted[i]) },
    replies: replies.filter((_, i) => accepted[i]),
  };
}

function serialize(reply: RespValue | undefined): string {
  if (Array.isArray(reply)) return `[${reply.map(serialize).join(', ')}]`;
  return reply instanceof RespError ? `-${reply.message}` : withoutNegativeZero(String(reply));
}

function mirrored(call: Call, reply: RespValue): Call {
  if (call.mirror === undefined || reply === null || reply instanceof RespError) return call;
  return { args: call.mirror(reply), keys: call.keys, unstableReply: true };
}

/** An undisturbed standalone server that receives every operation that the subject has executed. */
export class Shadow<S extends Pick<Server, 'data'> = Server> {
  commands = 0;
  evictions = 0;
  #history: { db: number; call: Call; reply: RespValue }[] = [];

  constructor(readonly server: S) {}

  /**
   * Repeats an operation on the shadow. It is sent synchronously, so operations run in call order.
   * @throws if a reply differs
   */
  async repeat({ operation, replies }: Outcome): Promise<void> {
    const { db } = operation;
    const calls = operation.calls.map((call, i) => mirrored(call, replies[i]!));
    // Use a transaction, so that a blocking command returns at once instead of waiting for its timeout.
    const expected = await send(this.server.data, { ...operation, calls, transaction: true });
    for (const [i, call] of operation.calls.entries()) {
      this.commands++;
      this.#history.push({ db, call, reply: replies[i]! });
      const view = calls[i]!.unstableReply ? errorCode : serialize;
      const [wanted, found] = [view(expected[i]), view(replies[i])];
      if (wanted === found || (wanted === OVERREAD_RUN && found.startsWith('-INVALIDOBJ'))) continue;
      const labels = call.keys.map((key) => keyLabel(db, key));
      throw new Difference(
        `reply to ${formatCommand(call.args)} in db ${db}: ${showDifference(wanted, found)}`,
        labels,
      );
    }
  }

  clearHistory(): void {
    this.#history = [];
  }

  /** The recorded commands on the given keys, plus all flushes and swaps. */
  history(labels: readonly string[]): string[] {
    return this.#history
      .filter(
        ({ db, call }) => isBulkWrite(call) || call.keys.some((key) => labels.includes(keyLabel(db, key))),
      )
      .map(({ db, call, reply }) => {
        const answer = JSON.stringify(serialize(reply).slice(0, 60));
        return `db ${db}: ${formatCommand(call.args).slice(0, 200)} -> ${answer}`;
      });
  }
}

/** Sends all operations to one server in one pipeline. */
export function directExecutor(subject: Server, shadow: Shadow): Executor {
  return async (operations) => {
    const outcomes = await Promise.all(
      operations.map(async (operation) => ({ operation, replies: await send(subject.data, operation) })),
    );
    await Promise.all(outcomes.map((outcome) => shadow.repeat(outcome)));
    return outcomes;
  };
}
