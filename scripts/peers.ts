/** Finds the Valkey and Redis programs that the tests, benchmarks and scripts compare Kvasir with. */
import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';

/** Holds Valkey's programs in `bin` and its source tree in `src`. valkey/peer.ts installs them. */
export const VALKEY_PEER = resolve(process.env.VALKEY_PEER || join(homedir(), '.cache/valkey-peer'));

/** The sample files of Valkey's own tests. */
export const VALKEY_ASSETS = join(VALKEY_PEER, 'src/tests/assets');

/** Holds `bin/redis-server`. `.ci/run redis` installs it. */
export function redisPeer(): string {
  return resolve(process.env.REDIS_PEER || join(homedir(), '.cache/redis-peer'));
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Searches `firstFolders`, then PATH. */
export function findOnPath(name: string, firstFolders: readonly string[] = []): string | undefined {
  const folders = [...firstFolders, ...(process.env.PATH ?? '').split(delimiter)];
  return folders.map((folder) => join(folder, name)).find(isExecutable);
}

export function findValkeyProgram(name: string, firstFolders: readonly string[] = []): string | undefined {
  return findOnPath(name, [...firstFolders, join(VALKEY_PEER, 'bin')]);
}

export function findValkeyServer(): string | undefined {
  return findValkeyProgram('valkey-server');
}

export function requireValkeyServer(): string {
  const path = findValkeyServer();
  if (path !== undefined) return path;
  throw new Error(
    `No valkey-server in ${VALKEY_PEER}/bin or on PATH. Run '.ci/run valkey' or set VALKEY_PEER.`,
  );
}

/** PATH is not searched, because its redis-server is often an older Redis or a link to Valkey. */
export function findRedisServer(): string | undefined {
  const path = join(redisPeer(), 'bin/redis-server');
  return isExecutable(path) ? path : undefined;
}

export function requireRedisServer(): string {
  const path = findRedisServer();
  if (path !== undefined) return path;
  throw new Error(`No redis-server in ${redisPeer()}/bin. Run '.ci/run redis' or set REDIS_PEER.`);
}

/** SeaweedFS is the S3 store of the tests. `.ci/run` installs it. */
export function findSeaweedFs(): string | undefined {
  return findOnPath('weed', [join(homedir(), '.cache/seaweedfs-peer/bin')]);
}
