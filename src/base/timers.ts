/**
 * Node's real timers, captured at load. The build substitutes them for the globals of the same names throughout the bundle
 * (`inject` in scripts/bundle.ts), so an embedded server keeps running when a test framework installs fake timers.
 */
import hooks from 'node:perf_hooks';
import timers from 'node:timers';

/** The original of a function that sinon or Vitest had replaced before this module was loaded. */
export function unfaked<Timer extends object>(timer: Timer, name: string): Timer {
  return (timer as { clock?: Record<string, Timer> }).clock?.[`_${name}`] ?? timer;
}

export const setTimeout = unfaked(timers.setTimeout, 'setTimeout');
export const clearTimeout = unfaked(timers.clearTimeout, 'clearTimeout');
export const setInterval = unfaked(timers.setInterval, 'setInterval');
export const clearInterval = unfaked(timers.clearInterval, 'clearInterval');
export const setImmediate = unfaked(timers.setImmediate, 'setImmediate');
export const clearImmediate = unfaked(timers.clearImmediate, 'clearImmediate');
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
