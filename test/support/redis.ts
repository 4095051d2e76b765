/** Runs the real Redis 8.8, for tests and benchmarks of moving from it. */

import { requireRedisServer } from '../../scripts/peers.js';
import { type RunningValkey, startValkey } from './valkey.js';

export { findRedisServer } from '../../scripts/peers.js';

/** Starts an empty Redis on a free loopback port and waits until it serves. */
export function startRedis(options: readonly string[] = []): Promise<RunningValkey> {
  return startValkey(requireRedisServer(), options);
}
