/**
 * Supervises the running script. After busy-reply-threshold other clients get BUSY replies, and may kill the
 * script unless it has written. A script that needs too much memory is stopped.
 *
 * This class is called in two ways. Scripts count their steps and call tick(). The watchdog calls interrupt()
 * on a timer, which covers steps that take long or allocate much.
 */

import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ProgramKind, ProgramReply, ScriptSupervisor } from '../native/scripts.js';
import type { HasRoom } from './copies.js';
import { HeapLimit } from './heap-limit.js';
import { releaseRunningLibrary } from './js/engine.js';
import { type LoadCause, LoadTimer } from './load-timer.js';
import { recoverFromTermination } from './lua/state.js';
import { ScriptStopped } from './lua/value.js';
import { LibraryError, type NamedProgram } from './program.js';
import type { RetainedMemory } from './retained-memory.js';

/** How often other clients are answered while a script is busy. */
const INTERVAL_MS = 5;
/** An interrupt answers other clients only if tick() is overdue by this many ms. */
const OVERDUE_MS = 100;
/**
 * The time beyond its limit that a library gets while it is still compiling, or is inside a single
 * built-in call.
 */
const LOAD_GRACE_MS = 2000;
const LOAD_TIMEOUT = 'FUNCTION LOAD timeout';

export interface ExecutionDependencies {
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
}

export class Execution implements ScriptSupervisor {
  #running: NamedProgram | null = null;
  /** performance.now() at the running script's first tick or interrupt; 0: there was none yet. */
  #began = 0;
  #nextAnswer = 0;
  #busy = false;
  /** Null unless compile() is running. Only a library has a timer. */
  #compiling: { readonly timer: LoadTimer | null; readonly isReplayed: boolean } | null = null;
  #stop: string | null = null;
  /** Created by the first memory check, which most runs never get. */
  #heap: HeapLimit | null = null;
  /** Set while the script is calling this object, so that an interrupt does not re-enter it. */
  #entered = false;

  constructor(
    private readonly deps: ExecutionDependencies,
    private readonly retained: RetainedMemory,
  ) {}

  get running(): NamedProgram | null {
    return this.#running;
  }

  get durationMs(): number {
    return this.#began === 0 ? 0 : Math.floor(performance.now() - this.#began);
  }

  begin(program: NamedProgram): void {
    this.#began = 0;
    this.#stop = null;
    this.#running = program;
  }

  end(): void {
    this.#running = null;
    this.#compiling = null;
    this.#heap?.end();
    this.#heap = null;
    if (!this.#busy) return;
    this.deps.native.scripts.endBusy();
    this.#busy = false;
  }

  /** Compiles a script, or loads a library, within the limits. Throws a LibraryError beyond them. */
  compile<T extends object>(kind: ProgramKind, work: () => T, cause: LoadCause = 'command'): T {
    if (this.#running !== null) return work();
    this.#stop = null;
    try {
      return this.watch(() => {
        const timer = kind === 'function' ? new LoadTimer(cause) : null;
        this.#compiling = { timer, isReplayed: cause !== 'command' };
        try {
          return work();
        } finally {
          this.#compiling = null;
        }
      });
    } finally {
      this.end();
    }
  }

  /**
   * Runs `work` so that a termination by the watchdog unwinds only `work`, and the caller can clean up.
   * Throws a LibraryError after a termination.
   */
  watch<T extends NonNullable<unknown>>(work: () => T): T {
    const result = this.deps.native.scripts.watch(work);
    if (result !== undefined) return result;
    throw new LibraryError(this.#recover());
  }

  terminated(): ProgramReply {
    const reason = this.#recover();
    this.end();
    return { encoded: `-ERR ${reason}\r\n` };
  }

  /**
   * Does the work of the `finally` blocks that a termination has skipped. Returns the reason for the
   * termination.
   */
  #recover(): string {
    // The watchdog terminates a script on its own if interrupt() keeps failing for lack of stack.
    const reason = this.#stop ?? 'stack overflow';
    this.#compiling = null;
    this.#entered = false;
    recoverFromTermination();
    releaseRunningLibrary((spin) => {
      // The function still counts as running, so the next interrupt terminates `spin`.
      this.#stop = reason;
      this.#nextAnswer = -Infinity;
      this.deps.native.scripts.watch(spin);
    });
    this.#stop = null;
    return reason;
  }

  /** To be called by scripts every ten thousand steps or so. Throws ScriptStopped if the script has to end. */
  readonly tick = (): void => {
    const now = performance.now();
    if (this.#compiling?.timer?.isOver()) throw new ScriptStopped(LOAD_TIMEOUT);
    if (this.#running === null) return;
    this.#entered = true;
    try {
      this.#answerClients(now, 0);
    } finally {
      this.#entered = false;
    }
    if (this.#stop !== null) throw new ScriptStopped(this.#stop);
  };

  interrupt(): boolean {
    if (this.#entered || !this.#isActive) return false;
    const now = performance.now();
    // Do not terminate a killed script yet. It gets time to stop at its next tick(), where it can report its
    // line.
    if (this.#stop !== null && now < this.#nextAnswer + OVERDUE_MS) return false;
    this.#stop ??= this.#memoryRefusal(0);
    if (this.#compiling?.timer?.isOver(LOAD_GRACE_MS)) this.#stop ??= LOAD_TIMEOUT;
    if (this.#stop === null && this.#running !== null) this.#answerClients(now, OVERDUE_MS);
    return this.#stop !== null;
  }

  readonly hasRoom: HasRoom = (bytes, outside = 0) => {
    if (!this.#isActive) return new HeapLimit().refusal(bytes, Infinity, outside) === null;
    const wasEntered = this.#entered;
    this.#entered = true;
    try {
      return this.#memoryRefusal(bytes, outside) === null;
    } finally {
      this.#entered = wasEntered;
    }
  };

  get #isActive(): boolean {
    return this.#running !== null || this.#compiling !== null;
  }

  #memoryRefusal(bytes: number, outside = 0): string | null {
    const { config, native } = this.deps;
    // A script that has written is exempt from script-memory-limit, because stopping it would leave its
    // writes half done.
    const mustFinish =
      this.#running !== null && (native.scripts.state().written || native.scripts.isReplaying());
    const isExempt = mustFinish || this.#compiling?.isReplayed;
    const limit = isExempt ? Infinity : config.int('script-memory-limit') || Infinity;
    const arrayRefusal = this.#arrayRefusal();
    this.retained.sample();
    this.#heap ??= new HeapLimit(this.#compiling?.isReplayed);
    const refusal = arrayRefusal ?? this.#heap.refusal(bytes, limit, outside);
    if (refusal !== null && mustFinish) {
      this.deps.log.warning(
        `Script ${this.#running!.name} ran out of memory after writing. Its writes are not rolled back.`,
      );
    }
    return refusal;
  }

  #arrayRefusal(): string | null {
    // Lua's tables have their own limit.
    if (this.#running !== null && !this.#running.isText) return null;
    return this.retained.arrays.isReached() ? 'not enough memory: an array is too long' : null;
  }

  /** Answers other clients if an answer is overdue by at least `delay` ms. */
  #answerClients(now: number, delay: number): void {
    if (this.#began === 0) {
      this.#nextAnswer = now + (this.deps.config.int('busy-reply-threshold') || Infinity);
      this.#began = now;
    }
    if (now < this.#nextAnswer + delay) return;
    if (!this.#busy) this.#becomeBusy(now);
    this.deps.native.scripts.serveWhileBusy(this.#running!.kind);
    this.#nextAnswer = performance.now() + INTERVAL_MS;
  }

  #becomeBusy(now: number): void {
    const { kind, name } = this.#running!;
    this.deps.log.warning(
      `Slow script detected: still in execution after ${Math.floor(now - this.#began)} milliseconds. You can try killing ` +
        `the script using the ${kind.toUpperCase()} KILL command. Script name is: ${name}.`,
    );
    this.#busy = true;
  }

  /** Makes the script stop at its next tick. Returns an error if it cannot be killed, otherwise null. */
  kill(kind: ProgramKind): string | null {
    if (this.#running === null) return 'NOTBUSY No scripts in execution right now.';
    if (this.#running.kind !== kind) {
      return `BUSY Valkey is busy running a script. You can only call ${this.#running.kind.toUpperCase()} KILL or SHUTDOWN NOSAVE.`;
    }
    const { written, fromPrimary } = this.deps.native.scripts.state();
    if (fromPrimary) {
      return 'UNKILLABLE The busy script was sent by a master instance in the context of replication and cannot be killed.';
    }
    if (written) {
      return (
        'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script ' +
        'termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.'
      );
    }
    this.#stop = `Script killed by user with ${kind.toUpperCase()} KILL.`;
    return null;
  }

  /** For shutdown: stops the script even if it has written. */
  abandon(): void {
    this.#stop = 'The server is shutting down.';
  }
}
