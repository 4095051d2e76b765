/**
 * DEBUG PAUSE-AFTER-FORK stops the process with SIGSTOP during a full sync, until a test sends SIGCONT. A primary
 * stops after sending the RDB, and a dual-channel replica before its PSYNC.
 */
import type { Log } from '../base/log.js';

export class DebugPause {
  on = false;
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
  }

  stopIfEnabled(): void {
    if (!this.on) return;
    this.#log.notice('Process is about to stop.');
    process.kill(process.pid, 'SIGSTOP');
    this.#log.notice('Process has been continued.');
  }
}
