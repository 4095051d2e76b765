/**
 * The JavaScript heap that clients make the server keep between commands. It counts in used_memory.
 *
 * Cached scripts and libraries are counted when they are added and removed. The rest (variables of libraries,
 * ACL users, ...) can only be measured as a whole, after a collection, and only in a heap that no application
 * shares.
 */
import type { NativeServer } from '../native/addon.js';
import type { ProgramKind } from '../native/scripts.js';
import { ArrayLimit } from './array-limit.js';
import { collectGarbage, heapCapacity, heapInUse, heapResident, heapUsed, MB, ownsHeap } from './heap.js';

/** The server's own code and tables stay below this, and are not counted. */
const SERVER_HEAP = 24 * MB;
/**
 * A measurement is due once the heap has grown by `bytes` and stayed that large for `ms`. Garbage and buffers
 * rarely last that long.
 */
const MEASURED_GROWTH = { bytes: 48 * MB, ms: 1000 };
/** Repeated measurements take at most this share of the time. */
const COLLECTION_SHARE = 0.01;
/** The share of the heap's capacity for the script cache, and separately for libraries. */
const CODE_SHARE = 0.25;

/** Libraries can keep typed arrays, which are outside V8's heap. In a shared heap they may be the application's. */
const isOverCapacity = (): boolean => (ownsHeap() ? heapInUse() : heapUsed()) > heapCapacity();

export interface CodeSize {
  source: number;
  compiled: number;
}

export class RetainedMemory {
  readonly code: Readonly<Record<ProgramKind, CodeSize>> = {
    script: { source: 0, compiled: 0 },
    function: { source: 0, compiled: 0 },
  };
  readonly arrays = new ArrayLimit(() => this.native.scripts.takeLargestAllocation());
  #measured = 0;
  #lastInUse = 0;
  #grownSince = Infinity;
  #nextCollection = 0;
  #mayBeFull = false;
  #wasFull = false;

  constructor(private readonly native: NativeServer) {}

  /** The retained bytes other than script and library code, as of the last measurement. */
  get measured(): number {
    return this.#measured;
  }

  /**
   * The resident size of the heap, for reports only. It includes garbage, for which no key should be evicted,
   * so it does not count in used_memory.
   */
  get residentHeap(): number {
    return heapResident();
  }

  get total(): number {
    return this.#codeBytes('script') + this.#codeBytes('function') + this.#measured;
  }

  #codeBytes(kind: ProgramKind): number {
    return this.code[kind].source + this.code[kind].compiled;
  }

  /** Bytes of code that may still be added. */
  roomFor(kind: ProgramKind): number {
    return heapCapacity() * CODE_SHARE - this.#codeBytes(kind);
  }

  add(kind: ProgramKind, { source, compiled }: CodeSize): void {
    this.code[kind].source += source;
    this.code[kind].compiled += compiled;
    this.native.scripts.setRetainedBytes(this.total);
  }

  remove(kind: ProgramKind, { source, compiled }: CodeSize): void {
    this.add(kind, { source: -source, compiled: -compiled });
    // A removed library frees its variables too, so allow a new measurement at once.
    if (kind === 'function') this.#nextCollection = 0;
  }

  /** To be called now and then while functions run, so that isHeapFull() costs nothing in the usual case. */
  sample(): void {
    this.#mayBeFull ||= this.#looksFull();
  }

  /** Whether functions must not run: the heap is over its capacity, or holds an array that cannot grow. */
  isHeapFull(): boolean {
    if (!this.#mayBeFull) return false;
    // If the heap looks full, collect garbage and look again. Skip that only if it was also full after a
    // recent collection.
    if (this.#looksFull() && (!this.#wasFull || performance.now() >= this.#nextCollection)) this.#measure();
    this.#wasFull = this.#looksFull();
    this.#mayBeFull = this.#wasFull;
    return this.#wasFull;
  }

  #looksFull(): boolean {
    return this.arrays.mayBeKept() || isOverCapacity();
  }

  /** Called from the server's cron. */
  tick(hasJavaScript: boolean): void {
    // A short call may have ended before its first memory check.
    if (hasJavaScript && this.arrays.check()) this.sample();
    if (!ownsHeap()) return;
    const now = performance.now();
    const hasGrown = heapInUse() > Math.max(this.#lastInUse, SERVER_HEAP) + MEASURED_GROWTH.bytes;
    this.#grownSince = hasGrown ? Math.min(this.#grownSince, now) : Infinity;
    const isDue = this.#measured > 0 || now - this.#grownSince >= MEASURED_GROWTH.ms;
    if (isDue && now >= this.#nextCollection) this.#measure();
  }

  #measure(): void {
    this.#nextCollection = collectGarbage() / COLLECTION_SHARE + performance.now();
    if (!ownsHeap()) return;
    this.#lastInUse = heapInUse();
    // Leaves out array buffers: they hold data in transit, for which no key should be evicted.
    const live = heapUsed();
    this.#measured = Math.max(
      0,
      live - SERVER_HEAP - this.#codeBytes('script') - this.#codeBytes('function'),
    );
    this.native.scripts.setRetainedBytes(this.total);
  }
}
