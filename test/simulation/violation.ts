/** An invariant was violated, which ends the run. */
export class Violation extends Error {}
