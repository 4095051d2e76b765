/**
 * DEBUG PAUSE-AFTER-FORK: tests have the process stop (SIGSTOP) in a full sync - a primary when the data set has left, a replica
 * with two channels before it asks for the stream - and let it go on with SIGCONT.
 */
import type { Log } from '../base/log.js';

export class DebugPause {
  on = false;
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
  }

  here(): void {
    if (!this.on) return;
    this.#log.notice('Process is about to stop.');
    process.kill(process.pid, 'SIGSTOP');
    this.#log.notice('Process has been continued.');
  }
}
