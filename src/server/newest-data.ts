/**
 * Keeps a start from serving older data and then saving over the newer, in a directory that has both a snapshot and an AOF
 * (docs/internals/persistence.md). The checks only read. Paths are latin1 bytes.
 */
import { readdirSync, statSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import type { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { groupFileName } from '../config/group.js';
import { openAddon } from '../native/addon.js';
import type { RivalSnapshot } from '../persistence/aof-load.js';
import { hasData, sizeOf } from '../persistence/file-contents.js';
import { chooseAofName, ownAofName } from './aof-name.js';
import {
  type FoundAof,
  findAof,
  inDir,
  isUnusedAof,
  lastWriteMs,
  placeOf,
  refusal,
  stateOf,
} from './found-aof.js';

/** `created` is rounded down to a second, and a save opens its file at about that time. */
const SAVE_START_SLACK_S = 2;

/** A replica that was killed in its first sync has a snapshot beside an unused AOF, and synchronizes again. */
function mayBeReplica(config: Config): boolean {
  if (config.bool('cluster-enabled') || config.value('replicaof') !== null) return true;
  return config.str('failover-group') !== '' && Boolean(sizeOf(inDir(config, groupFileName(config))));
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

function isAhead(aof: FoundAof, snapshot: string): boolean {
  const place = placeOf(snapshot, aof);
  if (place === 'end') return false;
  if (place === 'within' || place === 'before') return true;
  return lastWriteMs(aof.paths) > lastWriteMs([snapshot]) && !isCopy(snapshot);
}

/** The AOF was turned on by CONFIG SET, or by a setting that is gone. */
function checkAofIsNotIgnored(config: Config, aof: FoundAof, isEmbedded: boolean): void {
  // BGREWRITEAOF leaves no increment if the AOF is off.
  if (!aof.manifest?.increments.length || isUnusedAof(aof)) return;
  const snapshot = config.str('dbfilename');
  const path = inDir(config, snapshot);
  if (sizeOf(path) === undefined ? !isEmbedded && config.value('save').length === 0 : !isAhead(aof, path))
    return;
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

function hasOtherSnapshot(config: Config): boolean {
  const names = readdirSync(toPath(config.directory.path), 'latin1');
  return names.some(
    (name) => name.endsWith('.rdb') && name !== config.str('dbfilename') && !name.startsWith('temp-'),
  );
}

/**
 * A snapshot that does not record this AOF is from Valkey, from a release before 0.9, or from another directory. If it
 * may be the newer file, only their data tell whether the AOF has all of it. So an implied AOF must load to the same data.
 */
export function findRivalSnapshot(config: Config, isEmbedded: boolean): RivalSnapshot | null {
  // Valkey and releases before 0.9 overlook an AOF that is named after the snapshot, even with `appendonly`.
  const hasOwnName = config.str('appendfilename') === ownAofName(config);
  const isChosen = config.wasLoaded('appendonly') && (!hasOwnName || config.wasLoaded('appendfilename'));
  const aof = isChosen ? null : findAof(config);
  if (aof === null) return null;
  const snapshot = config.str('dbfilename');
  const path = inDir(config, snapshot);
  const place = placeOf(path, aof);
  if (place === 'end' || place === 'within' || sizeOf(path) === undefined) return null;
  // A key may expire just after the final save, within the same tick of the file system's clock.
  const isNewer = lastWriteMs([path]) > lastWriteMs(aof.paths);
  const mayBeOthers = isEmbedded && !hasOwnName && hasOtherSnapshot(config);
  if (!isNewer && !mayBeOthers && !(place === 'after' && isCopy(path))) return null;
  const found = openAddon().checkRdb(path, false);
  if (found?.verdict !== 'sound' || found.keys + found.functions === 0) return null;
  return {
    path: toPath(path),
    refusal: hiddenByAof(config, snapshot, aof, 'it has other data, which may be older'),
  };
}
