/** Writes imported keys to disk, as far as the persistence settings require. */
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Journal } from '../persistence/journal/journal.js';
import type { Rdb } from '../persistence/rdb.js';
import type { DiskState, ImportPhase } from './migration/world.js';

export interface PersistenceDependencies {
  config: Config;
  native: NativeServer;
  aof: AppendOnlyFile;
  journal: Journal;
  rdb: Rdb;
}

/** See MigrationWorld.persist. */
export function persistImport(
  deps: PersistenceDependencies,
  slots: readonly number[],
  phase: ImportPhase,
): () => DiskState {
  const { config, native } = deps;
  if (config.bool('appendonly')) return () => syncAof(deps);
  if (deps.journal.sync()) return () => 'done';
  // Save points do not guarantee that the latest writes are on disk, so the RDB is saved only in the
  // 'snapshot' phase. Saving again in the 'paused' phase would prolong the source's write pause.
  const saves = phase === 'snapshot' && config.value('save').length > 0;
  return saves && slots.some((slot) => native.cluster.countKeys(slot) > 0) ? saveRdb(deps.rdb) : () => 'done';
}

/** The fsync blocks, but covers only the writes since the last periodic one. */
function syncAof({ config, native, aof }: PersistenceDependencies): DiskState {
  if (aof.awaitingFirstBase) return 'waiting';
  if (!config.bool('appendonly')) return 'done';
  if (!aof.hasBase) return 'failed';
  const written = config.choice('appendfsync') === 'no' ? native.aof.flush() : native.aof.sync();
  return written && aof.stats.writeOk ? 'done' : 'failed';
}

/** Waits for a save that begins after this call. A cancelled one is started again. */
function saveRdb(rdb: Rdb): () => DiskState {
  let state: DiskState = 'waiting';
  return () => {
    if (state !== 'waiting' || rdb.saving) return state;
    const started = rdb.startIfIdle();
    if (started === 'failed') state = 'failed';
    else if (started !== 'busy') {
      started.onEnd(({ kind }) => {
        if (kind !== 'cancelled') state = kind;
      });
    }
    return state;
  };
}
