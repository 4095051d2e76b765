/**
 * What a node's data and data files are worth in an election (docs/internals/durable-replication.md).
 * The record changes only through nextRecord(), which is pure. The controller's file stores it.
 */

import { check } from '../base/check.js';
import type { Past } from '../replication/history.js';

/** Places data in their shard's history. */
export interface Lineage {
  readonly shard: string;
  /** The last term in which the node has led or synchronized; 0 if that is unknown. */
  readonly term: number;
  /** The offset of the data when `term` was recorded. Data that end before it are from an earlier term. */
  readonly since: number;
}

export type Copy =
  /** The data of `shard`, to which the node does not belong. */
  | { readonly kind: 'foreign'; readonly shard: string }
  /** Data that may lack acknowledged writes. `isAbandoned`: they have writes that the shard has dropped. */
  | ({ readonly kind: 'partial'; readonly isAbandoned?: true } & Lineage)
  /** Data with every write that the node has acknowledged. */
  | ({ readonly kind: 'complete' } & Lineage);

/** Identifies an AOF by the hash of its base, or an RDB file by its replication ID. */
export interface FileMark {
  readonly format: 'aof' | 'rdb';
  readonly id: string;
  /** The size of an AOF when it was marked. All of that was the node's own. */
  readonly length: number;
}

export interface KnownFile extends FileMark {
  /** What the file holds, unless that is an earlier state of the present data. */
  readonly holds: Copy | null;
}

/** A point from which a partial sync can continue. */
export interface ResumePoint {
  readonly id: string;
  readonly offset: number;
  /** The database that the replication log has selected there. */
  readonly db: number;
  readonly past?: Past | undefined;
}

/** When the data files have every acknowledged write. */
export type Retention =
  | { readonly kind: 'none' }
  /** The AOF is written before each acknowledgement, so it is whole until the kernel with this boot ID ends. */
  | { readonly kind: 'written'; readonly boot: string }
  /** The AOF is synced before each acknowledgement. */
  | { readonly kind: 'synced' }
  /** The node has stopped cleanly. `seal` identifies the final contents of its data file. */
  | { readonly kind: 'stopped'; readonly seal: string; readonly resume: ResumePoint | null };

export interface Files {
  /** Oldest first. */
  readonly known: readonly KnownFile[];
  readonly retention: Retention;
}

export interface CopyRecord {
  readonly copy: Copy;
  /** Null in a record of release 0.3, or in one that replaces a lost file. The variable `durability` describes the files then. */
  readonly files: Files | null;
}

export type CopyEvent =
  /** This process has the data in memory. `marks`: the files that hold them. */
  | { readonly type: 'loaded'; readonly copy: Copy; readonly marks: readonly FileMark[] }
  /** Another process has held the node's ID since the record was written, and may have acknowledged more. */
  | { readonly type: 'superseded' }
  /** The controller's state has the node in this shard. */
  | { readonly type: 'assigned'; readonly shard: string }
  | { readonly type: 'promoted'; readonly lineage: Lineage; readonly hasFlushed: boolean }
  /** The replica is about to acknowledge writes. `isElectable`: it is a member or a candidate. */
  | { readonly type: 'synced'; readonly lineage: Lineage; readonly isElectable: boolean }
  /** A full sync is about to replace data or files. `lineage` is that of the snapshot. */
  | { readonly type: 'snapshot-arriving'; readonly mark: FileMark; readonly lineage: Lineage }
  /** `wasAhead`: the replaced data had a higher offset than the snapshot. */
  | { readonly type: 'snapshot-loaded'; readonly mark: FileMark; readonly wasAhead: boolean }
  /** A file with the present data is about to replace another. A crash may leave either. */
  | { readonly type: 'file-written'; readonly mark: FileMark }
  /** The replacement is durable. */
  | { readonly type: 'file-installed'; readonly mark: FileMark }
  | { readonly type: 'retention'; readonly retention: Retention; readonly marks: readonly FileMark[] };

export const NO_RETENTION: Retention = { kind: 'none' };
export const NO_FILES: Files = { known: [], retention: NO_RETENTION };
/** Of each format. A file that has dropped out of the record counts as partial. */
const MAX_KNOWN_FILES = 8;

export const rdbMark = (id: string): FileMark => ({ format: 'rdb', id, length: 0 });
export const isSameFile = (a: FileMark, b: FileMark): boolean => a.format === b.format && a.id === b.id;
export const unknownCopy = (shard: string): Copy => ({ kind: 'partial', shard, term: 0, since: 0 });

export function asPartial(copy: Copy): Copy {
  return copy.kind === 'complete' ? { ...copy, kind: 'partial' } : copy;
}

export function asAbandoned(copy: Copy): Copy {
  return copy.kind === 'foreign' ? copy : { ...copy, kind: 'partial', isAbandoned: true };
}

export function nextRecord(before: CopyRecord, event: CopyEvent): CopyRecord {
  check(before.files !== null || event.type === 'loaded', 'a record changes only once its files are loaded');
  const files = before.files ?? NO_FILES;
  const copy = nextCopy(before.copy, files, event);
  const isCompleted = before.copy.kind !== 'complete' && copy.kind === 'complete';
  check(
    !isCompleted || event.type === 'promoted' || (event.type === 'synced' && !event.isElectable),
    'a copy becomes complete only by leading, or by joining from outside the electable nodes',
  );
  const known = nextKnown(before.copy, files.known, event);
  return { copy, files: { known, retention: nextRetention(files.retention, event) } };
}

function nextCopy(copy: Copy, { known }: Files, event: CopyEvent): Copy {
  switch (event.type) {
    case 'loaded':
      return event.copy;
    case 'superseded':
    case 'snapshot-arriving':
      return asPartial(copy);
    case 'assigned':
      if (copy.shard !== event.shard) return { kind: 'foreign', shard: copy.shard };
      return copy.kind === 'foreign' ? unknownCopy(copy.shard) : copy;
    case 'promoted':
      return { kind: 'complete', ...event.lineage };
    case 'synced': {
      const isSameTerm = copy.kind !== 'foreign' && copy.term === event.lineage.term;
      return { kind: 'complete', ...event.lineage, ...(isSameTerm && { since: copy.since }) };
    }
    case 'snapshot-loaded':
      return known.find((file) => isSameFile(file, event.mark))?.holds ?? asPartial(copy);
    case 'file-written':
    case 'file-installed':
    case 'retention':
      return copy;
  }
}

/** `copy` is the one before the event. */
function nextKnown(copy: Copy, known: readonly KnownFile[], event: CopyEvent): readonly KnownFile[] {
  const outdate = (file: KnownFile, holds: Copy): KnownFile => ({ ...file, holds: file.holds ?? holds });
  switch (event.type) {
    case 'loaded':
      return event.marks.map((mark) => ({ ...mark, holds: null }));
    case 'promoted':
      // The AOF has the flush, and an RDB file does not.
      return known.map((file) => (event.hasFlushed && file.format === 'rdb' ? outdate(file, copy) : file));
    case 'snapshot-arriving':
      return withFile(known, event.mark, { kind: 'partial', ...event.lineage });
    case 'snapshot-loaded': {
      const replaced = event.wasAhead ? asAbandoned(copy) : asPartial(copy);
      return withFile(
        known.map((file) => outdate(file, replaced)),
        event.mark,
        null,
      );
    }
    case 'file-written':
      return withFile(known, event.mark, null);
    case 'file-installed':
      return withFile(
        known.filter(({ format }) => format !== event.mark.format),
        event.mark,
        null,
      );
    case 'retention':
      return known.map((file) => ({ ...file, ...event.marks.find((mark) => isSameFile(file, mark)) }));
    case 'superseded':
    case 'assigned':
    case 'synced':
      return known;
  }
}

function withFile(known: readonly KnownFile[], mark: FileMark, holds: Copy | null): KnownFile[] {
  const alike = known.filter(({ format, id }) => format === mark.format && id !== mark.id);
  const others = known.filter(({ format }) => format !== mark.format);
  return [...others, ...alike.slice(1 - MAX_KNOWN_FILES), { ...mark, holds }];
}

function nextRetention(retention: Retention, event: CopyEvent): Retention {
  if (event.type === 'retention') return event.retention;
  return event.type === 'loaded' ? NO_RETENTION : retention;
}

/** What an election compares. */
export interface Rank {
  /** See Lineage; 0 if the data may be from an earlier term. */
  readonly term: number;
  /** The replication offset of the data; 0 if they belong to no history of this shard. */
  readonly offset: number;
  readonly complete: boolean;
}

export const NO_RANK: Rank = { term: 0, offset: 0, complete: false };

export function rankOf(copy: Copy, offset: number): Rank {
  if (copy.kind === 'complete') return { term: copy.term, offset, complete: true };
  if (copy.kind === 'foreign' || copy.isAbandoned) return NO_RANK;
  return { term: offset >= copy.since ? copy.term : 0, offset, complete: false };
}
