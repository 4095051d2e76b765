/** What a manifest's settings say of its server's tier. A reader that ignores them loads all data into memory. */
import { resolve } from 'node:path';
import { toUtf8 } from '../../base/bytes.js';
import type { Coverage } from './manifest.js';

export interface RecordedTier {
  readonly directory: string;
  readonly size: number;
  readonly maxmemory: number;
}

export const TIER_PARAMETERS = ['dir', 'tier-dir', 'tier-size', 'maxmemory'] as const;

/** Empty without a tier. */
export function tierSettings(
  read: (name: (typeof TIER_PARAMETERS)[number]) => string | undefined,
): Coverage['settings'] {
  const directory = read('tier-dir');
  if (!directory) return {};
  return {
    'tier-dir': resolve(read('dir') ?? '', directory),
    'tier-size': read('tier-size') ?? '0',
    maxmemory: read('maxmemory') ?? '0',
  };
}

export function recordedTier({ settings }: Coverage): RecordedTier | null {
  const directory = settings['tier-dir'];
  const [size, maxmemory] = [Number(settings['tier-size']), Number(settings.maxmemory)];
  return directory && size > 0 && maxmemory > 0 ? { directory: toUtf8(directory), size, maxmemory } : null;
}
