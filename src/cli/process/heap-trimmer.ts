/**
 * Releases the memory that V8 and malloc keep after a burst of scripts or administrative commands. V8's own
 * memory reducer is off (../launch/memory-reducer.ts), because it pauses the server even when there is little to gain.
 */
import type { Config } from '../../config/config.js';
import type { ProcessBinding } from '../../native/process.js';
import { heapInUse, MB } from '../../scripting/heap.js';

const PERIOD_MS = 2000;
/**
 * No trimming while JavaScript allocates and collects more than this per period: its heap would only grow
 * again.
 */
const BUSY_BYTES = 8 * MB;
/**
 * A burst of activity can undo one trim unnoticed. Overhead that remains after this many trims in a row is
 * assumed to be in use.
 */
const MAX_ATTEMPTS = 2;

interface MemorySample {
  used: number;
  /** Resident memory outside both the allocator and used_memory. */
  overhead: number;
}

export class HeapTrimmer {
  /** Each stage after the first lasts one period. */
  #stage: 'idle' | 'watching' | 'collecting' | 'trimming' = 'idle';
  #dueMs = 0;
  /**
   * The overhead against which growth is measured: the lowest one since trimming last reached MAX_ATTEMPTS.
   */
  #baseline = Infinity;
  /**
   * The overhead at start, a lower limit for the baseline: allocated pages that were never written make the
   * overhead look smaller.
   */
  #atStart: number | undefined;
  #attempts = 0;
  #lastHeap = 0;
  #turnover = 0;

  constructor(
    private readonly config: Config,
    private readonly addon: ProcessBinding,
    private readonly usage: () => MemorySample,
  ) {}

  tick(nowMs: number): void {
    if (this.#stage === 'watching') this.#sampleHeap();
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + PERIOD_MS;
    if (this.#stage === 'trimming' && ++this.#attempts === MAX_ATTEMPTS) this.#baseline = Infinity;

    if (this.#stage === 'collecting') {
      // Trim after the garbage collection, which returns buffers and long strings to malloc.
      this.addon.trimMalloc();
      this.#stage = 'trimming';
    } else if (!this.#overheadHasGrown()) {
      this.#attempts = 0;
      this.#stage = 'idle';
    } else if (this.#stage === 'watching' && this.#turnover < BUSY_BYTES) {
      this.addon.shrinkJsHeap();
      this.#stage = 'collecting';
    } else {
      if (this.#stage === 'watching') this.#attempts = 0;
      this.#lastHeap = heapInUse();
      this.#turnover = 0;
      this.#stage = 'watching';
    }
  }

  #sampleHeap(): void {
    const heap = heapInUse();
    this.#turnover += Math.abs(heap - this.#lastHeap);
    this.#lastHeap = heap;
  }

  #overheadHasGrown(): boolean {
    const { used, overhead } = this.usage();
    this.#atStart ??= overhead;
    this.#baseline = Math.max(this.#atStart, Math.min(this.#baseline, overhead));
    const growth = overhead - this.#baseline;
    return (
      this.config.bool('activedefrag') &&
      growth >= this.config.int('active-defrag-ignore-bytes') &&
      growth * 100 >= used * this.config.int('active-defrag-threshold-lower')
    );
  }
}
