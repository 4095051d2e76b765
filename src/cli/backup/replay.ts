/** Turns a piece of a backup into an AOF, and loads that. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { listParts, readParts } from '../../backup/archive/chain-reader.js';
import { isBasePart, type Part } from '../../backup/archive/manifest.js';
import type { Piece } from '../../backup/archive/timeline.js';
import type { Store } from '../../backup/store/store.js';
import { fromUtf8, toUtf8 } from '../../base/bytes.js';
import { parseInfo } from '../../base/info-text.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import { infoText } from '../../observability/info.js';
import { Manifest as AofManifest } from '../../persistence/aof-manifest.js';
import type { Report } from '../cluster/screen.js';
import { readText } from '../read-text.js';
import { type ScratchServer, withScratchServer } from './scratch.js';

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
  const { chain, span, time } = piece;
  const { config, report } = context;
  const lines = Object.entries({
    appendonly: 'yes',
    'aof-load-truncated': 'no',
  });
  const renames = config === undefined ? [] : renamedCommands(config);
  const directory = mkdtempSync(join(context.scratch, 'chain-'));
  await download(piece, directory, context);
  if (chain.kind === 'cluster') {
    const slots = span.slots.map(([first, last]) => `${first}-${last}`).join(' ');
    writeFileSync(
      join(directory, 'nodes.conf'),
      `${chain.id} :0@0 myself,master - 0 0 0 connected ${slots}\n`,
    );
    lines.push(['cluster-enabled', 'yes']);
  }
  report.step('Loading');
  const result = await withScratchServer(
    { directory, chain, lines: [...lines, ...renames], time },
    (scratch) => {
      const failed = Number(parseInfo(infoText(scratch.server, ['stats'])).unexpected_error_replies);
      if (failed > 0)
        report.warning(`Commands of chain ${chain.name} that failed when they were replayed: ${failed}.`);
      return work(scratch);
    },
  );
  rmSync(join(directory, DEFAULT_NAMES.appenddirname), { recursive: true });
  return result;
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

/** The offset at which the piece's log ends. */
function endOfLog({ span, time, isSpanEnd }: Piece, log: readonly Part[]): number {
  if (isSpanEnd) return span.end;
  const later = log.flatMap(({ marks }) => marks).find(([second]) => second * 1000 >= time);
  return Math.min(span.end, later?.[1] ?? Infinity);
}

async function download(piece: Piece, directory: string, { store, report }: ReplayContext): Promise<void> {
  const { chain } = piece;
  report.step(`Reading chain ${chain.name}`);
  const parts = await listParts(store, chain);
  const base = parts.filter(isBasePart);
  const log = parts.filter((part) => !isBasePart(part));
  const end = endOfLog(piece, log);
  let count = 0;
  for (let offset = 0; offset < end; count++) offset += log[count]!.length;
  const progress = report.progress(base.length + count, 'files');
  const copy = async (from: readonly Part[], path: string, length: number): Promise<void> => {
    let left = length;
    writeFileSync(path, '');
    for await (const bytes of readParts(store, chain, from)) {
      await appendFile(path, bytes.subarray(0, left));
      left -= bytes.length;
      progress.advance(1);
    }
  };
  const files = createAof(directory, chain.baseFormat === 'rdb' ? 'rdb' : 'aof');
  try {
    await copy(base, files.base, Infinity);
    await copy(log.slice(0, count), files.increment, end);
  } finally {
    progress.end();
  }
}
