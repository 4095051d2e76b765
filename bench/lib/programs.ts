/** Finds the peers and their tools, and installs missing peers in ~/.cache. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { installPeer, PEER } from '../../scripts/valkey/peer.js';
import type { ModeSettings } from './options.js';
import { describeProgram, type ServerProgram } from './server.js';
import { ValkeyBenchmark } from './valkey-benchmark.js';

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function findProgram(name: string, near: readonly string[] = []): string | undefined {
  const path = (process.env.PATH ?? '').split(delimiter);
  const peer = join(PEER, 'bin');
  const folders = process.env.VALKEY_PEER ? [peer, ...path] : [...path, peer];
  return [...near, ...folders].map((folder) => join(folder, name)).find(isExecutable);
}

function micromambaArguments(folder: string, spec: string): string[] {
  return ['create', '-y', '-q', '-p', folder, '--override-channels', '-c', 'conda-forge', spec];
}

export function findOrInstallValkey(): string {
  const found = findProgram('valkey-server');
  if (found) return found;
  try {
    installPeer();
  } catch (error) {
    const command = micromambaArguments('~/valkey', 'valkey-server=9.1').join(' ');
    throw new Error(
      `${(error as Error).message}\nOr run "micromamba ${command}" and pass --valkey ~/valkey/bin/valkey-server.`,
    );
  }
  return join(PEER, 'bin', 'valkey-server');
}

/** Redis is optional: without it, says how to get it. PATH is not searched, where redis-server is often old or a link to Valkey. */
function findOrInstallRedis(): string | undefined {
  const folder = process.env.REDIS_PEER || join(homedir(), '.cache', 'redis-peer');
  const server = join(folder, 'bin', 'redis-server');
  const install = micromambaArguments(folder, 'redis-server=8.8');
  const micromamba = findProgram('micromamba');
  if (!isExecutable(server) && micromamba) {
    process.stderr.write(`Installing Redis 8.8 in ${folder} ...\n`);
    spawnSync(micromamba, install, { stdio: 'inherit' });
  }
  if (isExecutable(server)) return server;
  process.stderr.write(
    `Redis is missing. Run "micromamba ${install.join(' ')}", or pass --redis-server PATH.\n`,
  );
  return undefined;
}

/** option: the value of --redis-server. */
export function secondPeer(option: string | undefined): ServerProgram | null {
  const path = option ?? findOrInstallRedis();
  return path === undefined || path === 'none' ? null : describeProgram('redis', resolve(path));
}

/** The valkey-benchmark nearest to Valkey's server, unless it is too old to have --duration. */
export function findBenchmark({ programs, loadCore, own }: ModeSettings): ValkeyBenchmark | null {
  const path = findProgram('valkey-benchmark', [dirname(programs[1]!.path)]);
  if (!path || !spawnSync(path, ['--help']).stdout?.includes('--duration')) return null;
  return new ValkeyBenchmark(path, loadCore, own);
}

export function requireBenchmark(settings: ModeSettings): ValkeyBenchmark {
  const benchmark = findBenchmark(settings);
  if (!benchmark)
    throw new Error('no valkey-benchmark with --duration found: name a Valkey 9.1 with --valkey');
  return benchmark;
}
