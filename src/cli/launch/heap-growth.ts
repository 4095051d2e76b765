import { setFlagsFromString } from 'node:v8';

/**
 * V8 would let the garbage of scripts grow to three times the live data, and `maxmemory` does not count it. Call this before
 * loading the program, because the code cache is valid for one set of flags.
 */
export function limitHeapGrowth(): void {
  if (process.versions.bun === undefined) setFlagsFromString('--heap-growing-percent=25');
}

/** All items of a reply live until it is printed, so each collection of a slowly growing young generation would copy them. */
export function growYoungGenerationAtOnce(): void {
  if (process.versions.bun === undefined) setFlagsFromString('--semi-space-growth-factor=64');
}
