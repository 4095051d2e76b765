/**
 * Keeps a start from serving older data and then saving over the newer, in a directory that has both a snapshot and an AOF
 * (docs/internals/persistence.md). The checks only read. Paths are latin1 bytes.
 */
import { readFileSync, statSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { groupFileName } from '../config/group.js';
import { openAddon } from '../native/addon.js';
import type { RivalSnapshot } from '../persistence/aof-load.js';
import { Manifest } from '../persistence/aof-manifest.js';
import { hasData, sizeOf } from '../persistence/file-contents.js';
import { sealOf } from '../shard/file-marks.js';

/** `created` is rounded down to a second, and a save opens its file at about that time. */
const SAVE_START_SLACK_S = 2;

interface FoundAof {
  /** For messages: a path or pattern relative to `dir` that covers its files. */
  readonly name: string;
  /** Null for a single file, as before Redis 7. */
  readonly manifest: Manifest | null;
  readonly paths: readonly string[];
}

const inDir = (config: Config, name: string): string => joinPath(config.directory.path, name);

/** Null also for an AOF whose manifest cannot be read, which the load reports. */
function findAof(config: Config, name = config.str('appendfilename')): FoundAof | null {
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

function stateOf(aof: FoundAof | null, isOn: boolean): string {
  return `${isOn ? 'yes' : 'no'} ${markOf(aof?.paths)} ${markOf(aof?.paths.slice(0, 1))}`;
}

/**
 * Where a snapshot stands in the history of an AOF, by the contents of both: it has the AOF's present data or later ones
 * (`end`), it was saved while this base had fewer writes (`within`), or it began before or after the base did.
 */
function placeOf(snapshot: string, aof: FoundAof): 'end' | 'within' | 'before' | 'after' | 'unknown' {
  const { aofState: recorded, created } = openAddon().readRdbOrigin(snapshot);
  const [, mark, baseMark] = recorded.split(' ');
  if (mark === markOf(aof.paths)) return 'end';
  if (baseMark === markOf(aof.paths.slice(0, 1))) return 'within';
  const baseCreated = openAddon().readRdbOrigin(aof.paths[0] ?? '').created;
  if (created === 0 || baseCreated === 0 || created === baseCreated) return 'unknown';
  return created < baseCreated ? 'before' : 'after';
}

/** What a snapshot records: whether the AOF has its data too, and the marks of the AOF beside it and of its base. */
export function aofState(config: Config, isOn: boolean): string {
  return stateOf(findAof(config), isOn);
}

/** Whether the AOF is still as a first start in an empty directory creates it. */
function isUnusedAof({ manifest, paths: [base = '', ...increments] }: FoundAof): boolean {
  if (manifest === null) return sizeOf(base) === 0;
  // The base is missing if the move of a single file into the directory was interrupted.
  const hasEmptyBase = manifest.base?.seq === 1 && sizeOf(base) !== undefined && !hasData(base);
  return hasEmptyBase && increments.every((path) => sizeOf(path) === 0);
}

/** A replica that was killed in its first sync has a snapshot beside an unused AOF, and synchronizes again. */
function mayBeReplica(config: Config): boolean {
  if (config.bool('cluster-enabled') || config.value('replicaof') !== null) return true;
  return config.str('failover-group') !== '' && Boolean(sizeOf(inDir(config, groupFileName(config))));
}

function lastWriteMs(paths: readonly string[]): number {
  return Math.max(...paths.map((path) => statSync(toPath(path), { throwIfNoEntry: false })?.mtimeMs ?? 0));
}

function refusal(text: string): ServerError {
  return new ServerError('ERR_KVASIR_CONFIG', toUtf8(text));
}

function hiddenByAof(config: Config, file: string, aof: FoundAof, reason: string): ServerError {
  return refusal(
    `The data in ${inDir(config, file)} would be lost, because the AOF is loaded instead, and ${reason}. ` +
      `To start from ${file}, move ${aof.name} away. To start from the AOF, move ${file} away.`,
  );
}

/** @throws ServerError */
export function checkDataFiles(config: Config, isEmbedded: boolean): void {
  if (config.directory.scratch !== null) return;
  chooseAofName(config, isEmbedded);
  const aof = findAof(config);
  if (aof === null) return;
  if (config.bool('appendonly')) checkSnapshotIsNotHidden(config, aof);
  else if (!config.wasLoaded('appendonly')) checkAofIsNotIgnored(config, aof, isEmbedded);
}

/**
 * Embedded servers that share a `dir` differ in `dbfilename`, so their AOFs are named after it. Once such an AOF exists,
 * every server with that `dbfilename` uses it.
 */
function chooseAofName(config: Config, isEmbedded: boolean): void {
  const snapshot = config.str('dbfilename');
  if (snapshot === 'dump.rdb' || config.wasLoaded('appendfilename')) return;
  const name = `${snapshot}.aof`;
  if (findAof(config, name) === null) {
    if (!isEmbedded) return;
    const usual = findAof(config);
    if (usual !== null && config.wasLoaded('appendonly')) return;
    const path = inDir(config, snapshot);
    const mayBeOwn =
      usual !== null && sizeOf(path) !== undefined && sizeOf(inDir(config, 'dump.rdb')) === undefined;
    if (mayBeOwn && !isUnusedAof(usual) && !openAddon().readRdbOrigin(path).aofState.startsWith('no '))
      throw refusal(
        `The AOF ${inDir(config, usual.name)} may have writes that ${snapshot} lacks. If it is this server's, set appendonly yes. ` +
          `Otherwise set appendfilename ${name}, or appendonly no.`,
      );
  }
  config.assign('appendfilename', name);
}

/** A first start leaves its AOF unused if all keys of the snapshot have expired. */
function hasLiveData(path: string): boolean {
  if (!hasData(path)) return false;
  const found = openAddon().checkRdb(path, false);
  return found?.verdict !== 'sound' || found.keys - found.expired + found.functions > 0;
}

function checkSnapshotIsNotHidden(config: Config, aof: FoundAof): void {
  const snapshot = config.str('dbfilename');
  const path = inDir(config, snapshot);
  if (openAddon().readRdbOrigin(path).aofState === stateOf(aof, false) && hasData(path))
    throw hiddenByAof(config, snapshot, aof, `${snapshot} was saved later, with the AOF off`);
  if (!isUnusedAof(aof) || (aof.manifest !== null && mayBeReplica(config))) return;
  const hidden = [config.str('appendfilename'), snapshot].find((name) => hasLiveData(inDir(config, name)));
  if (hidden !== undefined) throw hiddenByAof(config, hidden, aof, 'it has never had any data');
}

/** The AOF was turned on by CONFIG SET, or by a setting that is gone. */
function checkAofIsNotIgnored(config: Config, aof: FoundAof, isEmbedded: boolean): void {
  // BGREWRITEAOF leaves no increment if the AOF is off.
  if (!aof.manifest?.increments.length || isUnusedAof(aof)) return;
  const snapshot = config.str('dbfilename');
  const path = inDir(config, snapshot);
  const place = placeOf(path, aof);
  const isAhead =
    sizeOf(path) === undefined
      ? isEmbedded || config.value('save').length > 0
      : place === 'within' ||
        place === 'before' ||
        (place === 'unknown' && lastWriteMs(aof.paths) > lastWriteMs([path]));
  if (!isAhead) return;
  throw refusal(
    `The AOF ${inDir(config, aof.name)} has writes that ${snapshot} lacks, but appendonly is not set. ` +
      `Set appendonly yes to start from the AOF, or appendonly no to start without those writes.`,
  );
}

/** Whether the file was copied here in a way that leaves its order with the AOF's last write open. */
function isCopy(snapshot: string): boolean {
  const { aofState: recorded, created } = openAddon().readRdbOrigin(snapshot);
  const { birthtimeMs, mtimeMs } = statSync(toPath(snapshot));
  const hasLostTime = mtimeMs >= birthtimeMs;
  return birthtimeMs > (created + SAVE_START_SLACK_S) * 1000 && (recorded !== '' || hasLostTime);
}

/**
 * A snapshot that does not record this AOF is from Valkey, from a release before 0.9, or from another directory. If it
 * may be the newer file, only their data tell whether the AOF has all of it. So an implied AOF must load to the same data.
 */
export function findRivalSnapshot(config: Config): RivalSnapshot | null {
  const aof = config.wasLoaded('appendonly') ? null : findAof(config);
  if (aof === null) return null;
  const snapshot = config.str('dbfilename');
  const path = inDir(config, snapshot);
  const place = placeOf(path, aof);
  if (place !== 'after' && place !== 'unknown') return null;
  // A key may expire just after the final save, within the same tick of the file system's clock.
  const isNewer = lastWriteMs([path]) > lastWriteMs(aof.paths);
  if (!isNewer && !(place === 'after' && isCopy(path))) return null;
  const found = openAddon().checkRdb(path, false);
  if (found?.verdict !== 'sound' || found.keys + found.functions === 0) return null;
  return {
    path: toPath(path),
    refusal: hiddenByAof(config, snapshot, aof, 'it has other data, which may be older'),
  };
}
