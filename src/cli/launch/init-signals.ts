import { constants } from 'node:os';

/**
 * The kernel discards a signal to PID 1 that has no handler. A container that is stopped while it starts would run on until it is
 * killed, so `kvasir` as PID 1 calls this before it loads the program. A server's own handlers take over once they are installed.
 */
export function exitOnEarlySignals(): void {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  }
}
