/** The record of the copy as the controller's file has it. Release 0.3 wrote `copy` in this form, and no `files`. */

import { isNodeId } from '../base/node-id.js';
import type { Past } from '../replication/history.js';
import type { Copy, CopyRecord, FileMark, Lineage, ResumePoint, Retention } from '../shard/copy.js';
import {
  either,
  type Fields,
  integer,
  isBoolean,
  list,
  nullable,
  oneOf,
  optional,
  record,
  text,
} from './guards.js';
import type { Local } from './node/storage/saved.js';

/** A foreign copy is stored as a partial one of its own shard. */
interface StoredCopy extends Lineage {
  readonly complete: boolean;
  readonly isAbandoned?: true | undefined;
}

interface StoredFile extends FileMark {
  readonly holds: StoredCopy | null;
}

interface StoredFiles {
  readonly known: readonly StoredFile[];
  readonly retention: Retention;
  /** The last of `processes`. Release 0.3 keeps `files` without updating it, which shows in a later process there. */
  readonly process: string;
}

interface StoredRecord {
  readonly copy: StoredCopy;
  readonly files?: StoredFiles | undefined;
}

export type StoredLocal = Omit<Local, keyof CopyRecord> & StoredRecord;

const count = integer();
const copy = record<StoredCopy>({
  shard: text(isNodeId),
  term: count,
  since: count,
  complete: isBoolean,
  isAbandoned: optional(oneOf(true)),
});
const file = record<StoredFile>({
  format: oneOf('aof', 'rdb'),
  id: text(),
  length: count,
  holds: nullable(copy),
});
const past = record<Past>({ ancestors: list(record({ id: text(), offset: count })), tail: text() });
const resume = record<ResumePoint>({ id: text(), offset: count, db: count, past: optional(past) });
type Kind<Name> = Extract<Retention, { kind: Name }>;
const retention = either(
  either(record<Kind<'none'>>({ kind: oneOf('none') }), record<Kind<'synced'>>({ kind: oneOf('synced') })),
  either(
    record<Kind<'written'>>({ kind: oneOf('written'), boot: text() }),
    record<Kind<'stopped'>>({ kind: oneOf('stopped'), seal: text(), resume: nullable(resume) }),
  ),
);

export const storedRecordFields: Fields<StoredRecord> = {
  copy,
  files: optional(record<StoredFiles>({ known: list(file), retention, process: text() })),
};

function storeCopy({ kind, ...fields }: Copy): StoredCopy {
  return { term: 0, since: 0, ...fields, complete: kind === 'complete' };
}

function restoreCopy({ shard, term, since, complete, isAbandoned }: StoredCopy): Copy {
  const lineage = { shard, term, since };
  return complete
    ? { kind: 'complete', ...lineage }
    : { kind: 'partial', ...lineage, ...(isAbandoned && { isAbandoned }) };
}

export function storeLocal({ copy, files, ...rest }: Local): StoredLocal {
  if (files === null) return { ...rest, copy: storeCopy(copy) };
  const known = files.known.map((one) => ({ ...one, holds: one.holds && storeCopy(one.holds) }));
  return { ...rest, copy: storeCopy(copy), files: { ...files, known, process: rest.processes.at(-1) ?? '' } };
}

export function restoreLocal({ copy, files, ...rest }: StoredLocal): Local {
  if (files?.process !== (rest.processes.at(-1) ?? ''))
    return { ...rest, copy: restoreCopy(copy), files: null };
  const known = files.known.map((one) => ({ ...one, holds: one.holds && restoreCopy(one.holds) }));
  return { ...rest, copy: restoreCopy(copy), files: { known, retention: files.retention } };
}
