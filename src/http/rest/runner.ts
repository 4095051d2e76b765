/**
 * Runs the commands of requests. Small requests of one peer and token that arrive in the same iteration of the event loop form a
 * batch, which costs one login and one write. A link serves one batch at a time, so a command that waits delays only its batch.
 */
import type { ServerResponse } from 'node:http';
import { HttpError } from '../errors.js';
import type { Caller } from './access.js';
import type { Words } from './input.js';
import { type HeldBytes, SMALL_BYTES } from './limits.js';
import { type Link, LinkLost, type Receiver } from './link.js';
import type { Links } from './links.js';
import { encodeCommands, ReplyCursor } from './resp.js';
import type { Sharing } from './rules.js';

const MULTI = encodeCommands([['MULTI']]);
const EXEC = encodeCommands([['EXEC']]);

/** An HTTP request that has been admitted. */
export interface RestCall {
  readonly caller: Caller;
  readonly response: ServerResponse;
  readonly held: HeldBytes;
}

interface Job extends Pick<Receiver, 'count' | 'resolve' | 'reject'> {
  readonly call: RestCall;
  readonly text: string;
}

/** Sends the jobs whose callers still wait, and calls `done` after their replies. Closes the link if all callers leave. */
function dispatch(link: Link, jobs: readonly Job[], done: () => void): void {
  let text = '';
  let unanswered = 0;
  let callers = 0;
  const answered = (): void => {
    if (--unanswered > 0) return;
    // A request may be dispatched again after a failover.
    for (const { call } of jobs) call.response.off('close', left);
    done();
  };
  const left = (): void => {
    if (--callers === 0 && unanswered > 0) link.close();
  };
  link.enter('running');
  for (const job of jobs) {
    const { caller, response, held } = job.call;
    if (caller.socket.destroyed) {
      job.reject(new LinkLost());
      continue;
    }
    text += job.text;
    unanswered++;
    callers++;
    response.on('close', left);
    link.expect({
      count: job.count,
      held,
      resolve(replies) {
        job.resolve(replies);
        answered();
      },
      reject(error) {
        job.reject(error);
        answered();
      },
    });
  }
  if (text === '') done();
  else link.send(text);
}

export class Runner {
  #batches = new Map<string, Job[]>();

  constructor(private readonly links: Links) {}

  /** Resolves with one reply for each command. */
  run(call: RestCall, commands: readonly Words[], sharing: Sharing): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const job = { call, text: encodeCommands(commands), count: commands.length, resolve, reject };
      if (sharing !== 'none' && job.text.length <= SMALL_BYTES) this.#addToBatch(job, sharing);
      else this.#start([job]);
    });
  }

  /** Resolves with the reply of EXEC, which is an array. @throws HttpError if the transaction was discarded. */
  async runTransaction(call: RestCall, commands: readonly Words[]): Promise<Buffer> {
    const link = await this.links.acquire(call.caller);
    try {
      // Awaited, because the commands behind a refused MULTI would run one by one.
      const opened = new ReplyCursor(await link.ask(MULTI));
      if (opened.isAtError) throw new HttpError(400, opened.line());
      const text = encodeCommands(commands) + EXEC;
      const replies = new ReplyCursor(
        await new Promise((resolve, reject) =>
          dispatch(link, [{ call, text, count: commands.length + 1, resolve, reject }], () => {}),
        ),
      );
      for (const _ of commands) {
        if (replies.isAtError)
          throw new HttpError(400, `EXECABORT Transaction discarded because of: ${replies.line()}`);
        replies.line();
      }
      if (replies.isAtError) throw new HttpError(400, replies.line());
      this.links.release(link);
      return replies.rest();
    } catch (error) {
      link.close();
      throw error;
    }
  }

  #addToBatch(job: Job, sharing: Sharing): void {
    const { socket, user, password } = job.call.caller;
    // The name of a user has no spaces.
    const key = `${sharing} ${socket.remoteAddress} ${user} ${password}`;
    if (this.#batches.size === 0) setImmediate(() => this.#startBatches());
    const batch = this.#batches.get(key);
    if (batch === undefined) this.#batches.set(key, [job]);
    else batch.push(job);
  }

  #startBatches(): void {
    for (const jobs of this.#batches.values()) this.#start(jobs);
    // After clear(), V8's old table would keep its requests alive until a full collection.
    this.#batches = new Map();
  }

  #start(jobs: readonly Job[]): void {
    this.links
      .acquire(jobs[0]!.call.caller, () => jobs.every(({ call }) => call.caller.socket.destroyed))
      .then((link) => dispatch(link, jobs, () => this.links.release(link)))
      .catch((error) => {
        for (const job of jobs) job.reject(error);
      });
  }
}
