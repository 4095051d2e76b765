/**
 * The kernel discards a signal to PID 1 that has no handler. A container that is stopped while it starts would run on until it is
 * killed, so `kvasir` as PID 1 imports this module before the program. A server's own handlers take over once they are installed.
 */
import { constants } from 'node:os';

if (['container', 'server'].includes(process.argv[2] ?? '')) {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  }
}
