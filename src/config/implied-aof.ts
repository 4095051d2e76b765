// The AOF that a container, a group's node and an embedded server have unless `appendonly` is given.

import type { Config } from './config.js';

/** CONFIG REWRITE records the choice, so that a later change of `save` does not turn the AOF off. */
export function implyAof(config: Config): void {
  if (config.wasLoaded('appendonly') || config.bool('failover-witness')) return;
  config.assign('appendonly', 'yes');
  config.presets.add('appendonly');
}
