interface Reporter {
  readonly index: number;
}

/**
 * The nodes that report one node as unreachable, with the time of each one's last report. When half of a cluster of thousands
 * fails, every node holds millions of reports, so each takes only four bytes.
 */
export class FailureReports {
  /** By reporter index (node-table.ts): ms since `begin`, plus one; 0: no report. */
  #times: Uint32Array;
  #count = 0;
  /** A lower bound on the time of every report. */
  #oldest: number;

  /** `begin`: the current time in ms; no report is older. `nodes`: the number of possible reporters. */
  constructor(
    private readonly begin: number,
    nodes: number,
  ) {
    this.#times = new Uint32Array(nodes);
    this.#oldest = begin;
  }

  /** Returns true if the report is new. */
  add(reporter: Reporter, now: number): boolean {
    const { index } = reporter;
    if (index >= this.#times.length) {
      const longer = new Uint32Array(2 * index);
      longer.set(this.#times);
      this.#times = longer;
    }
    const known = this.#times[index] !== 0;
    // The clock may have been set back to before `begin`.
    this.#times[index] = Math.max(now - this.begin, 0) + 1;
    if (!known) this.#count++;
    return !known;
  }

  /** Returns true if there was a report. */
  delete(reporter: Reporter): boolean {
    if (!this.#times[reporter.index]) return false;
    this.#times[reporter.index] = 0;
    this.#count--;
    return true;
  }

  /** Counts the reports newer than `cutoff` (in ms), and drops the others. */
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
