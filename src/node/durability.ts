/** Tells at startup whether the data files hold every acknowledged write. nodes.conf records it as the variable `durability`. */

import { readFileSync } from 'node:fs';
import type { Config } from '../config/config.js';
import type { DataFile } from '../persistence/choice/choose.js';
import { NO_RETENTION, type Retention } from '../shard/copy.js';

export type Durability =
  /** The process was writing an AOF. With NO_RETENTION, that AOF may lack its last seconds. */
  | { readonly kind: 'running'; readonly aof: Retention }
  /** The process has shut down, and `file` has every write. */
  | { readonly kind: 'stopped'; readonly file: DataFile; readonly isEmpty: boolean }
  /** The files may hold the data and the offset of another history: of a previous shard, or of writes that a failover lost. */
  | { readonly kind: 'other-shard' }
  /** A standalone server has used the files. They may hold changes that their offset does not count. */
  | { readonly kind: 'used-standalone' };

export const OTHER_SHARD: Durability = { kind: 'other-shard' };
export const USED_STANDALONE: Durability = { kind: 'used-standalone' };

/** Null for an unknown word, which says nothing about the files. */
export function parseDurability(word: string): Durability | null {
  if (word === 'other-shard' || word === 'used-standalone') return { kind: word };
  if (word === 'aof-synced') return { kind: 'running', aof: { kind: 'synced' } };
  if (word === 'aof-recent') return { kind: 'running', aof: NO_RETENTION };
  const boot = /^aof-written:(.*)$/.exec(word)?.[1];
  if (boot !== undefined) return { kind: 'running', aof: { kind: 'written', boot } };
  const [isStopped, aof, empty] = /^clean-shutdown(-aof)?(-empty)?$/.exec(word) ?? [];
  return isStopped ? { kind: 'stopped', file: aof ? 'aof' : 'snapshot', isEmpty: empty !== undefined } : null;
}

function wordOf(durability: Durability): string {
  if (durability.kind === 'stopped') {
    if (durability.file === 'aof')
      return durability.isEmpty ? 'clean-shutdown-aof-empty' : 'clean-shutdown-aof';
    return durability.isEmpty ? 'clean-shutdown-empty' : 'clean-shutdown';
  }
  if (durability.kind !== 'running') return durability.kind;
  const { aof } = durability;
  if (aof.kind === 'written') return `aof-written:${aof.boot}`;
  return aof.kind === 'synced' ? 'aof-synced' : 'aof-recent';
}

/** The name and the value, to be appended to a line of a file. */
export const durabilityVariable = (durability: Durability | null): string =>
  durability === null ? '' : ` durability ${wordOf(durability)}`;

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

/** What an AOF that has its base retains with these settings. */
export function retentionOf(config: Config): Retention {
  if (!config.bool('appendonly')) return NO_RETENTION;
  if (config.choice('appendfsync') === 'always' && !config.bool('no-appendfsync-on-rewrite'))
    return { kind: 'synced' };
  const boot = bootId();
  return boot === null ? NO_RETENTION : { kind: 'written', boot };
}

/** The value to record while the server runs. Null: it writes no AOF. */
export function runningDurability(config: Config): Durability | null {
  return config.bool('appendonly') ? { kind: 'running', aof: retentionOf(config) } : null;
}

/** The file in which the last process says that it left its data. Any other AOF may have any age. */
export function fileNamedByNode(recorded: Durability | null): DataFile | null {
  if (recorded?.kind === 'running') return 'aof';
  return recorded?.kind === 'stopped' ? recorded.file : null;
}

/** What is left of a record if the files may lack writes. */
export function whenIncomplete(recorded: Durability | null): Durability | null {
  return fileNamedByNode(recorded) === 'aof' ? { kind: 'running', aof: NO_RETENTION } : null;
}

/**
 * Whether the loaded file holds every acknowledged write. `found`: the data files are known not to have been deleted, even
 * before an earlier start.
 */
export function isComplete(recorded: Durability | null, loaded: DataFile | null, found: boolean): boolean {
  if (recorded?.kind === 'stopped') return loaded === null ? recorded.isEmpty : loaded === recorded.file;
  if (recorded?.kind !== 'running' || loaded !== 'aof' || !found) return false;
  const { aof } = recorded;
  return aof.kind === 'synced' || (aof.kind === 'written' && aof.boot === bootId());
}

export const DURABILITY_PARAMETERS = ['appendonly', 'appendfsync', 'no-appendfsync-on-rewrite'];
