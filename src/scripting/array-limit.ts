/**
 * V8 aborts the process when an array grows past 2^27 elements, which take less than the default script-memory-limit.
 * An array grows by half, in a loop or inside a built-in, so its run has to be stopped one growth earlier.
 *
 * V8 does not report the sizes of objects, so this looks for a jump in the space for new large objects. A collection
 * empties that space, and may run between the allocation and the next check.
 */
import { GCProfiler, type GCProfilerResult, getHeapSpaceStatistics } from 'node:v8';
import { heapUsed } from './heap.js';

const GROWTH = 1.5;
/** The size in bytes from which an array cannot grow again. */
const LAST_SIZE = (8 * (2 ** 27 - 64)) / GROWTH;
const SPACE = 'new_large_object_space';

const spaceNow = (): number =>
  getHeapSpaceStatistics().find((one) => one.space_name === SPACE)!.space_used_size;

const spaceAt = ({ heapSpaceStatistics }: GCProfilerResult['statistics'][number]['beforeGC']): number =>
  heapSpaceStatistics.find((one) => one.spaceName === SPACE)!.spaceUsedSize;

export class ArrayLimit {
  /** Records the collections between two checks. Null while no array can be one growth from LAST_SIZE. */
  #profiler: GCProfiler | null = null;
  #lastSpace = 0;

  /** Whether an object of LAST_SIZE has been allocated since the last check. */
  isReached(): boolean {
    const jump = this.#largestJump();
    if (heapUsed() >= LAST_SIZE / GROWTH) {
      this.#profiler = new GCProfiler();
      this.#profiler.start();
      this.#lastSpace = spaceNow();
    }
    return jump >= LAST_SIZE;
  }

  end(): void {
    this.#profiler?.stop();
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
