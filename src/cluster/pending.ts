import type { Refusal } from './gossip/commands.js';

/** The outcome of a CLUSTER command that the controller has yet to decide. */
export class Pending {
  /** Undefined until it is decided. */
  refusal: Refusal | undefined;
  #listener: ((refusal: Refusal) => void) | null = null;

  readonly resolve = (refusal: Refusal): void => {
    this.refusal = refusal;
    this.#listener?.(refusal);
  };

  onResolved(listener: (refusal: Refusal) => void): void {
    this.#listener = listener;
  }
}
