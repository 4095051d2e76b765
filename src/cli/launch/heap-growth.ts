import { setFlagsFromString } from 'node:v8';

/**
 * V8 would let the garbage of scripts grow to three times the live data, and `maxmemory` does not count it. Call this before
 * loading the program, because the code cache is valid for one set of flags.
 */
export function limitHeapGrowth(): void {
  if (process.versions.bun === undefined) setFlagsFromString('--heap-growing-percent=25');
}
