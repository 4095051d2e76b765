/** A simulated server's data, one list per slot, and the files of its host. */
import type { SlotImportRecord } from '../../../src/native/rdb.js';

/** An entry of the replication log. Each advances the offset by one. */
export type Change =
  | { readonly kind: 'append'; readonly slot: number; readonly value: number }
  /** An empty list deletes the key. */
  | { readonly kind: 'set'; readonly slot: number; readonly values: readonly number[] }
  | { readonly kind: 'command'; readonly argv: readonly string[] }
  | { readonly kind: 'flush' }
  | { readonly kind: 'ping' };

export type Lists = Map<number, readonly number[]>;

export interface Snapshot {
  readonly lists: ReadonlyMap<number, readonly number[]>;
  readonly imports: readonly SlotImportRecord[];
  readonly offset: number;
}

export function applyTo(lists: Lists, change: Change): void {
  if (change.kind === 'append') lists.set(change.slot, [...(lists.get(change.slot) ?? []), change.value]);
  else if (change.kind === 'flush') lists.clear();
  else if (change.kind === 'set' && change.values.length > 0) lists.set(change.slot, change.values);
  else if (change.kind === 'set') lists.delete(change.slot);
}

/** `always` survives a power loss, `everysec` the end of the process, and `none` nothing. */
export type Persistence = 'always' | 'everysec' | 'none';

export interface Directory {
  nodesConf: string | null;
  controller: Buffer[] | null;
  /** The number of parts of `controller` that a power loss keeps. */
  controllerSynced: number;
  aof: { readonly base: Snapshot; changes: { readonly change: Change; readonly offset: number }[] } | null;
  /** The AOF has every write that the last process acknowledged. */
  isIntact: boolean;
}

export function emptyDirectory(): Directory {
  return { nodesConf: null, controller: null, controllerSynced: 0, aof: null, isIntact: false };
}

export function copyOf(directory: Directory): Directory {
  const { aof, controller } = directory;
  return {
    ...directory,
    controller: controller && [...controller],
    aof: aof && { base: aof.base, changes: [...aof.changes] },
  };
}
