/** The signals that end an import or a restore. */

import { constants } from 'node:os';
import type { Outcome, RunOptions, Transfer } from '../transfer/transfer.js';

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Runs a transfer. A signal ends the process, after it has printed what is left on the target. */
export async function runUntilSignal(transfer: Transfer, options: RunOptions): Promise<Outcome> {
  const interrupt = (signal: NodeJS.Signals): void => {
    process.stderr.write(`\nInterrupted. ${transfer.describeState(options)}\n`);
    // Another listener cleans up, and then exits.
    if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
  };
  for (const signal of STOP_SIGNALS) process.prependListener(signal, interrupt);
  try {
    return await transfer.run(options);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, interrupt);
  }
}

/** Repeated signals are ignored: npx and sudo pass on a Ctrl-C that the process has also received itself. */
export function stopSignal(): AbortSignal {
  const stop = new AbortController();
  for (const signal of STOP_SIGNALS) process.on(signal, () => stop.abort());
  return stop.signal;
}
