/** The JavaScript heap of this thread: its size and its use. All values are bytes. */
import { totalmem } from 'node:os';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

export const MB = 1024 * 1024;
/**
 * The share of the heap that counts as its capacity. The rest is for garbage, for the server, and for a
 * script's allocations between two checks.
 */
const USABLE_SHARE = 0.7;

/**
 * V8's heap limit includes the young generation, which long-lived values cannot use. Newer versions of V8
 * make that generation larger.
 */
const YOUNG_GENERATION = 48 * MB;

/** The size that a flag of Node gives the heap, or Infinity. A percentage wins, and otherwise the last flag. */
function sizeFromFlags(): number {
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`;
  const [, percent] = /.*--max[-_]old[-_]space[-_]size[-_]percentage[= ]([\d.]+)/.exec(flags) ?? [];
  const [, megabytes] = /.*--max[-_](?:old[-_]space|heap)[-_]size[= ](\d+)/.exec(flags) ?? [];
  const memory = () => Math.min(totalmem(), process.constrainedMemory() || Infinity);
  const bytes = percent === undefined ? Number(megabytes) * MB : (memory() * Number(percent)) / 100;
  return (bytes || Infinity) + YOUNG_GENERATION;
}

export const heapSizeLimit = (): number => getHeapStatistics().heap_size_limit;

// Read once, because the addon raises V8's limit when it is reached.
let size = Math.min(heapSizeLimit(), sizeFromFlags());
let standalone = false;
let gc: ((options?: { type: 'minor' }) => void) | undefined;

/** For the standalone server, whose heap may then grow with the system's memory. */
export function claimHeap(): void {
  standalone = true;
}

/** `bytes`: the memory of the machine, or the cgroup's limit if that is less. A size from a flag of Node stays. */
export function followSystemMemory(bytes: number): void {
  if (standalone && sizeFromFlags() === Infinity) size = bytes;
}

/** False if the heap is shared with an embedding application. */
export const ownsHeap = (): boolean => standalone;

export const heapCapacity = (): number => size * USABLE_SHARE;

/** Includes garbage, and the typed arrays and long strings that V8 keeps outside its heap. */
export function heapInUse(): number {
  const { used_heap_size: used, external_memory: external } = getHeapStatistics();
  return used + external;
}

/** V8's heap alone. process.memoryUsage() would fail while no file descriptor is free. */
export const heapUsed = (): number => getHeapStatistics().used_heap_size;

export const heapResident = (): number => getHeapStatistics().total_physical_size;

/** Runs a full collection. Returns its duration in ms. */
export function collectGarbage(): number {
  if (gc === undefined) {
    // Only contexts that are created while the flag is set get the function.
    setFlagsFromString('--expose-gc');
    try {
      gc = (runInNewContext('globalThis.gc') as typeof gc) ?? (() => {});
    } finally {
      setFlagsFromString('--no-expose-gc');
    }
  }
  const start = performance.now();
  gc();
  // Typed arrays are freed in the background, and count until the next collection waits for that.
  gc({ type: 'minor' });
  return performance.now() - start;
}
