import { setFlagsFromString } from 'node:v8';

/**
 * V8 enlarges the young generation when many objects survive, as a server's tables do while it starts. An idle server would keep
 * those 2 MB. Returns a function that allows growth again. Other versions of V8 size the generation differently and are left alone.
 */
export function holdYoungGeneration(): () => void {
  if (!process.versions.v8.startsWith('11.') || 'bun' in process.versions) return () => {};
  setFlagsFromString('--semi-space-growth-factor=1');
  return () => setFlagsFromString('--semi-space-growth-factor=2');
}
