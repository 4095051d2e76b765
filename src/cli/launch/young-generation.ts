/**
 * V8 enlarges the young generation to 32 MB when many objects survive. That makes scripts with large tables faster, but `maxmemory`
 * does not count it, so a server with little data does without. Other versions of V8 size the generation differently and are left alone.
 */
import { setFlagsFromString } from 'node:v8';

const LEAST_DATA_FOR_GROWTH = 256 * 2 ** 20;
let hasReleased = false;

function setGrowthFactor(factor: number): void {
  if (process.versions.v8.startsWith('11.') && !('bun' in process.versions))
    setFlagsFromString(`--semi-space-growth-factor=${factor}`);
}

export function holdYoungGeneration(): void {
  setGrowthFactor(1);
}

/** `dataBytes`: the memory that the server uses, or is allowed to. */
export function fitYoungGeneration(dataBytes: number): void {
  if (hasReleased || dataBytes < LEAST_DATA_FOR_GROWTH) return;
  hasReleased = true;
  setGrowthFactor(2);
}
