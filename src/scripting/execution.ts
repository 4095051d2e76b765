/**
 * The running script. Tells the supervisor (native/addon/script_supervisor.h) what is running, passes the script's ticks on to it,
 * and cleans up after a termination.
 */

import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ProgramKind } from '../native/scripts.js';
import type { HasRoom } from './copies.js';
import { collectGarbage, heapCapacity, heapSizeLimit, MB } from './heap.js';
import { releaseRunningLibrary } from './js/engine.js';
import { recoverFromTermination } from './lua/state.js';
import { ScriptStopped } from './lua/value.js';
import { LibraryError, type NamedProgram, type Supervision, type Uncounted } from './program.js';
import type { RetainedMemory } from './retained-memory.js';
import { CELL, PHASE } from './supervision.js';

/** The least time between two ticks that reach the supervisor. */
const TICK_INTERVAL_MS = 1;
/**
 * - `command`: a client's FUNCTION LOAD or RESTORE.
 * - `replay`: from a file or from our primary. The library has met the limits, perhaps on a larger or faster machine.
 * - `retry`: a replay has failed, and clients are being served.
 */
export type LoadCause = 'command' | 'replay' | 'retry';

/** The CPU time of the main thread for a library's top-level code. */
const LOAD_LIMIT_MS: Record<LoadCause, number> = { command: 500, replay: 10_000, retry: 1000 };
/**
 * A run that used more than this is followed by a garbage collection, so that its garbage does not hide the
 * next run's growth.
 */
const LARGE_RUN = 128 * MB;

export interface ExecutionDependencies {
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
}

export class Execution implements Supervision {
  readonly #cells = new Int32Array(Object.keys(CELL).length);
  #running: NamedProgram | null = null;
  #nextTick = 0;

  constructor(
    private readonly deps: ExecutionDependencies,
    private readonly retained: RetainedMemory,
  ) {
    const { config, log, native } = deps;
    for (const lack of native.scripts.supervise(this.#cells, heapSizeLimit(), () => this.#terminated()))
      log.warning(`WARNING: with Node ${process.versions.node}, ${lack}.`);
    this.pushLimits();
    config.onChange(() => this.pushLimits());
  }

  /** Also to be called when the heap's capacity has changed. */
  pushLimits(): void {
    const { config, native } = this.deps;
    native.scripts.setLimits(
      Math.min(config.int('busy-reply-threshold'), Number.MAX_SAFE_INTEGER),
      Math.min(config.int('script-memory-limit'), Number.MAX_SAFE_INTEGER),
      heapCapacity(),
      this.retained.arrays.lastSize,
    );
  }

  get running(): NamedProgram | null {
    return this.#running;
  }

  begin(program: NamedProgram): void {
    this.#running = program;
    this.#cells[CELL.isFunction] = program.kind === 'function' ? 1 : 0;
    this.#cells[CELL.phase] = program.isText ? PHASE.javaScript : PHASE.lua;
  }

  end(): void {
    this.#cells[CELL.phase] = PHASE.idle;
    if (this.#cells[CELL.wasChecked] !== 0) this.#endCheckedRun();
    this.#running = null;
  }

  #endCheckedRun(): void {
    if (this.deps.native.scripts.endRun() > LARGE_RUN) collectGarbage();
    if (this.#running === null || this.#running.isText) this.retained.arrays.check();
    if (this.#running?.kind !== 'script') this.retained.sample();
  }

  /** Compiles a script, or loads a library, within the limits. Throws a LibraryError beyond them. */
  compile<T extends object>(kind: ProgramKind, work: () => T, cause: LoadCause = 'command'): T {
    if (this.#running !== null) return work();
    this.#cells[CELL.loadLimitMs] = kind === 'function' ? LOAD_LIMIT_MS[cause] : 0;
    try {
      return this.watch(() => {
        this.#cells[CELL.phase] = cause === 'command' ? PHASE.compiling : PHASE.compilingStored;
        try {
          return work();
        } finally {
          this.#cells[CELL.phase] = PHASE.idle;
        }
      });
    } finally {
      this.#cells[CELL.loadLimitMs] = 0;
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
    this.#cells[CELL.phase] = PHASE.idle;
    throw new LibraryError(this.#recover());
  }

  #terminated(): string {
    const reason = this.#recover();
    this.end();
    return `-ERR ${reason}\r\n`;
  }

  /**
   * Does the work of the `finally` blocks that a termination has skipped. Returns the reason for the
   * termination.
   */
  #recover(): string {
    const { scripts } = this.deps.native;
    recoverFromTermination();
    releaseRunningLibrary((spin) => {
      this.#cells[CELL.phase] = PHASE.spinning;
      scripts.watch(spin);
      this.#cells[CELL.phase] = PHASE.idle;
    });
    return scripts.takeStopReason() ?? 'the script was terminated';
  }

  readonly tick = (): void => {
    const now = performance.now();
    if (now < this.#nextTick) return;
    const { scripts } = this.deps.native;
    if (this.#running !== null) {
      const stopReason = scripts.tick();
      if (stopReason !== undefined) throw new ScriptStopped(stopReason);
    } else if (this.#cells[CELL.loadLimitMs] !== 0 && scripts.tickInLoad()) {
      throw new ScriptStopped('FUNCTION LOAD timeout');
    }
    this.#nextTick = now + TICK_INTERVAL_MS;
  };

  readonly uncounted: Uncounted = (work) => {
    if (this.#cells[CELL.phase] === PHASE.idle) return work();
    this.deps.native.scripts.stopClock();
    try {
      return work();
    } finally {
      this.deps.native.scripts.startClock();
    }
  };

  readonly hasRoom: HasRoom = (bytes, outside = 0) => this.deps.native.scripts.hasRoom(bytes, outside);

  logBusy(ms: number): void {
    const { kind, name } = this.#running!;
    this.deps.log.warning(
      `Slow script detected: still in execution after ${ms} milliseconds. You can try killing ` +
        `the script using the ${kind.toUpperCase()} KILL command. Script name is: ${name}.`,
    );
  }

  logOutOfMemory(): void {
    this.deps.log.warning(
      `Script ${this.#running!.name} ran out of memory after writing. Its writes are not rolled back.`,
    );
  }
}
