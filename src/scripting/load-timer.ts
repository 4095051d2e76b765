/** The time limit of a library's top-level code. */

/**
 * - `command`: a client's FUNCTION LOAD or RESTORE.
 * - `replay`: from a file or from our primary. The library has met the limits, perhaps on a larger or faster machine.
 * - `retry`: a replay has failed, and clients are being served.
 */
export type LoadCause = 'command' | 'replay' | 'retry';

export const LOAD_LIMIT_MS: Record<LoadCause, number> = { command: 500, replay: 10_000, retry: 1000 };

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export class LoadTimer {
  readonly #began = performance.now();
  readonly #beganCpu = cpuMs();

  constructor(readonly cause: LoadCause) {}

  /** A library gets at least half of its limit as CPU time, however long the process is stopped or throttled. */
  isOver(): boolean {
    const limit = LOAD_LIMIT_MS[this.cause];
    return performance.now() - this.#began > limit && cpuMs() - this.#beganCpu > limit / 2;
  }
}
