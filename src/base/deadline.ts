import { monotonicMs } from './clock.js';

/** The end of a wait that begins when the object is made. */
export class Deadline {
  readonly #atMs: number;

  constructor(waitMs: number) {
    this.#atMs = monotonicMs() + waitMs;
  }

  /** Zero or negative once the deadline has passed. */
  get leftMs(): number {
    return this.#atMs - monotonicMs();
  }

  get hasPassed(): boolean {
    return this.leftMs <= 0;
  }
}
