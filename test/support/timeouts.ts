/** The time limits of all tests. They only end a test that hangs, so they allow for a heavily loaded machine. */

/** For one reply, log line, process start or polled condition. */
export const WAIT_MS = 60_000;

/** For a whole test or hook. Longer than a wait, whose error says more. */
export const TEST_MS = 300_000;
