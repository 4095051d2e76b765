/** Loads a piece of a backup as an AOF: the base after its download, and the log during its download. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { listParts, neededParts, readManifest, readParts } from '../../backup/archive/chain-reader.js';
import { FIRST_WHOLE, type Part } from '../../backup/archive/manifest.js';
import { recordedTier } from '../../backup/archive/tier-settings.js';
import type { Piece } from '../../backup/archive/timeline.js';
import type { Store } from '../../backup/store/store.js';
import { fromUtf8, toUtf8 } from '../../base/bytes.js';
import { parseInfo } from '../../base/info-text.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import { infoText } from '../../observability/info.js';
import { Manifest as AofManifest } from '../../persistence/aof-manifest.js';
import { readText } from '../read-text.js';
import type { Report } from '../report.js';
import { writeSections } from './log-sections.js';
import { type ScratchServer, withScratchServer } from './scratch.js';
import { placeTier } from './scratch-tier.js';

const DEFAULT_NAMES = {
  dbfilename: 'dump.rdb',
  appenddirname: 'appendonlydir',
  appendfilename: 'appendonly.aof',
};

export type FileNames = typeof DEFAULT_NAMES;

export interface ReplayContext {
  readonly store: Store;
  /** A directory that the caller removes. */
  readonly scratch: string;
  /** The server's configuration file, for its rename-command lines and file names. */
  readonly config: string | undefined;
  readonly tierDir: string | undefined;
  readonly report: Report;
}

/** Creates an AOF with a manifest and an empty increment. The caller creates the base. */
export function createAof(
  directory: string,
  baseFormat: 'rdb' | 'aof',
  { appenddirname, appendfilename } = DEFAULT_NAMES,
): { base: string; increment: string } {
  const manifest = AofManifest.empty
    .withBase(fromUtf8(appendfilename), baseFormat)
    .withIncrement(fromUtf8(appendfilename));
  const folder = join(directory, appenddirname);
  const [base, increment] = manifest.files.map(({ name }) => join(folder, toUtf8(name))) as [string, string];
  mkdirSync(folder, { mode: 0o700 });
  writeFileSync(join(folder, `${appendfilename}.manifest`), manifest.format(), { mode: 0o600, flush: true });
  writeFileSync(increment, '', { mode: 0o600 });
  return { base, increment };
}

/** Runs `work` on a server that has the piece's data, and perhaps keys of other slots. */
export async function replay<T>(
  piece: Piece,
  context: ReplayContext,
  work: (scratch: ScratchServer) => T,
): Promise<T> {
  const { span, time } = piece;
  const { store, config, report } = context;
  const chain = await readManifest(store, piece.chain.name);
  const lines = Object.entries({
    appendonly: 'yes',
    'aof-load-truncated': 'no',
  });
  const renames = config === undefined ? [] : renamedCommands(config);
  const directory = mkdtempSync(join(context.scratch, 'chain-'));
  if (chain.kind === 'cluster') {
    const slots = span.slots.map(([first, last]) => `${first}-${last}`).join(' ');
    let nodes = `${chain.id} :0@0 myself,master - 0 0 0 connected ${slots}\n`;
    lines.push(['cluster-enabled', 'yes']);
    const { [FIRST_WHOLE]: firstWhole, 'cluster-databases': count } = chain.settings;
    if (firstWhole !== undefined) {
      // The log's slot migrations and FLUSHSLOT must find each key in the slot that it had.
      nodes += `vars databases ${count} firstWholeDatabase ${firstWhole}\n`;
      lines.push([FIRST_WHOLE, firstWhole], ['durable-replication', 'yes']);
    }
    writeFileSync(join(directory, 'nodes.conf'), nodes);
  }
  report.step(`Loading chain ${chain.name}`);
  const recorded = recordedTier(chain);
  const tier = recorded && placeTier(recorded, context);
  const { base, log, logLength } = neededParts(piece, await listParts(store, chain));
  const files = createAof(directory, chain.baseFormat === 'rdb' ? 'rdb' : 'aof');
  const progress = report.progress(base.length + log.length, 'files');
  async function* read(parts: readonly Part[], length: number): AsyncGenerator<Buffer> {
    let left = length;
    for await (const bytes of readParts(store, chain, parts)) {
      yield bytes.subarray(0, left);
      left -= bytes.length;
      progress.advance(1);
    }
  }
  const aofSections = () => writeSections(log, read(log, logLength), files.increment);
  const settings = { directory, chain, lines: [...lines, ...renames], time, tier, aofSections };
  try {
    await writeFile(files.base, read(base, Infinity));
    return await withScratchServer(settings, (scratch) => {
      progress.end();
      rmSync(join(directory, DEFAULT_NAMES.appenddirname), { recursive: true });
      const failed = Number(parseInfo(infoText(scratch.server, ['stats'])).unexpected_error_replies);
      if (failed > 0)
        report.warning(`Commands of chain ${chain.name} that failed when they were replayed: ${failed}.`);
      return work(scratch);
    });
  } finally {
    progress.end();
  }
}

/** Downloads a piece that is only an RDB file, and returns its path. Null for one that has to be replayed. */
export async function downloadSnapshot(
  piece: Piece,
  { store, scratch, report }: ReplayContext,
): Promise<string | null> {
  const chain = await readManifest(store, piece.chain.name);
  if (chain.baseFormat !== 'rdb') return null;
  const { base, logLength } = neededParts(piece, await listParts(store, chain));
  if (logLength > 0) return null;
  report.step(`Reading chain ${chain.name}`);
  const path = join(mkdtempSync(join(scratch, 'chain-')), DEFAULT_NAMES.dbfilename);
  await writeFile(path, readParts(store, chain, base), { mode: 0o600 });
  return path;
}

function configLines(file: string): string[][] {
  return fromUtf8(readText(file))
    .split('\n')
    .map((line) => splitWords(line) ?? []);
}

/** The names under which a server with this configuration file looks for its data. @throws ToolError */
export function fileNames(config: string | undefined): FileNames {
  const names = { ...DEFAULT_NAMES };
  for (const [word = '', value = ''] of config === undefined ? [] : configLines(config)) {
    const name = word.toLowerCase();
    if (!Object.hasOwn(names, name)) continue;
    if (/^\.{0,2}$|\//.test(value)) throw new ToolError(`${name} in ${config} is not a file name.`);
    names[name as keyof FileNames] = toUtf8(value);
  }
  return names;
}

function renamedCommands(file: string): string[][] {
  return configLines(file).filter(([name, , to]) => name?.toLowerCase() === 'rename-command' && Boolean(to));
}
