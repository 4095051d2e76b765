// The checks of a tier's parameters that need the whole configuration.

import type { Config } from './config.js';
import { MB } from './parameter.js';

export const MIN_TIER_SIZE = 64 * MB;
/** The range of `tier-size`, in multiples of `maxmemory`. */
export const TIER_RATIO = { min: 4, max: 32 } as const;

/** The parameters of checkTier() that CONFIG SET can change. */
export const TIER_DEPENDS_ON = ['maxmemory', 'repl-diskless-load', 'durable-replication'] as const;

/** Returns why a server cannot run with these parameters, or null. */
export function checkTier(config: Config): string | null {
  const [size, maxmemory] = [config.int('tier-size'), config.int('maxmemory')];
  if (config.str('tier-dir') === '') {
    if (config.bool('debug-force-tier')) return 'debug-force-tier needs tier-dir';
    return size === 0 ? null : 'tier-size needs tier-dir, a directory on a local SSD';
  }
  if (size < MIN_TIER_SIZE) return 'tier-dir needs a tier-size of at least 64mb';
  // The forced mode runs tests that were written for any settings.
  if (config.bool('debug-force-tier')) return null;
  const [least, most] = [Math.ceil(size / TIER_RATIO.max), Math.floor(size / TIER_RATIO.min)];
  if (maxmemory < least || maxmemory > most)
    return `tier-size must be ${TIER_RATIO.min} to ${TIER_RATIO.max} times maxmemory. Set maxmemory between ${least} and ${most}, or start with another tier-size`;
  if (config.choice('repl-diskless-load') === 'swapdb')
    return 'tier-dir cannot be combined with repl-diskless-load swapdb. Use flush-before-load';
  if (config.str('failover-group') !== '')
    return 'tier-dir cannot be combined with failover-group. Use replicaof, or no tier';
  if (config.bool('durable-replication'))
    return 'tier-dir cannot be combined with durable-replication. Turn one of them off';
  return null;
}
