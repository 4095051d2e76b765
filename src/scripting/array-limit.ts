/**
 * V8 aborts the process when an array grows past 2^27 elements, which take less than the default script-memory-limit.
 * An array grows by half, in a loop or inside a built-in, so its run has to be stopped one growth earlier. A library
 * can keep such an array and go on in later calls, so the checks continue between runs.
 *
 * V8 does not report the sizes of objects, so this looks for a jump in the space for new large objects. A collection
 * empties that space, and may run between the allocation and the next check.
 */
import { GCProfiler, type GCProfilerResult, getHeapSpaceStatistics } from 'node:v8';
import { collectGarbage, heapUsed } from './heap.js';

const GROWTH = 1.5;
const MAX_LENGTH = 2 ** 27 - 64;
const SPACE = 'new_large_object_space';

const spaceNow = (): number =>
  getHeapSpaceStatistics().find((one) => one.space_name === SPACE)!.space_used_size;

const largeObjects = (): number =>
  getHeapSpaceStatistics()
    .filter((one) => one.space_name === SPACE || one.space_name === 'large_object_space')
    .reduce((sum, one) => sum + one.space_used_size, 0);

const spaceAt = ({ heapSpaceStatistics }: GCProfilerResult['statistics'][number]['beforeGC']): number =>
  heapSpaceStatistics.find((one) => one.spaceName === SPACE)!.spaceUsedSize;

export class ArrayLimit {
  /** The size in bytes from which an array cannot grow again. */
  readonly #lastSize: number;
  /** Records the collections between two checks. Null while no array can be one growth from #lastSize. */
  #profiler: GCProfiler | null = null;
  #lastSpace = 0;
  /** While large objects take more bytes than this, the array that reached the limit may still exist. */
  #freedAt = Infinity;

  constructor(maxLength = MAX_LENGTH) {
    this.#lastSize = (8 * maxLength) / GROWTH;
  }

  /** Whether an object of #lastSize has been allocated since the last check, and is still in use. */
  isReached(): boolean {
    const hasJumped = this.#largestJump() >= this.#lastSize;
    if (hasJumped) {
      collectGarbage();
      this.#freedAt = Math.max(largeObjects() - this.#lastSize, this.#lastSize);
    }
    if (heapUsed() >= this.#lastSize / GROWTH) {
      this.#profiler = new GCProfiler();
      this.#profiler.start();
      this.#lastSpace = spaceNow();
    }
    return hasJumped && this.mayBeKept();
  }

  /** Whether the array that reached the limit is still in the heap, perhaps as garbage. */
  mayBeKept(): boolean {
    if (this.#freedAt !== Infinity && largeObjects() <= this.#freedAt) this.#freedAt = Infinity;
    return this.#freedAt !== Infinity;
  }

  /** Stops recording until the next check. */
  pause(): void {
    this.#profiler?.stop();
    this.#profiler = null;
  }

  #largestJump(): number {
    if (this.#profiler === null) return 0;
    const now = spaceNow();
    const { statistics } = this.#profiler.stop();
    this.#profiler = null;
    let from = this.#lastSpace;
    let largest = 0;
    for (const { beforeGC, afterGC } of statistics) {
      largest = Math.max(largest, spaceAt(beforeGC) - from);
      from = spaceAt(afterGC);
    }
    return Math.max(largest, now - from);
  }
}
