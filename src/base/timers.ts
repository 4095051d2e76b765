/**
 * Node's real timers, captured at load. The build substitutes them for the globals of the same names throughout the bundle
 * (`inject` in scripts/bundle.ts), so an embedded server keeps running when a test framework installs fake timers.
 */
import hooks from 'node:perf_hooks';
import timers from 'node:timers';

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = timers;
export const { performance } = hooks;

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Resolves in the event loop's next check phase, which is never inside the native core's processing of socket
 * events.
 */
export function nextIteration(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
