/** Limits the memory of one script run, measured as the growth of the heap since the run's first check. */
import { collectGarbage, heapInUse, heapRoom, MB, systemRoom } from './heap.js';

/**
 * A script run that uses less than this is not stopped when something else has filled the heap or the
 * system's memory.
 */
const SMALL_RUN = 16 * MB;
/**
 * A run that used more than this is followed by a garbage collection, so that its garbage does not hide the
 * next run's growth.
 */
const LARGE_RUN = 128 * MB;
/**
 * The minimum allocation between two forced garbage collections. Without it, a run near its limit would spend
 * most of its time collecting.
 */
const COLLECTION_STEP = 24 * MB;

export class HeapLimit {
  #baseline = Infinity;
  #growth = 0;
  #collectAbove = 0;

  /** @param usesReserve for a stored library, which was loaded before the data had filled the memory */
  constructor(private readonly usesReserve = false) {}

  /**
   * Returns why the run cannot go on and allocate `bytes` more, or null.
   * @param limit for the run's growth
   * @param outside further bytes that only the system's memory limits, such as the core's copies of a string
   */
  refusal(bytes: number, limit: number, outside = 0): string | null {
    if (this.#measure(bytes, limit, outside) === null) return null;
    if (heapInUse() + bytes + outside < this.#collectAbove) return null;
    collectGarbage();
    const refusal = this.#measure(bytes, limit, outside);
    this.#collectAbove = refusal === null ? heapInUse() + COLLECTION_STEP : 0;
    return refusal;
  }

  #measure(bytes: number, limit: number, outside: number): string | null {
    const used = heapInUse();
    this.#baseline = Math.min(this.#baseline, used);
    this.#growth = used - this.#baseline;
    const needed = this.#growth + bytes;
    if (needed > limit) return 'not enough memory: the script exceeds script-memory-limit';
    if (needed + outside < SMALL_RUN) return null;
    if (needed >= SMALL_RUN && bytes > heapRoom()) return 'not enough memory: the JavaScript heap is full';
    return bytes + outside > systemRoom(this.usesReserve)
      ? 'not enough memory: the system has no free memory'
      : null;
  }

  /** To be called when the run's values have become garbage. */
  end(): void {
    if (this.#growth > LARGE_RUN) collectGarbage();
  }
}
