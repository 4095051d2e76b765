/** Counts event-loop stalls by how late a timer fires. Node samples natively, so no JavaScript runs between scrapes. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Exposition } from './exposition.js';

const PERIOD_MS = 10;
const THRESHOLDS_MS = [10, 100, 1000];

export class StallMonitor {
  /** Nanoseconds between two runs of the timer. */
  readonly #intervals = monitorEventLoopDelay({ resolution: PERIOD_MS });
  readonly #stalls = new Map(THRESHOLDS_MS.map((ms) => [ms, 0]));

  constructor() {
    this.#intervals.enable();
  }

  close(): void {
    this.#intervals.disable();
  }

  addTo(metrics: Exposition): void {
    const add = metrics.counter(
      'kvasir_event_loop_stalls_total',
      'Event-loop stalls longer than over_seconds.',
    );
    for (const [ms, known] of this.#stalls) {
      const stalls = this.#countAbove((PERIOD_MS + ms) * 1e6, known);
      this.#stalls.set(ms, stalls);
      add(stalls, { over_seconds: String(ms / 1000) });
    }
  }

  /**
   * Counts the timer intervals longer than `ns`. The histogram exposes only percentiles, so this is an
   * exponential search over ranks. It starts at `known`, the previous count.
   */
  #countAbove(ns: number, known: number): number {
    const { count } = this.#intervals;
    let found = known;
    for (let step = 1; step >= 1;) {
      const rank = count - (found + step) + 1;
      const above = rank >= 1 && this.#intervals.percentile((100 * rank) / count) > ns;
      if (above) found += step;
      step *= above ? 2 : 0.5;
    }
    return found;
  }
}
