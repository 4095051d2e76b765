/**
 * Node's sockets depend on process.nextTick, which fake timers may replace with one that waits for the test. These
 * functions keep the sockets of an embedded server working.
 */
import type { Duplex } from 'node:stream';
import { unfaked } from './timers.js';

const realNextTick = unfaked(process.nextTick, 'nextTick');

/** Its callbacks run with real ticks too. */
function chainedNextTick(callback: (...args: unknown[]) => void, ...args: unknown[]): void {
  realNextTick(() => withRealTicks(() => callback(...args)));
}

/** Runs `work`, and every tick that follows from it, with Node's own process.nextTick. */
export function withRealTicks<Result>(work: () => Result): Result {
  const installed = process.nextTick;
  if (installed === realNextTick || installed === chainedNextTick) return work();
  process.nextTick = chainedNextTick;
  try {
    return work();
  } finally {
    process.nextTick = installed;
  }
}

/** Applies withRealTicks() to the methods through which we and Node's event loop enter a socket. */
export function useRealTicks<Stream extends Duplex>(socket: Stream): Stream {
  for (const name of ['push', 'read', 'resume', 'write', 'destroy'] as const) {
    const method = socket[name] as (...args: unknown[]) => never;
    socket[name] = (...args: unknown[]) => withRealTicks(() => method.apply(socket, args));
  }
  return socket;
}
