/** The types of the test kit. See docs/guides/testing.md. */

/**
 * The time that commands see: expiry, stream IDs, TIME, idle times and the timeouts of blocking commands. Each change
 * waits for settle() before and after it applies.
 */
export interface Clock {
  /** Unix time in milliseconds. */
  now(): number;
  /** Lets `ms` pass at once. */
  advance(ms: number): Promise<void>;
  /** Changes the date, forwards or back. Timeouts and idle times do not notice. */
  set(time: number | Date): Promise<void>;
  /** Stops the clock, so that only advance() and set() move it. */
  freeze(): Promise<void>;
  /** Lets the clock run on from its present time. Ends freeze() and followDate(). */
  resume(): Promise<void>;
  /** Takes the time from the global `Date`, and so from fake timers. Not with `worker: true`. */
  followDate(): Promise<void>;
  /** Resolves when the clients of this thread have stopped sending. Await it before you advance fake timers. */
  settle(): Promise<void>;
}

/** A state of a server, which reset() returns it to. */
export interface Snapshot {
  /** The time of the server's clock when it was taken. */
  readonly time: number;
}

export type Hook = (run: () => Promise<void>) => unknown;

/** The `vitest`, `@jest/globals` or `node:test` module, or `globalThis` where the hooks are globals. */
export type TestHooks = { readonly beforeEach: Hook; readonly afterEach?: Hook } & (
  | { readonly beforeAll: Hook; readonly afterAll: Hook }
  | { readonly before: Hook; readonly after: Hook }
);
