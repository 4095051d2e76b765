/** The servers of --tier, each with a bounded page cache. */
import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type Fields, parseInfo } from '../../../../src/base/info-text.js';
import type { ModeSettings } from '../../options.js';
import { until } from '../../servers/nodes.js';
import { findOrBuildPageCacheLimit } from '../../servers/own-programs.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';

export const MB = 2 ** 20;
/** The share of the data that fits in memory, unless a row names another. */
export const BASE_SHARE = 1 / 8;
/** 128 MB for 8 GB. */
const PAGE_CACHE_SHARE = 1 / 64;
/** /tmp may be a tmpfs. */
const DISK = process.env.TMPDIR || '/var/tmp';
export const PATIENCE_SECONDS = 3600;
export const KVROCKS_TUNING =
  '--workers 16 --rocksdb.block_size 4096 --rocksdb.compression no --rocksdb.write_options.disable_wal yes';

export const dataBytes = ({ keys, valueSize }: ModeSettings, share = 1): number =>
  Math.ceil(keys * valueSize * share);
export const pageCacheBytes = (settings: ModeSettings): number => dataBytes(settings, PAGE_CACHE_SHARE);
export const newFolder = (): string => mkdtempSync(join(DISK, 'kvasir-bench-'));

export interface Side {
  readonly name: string;
  readonly program: ServerProgram;
  readonly args: readonly string[];
}

export const inMemory = ({ programs }: ModeSettings): Side => ({
  name: 'Kvasir, all in memory',
  program: programs[0]!,
  args: [],
});

export const tiered = (settings: ModeSettings, share: number): Side => ({
  name: 'Kvasir with a tier',
  program: settings.programs[0]!,
  args: [
    '--tier-dir',
    DISK,
    '--tier-size',
    `${dataBytes(settings, 2.5)}`,
    '--maxmemory',
    `${dataBytes(settings, share)}`,
  ],
});

export const kvrocks = (settings: ModeSettings, share: number, program: ServerProgram): Side => ({
  name: 'Kvrocks',
  program,
  args: `${KVROCKS_TUNING} --rocksdb.block_cache_size ${Math.ceil(dataBytes(settings, share) / MB)}`.split(
    ' ',
  ),
});

export async function start(
  settings: ModeSettings,
  { program, args }: Side,
  folder = newFolder(),
  cores = `${settings.serverCore}`,
): Promise<BenchServer> {
  const limiter = findOrBuildPageCacheLimit(settings.root);
  const server = await BenchServer.start(program, cores, args, folder);
  spawn(limiter, [`${server.pid}`, `${pageCacheBytes(settings)}`], { stdio: 'inherit' }).unref();
  return server;
}

export const infoOf = async ({ client }: BenchServer): Promise<Fields> =>
  parseInfo(await client.command('INFO'));

export const untilField = (server: BenchServer, field: string, value: string): Promise<void> =>
  until(`${field}:${value}`, async () => (await infoOf(server))[field] === value, PATIENCE_SECONDS, 50);

/** Gives every key a new random value. */
export async function writeAll(
  { own, keys, valueSize }: ModeSettings,
  server: BenchServer,
  seed = 0,
): Promise<void> {
  const options = `--fill ${keys} --value-size ${valueSize} --seed ${seed} --clients 4 --pipeline 32 --drain 600`;
  await own.invoke(server, `${options} -- SET key:__rand_int__ __noise__`.split(' '));
  if (server.program.id !== 'kvrocks') return;
  await server.client.command('COMPACT');
  await untilField(server, 'is_compacting', 'no');
}

export const untilSaveEnds = (server: BenchServer): Promise<void> =>
  untilField(server, server.program.id === 'kvrocks' ? 'bgsave_in_progress' : 'rdb_bgsave_in_progress', '0');
