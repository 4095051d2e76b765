/**
 * The TypeScript side of the event loop.
 *
 * A turn (receive -> execute -> persist -> reply) is entirely native, and turns alternate with iterations of Node's loop
 * (native/addon/epoll_poller.h). This class starts and stops the reactor, runs the commands that are implemented in TypeScript
 * when the reactor makes an upcall (in request order), and drives the cron.
 */

import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log, LogLevel } from '../base/log.js';
import { ErrorReply, encodeReply, type Reply, type RespVersion } from '../base/reply.js';
import type { CommandTable } from '../commands/registry.js';
import type { ClientContext, CommandCall, TsHandler } from '../handlers/context.js';
import { bindHandlers, ROUTINE_QUERIES } from '../handlers/index.js';
import type { NativeServer } from '../native/addon.js';
import { openAddon } from '../native/addon.js';
import type { NativeEvent } from '../native/events.js';
import { cutDetached } from '../native/joined.js';
import { BYTE_COPIES } from '../scripting/copies.js';

const LEVELS: readonly LogLevel[] = ['debug', 'verbose', 'notice', 'warning'];
/**
 * The rate of the TypeScript cron while TypeScript is idle, if `hz` is higher. The cron's code has left the
 * CPU caches by the next round, so each round is slow, and ten rounds a second would show in every client's
 * p99.
 */
const IDLE_HZ = 2;
/** While no data change either, a round may follow another timer after this long: see shareWakeUp(). */
const SHARED_ROUND_MS = 950;
/** The timer's rate meanwhile, so that it fires only if the other one is late. */
const SHARED_HZ = 0.9;
/** TypeScript counts as idle after this long without a command or event to handle. */
const IDLE_AFTER_MS = 1000;
/** The argument limit of a script or a TypeScript command. */
const MAX_ARGUMENTS = 1024 * 1024;
/**
 * See NativeCallbacks.offsets. The system commits only the part that has been used, but V8 counts all of it
 * towards its next full collection. Servers can share it, because none runs a command inside another's.
 */
const offsets = new Int32Array(MAX_ARGUMENTS);
/** Smaller replies are sent without checking the free heap. */
const LARGE_REPLY = 4 * 1024 * 1024;
/** The commands that continue a batch of changes to users. ACL LOAD must find the earlier changes in the file. */
const BATCHED = /^acl\|(?!load)/;
const REPLY_TOO_LARGE = new ErrorReply('ERR not enough memory for the reply in the JavaScript heap');

export interface LoopOptions {
  databases: number;
  clustered: boolean;
  /** See ServerHost.ownsThread. */
  ownsThread: boolean;
  /** The opposite of ServerHost.ownsProcess. */
  embedded?: boolean;
  commands: CommandTable;
  log: Log;
  /** Returns the server that handlers see. Called per upcall, so that the loop can be constructed before the server. */
  context: () => CommandCall['server'];
  /** Must not throw. */
  onEvent: (event: NativeEvent) => void;
  /**
   * The TypeScript cron. For `changes`, see ReactorBinding.changes. Returns true if work is in progress and the next round must
   * follow in 1/hz seconds.
   */
  onCron: (changes: number | null, isBusy: boolean) => boolean;
  boundary: ErrorBoundary;
}

export class Loop {
  readonly native: NativeServer;
  readonly #options: LoopOptions;
  readonly #handlers: readonly (TsHandler | undefined)[];
  /** By Command.id. */
  readonly #isRoutineQuery: readonly boolean[];
  #timer: NodeJS.Timeout | undefined;
  #hz = 10;
  /** The timer's current rate, in rounds per second. */
  #currentHz = 0;
  /** markActive() was called since the last round. */
  #hadActivity = false;
  /** Like a write, a script needs no faster cron. */
  #hasRunScript = false;
  #idleSince = 0;
  /** The time of the last round, and the count of changes that it saw. */
  #roundAt = 0;
  #changes: number | null = null;
  /** The deferred reply of the last upcall. */
  #promised: Promise<string> | undefined;
  #atBatchEnd: (() => void) | undefined;

  /** @throws Error when the command table and the native handlers do not agree. */
  constructor(options: LoopOptions) {
    this.#options = options;
    this.#handlers = bindHandlers(options.commands);
    this.#isRoutineQuery = options.commands.all.map(({ fullName }) => ROUTINE_QUERIES.test(fullName));
    const { NativeServer } = openAddon();
    this.native = new NativeServer(
      {
        databases: options.databases,
        clustered: options.clustered,
        ownsThread: options.ownsThread,
        embedded: options.embedded ?? false,
      },
      {
        upcall: (commandId, clientId, resp, db, local, mayBlock, tls, ipv6, argc, joined) =>
          this.#upcall(
            commandId,
            { id: clientId, resp, db, local, mayBlock, tls, ipv6 },
            cutDetached(joined, offsets, 0, argc),
          ),
        program: (number, clientId, resp, keys, count, joined) => {
          this.#hasRunScript = true;
          // A script that runs long lets earlier replies leave, and no JavaScript can run then.
          this.endBatch();
          const reply = options.context().programs.run(number, clientId, resp, keys, count, joined, offsets);
          const isEncoded = typeof reply === 'object' && 'encoded' in reply;
          offsets[0] = Number(isEncoded);
          return isEncoded ? reply.encoded : reply;
        },
        task: (clientId, taskId) => this.#replyLater(clientId, taskId),
        log: (level, message) => options.log.write(LEVELS[level]!, Buffer.from(message, 'latin1')),
        event: (event) => {
          this.markActive();
          options.onEvent(event);
        },
        offsets,
      },
    );
    const problems = this.native.commands.load(options.commands.compileForNative());
    if (problems.length > 0) throw new Error(`The command table is inconsistent:\n${problems.join('\n')}`);
  }

  /** How often the periodic work runs, per second. */
  set hz(value: number) {
    this.#hz = value;
    if (this.#timer !== undefined) this.start();
  }

  /** Starts the reactor's cron and the TypeScript cron. */
  start(): void {
    this.native.reactor.cron(this.#hz);
    this.#setRate(this.#hz);
  }

  /** Runs one round of both crons now. */
  tick(): void {
    this.native.reactor.cron(this.#hz);
    this.#round();
  }

  /** Runs a round as soon as the current turn is over. */
  scheduleCron(): void {
    this.markActive();
    setImmediate(this.#options.boundary.wrap('the cron', 'continue', () => this.#round()));
  }

  /** Called by another timer, about once a second. An idle cron then runs with it, because waking up is most of its cost. */
  shareWakeUp(): void {
    if (this.#currentHz !== SHARED_HZ || monotonicMs() - this.#roundAt < SHARED_ROUND_MS) return;
    this.#timer?.refresh();
    this.#options.boundary.run('the cron', 'continue', () => this.#round());
  }

  /** Records activity that the cron must follow up, and restores the full `hz` rate. */
  markActive(): void {
    this.#hadActivity = true;
    if (this.#timer !== undefined && this.#currentHz !== this.#hz) this.#setRate(this.#hz);
  }

  #setRate(rounds: number): void {
    this.#currentHz = rounds;
    this.#idleSince = monotonicMs();
    clearInterval(this.#timer);
    this.#timer = setInterval(
      this.#options.boundary.wrap('the cron', 'continue', () => this.#round()),
      1000 / rounds,
    );
    if (!this.#options.ownsThread) this.#timer.unref();
  }

  /** Runs one round of the TypeScript cron, unless DEBUG PAUSE-CRON is on. */
  #round(): void {
    const changes = this.native.reactor.changes();
    if (changes === undefined) return;
    this.#roundAt = monotonicMs();
    const stirred = this.#hadActivity;
    const isBusy = stirred || this.#hasRunScript || changes !== this.#changes || changes === null;
    this.#hadActivity = this.#hasRunScript = false;
    if (this.#options.onCron(changes, isBusy) || stirred) {
      this.#idleSince = monotonicMs();
      if (this.#currentHz !== this.#hz) this.#setRate(this.#hz);
    } else if (this.#hz > IDLE_HZ && monotonicMs() - this.#idleSince >= IDLE_AFTER_MS) {
      const rate = this.#options.clustered && changes === this.#changes ? SHARED_HZ : IDLE_HZ;
      if (rate !== this.#currentHz) this.#setRate(rate);
    }
    this.#changes = changes;
  }

  /** Runs `work` before the next reply leaves, or a TypeScript command of another kind runs. It replaces the work of an earlier call. */
  atBatchEnd(work: () => void): void {
    this.#atBatchEnd = work;
    this.native.reactor.reportBatchEnd();
  }

  endBatch(): void {
    const work = this.#atBatchEnd;
    if (work === undefined) return;
    this.#atBatchEnd = undefined;
    this.#options.boundary.run('the end of a batch', 'continue', work);
  }

  /** Stops serving: closes the sockets and stops keeping Node's loop alive. */
  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.native.stop();
  }

  /** Sends the deferred reply of the last upcall to the blocked client once it resolves. */
  #replyLater(clientId: number, taskId: number): void {
    const promised = this.#promised!;
    this.#promised = undefined;
    this.#options.boundary.watch(
      'a deferred reply',
      () => this.native.replication.close(clientId),
      promised.then((reply) => this.native.commands.answerTask(clientId, taskId, reply)),
    );
  }

  #upcall(commandId: number, client: ClientContext, args: string[]): string | undefined {
    if (!this.#isRoutineQuery[commandId]) this.markActive();
    if (this.#atBatchEnd !== undefined && !BATCHED.test(this.#options.commands.all[commandId]!.fullName))
      this.endBatch();
    const handler = this.#handlers[commandId];
    if (handler === undefined) {
      // The arity check keeps container commands from being called without a subcommand.
      return encodeReply(new ErrorReply(`ERR command ${commandId} has no handler`), client.resp);
    }
    const reply = handler({ server: this.#options.context(), client }, args);
    if (!(reply instanceof Promise)) return this.#encode(reply, client.resp);
    this.#promised = reply
      .then((later) => this.#encode(later, client.resp))
      .catch((error: unknown) => {
        this.#options.boundary.report('a command', 'continue', error);
        return encodeReply(new ErrorReply(`ERR internal error: ${String(error)}`), client.resp);
      });
    return undefined;
  }

  /** The encoded reply is a rope string. V8 allocates all its bytes only when the core reads it. */
  #encode(reply: Reply, resp: RespVersion): string {
    try {
      const encoded = encodeReply(reply, resp);
      const { length } = encoded;
      if (length < LARGE_REPLY) return encoded;
      if (this.#options.context().programs.execution.hasRoom(length, (BYTE_COPIES - 1) * length))
        return encoded;
    } catch (error) {
      if ((error as Error).message !== 'Invalid string length') throw error;
    }
    return encodeReply(REPLY_TOO_LARGE, resp);
  }
}
