/** Whether a server has an AOF, and under which name, if its configuration does not say. */
import type { Config } from '../../config/config.js';
import type { AofSetting } from './choose.js';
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

export interface AofUse {
  readonly setting: AofSetting;
  /** Under another `dbfilename`, the server would have another AOF. */
  readonly followsSnapshot: boolean;
}

const USUAL_SNAPSHOT = 'dump.rdb';
const USUAL_AOF = 'appendonly.aof';

export function aofSettingOf(config: Config, kind: ServerKind): AofSetting {
  if (config.wasLoaded('appendonly')) return config.bool('appendonly') ? 'yes' : 'no';
  if (config.bool('failover-witness') || (kind !== 'container' && config.value('save').length === 0))
    return 'none';
  return kind === 'standalone' && config.str('failover-group') === '' ? 'default' : 'implied';
}

export const keepsAof = (setting: AofSetting): boolean => setting !== 'no' && setting !== 'none';

/** Sets `appendonly` and `appendfilename` unless they are given. */
export function configureAof(config: Config, kind: ServerKind): AofUse {
  const setting = aofSettingOf(config, kind);
  if (setting === 'default' || setting === 'implied') {
    config.assign('appendonly', 'yes');
    // CONFIG REWRITE records an implied one, so that a later change of `save` does not turn it off.
    config.presets.add('appendonly');
    if (setting === 'default') config.markDerived('appendonly');
  }
  // A replica must outlast the moment in which this AOF fills the disk.
  if (
    setting === 'default' &&
    !config.bool('durable-replication') &&
    !config.wasLoaded('replica-ignore-disk-write-errors')
  )
    config.derive('replica-ignore-disk-write-errors', 'yes');
  if (config.directory.scratch === null && !config.wasLoaded('appendfilename')) {
    const place = placeOf(config);
    config.assign(
      'appendfilename',
      readAtStart(place, () => chooseAofName(place, setting, kind)),
    );
  }
  return {
    setting,
    followsSnapshot: setting === 'default' || (setting === 'implied' && kind === 'embedded'),
  };
}

/** Servers that share a `dir` differ in `dbfilename`, so an AOF that was not asked for is named after it. */
function chooseAofName(place: Place, setting: AofSetting, kind: ServerKind): string {
  const { dbfilename } = place;
  const own = `${dbfilename}.aof`;
  const find = (appendfilename: string) => findAof({ ...place, appendfilename });
  const names = namesInAofDirectory(place);
  const suffix = `.${dbfilename}.order`;
  const paired = names.filter((name) => name.endsWith(suffix)).map((name) => name.slice(0, -suffix.length));
  // Servers with `appendonly yes` may differ only in `appendfilename`.
  const candidates = [own, USUAL_AOF, ...(setting === 'yes' ? [] : paired)];
  const recorded = candidates.find((name) => readRecord({ ...place, appendfilename: name }) && find(name));
  if (recorded !== undefined) return recorded;
  if (find(own) !== null) return own;
  const usual = find(USUAL_AOF);
  const isUsualGiven = setting === 'yes' && (kind !== 'embedded' || usual !== null);
  if (usual === null) return isUsualGiven || dbfilename === USUAL_SNAPSHOT ? USUAL_AOF : own;
  const usualPlace = { ...place, appendfilename: USUAL_AOF };
  const others = pairedSnapshots(usualPlace).flatMap(
    (other) => readRecord({ ...usualPlace, dbfilename: other }) ?? [],
  );
  if (others.some(({ isImplied }) => isImplied)) return own;
  if (isUsualGiven || (setting === 'implied' && kind !== 'embedded')) return USUAL_AOF;
  if (others.length > 0) return own;
  const { aofAtSave } = readRdbHeader(snapshotPath(place));
  const wasSavedWithIt = aofAtSave?.wasOn === true && aofAtSave.baseSeal === usual.baseSeal;
  return dbfilename === USUAL_SNAPSHOT || wasSavedWithIt ? USUAL_AOF : own;
}
