/** Runs the steps of a start, which may be cancelled between any two. */

/** Returns a promise only if it has to wait. */
// biome-ignore lint/suspicious/noConfusingVoidType: most steps return nothing.
export type Step = () => Promise<unknown> | void;

/** The steps before the first one that waits have run when this returns. @throws the signal's reason */
export async function runSteps(steps: readonly Step[], signal: AbortSignal): Promise<void> {
  for (const step of steps) {
    signal.throwIfAborted();
    const waiting = step();
    if (waiting) await waiting;
  }
}
