/** One connection of call() and multi(): pairs replies with their promises, and drains before close(). */
import { type CommandReply, ReplyError } from '../../base/reply-reader.js';
import { ServerError } from '../../base/server-error.js';
import { sleep } from '../../base/timers.js';
import type { Word } from '../../native/direct.js';
import { connectionReset } from '../errors.js';
import type { Channel } from './channels.js';
import { encodeCommand, type Request } from './requests.js';
import { SelectedDatabase } from './selected-database.js';

const DRAIN_POLL_MS = 5;
const DRAIN_IDLE_POLLS = 50;
const MULTI = encodeCommand('MULTI', []);
const EXEC = encodeCommand('EXEC', []);

const ignore = (): void => {};
const copyOf = (request: Request): Request =>
  request.map((piece) => (typeof piece === 'string' ? piece : Buffer.from(piece)));

/** A request without a reply, in a list from the oldest to the newest. */
interface Waiter {
  readonly resolve: (reply: CommandReply<Buffer>) => void;
  readonly reject: (error: Error) => void;
  readonly asBuffers: boolean;
  next: Waiter | undefined;
}

export interface ClientHost {
  /** Undefined if the server is serving. */
  readonly started: Promise<unknown> | undefined;
  connect(onNews: () => void): Channel;
  /** Called when the first request begins to wait, and when the last one has been settled. */
  onBusy(isBusy: boolean): void;
}

export class LocalClient {
  readonly #host: ClientHost;
  #channel: Channel | undefined;
  /** The requests that wait for the server to start. */
  #early: Word[] = [];
  #first: Waiter | undefined;
  #last: Waiter | undefined;
  #sent = 0;
  #received = 0;
  #closed = false;
  /** call() has sent MULTI, and nothing that ends the transaction. */
  #isInTransaction = false;
  /** Whether the server accepts MULTI on this connection. Another user's permissions can change at any time. */
  #multi: 'untried' | 'accepted' | 'by-acl' = 'untried';
  /** The calls that wait for the reply to a MULTI. Behind a refused one, the commands of a transaction would run one by one. */
  #held: (() => void)[] | undefined;
  #onIdle: (() => void)[] = [];

  /**
   * `database` is that of the client which this one replaces.
   * @throws ServerError if the server has ended.
   */
  constructor(
    host: ClientHost,
    readonly database = new SelectedDatabase(),
  ) {
    this.#host = host;
    const connect = (): void => {
      if (this.#closed) return;
      this.#channel = host.connect(this.#settle);
      for (const piece of this.#early.splice(0)) this.#channel.write(piece);
    };
    if (host.started === undefined) connect();
    else host.started.then(connect).catch((error: Error) => this.#end(error));
    if (database.index !== null) this.send(encodeCommand('SELECT', [database.index]), false, ignore, ignore);
  }

  /** If false, every pending request has been settled, and the client must not be used again. */
  get isOpen(): boolean {
    return !this.#closed;
  }

  /** Ends the client if the server has closed its connection. The replies that have arrived are delivered first. */
  settleIfClosed(): void {
    if (this.#closed || this.#channel?.isOpen() !== false) return;
    this.#settle();
    this.#closed = true;
  }

  send(request: Request, asBuffers: boolean, resolve: Waiter['resolve'], reject: Waiter['reject']): void {
    if (this.#held !== undefined) {
      this.#held.push(this.send.bind(this, copyOf(request), asBuffers, resolve, reject));
      return;
    }
    if (this.#channel === undefined) for (const piece of copyOf(request)) this.#early.push(piece);
    else if (!this.#closed) for (const piece of request) this.#channel.write(piece);
    const waiter: Waiter = { resolve, reject, asBuffers, next: undefined };
    if (this.#last === undefined) {
      this.#first = waiter;
      this.#host.onBusy(true);
    } else {
      this.#last.next = waiter;
    }
    this.#last = waiter;
    this.#sent++;
  }

  /** Follows send() for a command that checkCommand() has named. */
  noteCommand(name: string, argumentCount: number): void {
    if (['auth', 'hello', 'reset'].includes(name)) this.#multi = 'by-acl';
    if (name === 'exec') this.#isInTransaction = false;
    else if (argumentCount === 0 && ['multi', 'discard', 'reset'].includes(name))
      this.#isInTransaction = name === 'multi';
  }

  /** Sends MULTI, the requests and EXEC with no other call between them. */
  transact(requests: readonly Request[]): Promise<CommandReply<Buffer>[]> {
    if (this.#isInTransaction) {
      throw new ServerError(
        'ERR_KVASIR_TRANSACTION',
        "multi() cannot run between call('MULTI') and call('EXEC'), because it shares their connection.",
      );
    }
    return new Promise((resolve, reject) => this.#begin(requests, resolve, reject));
  }

  #begin(
    requests: readonly Request[],
    resolve: (replies: CommandReply<Buffer>[]) => void,
    reject: Waiter['reject'],
  ): void {
    if (this.#held === undefined && this.#multi === 'accepted') {
      this.send(MULTI, false, ignore, ignore);
      this.#commit(requests, resolve, reject);
      return;
    }
    const copies = requests.map(copyOf);
    if (this.#held !== undefined) {
      this.#held.push(() => this.#begin(copies, resolve, reject));
      return;
    }
    const held: (() => void)[] = [];
    const resume = (first: () => void): void => {
      this.#held = undefined;
      first();
      for (const call of held) call();
    };
    const onAccepted = (): void => {
      if (this.#multi === 'untried') this.#multi = 'accepted';
      resume(() => this.#commit(copies, resolve, reject));
    };
    this.send(MULTI, false, onAccepted, (error) => resume(() => reject(error)));
    this.#held = held;
  }

  #commit(
    requests: readonly Request[],
    resolve: (replies: CommandReply<Buffer>[]) => void,
    reject: Waiter['reject'],
  ): void {
    let cause: Error | undefined;
    const onRefused = (error: Error): void => {
      cause ??= error;
    };
    for (const request of requests) this.send(request, false, ignore, onRefused);
    this.send(
      EXEC,
      false,
      (replies) => {
        if (Array.isArray(replies)) resolve(replies);
        else reject(new ServerError('ERR_KVASIR_WATCH', 'A watched key has changed, so nothing has run.'));
      },
      (error) => {
        const isAborted = error instanceof ReplyError && cause instanceof ReplyError;
        reject(
          isAborted ? Object.assign(new ReplyError(`${error.message} ${cause?.message}`), { cause }) : error,
        );
      },
    );
  }

  /** Resolves when every request has been answered or rejected. To be called after the server has ended. */
  async settled(): Promise<void> {
    this.#settle();
    if (this.#first !== undefined) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  /** Waits for the replies to the requests so far. Gives up when none arrives for a while, as behind a blocking command. */
  async drain(): Promise<void> {
    let target = Number.POSITIVE_INFINITY;
    const noteTarget = (): void => {
      if (this.#held === undefined) target = this.#sent;
      else this.#held.push(noteTarget);
    };
    noteTarget();
    for (let idle = 0; !this.#closed && this.#received < target && idle < DRAIN_IDLE_POLLS;) {
      const before = this.#received;
      await sleep(DRAIN_POLL_MS);
      idle = this.#received === before ? idle + 1 : 0;
    }
  }

  /** Rejects the pending requests, and forgets the database. */
  close(): void {
    this.database.index = null;
    this.#end(connectionReset());
  }

  readonly #settle = (): void => {
    const channel = this.#channel;
    if (channel === undefined) return;
    try {
      while (this.#first !== undefined) {
        const reply = channel.next(this.#first.asBuffers);
        if (reply === undefined) break;
        const { resolve, reject } = this.#shift();
        this.#received++;
        if (typeof reply !== 'object' || reply === null || !('message' in reply)) resolve(reply);
        else reject(reply);
      }
    } catch (cause) {
      this.#end(connectionReset(cause));
    }
    if (this.#first !== undefined && !channel.isOpen()) this.#end(channel.failure ?? connectionReset());
  };

  #shift(): Waiter {
    const waiter = this.#first!;
    this.#first = waiter.next;
    if (this.#first === undefined) {
      this.#last = undefined;
      this.#host.onBusy(false);
      while (this.#onIdle.length > 0) this.#onIdle.pop()!();
    }
    return waiter;
  }

  #end(error: Error): void {
    this.#closed = true;
    this.#early = [];
    this.#channel?.close();
    while (this.#first !== undefined) this.#shift().reject(error);
  }
}
