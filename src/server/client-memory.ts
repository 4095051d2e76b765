import type { Config } from '../config/config.js';

/** For a server whose unsent replies hold strings that are otherwise cold or compressed. */
export function limitClientMemoryByDefault(config: Config): void {
  if (!config.wasLoaded('maxmemory-clients')) config.derive('maxmemory-clients', '25%');
  // Otherwise CONFIG REWRITE would leave out a 0, and the next start would derive 25%.
  config.presets.add('maxmemory-clients');
}
