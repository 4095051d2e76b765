/** Selects the peers and their tools for a run, and installs missing peers. */
import { spawnSync } from 'node:child_process';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import {
  findOnPath,
  findRedisServer,
  findValkeyProgram,
  findValkeyServer,
  isExecutable,
  redisPeer,
  requireValkeyServer,
} from '../../../scripts/peers.js';
import { installPeer } from '../../../scripts/valkey/peer.js';
import { ValkeyBenchmark } from '../load/valkey-benchmark.js';
import type { ModeSettings } from '../options.js';
import { describeProgram, type ServerProgram } from './server.js';

function micromambaArguments(folder: string, spec: string): string[] {
  return ['create', '-y', '-q', '-p', folder, '--override-channels', '-c', 'conda-forge', spec];
}

export function findOrInstallValkey(): string {
  const found = findValkeyServer();
  if (found) return found;
  try {
    installPeer();
  } catch (error) {
    const command = micromambaArguments('~/valkey', 'valkey-server=9.1').join(' ');
    throw new Error(
      `${(error as Error).message}\nOr run "micromamba ${command}" and pass --valkey ~/valkey/bin/valkey-server.`,
    );
  }
  return requireValkeyServer();
}

/** Redis is optional. If it is not available, prints how to get it. */
function findOrInstallRedis(): string | undefined {
  const folder = redisPeer();
  const install = micromambaArguments(folder, 'redis-server=8.8');
  const micromamba = findOnPath('micromamba');
  if (!findRedisServer() && micromamba) {
    process.stderr.write(`Installing Redis 8.8 in ${folder} ...\n`);
    spawnSync(micromamba, install, { stdio: 'inherit' });
  }
  const server = findRedisServer();
  if (server) return server;
  process.stderr.write(
    `Redis is missing. Run "micromamba ${install.join(' ')}", or pass --redis-server PATH.\n`,
  );
  return undefined;
}

export function findOrInstallKvrocks(): ServerProgram {
  const folder = resolve(process.env.KVROCKS_PEER || join(homedir(), '.cache/kvrocks-peer'));
  const [path, install] = [join(folder, 'bin/kvrocks'), micromambaArguments(folder, 'kvrocks=2.14')];
  if (!isExecutable(path)) {
    process.stderr.write(`Installing Kvrocks in ${folder} ...\n`);
    spawnSync('micromamba', install, { stdio: 'inherit' });
  }
  if (isExecutable(path)) return describeProgram('kvrocks', path);
  throw new Error(`Kvrocks is missing. Run "micromamba ${install.join(' ')}", or set KVROCKS_PEER.`);
}

/** option: the value of --redis-server. */
export function secondPeer(option: string | undefined): ServerProgram | null {
  const path = option ?? findOrInstallRedis();
  return path === undefined || path === 'none' ? null : describeProgram('redis', resolve(path));
}

/** The valkey-benchmark nearest to Valkey's server, unless it is too old to have --duration. */
export function findBenchmark({ programs, loadCore, own }: ModeSettings): ValkeyBenchmark | null {
  const path = findValkeyProgram('valkey-benchmark', [dirname(programs[1]!.path)]);
  if (!path || !spawnSync(path, ['--help']).stdout?.includes('--duration')) return null;
  return new ValkeyBenchmark(path, loadCore, own);
}

export function requireBenchmark(settings: ModeSettings): ValkeyBenchmark {
  const benchmark = findBenchmark(settings);
  if (!benchmark)
    throw new Error('no valkey-benchmark with --duration found: name a Valkey 9.1 with --valkey');
  return benchmark;
}
