/** The AOF in `dir`, and what RDB files record of it, read without loading either. Paths are latin1 bytes. */
import { readFileSync, statSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { openAddon } from '../native/addon.js';
import { Manifest } from '../persistence/aof-manifest.js';
import { hasData, sizeOf } from '../persistence/file-contents.js';
import { sealOf } from '../shard/file-marks.js';

export interface FoundAof {
  /** For messages: a path or pattern relative to `dir` that covers its files. */
  readonly name: string;
  /** Null for a single file, as before Redis 7. */
  readonly manifest: Manifest | null;
  readonly paths: readonly string[];
}

export const inDir = (config: Config, name: string): string => joinPath(config.directory.path, name);

/** Null also for an AOF whose manifest cannot be read, which the load reports. */
export function findAof(config: Config, name = config.str('appendfilename')): FoundAof | null {
  const directory = config.str('appenddirname');
  const pathOf = (file: string): string => inDir(config, joinPath(directory, file));
  if (sizeOf(pathOf(`${name}.manifest`)) === undefined) {
    const single = inDir(config, name);
    return sizeOf(single) === undefined ? null : { name, manifest: null, paths: [single] };
  }
  try {
    const manifest = Manifest.parse(readFileSync(toPath(pathOf(`${name}.manifest`)), 'latin1'));
    return {
      name: `${directory}/${name}*`,
      manifest,
      paths: manifest.files.map((file) => pathOf(file.name)),
    };
  } catch {
    return null;
  }
}

const markOf = (paths: readonly string[] | undefined): string =>
  (paths && sealOf(paths.map(toPath))) ?? 'none';

/** What a snapshot records: whether the AOF has its data too, and the marks of the AOF beside it and of its base. */
export function stateOf(aof: FoundAof | null, isOn: boolean): string {
  return `${isOn ? 'yes' : 'no'} ${markOf(aof?.paths)} ${markOf(aof?.paths.slice(0, 1))}`;
}

/**
 * Where a snapshot stands in the history of an AOF, by the contents of both: it has the AOF's present data or later ones
 * (`end`), it was saved while this base had fewer writes (`within`), or it began before or after the base did.
 */
export function placeOf(snapshot: string, aof: FoundAof): 'end' | 'within' | 'before' | 'after' | 'unknown' {
  const { aofState: recorded, created } = openAddon().readRdbOrigin(snapshot);
  const [, mark, baseMark] = recorded.split(' ');
  if (mark === markOf(aof.paths)) return 'end';
  const base = markOf(aof.paths.slice(0, 1));
  if (baseMark === base) return 'within';
  // A restore from a backup installs one file as both the snapshot and the base.
  if (base !== 'none' && markOf([snapshot]) === base)
    return aof.paths.slice(1).every((path) => sizeOf(path) === 0) ? 'end' : 'within';
  const baseCreated = openAddon().readRdbOrigin(aof.paths[0] ?? '').created;
  if (created === 0 || baseCreated === 0 || created === baseCreated) return 'unknown';
  return created < baseCreated ? 'before' : 'after';
}

/** Whether the base is the one that a first start in an empty directory creates. */
export function hasEmptyFirstBase({ manifest, paths: [base = ''] }: FoundAof): boolean {
  // The base is missing if the move of a single file into the directory was interrupted.
  return manifest?.base?.seq === 1 && sizeOf(base) !== undefined && !hasData(base);
}

/** Whether the AOF is still as a first start in an empty directory creates it. */
export function isUnusedAof(aof: FoundAof): boolean {
  const [base = '', ...increments] = aof.paths;
  if (aof.manifest === null) return sizeOf(base) === 0;
  return hasEmptyFirstBase(aof) && increments.every((path) => sizeOf(path) === 0);
}

export function lastWriteMs(paths: readonly string[]): number {
  return Math.max(...paths.map((path) => statSync(toPath(path), { throwIfNoEntry: false })?.mtimeMs ?? 0));
}

export function refusal(text: string): ServerError {
  return new ServerError('ERR_KVASIR_CONFIG', toUtf8(text));
}
