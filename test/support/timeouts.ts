/** The time limits of all tests. They only end a test that hangs, so they allow for a heavily loaded machine. */

/** The timeout for one reply, log line, process start or polled condition. */
export const WAIT_MS = 60_000;

/**
 * The timeout for a whole test or hook. It exceeds WAIT_MS, because a wait that times out gives a more
 * specific error.
 */
export const TEST_MS = 300_000;
