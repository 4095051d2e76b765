/** Reads what a directory shows of its data files, without loading them. Names and paths are latin1 bytes. */
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { toPath } from '../../base/bytes.js';
import { errorCode } from '../../base/errno.js';
import { readTextFile } from '../../base/text-file.js';
import type { Config } from '../../config/config.js';
import { joinPath } from '../../config/directory.js';
import { isAofPart, Manifest, ManifestError } from '../aof-manifest.js';
import { hasData, namesIn, sizeOf } from '../file-contents.js';
import { markOfAof, sealOf } from '../file-marks.js';
import type { AofFacts, SnapshotFacts } from './choose.js';
import { type RdbHeader, readRdbHeader } from './rdb-header.js';
import { NO_AOF, NO_SNAPSHOT, type OrderRecord, parseRecord } from './record.js';

/** The values of the parameters that name a snapshot and its AOF. */
export interface Place {
  readonly dir: string;
  readonly dbfilename: string;
  readonly appenddirname: string;
  readonly appendfilename: string;
}

export interface FoundAof extends Omit<AofFacts, 'isLocked'> {
  /** Null if it is damaged, or is missing and cannot be recreated. */
  readonly manifest: Manifest | null;
  /** In the manifest's order. The base of an AOF from before Redis 7 is not in the AOF directory yet. */
  readonly paths: readonly string[];
}

/** Leaves room for the prefix and the suffixes of the record's temporary file. */
const MAX_PAIR_LENGTH = 240;

export const placeOf = (config: Config): Place => ({
  dir: config.directory.path || '.',
  dbfilename: config.str('dbfilename'),
  appenddirname: config.str('appenddirname'),
  appendfilename: config.str('appendfilename'),
});

export const snapshotPath = ({ dir, dbfilename }: Place): string => joinPath(dir, dbfilename);
export const aofDirectory = ({ dir, appenddirname }: Place): string => joinPath(dir, appenddirname);
export const inAofDirectory = (place: Place, name: string): string => joinPath(aofDirectory(place), name);
export const manifestPath = (place: Place): string =>
  inAofDirectory(place, `${place.appendfilename}.manifest`);

export function recordName({ appendfilename, dbfilename }: Omit<Place, 'dir'>): string {
  const pair = `${appendfilename}.${dbfilename}`;
  return `${pair.length > MAX_PAIR_LENGTH ? createHash('sha256').update(pair).digest('hex') : pair}.order`;
}

export const recordPath = (place: Place): string => inAofDirectory(place, recordName(place));

const isMissing = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '');

/** A record that cannot be read has no lines. */
export function readRecord(place: Place): OrderRecord | null {
  try {
    return parseRecord(readTextFile(recordPath(place)));
  } catch (error) {
    return isMissing(error) ? null : parseRecord('');
  }
}

export function markOfSnapshot(path: string): string {
  return sizeOf(path) === undefined ? NO_SNAPSHOT : (sealOf([toPath(path)]) ?? 'unreadable');
}

function writtenAt(paths: readonly string[]): number {
  const times = paths.map((path) => (sizeOf(path) === undefined ? 0 : statSync(toPath(path)).mtimeMs));
  return Math.max(0, ...times) / 1000;
}

export function findSnapshot(place: Place): (SnapshotFacts & RdbHeader) | null {
  const path = snapshotPath(place);
  const mark = markOfSnapshot(path);
  if (mark === NO_SNAPSHOT) return null;
  return { ...readRdbHeader(path), mark, hasData: hasData(path), written: writtenAt([path]) };
}

export function findAof(place: Place): FoundAof | null {
  const { appendfilename } = place;
  const single = joinPath(place.dir, appendfilename);
  const singleSize = sizeOf(single);
  const findSingle = () => describeAof(Manifest.upgraded(appendfilename), [single]);
  let manifest: Manifest;
  try {
    manifest = Manifest.parse(readFileSync(toPath(manifestPath(place)), 'latin1'));
  } catch (error) {
    if (!(error instanceof ManifestError) && errorCode(error) === undefined) throw error;
    if (isMissing(error) && singleSize !== undefined) return findSingle();
    const parts = namesIn(aofDirectory(place)).filter((name) => isAofPart(appendfilename, name));
    if (isMissing(error) && !parts.some((name) => hasData(inAofDirectory(place, name)))) return null;
    const first = isMissing(error) ? Manifest.ofFirstParts(appendfilename, parts) : null;
    const paths = (first?.files.map(({ name }) => name) ?? parts).map((name) => inAofDirectory(place, name));
    return { ...describeAof(first, paths), mark: NO_AOF };
  }
  const paths = manifest.files.map(({ name }) => inAofDirectory(place, name));
  const listed = describeAof(manifest, paths);
  // The manifest is written before the single file moves into the directory.
  const isMoving = manifest.files.at(-1)?.name === appendfilename && listed.isDamaged;
  if (singleSize !== undefined && (manifest.isEmpty || isMoving || (listed.isUnused && singleSize > 0)))
    return findSingle();
  return manifest.isEmpty ? null : listed;
}

function describeAof(manifest: Manifest | null, paths: readonly string[]): FoundAof {
  const [first = ''] = paths;
  const files = paths.map(toPath);
  const base = manifest?.base ? files[0]! : null;
  const increments = files.slice(base === null ? 0 : 1);
  const mark = manifest && markOfAof({ base, sequence: manifest.base?.seq ?? 0, increments });
  return {
    manifest,
    paths,
    mark: mark ?? NO_AOF,
    seal: sealOf(files) ?? '',
    baseSeal: sealOf(files.slice(0, 1)) ?? '',
    isDamaged: mark === null,
    isUnused: mark?.length === 0 && manifest?.base?.seq === 1 && !hasData(first),
    began: readRdbHeader(first).began,
    baseWritten: writtenAt([first]),
    written: writtenAt(paths),
  };
}
