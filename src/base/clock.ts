import { performance } from 'node:perf_hooks';

// Fake timers of a host application replace the global `performance`, `Date` and `process.hrtime`, but not this object.
const now = performance.now.bind(performance);

/**
 * Whole milliseconds since the process started, unaffected by steps of the wall clock. Every interval and timeout uses
 * this clock. Its values start near zero, so 0 does not mean "long ago".
 */
export function monotonicMs(): number {
  return Math.floor(now());
}
