/** The temporary directory and the temporary servers of a restore. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join, resolve } from 'node:path';
import { affectsLoading, type Manifest } from '../../backup/archive/manifest.js';
import type { RecordedTier } from '../../backup/archive/tier-settings.js';
import { fromUtf8 } from '../../base/bytes.js';
import { infoRows, parseInfo } from '../../base/info-text.js';
import { ServerError } from '../../base/server-error.js';
import { ToolError } from '../../client/errors.js';
import { findParameter } from '../../config/config.js';
import { PrivateDirectory } from '../../config/directory.js';
import { configureEmbedded, type DirectiveLine } from '../../embedded/options.js';
import { openAddon } from '../../native/addon.js';
import { infoText } from '../../observability/info.js';
import type { AofSections } from '../../persistence/aof-load.js';
import type { ServerSetup } from '../../server/configure.js';
import { Server } from '../../server/server.js';
import type { Endpoint } from '../access.js';
import { STOP_SIGNALS } from '../interruption.js';
import type { Footprint } from './scratch-tier.js';

const QUOTED_WARNINGS = 5;

/** Runs `work` with a private directory inside `parent`, which is removed afterwards, also after a signal. */
export async function withScratchDirectory<T>(
  parent: string,
  work: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(resolve(parent), 'kvasir-restore-'));
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  const interrupt = (signal: NodeJS.Signals): never => {
    remove();
    process.stderr.write('\nInterrupted before the end.\n');
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, interrupt);
  try {
    return await work(directory);
  } finally {
    remove();
    for (const signal of STOP_SIGNALS) process.off(signal, interrupt);
  }
}

export interface ScratchServer {
  readonly server: Server;
  readonly endpoint: Endpoint;
  /** Writes dump.rdb, and returns its path. @throws ToolError */
  save(): string;
}

export interface ScratchSettings {
  readonly directory: string;
  /** The server takes the parameters that this chain recorded. */
  readonly chain: Manifest;
  readonly lines: readonly DirectiveLine[];
  /** The server's clock stands still at this time, so that no more keys expire. */
  readonly time: number;
  readonly tier: RecordedTier | null;
  readonly aofSections?: AofSections;
}

/** @throws ToolError if its tier cannot be opened */
function createServer(setup: ServerSetup): Server {
  try {
    return new Server(setup, { ownsThread: false, ownsProcess: true });
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    throw new ToolError(
      `${error.message}\nChoose another directory with --tier-dir, or load into memory with --tier-dir ''.`,
    );
  }
}

/** Runs `work` once a server in this process has loaded the directory. @throws ToolError */
export async function withScratchServer<T>(
  { directory, chain, lines, time, tier, aofSections }: ScratchSettings,
  work: (scratch: ScratchServer) => Promise<T> | T,
): Promise<T> {
  const password = randomBytes(20).toString('hex');
  const recorded = Object.entries(chain.settings).filter(
    ([name]) => affectsLoading(name) && findParameter(name) !== null,
  );
  const fixed = {
    dir: fromUtf8(directory),
    save: '',
    // Compression would be most of the save's CPU time.
    rdbcompression: 'no',
    logfile: '/dev/null',
    'maxmemory-clients': '0',
    requirepass: password,
    'cluster-bus-password': password,
  };
  const setup = configureEmbedded([...recorded, ...Object.entries(fixed), ...lines], new PrivateDirectory());
  if (
    setup.config.choice('value-compression') !== 'no' &&
    (tier !== null || openAddon().compressionProblem() !== '')
  )
    setup.config.assign('value-compression', 'no');
  if (tier !== null) {
    // Not directives, because the free space may not allow their ratio.
    setup.config.assign('tier-dir', fromUtf8(tier.directory));
    setup.config.assign('tier-size', `${tier.size}`);
    setup.config.assign('maxmemory', `${tier.maxmemory}`);
  }
  let warnings: string[] = [];
  setup.log.onWarning = (text) => {
    warnings = [...warnings, text.trim()].slice(-QUOTED_WARNINGS);
  };
  const failure = (text: string): ToolError => new ToolError([text, ...warnings].join('\n  '));
  const server = createServer(setup);
  const keepAlive = setInterval(() => {}, 1000);
  const save = (): string => {
    if (!server.rdb.save({ keepCache: true, unlogged: true }))
      throw failure(`Cannot save the data in ${directory}.`);
    return join(directory, 'dump.rdb');
  };
  try {
    server.native.testing.setClock(true, time, 0, true);
    await server.start({ ephemeralPort: true, aofSections });
    const endpoint = {
      address: { host: '127.0.0.1', port: server.port },
      access: { user: null, password, timeoutMs: 0 },
    };
    return await work({ server, endpoint, save });
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    const hint = warnings.some((text) => text.includes('unknown command'))
      ? ' If the server renames commands, add --config with its file.'
      : '';
    throw failure(`Chain ${chain.name} cannot be loaded.${hint}`);
  } finally {
    await server.stop(new Set(['nosave', 'now', 'force']));
    clearInterval(keepAlive);
  }
}

export function footprintOf({ server }: ScratchServer): Footprint {
  const info = parseInfo(infoText(server, ['memory', 'tier']));
  return { memory: Number(info.used_memory), coldBytes: Number(info.tier_cold_bytes ?? 0) };
}

export function countKeys({ server }: ScratchServer): number {
  return infoRows(parseInfo(server.native.info.keyspace()), 'db').reduce(
    (sum, [, { keys }]) => sum + Number(keys),
    0,
  );
}
