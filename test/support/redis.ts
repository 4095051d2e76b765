/** The real Redis 8.8, which `.ci/run redis` installs, for tests and benchmarks of moving from it. */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type RunningValkey, startValkey } from './valkey.js';

const SERVER = join(process.env.REDIS_PEER || join(homedir(), '.cache', 'redis-peer'), 'bin', 'redis-server');

/** The path of redis-server. PATH is not searched: that name often belongs to an older Redis or to Valkey. */
export function findRedisServer(): string | undefined {
  return existsSync(SERVER) ? SERVER : undefined;
}

/** Starts an empty Redis on a free loopback port and waits until it serves. */
export function startRedis(options: readonly string[] = []): Promise<RunningValkey> {
  if (!existsSync(SERVER)) throw new Error(`${SERVER} is missing. Run '.ci/run redis' or set REDIS_PEER.`);
  return startValkey(SERVER, options);
}
