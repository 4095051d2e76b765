/**
 * Reads what a directory shows of its data files, without loading them. Names and paths are latin1 bytes.
 *
 * A missing or forbidden file is a fact. Any other file error is thrown, because a wrong fact could lose data.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { toPath, toUtf8 } from '../../base/bytes.js';
import { errorCode, strerror } from '../../base/errno.js';
import { ServerError } from '../../base/server-error.js';
import { readTextFile } from '../../base/text-file.js';
import type { Config } from '../../config/config.js';
import { joinPath } from '../../config/directory.js';
import { isAofPart, Manifest, ManifestError } from '../aof-manifest.js';
import { hasData } from '../file-contents.js';
import { fingerprintOf, markOfAof } from '../file-marks.js';
import { segmentPaths } from '../journal/segment-files.js';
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

/** Unlike placeOf(), it does not create the scratch directory of a server that keeps no files. */
export const snapshotPathOf = (config: Config): string =>
  joinPath(config.directory.scratch ?? (config.directory.path || '.'), config.str('dbfilename'));
export const aofDirectory = ({ dir, appenddirname }: Place): string => joinPath(dir, appenddirname);
export const inAofDirectory = (place: Place, name: string): string => joinPath(aofDirectory(place), name);
export const aofName = ({ appenddirname, appendfilename }: Place): string =>
  `${appenddirname}/${appendfilename}`;
export const manifestPath = (place: Place): string =>
  inAofDirectory(place, `${place.appendfilename}.manifest`);

export function recordName({ appendfilename, dbfilename }: Omit<Place, 'dir'>): string {
  const pair = `${appendfilename}.${dbfilename}`;
  return `${pair.length > MAX_PAIR_LENGTH ? createHash('sha256').update(pair).digest('hex') : pair}.order`;
}

export const recordPath = (place: Place): string => inAofDirectory(place, recordName(place));

const FORBIDDEN = Symbol('forbidden');

/** Null if a file is missing. */
function probe<T>(read: () => T): T | null | typeof FORBIDDEN {
  try {
    return read();
  } catch (error) {
    const code = errorCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    if (code === 'EACCES' || code === 'EPERM' || code === 'EISDIR') return FORBIDDEN;
    throw error;
  }
}

function ifReadable<T>(read: () => T): T | null {
  const result = probe(read);
  return result === FORBIDDEN ? null : result;
}

const statOf = (path: string): Stats | null => ifReadable(() => statSync(toPath(path)));
const holdsData = (path: string): boolean => hasData(path, statOf(path)?.size ?? 0);

export const writtenAt = (paths: readonly string[]): number =>
  Math.max(0, ...paths.map((path) => statOf(path)?.mtimeMs ?? 0)) / 1000;

export const namesInAofDirectory = (place: Place): string[] =>
  ifReadable(() => readdirSync(toPath(aofDirectory(place)), 'latin1')) ?? [];

/** The values of `dbfilename` that records pair with the AOF. */
export function pairedSnapshots(place: Place): string[] {
  const [prefix, suffix] = [`${place.appendfilename}.`, '.order'];
  return namesInAofDirectory(place)
    .filter((name) => name.startsWith(prefix) && name.endsWith(suffix))
    .map((name) => name.slice(prefix.length, -suffix.length));
}

/** A forbidden record has no lines. */
export function readRecord(place: Place): OrderRecord | null {
  const text = probe(() => readTextFile(recordPath(place)));
  return text === null ? null : parseRecord(text === FORBIDDEN ? '' : text);
}

export function markOfSnapshot(path: string): string {
  const fingerprint = probe(() => fingerprintOf([toPath(path)]));
  return fingerprint === FORBIDDEN ? 'forbidden' : (fingerprint ?? NO_SNAPSHOT);
}

export function findSnapshot(place: Place): (SnapshotFacts & RdbHeader) | null {
  const path = snapshotPath(place);
  const mark = markOfSnapshot(path);
  if (mark === NO_SNAPSHOT) return null;
  const header = readRdbHeader(path);
  const name = header.aofName ?? aofName(place);
  const isOfNeighbour =
    name === '' || (name !== aofName(place) && statOf(joinPath(place.dir, `${name}.manifest`)) !== null);
  const segments = segmentPaths(path);
  return {
    ...header,
    mark,
    isOfNeighbour,
    hasData: segments.length > 0 || holdsData(path),
    written: writtenAt([path]),
    journalWritten: writtenAt(segments),
  };
}

export function findAof(place: Place): FoundAof | null {
  const { appendfilename } = place;
  const pathsOf = (names: readonly string[]) => names.map((name) => inAofDirectory(place, name));
  const describe = (manifest: Manifest) =>
    describeAof(manifest, pathsOf(manifest.files.map(({ name }) => name)));
  const singlePath = joinPath(place.dir, appendfilename);
  const single = statOf(singlePath)?.isFile()
    ? describeAof(Manifest.upgraded(appendfilename), [singlePath])
    : null;
  const manifest = readManifest(place);
  if (manifest instanceof Manifest) {
    const listed = manifest.isEmpty ? null : describe(manifest);
    // The manifest is written before the single file moves into the directory.
    const isMoving = manifest.files.at(-1)?.name === appendfilename && listed?.isDamaged;
    return listed === null || isMoving || (listed.isUnused && !single?.isUnused)
      ? (single ?? listed)
      : listed;
  }
  if (manifest === 'missing' && single !== null) return single;
  const parts = namesInAofDirectory(place).filter((name) => isAofPart(appendfilename, name));
  if (manifest === 'missing' && !pathsOf(parts).some(holdsData)) return null;
  const first = manifest === 'missing' ? Manifest.ofFirstParts(appendfilename, parts) : null;
  return first === null ? describeAof(null, pathsOf(parts)) : { ...describe(first), mark: NO_AOF };
}

function readManifest(place: Place): Manifest | 'missing' | 'damaged' {
  const text = probe(() => readFileSync(toPath(manifestPath(place)), 'latin1'));
  if (text === null) return 'missing';
  try {
    return text === FORBIDDEN ? 'damaged' : Manifest.parse(text);
  } catch (error) {
    if (error instanceof ManifestError) return 'damaged';
    throw error;
  }
}

function describeAof(manifest: Manifest | null, paths: readonly string[]): FoundAof {
  const [first = ''] = paths;
  const files = paths.map(toPath);
  const base = manifest?.base ? files[0]! : null;
  const increments = files.slice(base === null ? 0 : 1);
  const mark =
    manifest && ifReadable(() => markOfAof({ base, sequence: manifest.base?.seq ?? 0, increments }));
  return {
    manifest,
    paths,
    mark: mark ?? NO_AOF,
    fingerprint: ifReadable(() => fingerprintOf(files)) ?? 'none',
    baseFingerprint: ifReadable(() => fingerprintOf(files.slice(0, 1))) ?? 'none',
    isDamaged: mark === null,
    isUnused: mark?.length === 0 && manifest?.base?.seq === 1 && !holdsData(first),
    began: readRdbHeader(first).began,
    baseWritten: writtenAt([first]),
    written: writtenAt(paths),
  };
}

/** Runs a start's `read` of the directory. @throws ServerError after a file error */
export function readAtStart<T>(place: Place, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (errorCode(error) === undefined || error instanceof ServerError) throw error;
    throw new ServerError(
      'ERR_KVASIR_LOAD',
      `Cannot read the data files in ${toUtf8(place.dir)}: ${strerror(error)}.`,
    );
  }
}
