/** Assertions about times that hold on a slow machine too. */
import { expect } from 'vitest';
import { WAIT_MS } from './timeouts.js';

/** Waits until more than `ms` have passed, so that a TTL of `ms` that was set before the call has expired. */
export async function passMilliseconds(ms: number): Promise<void> {
  await expect.poll(Date.now).toBeGreaterThan(Date.now() + ms + 1);
}

/**
 * Asserts that the server's Unix time `seconds` lies between `beforeMs` and now, allowing for rounding and
 * for the server's cached clock.
 */
export function expectTimeSince(beforeMs: number, seconds: unknown): void {
  expect(seconds).toBeGreaterThanOrEqual(Math.floor(beforeMs / 1000) - 1);
  expect(seconds).toBeLessThanOrEqual(Date.now() / 1000 + 1);
}

/** Asserts that `ttl` fits a TTL of `seconds` that was set a few requests ago. */
export function expectTtl(ttl: unknown, seconds: number): void {
  expect(ttl).toBeGreaterThan(Math.max(0, seconds - WAIT_MS / 1000));
  expect(ttl).toBeLessThanOrEqual(seconds);
}
