/**
 * The event loop's control side.
 *
 * A turn is receive -> execute -> persist -> reply, all of it native; turns and iterations of Node's loop take each
 * other's place (native/addon/epoll_poller.h). This class decides what happens around it: it hands the reactor its limits, runs the
 * commands that are implemented in TypeScript when the reactor calls up (in their place in the order), drives the
 * periodic work, and starts and ends the whole.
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

const LEVELS: readonly LogLevel[] = ['debug', 'verbose', 'notice', 'warning'];
/**
 * So often a second the periodic work in TypeScript runs while nothing goes on there, if that is less than `hz`. Code
 * that runs so rarely is never in the CPU's caches, and ten rounds a second would show in every client's p99.
 */
const CALM_HZ = 2;
/** After so many ms without a command or an event that TypeScript deals with. */
const CALM_AFTER_MS = 1000;
/** As many arguments as a program or a TypeScript command may have. Memory is only taken for as many as one had. */
const MOST_ARGUMENTS = 1024 * 1024;
/** Smaller replies are sent without a look at the heap. */
const LARGE_REPLY = 4 * 1024 * 1024;
const REPLY_TOO_LARGE = new ErrorReply('ERR not enough memory for the reply in the JavaScript heap');

export interface LoopOptions {
  databases: number;
  clustered: boolean;
  /** See ServerHost.ownsThread. */
  ownsThread: boolean;
  commands: CommandTable;
  log: Log;
  /** The server that handlers see; called once per upcall, so that the loop can be made before the server. */
  context: () => CommandCall['server'];
  /** Must not throw. */
  onEvent: (event: NativeEvent) => void;
  /**
   * Periodic work of TypeScript; changes: as of ReactorBinding.changes. True: something is under way, and the next round
   * has to follow in 1/hz seconds.
   */
  onCron: (changes: number | null) => boolean;
  boundary: ErrorBoundary;
}

export class Loop {
  readonly native: NativeServer;
  readonly #options: LoopOptions;
  readonly #handlers: readonly (TsHandler | undefined)[];
  /** By Command.id. */
  readonly #isRoutineQuery: readonly boolean[];
  readonly #offsets = new Int32Array(MOST_ARGUMENTS);
  #timer: NodeJS.Timeout | undefined;
  #hz = 10;
  /** That the timer has. */
  #rounds = 0;
  /** Something has happened since the last round. */
  #stirred = false;
  #calmSince = 0;
  /** What the last upcall promised. */
  #promised: Promise<string> | undefined;

  /** @throws Error when the command table and the native handlers do not agree. */
  constructor(options: LoopOptions) {
    this.#options = options;
    this.#handlers = bindHandlers(options.commands);
    this.#isRoutineQuery = options.commands.all.map(({ fullName }) => ROUTINE_QUERIES.test(fullName));
    const { NativeServer } = openAddon();
    this.native = new NativeServer(
      { databases: options.databases, clustered: options.clustered, ownsThread: options.ownsThread },
      {
        upcall: (commandId, clientId, resp, db, local, mayBlock, tls, ipv6, argc, joined) =>
          this.#upcall(
            commandId,
            { id: clientId, resp, db, local, mayBlock, tls, ipv6 },
            cutDetached(joined, this.#offsets, 0, argc),
          ),
        program: (number, clientId, resp, keys, count, joined) => {
          this.stir();
          return options.context().programs.run(number, clientId, resp, keys, count, joined, this.#offsets);
        },
        task: (clientId, taskId) => this.#replyLater(clientId, taskId),
        log: (level, message) => options.log.write(LEVELS[level]!, Buffer.from(message, 'latin1')),
        event: (event) => {
          this.stir();
          options.onEvent(event);
        },
        offsets: this.#offsets,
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

  /** Starts the periodic work: the reactor's own, and that of TypeScript. */
  start(): void {
    this.native.reactor.cron(this.#hz);
    this.#pace(this.#hz);
  }

  /** One round of the periodic work at once. */
  tick(): void {
    this.native.reactor.cron(this.#hz);
    this.#round();
  }

  /** Runs a round as soon as the current turn is over. */
  roundSoon(): void {
    this.stir();
    setImmediate(this.#options.boundary.wrap('the cron', 'continue', () => this.#round()));
  }

  /** Something begins that a round has to look after. */
  stir(): void {
    this.#stirred = true;
    if (this.#timer !== undefined && this.#rounds !== this.#hz) this.#pace(this.#hz);
  }

  #pace(rounds: number): void {
    this.#rounds = rounds;
    this.#calmSince = monotonicMs();
    clearInterval(this.#timer);
    this.#timer = setInterval(
      this.#options.boundary.wrap('the cron', 'continue', () => this.#round()),
      1000 / rounds,
    );
    if (!this.#options.ownsThread) this.#timer.unref();
  }

  /** One round of what TypeScript does, unless DEBUG PAUSE-CRON stops them. */
  #round(): void {
    const changes = this.native.reactor.changes();
    if (changes === undefined) return;
    const stirred = this.#stirred;
    this.#stirred = false;
    if (this.#options.onCron(changes) || stirred) {
      this.#calmSince = monotonicMs();
      if (this.#rounds !== this.#hz) this.#pace(this.#hz);
    } else if (this.#rounds > CALM_HZ && monotonicMs() - this.#calmSince >= CALM_AFTER_MS) {
      this.#pace(CALM_HZ);
    }
  }

  /** Ends serving: closes sockets and lets go of Node's loop. */
  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.native.stop();
  }

  /** The client waits for what the upcall before promised. */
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
    if (!this.#isRoutineQuery[commandId]) this.stir();
    const handler = this.#handlers[commandId];
    if (handler === undefined) {
      // Arity keeps containers from being called without a subcommand.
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

  /** The encoded reply only refers to its pieces. V8 allocates all its bytes when the core reads it. */
  #encode(reply: Reply, resp: RespVersion): string {
    try {
      const encoded = encodeReply(reply, resp);
      if (encoded.length < LARGE_REPLY || this.#options.context().programs.execution.hasRoom(encoded.length))
        return encoded;
    } catch (error) {
      if ((error as Error).message !== 'Invalid string length') throw error;
    }
    return encodeReply(REPLY_TOO_LARGE, resp);
  }
}
