/** Tells at startup whether the data files hold every acknowledged write. nodes.conf records it as the variable `durability`. */

import { readFileSync } from 'node:fs';
import type { Config } from '../config/config.js';
import type { DataFile } from '../persistence/choice/choose.js';
import { NO_RETENTION, type Retention } from '../shard/copy.js';

/** The files may hold the data and the offset of another history: of a previous shard, or of writes that a failover lost. */
export const OTHER_SHARD = 'other-shard';
/** A standalone server has used the files. They may hold changes that their offset does not count. */
export const USED_STANDALONE = 'used-standalone';
/** The AOF survives a power loss. */
const AOF_SYNCED = 'aof-synced';
/** The AOF was in use, but may lack its last seconds. */
const AOF_RECENT = 'aof-recent';

let knownBootId: string | undefined;

/** Null if a restart of the kernel cannot be detected. */
export function bootId(): string | null {
  try {
    knownBootId ??= readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
    return knownBootId;
  } catch {
    return null;
  }
}

const aofWritten = (boot: string): string => `aof-written:${boot}`;

/** What an AOF that has its base retains with these settings. */
export function retentionOf(config: Config): Retention {
  if (!config.bool('appendonly')) return NO_RETENTION;
  if (config.choice('appendfsync') === 'always' && !config.bool('no-appendfsync-on-rewrite'))
    return { kind: 'synced' };
  const boot = bootId();
  return boot === null ? NO_RETENTION : { kind: 'written', boot };
}

/** The `durability` value to record while the server runs. Null: it writes no AOF. */
export function runningDurability(config: Config): string | null {
  const retention = retentionOf(config);
  if (retention.kind === 'synced') return AOF_SYNCED;
  if (retention.kind === 'written') return aofWritten(retention.boot);
  return config.bool('appendonly') ? AOF_RECENT : null;
}

/** The `durability` value to record if this file has every write at shutdown. */
export function cleanShutdown(file: DataFile, hasKeys: boolean): string {
  return `clean-shutdown${file === 'aof' ? '-aof' : ''}${hasKeys ? '' : '-empty'}`;
}

/** Whether the last process wrote the AOF until its end. Any other AOF may have any age. */
export function vouchesForAof(recorded: string | null): boolean {
  return recorded !== null && /^(aof-|clean-shutdown-aof)/.test(recorded);
}

/** The file in which the last process says that it left its data. */
export function vouchedFile(recorded: string | null): DataFile | null {
  if (vouchesForAof(recorded)) return 'aof';
  return recorded?.startsWith('clean-shutdown') ? 'snapshot' : null;
}

/** What is left of a record if the files may lack writes. */
export function whenIncomplete(recorded: string | null): string | null {
  return vouchesForAof(recorded) ? AOF_RECENT : null;
}

/**
 * Whether the loaded file holds every acknowledged write. `found`: the data files are known not to have been deleted, even
 * before an earlier start.
 */
export function isComplete(recorded: string | null, loaded: DataFile | null, found: boolean): boolean {
  const file = vouchedFile(recorded);
  if (file === null || (loaded ?? file) !== file) return false;
  if (recorded === cleanShutdown(file, false)) return true;
  if (recorded === cleanShutdown(file, true)) return loaded !== null;
  return loaded !== null && found && (recorded === AOF_SYNCED || recorded === aofWritten(bootId() ?? ''));
}

export const DURABILITY_PARAMETERS = ['appendonly', 'appendfsync', 'no-appendfsync-on-rewrite'];
