/** Whether a server has an AOF, and under which name, if its configuration does not say. */
import { type Config, findParameter } from '../../config/config.js';
import { joinPath } from '../../config/directory.js';
import { sizeOf } from '../file-contents.js';
import type { AofUse } from './choose.js';
import {
  findAof,
  namesInAofDirectory,
  type Place,
  pairedSnapshots,
  placeOf,
  readAtStart,
  readRecord,
  snapshotPath,
} from './facts.js';
import { readRdbHeader } from './rdb-header.js';

export type ServerKind = 'standalone' | 'container' | 'embedded';

const USUAL_SNAPSHOT = 'dump.rdb';
const USUAL_AOF = 'appendonly.aof';

export const isAppendonlyGiven = (config: Config): boolean =>
  config.wasLoaded('appendonly') || config.wasSet(findParameter('appendonly')!);

/** Whether a server without `appendonly` needs what only an AOF gives. `isDurable`: it is in a group or in durable mode. */
export function needsAof(config: Config, isDurable: boolean): boolean {
  if (config.bool('failover-witness') || config.value('save').length === 0) return false;
  return isDurable || config.str('backup-to') !== '' || config.choice('appendfsync') === 'always';
}

/** A node that a controller runs stays durable without the parameter. */
function startsDurable(config: Config): boolean {
  if (config.str('failover-group') !== '' || config.bool('durable-replication')) return true;
  const controllerFile = joinPath(config.directory.path, `${config.str('cluster-config-file')}.controller`);
  return config.bool('cluster-enabled') && sizeOf(controllerFile) !== undefined;
}

export function aofUseOf(config: Config, kind: ServerKind): AofUse {
  if (config.wasLoaded('appendonly')) {
    const writes = config.bool('appendonly');
    return { appendonly: writes, writes, keepsFiles: true, expectsAof: writes, isNamedAfterSnapshot: false };
  }
  const saves = config.value('save').length > 0;
  const keepsFiles = !config.bool('failover-witness') && (saves || kind === 'container');
  const isPlain = kind === 'standalone' && config.str('failover-group') === '';
  return {
    appendonly: null,
    writes: keepsFiles && (!saves || needsAof(config, startsDurable(config))),
    keepsFiles,
    expectsAof: keepsFiles && !isPlain,
    isNamedAfterSnapshot: keepsFiles && (isPlain || kind === 'embedded'),
  };
}

/** Turns on an AOF that was not asked for. CONFIG REWRITE leaves it out, because the next start decides again. */
export function implyAof(config: Config): void {
  config.presets.add('appendonly');
  config.derive('appendonly', 'yes');
}

/** Sets `appendonly` and `appendfilename` unless they are given. */
export function configureAof(config: Config, kind: ServerKind): AofUse {
  const use = aofUseOf(config, kind);
  if (use.writes && use.appendonly === null) {
    implyAof(config);
    // CONFIG REWRITE records that of a group or container, so that a later change of `save` does not turn it off.
    if (use.expectsAof) config.retain('appendonly');
  }
  if (config.directory.scratch === null && !config.wasLoaded('appendfilename')) {
    const place = placeOf(config);
    config.assign(
      'appendfilename',
      readAtStart(place, () => chooseAofName(place, use, kind)),
    );
  }
  return use;
}

/** Servers that share a `dir` differ in `dbfilename`, so an AOF that was not asked for is named after it. */
function chooseAofName(place: Place, use: AofUse, kind: ServerKind): string {
  const { dbfilename } = place;
  const own = `${dbfilename}.aof`;
  const find = (appendfilename: string) => findAof({ ...place, appendfilename });
  const names = namesInAofDirectory(place);
  const suffix = `.${dbfilename}.order`;
  const paired = names.filter((name) => name.endsWith(suffix)).map((name) => name.slice(0, -suffix.length));
  // Servers with `appendonly yes` may differ only in `appendfilename`.
  const candidates = [own, USUAL_AOF, ...(use.appendonly ? [] : paired)];
  const recorded = candidates.find((name) => readRecord({ ...place, appendfilename: name }) && find(name));
  if (recorded !== undefined) return recorded;
  if (find(own) !== null) return own;
  const usual = find(USUAL_AOF);
  const isUsualGiven = use.appendonly === true && (kind !== 'embedded' || usual !== null);
  if (usual === null) return isUsualGiven || dbfilename === USUAL_SNAPSHOT ? USUAL_AOF : own;
  const usualPlace = { ...place, appendfilename: USUAL_AOF };
  const others = pairedSnapshots(usualPlace).flatMap(
    (other) => readRecord({ ...usualPlace, dbfilename: other }) ?? [],
  );
  if (others.some(({ isImplied }) => isImplied)) return own;
  if (isUsualGiven || (use.expectsAof && kind !== 'embedded')) return USUAL_AOF;
  if (others.length > 0) return own;
  const { aofAtSave } = readRdbHeader(snapshotPath(place));
  const wasSavedWithIt = aofAtSave?.wasOn === true && aofAtSave.baseFingerprint === usual.baseFingerprint;
  return dbfilename === USUAL_SNAPSHOT || wasSavedWithIt ? USUAL_AOF : own;
}
