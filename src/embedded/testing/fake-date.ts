/** Reads the application's `Date`. What it returns decides whether it is fake, not which library has replaced it. */
import { openAddon } from '../../native/addon.js';

type Now = (() => number) & { getMockImplementation?(): (() => number) | undefined };

/** Since when each `Date.now` has returned the system's time. */
const agreesSince = new WeakMap<Now, number>();

/** A call of a spy of Jest or Vitest would be counted, and would use up a value that is meant for the application. */
function read(now: Now): number {
  if (now.getMockImplementation === undefined) return now.call(globalThis.Date);
  return now.getMockImplementation()?.call(globalThis.Date) ?? new globalThis.Date().getTime();
}

/** The time of `Date`, or null while it runs with the system's clock. */
export function fakeDateMs(): number | null {
  const { now } = globalThis.Date;
  const before = openAddon().systemTimeMs();
  const ms = Math.floor(read(now)) || 0;
  if (ms < before || ms > openAddon().systemTimeMs()) {
    agreesSince.delete(now);
    return ms;
  }
  // Fake timers start at the present, so they agree too, but only for one millisecond.
  if (!agreesSince.has(now)) agreesSince.set(now, ms);
  return agreesSince.get(now) === ms ? ms : null;
}
