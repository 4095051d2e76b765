/** A simulated server's data, one list per slot, and the files of its host. */

import type { SlotImportRecord } from '../../../src/native/rdb.js';
import { rdbMark } from '../../../src/shard/copy.js';
import type { LoadedFile } from '../../../src/shard/recover.js';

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

/** `always` survives a power loss, `everysec` the end of the process, `rdb` a clean stop, and `none` nothing. */
export type Persistence = 'always' | 'everysec' | 'rdb' | 'none';

export const hasAof = (persistence: Persistence) => persistence === 'always' || persistence === 'everysec';

export interface Directory {
  nodesConf: string | null;
  controller: Buffer[] | null;
  /** The number of parts of `controller` that a power loss keeps. */
  controllerSynced: number;
  copyMark: Buffer | null;
  /** `id` stands for the hash of the base. Another program's changes have no offset. A power loss keeps `synced` changes. */
  aof: {
    readonly id: string;
    readonly base: Snapshot;
    changes: { readonly change: Change; readonly offset: number | null }[];
    synced: number;
  } | null;
  /** `id`: its replication ID, or ''. `seal` stands for the hash of the file. */
  rdb: { readonly id: string; readonly seal: string; readonly snapshot: Snapshot } | null;
}

export function emptyDirectory(): Directory {
  return { nodesConf: null, controller: null, controllerSynced: 0, copyMark: null, aof: null, rdb: null };
}

export function copyOf(directory: Directory): Directory {
  const { aof, controller } = directory;
  return {
    ...directory,
    controller: controller && [...controller],
    aof: aof && { ...aof, changes: [...aof.changes] },
  };
}

/** What a server with this persistence would see of the files. */
export function examine({ aof, rdb }: Directory, persistence: Persistence): LoadedFile | null {
  const plain = { resume: null, hasPlainTail: false, isSyncFile: false };
  if (hasAof(persistence) && aof !== null) {
    const { id, base, changes } = aof;
    return {
      ...plain,
      mark: { format: 'aof', id, length: changes.length },
      seal: `${id} ${changes.length}`,
      offset: changes.findLast(({ offset }) => offset !== null)?.offset ?? base.offset,
      hasPlainTail: changes.at(-1)?.offset === null,
      hasKeys: base.lists.size + changes.length > 0,
    };
  }
  if (persistence !== 'rdb' || rdb === null) return null;
  const {
    id,
    seal,
    snapshot: { lists, offset },
  } = rdb;
  return {
    ...plain,
    mark: rdbMark(id),
    seal,
    offset,
    resume: id === '' ? null : { id, offset, db: 0 },
    hasKeys: lists.size > 0,
  };
}
