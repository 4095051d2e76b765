/**
 * Every timer, socket callback, native event and detached promise of a server runs inside its ErrorBoundary, so no exception
 * reaches Node or an embedding application. Expected failures, such as a full disk, are handled where they occur.
 */
import { monotonicMs } from './clock.js';
import type { Log } from './log.js';

/**
 * The action to take after an exception has been logged.
 * - `continue`: the task runs again later, or nothing depends on it.
 * - `stop`: the server ends, because it might otherwise serve wrong data.
 * - A function discards the affected part, such as one connection. If it throws too, the server ends.
 */
export type Outcome = 'continue' | 'stop' | (() => void);

/** A task that keeps failing is logged once in this time. */
const LOG_INTERVAL_MS = 10_000;

export class ErrorBoundary {
  readonly #log: Log;
  readonly #stop: (error: unknown) => void;
  readonly #loggedAt = new Map<string, number>();
  #closed = false;
  /** The work that has come up since hold(). */
  #held: (() => void)[] | null = null;

  constructor(log: Log, stop: (error: unknown) => void) {
    this.#log = log;
    this.#stop = stop;
  }

  /** Returns undefined if `work` threw. `task` is a constant that names it in the log. */
  run<Result>(task: string, outcome: Outcome, work: () => Result): Result | undefined {
    if (this.#closed) return undefined;
    if (this.#held !== null) return void this.#held.push(() => this.run(task, outcome, work));
    try {
      return work();
    } catch (error) {
      this.report(task, outcome, error);
      return undefined;
    }
  }

  wrap<Args extends unknown[]>(
    task: string,
    outcome: Outcome,
    callback: (...args: Args) => void,
  ): (...args: Args) => void {
    let last: { held: unknown; args: Args } | undefined;
    return (...args) => {
      if (this.#held !== null) {
        // A periodic timer fires once after a stopped process continues, however often it was due.
        if (last?.held === this.#held && last.args.every((arg, i) => arg === args[i])) return;
        last = { held: this.#held, args };
      }
      this.run(task, outcome, () => callback(...args));
    };
  }

  /** Postpones all work until release(), as if the process were stopped. */
  hold(): void {
    this.#held ??= [];
  }

  release(held: 'run' | 'discard'): void {
    const queue = this.#held?.splice(0) ?? [];
    this.#held = null;
    if (held === 'run') for (const work of queue) work();
  }

  /** Applies `outcome` if the promise rejects. Use it for a promise that nothing awaits. */
  watch(task: string, outcome: Outcome, promise: Promise<unknown>): void {
    promise.catch((error: unknown) => this.report(task, outcome, error));
  }

  report(task: string, outcome: Outcome, error: unknown): void {
    if (this.#closed) return;
    const now = monotonicMs();
    if (outcome === 'stop' || now - (this.#loggedAt.get(task) ?? -Infinity) >= LOG_INTERVAL_MS) {
      this.#loggedAt.set(task, now);
      this.#log.warning(`Internal error in ${task}: ${(error as Error | undefined)?.stack ?? String(error)}`);
    }
    if (outcome === 'stop') this.run('the emergency stop', 'continue', () => this.#stop(error));
    else if (outcome !== 'continue') this.run(task, 'stop', outcome);
  }

  /** Called when the server is released. Callbacks that are still pending then do nothing. */
  close(): void {
    this.#closed = true;
  }
}
