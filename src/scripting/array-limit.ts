/**
 * V8 aborts the process when an array grows past 2^27 elements, which take less than the default script-memory-limit.
 * An array grows by half, in a loop or inside a built-in, so the supervisor stops its run one growth earlier. A library
 * can keep such an array and go on in later calls, so this class continues the checks between runs.
 */
import { getHeapSpaceStatistics } from 'node:v8';
import { collectGarbage } from './heap.js';

const GROWTH = 1.5;
const MAX_LENGTH = 2 ** 27 - 64;

const largeObjects = (): number =>
  getHeapSpaceStatistics()
    .filter((one) => one.space_name === 'new_large_object_space' || one.space_name === 'large_object_space')
    .reduce((sum, one) => sum + one.space_used_size, 0);

export class ArrayLimit {
  /** The size in bytes from which an array cannot grow again. */
  readonly lastSize: number;
  /** While large objects take more bytes than this, the array that reached the limit may still exist. */
  #freedAt = Infinity;

  constructor(
    private readonly takeLargestAllocation: () => number,
    maxLength = MAX_LENGTH,
  ) {
    this.lastSize = Math.floor((8 * maxLength) / GROWTH);
  }

  /** Returns whether an object of `lastSize` has been allocated since the last check, and is still in use. */
  check(): boolean {
    if (this.takeLargestAllocation() < this.lastSize) return false;
    collectGarbage();
    this.#freedAt = Math.max(largeObjects() - this.lastSize, this.lastSize);
    return this.mayBeKept();
  }

  /** Whether the array that reached the limit is still in the heap, perhaps as garbage. */
  mayBeKept(): boolean {
    if (this.#freedAt !== Infinity && largeObjects() <= this.#freedAt) this.#freedAt = Infinity;
    return this.#freedAt !== Infinity;
  }
}
