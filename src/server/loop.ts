/**
 * The event loop's control side.
 *
 * A turn is receive -> execute -> persist -> reply, all of it native; turns and iterations of Node's loop take each
 * other's place (native/addon/epoll_poller.h). This class decides what happens around it: it hands the reactor its limits, runs the
 * commands that are implemented in TypeScript when the reactor calls up (in their place in the order), drives the
 * periodic work, and starts and ends the whole.
 */

import { monotonicMs } from '../base/clock.js';
import type { Log, LogLevel } from '../base/log.js';
import { ErrorReply, encodeReply } from '../base/reply.js';
import type { CommandTable } from '../commands/registry.js';
import type { ClientContext, CommandCall, TsHandler } from '../handlers/context.js';
import { bindHandlers } from '../handlers/index.js';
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

export interface LoopOptions {
  databases: number;
  clustered: boolean;
  /** See ServerHost.ownsThread. */
  ownsThread: boolean;
  commands: CommandTable;
  log: Log;
  /** The server that handlers see; called once per upcall, so that the loop can be made before the server. */
  context: () => CommandCall['server'];
  onEvent: (event: NativeEvent) => void;
  /**
   * Periodic work of TypeScript; changes: as of ReactorBinding.changes. True: something is under way, and the next round
   * has to follow in 1/hz seconds.
   */
  onCron: (changes: number | null) => boolean;
  /** onEvent or onCron threw. */
  onError: (error: Error) => void;
}

export class Loop {
  readonly native: NativeServer;
  readonly #options: LoopOptions;
  readonly #handlers: readonly (TsHandler | undefined)[];
  readonly #offsets = new Int32Array(MOST_ARGUMENTS);
  #timer: NodeJS.Timeout | undefined;
  #hz = 10;
  /** That the timer has. */
  #rounds = 0;
  /** Something has happened since the last round. */
  #stirred = false;
  #calmSince = 0;
  #stopped = false;
  /** What the last upcall promised. */
  #promised: Promise<string> | undefined;

  /** @throws Error when the command table and the native handlers do not agree. */
  constructor(options: LoopOptions) {
    this.#options = options;
    this.#handlers = bindHandlers(options.commands);
    const { NativeServer } = openAddon();
    this.native = new NativeServer(
      { databases: options.databases, clustered: options.clustered, ownsThread: options.ownsThread },
      {
        upcall: (commandId, clientId, resp, db, local, mayBlock, argc, joined) =>
          this.#upcall(
            commandId,
            { id: clientId, resp, db, local, mayBlock },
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
          this.#guard(() => options.onEvent(event));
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
    setImmediate(() => this.#guard(() => this.#round()));
  }

  /** Keeps an exception from reaching the core, or the application that embeds the server. */
  #guard(work: () => void): void {
    if (this.#stopped) return;
    try {
      work();
    } catch (error) {
      this.#options.onError(error as Error);
    }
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
    this.#timer = setInterval(() => this.#guard(() => this.#round()), 1000 / rounds);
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
    this.#stopped = true;
    this.native.stop();
  }

  /** The client waits for what the upcall before promised. */
  #replyLater(clientId: number, taskId: number): void {
    const promised = this.#promised!;
    this.#promised = undefined;
    void promised.then((reply) => {
      if (!this.#stopped) this.native.commands.answerTask(clientId, taskId, reply);
    });
  }

  #upcall(commandId: number, client: ClientContext, args: string[]): string | undefined {
    this.stir();
    const handler = this.#handlers[commandId];
    if (handler === undefined) {
      // Arity keeps containers from being called without a subcommand.
      return encodeReply(new ErrorReply(`ERR command ${commandId} has no handler`), client.resp);
    }
    const reply = handler({ server: this.#options.context(), client }, args);
    if (!(reply instanceof Promise)) return encodeReply(reply, client.resp);
    this.#promised = reply
      .catch((error: unknown) => new ErrorReply(`ERR internal error: ${String(error)}`))
      .then((later) => encodeReply(later, client.resp));
    return undefined;
  }
}
