/** A logarithmic latency histogram, accurate to 2 %. */
const STEP = Math.log(1.02);
const SMALLEST_MS = 0.001;

export class Latencies {
  readonly #counts = new Uint32Array(1200);
  #total = 0;

  add(ms: number): void {
    const at = ms <= SMALLEST_MS ? 0 : Math.ceil(Math.log(ms / SMALLEST_MS) / STEP);
    this.#counts[Math.min(at, this.#counts.length - 1)]!++;
    this.#total++;
  }

  /** In ms; 0 if the histogram is empty. */
  percentile(p: number): number {
    let left = Math.ceil((this.#total * p) / 100);
    for (const [at, count] of this.#counts.entries()) {
      left -= count;
      if (left <= 0 && count > 0) return SMALLEST_MS * Math.exp(at * STEP);
    }
    return 0;
  }
}
