/**
 * Asserts an invariant of our own code. `message` states the invariant. Never use it on input: invalid data
 * from a client, a peer or a file gets an ordinary error.
 */
export function check(condition: unknown, message: string): asserts condition {
  if (!condition) throw new Error(`Invariant violated: ${message}`);
}
