/** The timer of the cluster bus. It sleeps through ticks that have no work, because waking up is most of their cost. */
import { monotonicMs } from '../base/clock.js';

export class Ticker {
  #timer: NodeJS.Timeout | undefined;
  #lastTickAt = 0;
  /** The number of idle ticks that the timer skips before it fires. */
  #skipped = 0;

  /** `idleTicks` tells how many ticks after the last one have no work. Neither callback may throw. */
  constructor(
    private readonly periodMs: number,
    private readonly idleTicks: () => number,
    private readonly tick: (skipped: number) => void,
  ) {}

  start(): void {
    this.#lastTickAt = monotonicMs();
    this.#schedule(0, 0);
  }

  /** If work has come up while ticks are being skipped, makes the timer fire in time for it. */
  wakeIfBusy(): void {
    const idle = this.#skipped === 0 ? 0 : this.idleTicks();
    if (idle >= this.#skipped) return;
    const elapsed = monotonicMs() - this.#lastTickAt;
    const passed = Math.floor(elapsed / this.periodMs);
    if (passed < this.#skipped) this.#schedule(Math.max(passed, idle), elapsed);
  }

  /** If the next work has moved back, so does the timer. */
  sleepIfIdle(): void {
    const idle = this.#timer === undefined ? 0 : this.idleTicks();
    if (idle > this.#skipped) this.#schedule(idle, monotonicMs() - this.#lastTickAt);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#skipped = 0;
  }

  #schedule(skipped: number, elapsed: number): void {
    clearTimeout(this.#timer);
    this.#skipped = skipped;
    const delay = Math.max(1, (skipped + 1) * this.periodMs - elapsed);
    this.#timer = setTimeout(() => this.#fire(), delay).unref();
  }

  #fire(): void {
    const skipped = this.#skipped;
    this.#skipped = 0;
    this.#lastTickAt = monotonicMs();
    this.tick(skipped);
    if (this.#timer !== undefined) this.#schedule(this.idleTicks(), monotonicMs() - this.#lastTickAt);
  }
}
