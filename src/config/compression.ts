// The checks of `value-compression` that need the whole configuration.

import type { Config } from './config.js';

/** Returns why a server cannot run with these parameters, or null. */
export function checkCompression(config: Config): string | null {
  if (config.choice('value-compression') === 'no')
    return config.bool('debug-force-compression') ? 'debug-force-compression needs value-compression' : null;
  return config.str('tier-dir') === ''
    ? null
    : 'tier-dir cannot be combined with value-compression. Turn one of them off';
}
