import { Deadline } from '../base/deadline.js';
import { ReplyError } from '../base/reply-reader.js';

const LONGEST_PAUSE_MS = 100;

/** Paces the attempts at something that fails while the cluster changes. */
export class Attempts {
  #deadline: Deadline | null = null;
  #pauseMs = 1;

  /** The patience counts from the first failure. */
  constructor(private readonly patienceMs: number) {}

  /** Waits before the next attempt. @throws ReplyError with `reason` if there will be none. */
  async failed(reason: string): Promise<void> {
    this.#deadline ??= new Deadline(this.patienceMs);
    if (this.#deadline.hasPassed) throw new ReplyError(`TRYAGAIN ${reason}`);
    await new Promise((resolve) => setTimeout(resolve, this.#pauseMs * (0.5 + Math.random())).unref());
    this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS);
  }
}
