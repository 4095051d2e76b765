interface Reporter {
  readonly index: number;
}

/**
 * Which nodes say that one cannot be reached, and when each said it last. When half of a cluster of thousands fails, each
 * node keeps millions of these: four bytes each.
 */
export class FailureReports {
  /** By index of the reporter (node-table.ts): ms since #begin, plus one; 0: it says nothing. */
  #times: Uint32Array;
  #count = 0;
  /** Nobody said it last before that. */
  #oldest: number;

  /** begin: now, in ms; no report comes from before. nodes: how many may report. */
  constructor(
    private readonly begin: number,
    nodes: number,
  ) {
    this.#times = new Uint32Array(nodes);
    this.#oldest = begin;
  }

  /** True: this reporter had not said so. */
  add(reporter: Reporter, now: number): boolean {
    const { index } = reporter;
    if (index >= this.#times.length) {
      const longer = new Uint32Array(2 * index);
      longer.set(this.#times);
      this.#times = longer;
    }
    const known = this.#times[index] !== 0;
    // A clock can be set back.
    this.#times[index] = Math.max(now - this.begin, 0) + 1;
    if (!known) this.#count++;
    return !known;
  }

  /** True: it had said so. */
  delete(reporter: Reporter): boolean {
    if (!this.#times[reporter.index]) return false;
    this.#times[reporter.index] = 0;
    this.#count--;
    return true;
  }

  /** Those since `cutoff`, a time in ms; older ones are dropped. */
  count(cutoff: number): number {
    if (this.#oldest <= cutoff) this.#drop(cutoff);
    return this.#count;
  }

  #drop(cutoff: number): void {
    const times = this.#times;
    const last = cutoff - this.begin + 1;
    let oldest = Number.POSITIVE_INFINITY;
    for (let i = 0; i < times.length; i++) {
      const time = times[i]!;
      if (time === 0) continue;
      if (time > last) {
        oldest = Math.min(oldest, time);
        continue;
      }
      times[i] = 0;
      this.#count--;
    }
    this.#oldest = this.begin + oldest - 1;
  }
}
