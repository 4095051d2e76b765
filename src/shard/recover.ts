/** Decides what the data are worth after a start, from the saved record, the loaded files and the boot ID. It is pure. */
import {
  asAbandoned,
  asPartial,
  type Copy,
  type CopyRecord,
  type FileMark,
  isSameFile,
  type KnownFile,
  type ResumePoint,
  type Retention,
  unknownCopy,
} from './copy.js';

export interface LoadedFile {
  readonly mark: FileMark;
  /** Identifies its whole contents. */
  readonly seal: string;
  /** The replication offset that it records, or 0. */
  readonly offset: number;
  /** Only an RDB file has one. */
  readonly resume: ResumePoint | null;
  /** An AOF ends in writes without an offset, as a server outside the shard appends them. */
  readonly hasPlainTail: boolean;
  /** An RDB file on a replica that never saves. It is that of its last full sync, which may be of any age. */
  readonly isSyncFile: boolean;
  readonly hasKeys: boolean;
}

/** What the variable `durability` says of the files (src/node/durability.ts). */
export type Verdict = 'complete' | 'incomplete' | 'other-shard' | 'used-standalone';

export interface Start {
  /** Null if there was no file to load. */
  readonly file: LoadedFile | null;
  /** The running kernel's boot ID; null if it is unknown. */
  readonly boot: string | null;
  readonly verdict: Verdict;
}

export interface Recovered {
  readonly copy: Copy;
  /** The offset by which an election compares the data. */
  readonly offset: number;
  /** Null: the node needs a full sync. */
  readonly resume: ResumePoint | null;
  /** The node itself wrote or received the loaded file. */
  readonly isRecognised: boolean;
}

/** `shard`: the node's, by its last state of the controller. */
export function recover(record: CopyRecord, shard: string, start: Start): Recovered {
  const { file, verdict } = start;
  if (file === null) return { copy: unknownCopy(shard), offset: 0, resume: null, isRecognised: false };
  const recognised = verdict === 'used-standalone' ? null : recognise(record, file, start);
  const unknown = verdict === 'other-shard' ? asAbandoned(unknownCopy(shard)) : unknownCopy(shard);
  const { copy, resume } = recognised ?? { copy: unknown, resume: null };
  const result = { copy, resume, offset: resume?.offset ?? file.offset, isRecognised: recognised !== null };
  if (copy.kind !== 'partial') return result;
  // An old sync file would bring deleted keys back.
  if (file.isSyncFile) return { ...result, copy: { ...copy, term: 0 }, offset: 0 };
  // Data without an offset rank below all others, but above none.
  return result.offset === 0 && file.hasKeys ? { ...result, copy: { ...copy, term: 0 }, offset: 1 } : result;
}

type Recognised = Pick<Recovered, 'copy' | 'resume'>;

function recognise(
  { copy, files }: CopyRecord,
  file: LoadedFile,
  { boot, verdict }: Start,
): Recognised | null {
  if (files === null) return recogniseByVerdict(copy, file, verdict);
  const { retention } = files;
  const known = files.known.find((one) => isSameFile(one, file.mark));
  if (known === undefined || (file.hasPlainTail && file.mark.length > known.length)) return null;
  if (known.holds !== null) return { copy: known.holds, resume: file.resume };
  if (retention.kind === 'stopped') {
    const { resume, seal } = retention;
    const isSamePoint = file.resume?.id === resume?.id && file.resume?.offset === resume?.offset;
    if (seal === file.seal) return { copy, resume: isSamePoint ? resume : (file.resume ?? resume) };
    // The node's own appends after its stop, as release 0.9.0 made them, take no write away.
    const hasGrown = file.mark.format === 'aof' && file.mark.length > known.length;
    return hasGrown && verdict === 'complete' ? { copy, resume: null } : null;
  }
  return { copy: isWhole(file.mark, known, retention, boot) ? copy : asPartial(copy), resume: file.resume };
}

/** Whether the file of a node that has crashed has every acknowledged write. */
function isWhole(mark: FileMark, known: KnownFile, retention: Retention, boot: string | null): boolean {
  if (mark.format !== 'aof' || mark.length < known.length) return false;
  return retention.kind === 'synced' || (retention.kind === 'written' && retention.boot === boot);
}

function recogniseByVerdict(copy: Copy, file: LoadedFile, verdict: Verdict): Recognised | null {
  const { resume } = file;
  if (verdict === 'other-shard') return { copy: asAbandoned(copy), resume };
  if (file.hasPlainTail && file.offset > 0) return null;
  if (verdict === 'complete') return { copy, resume };
  // An RDB file may be older than the last full sync.
  return { copy: file.mark.format === 'aof' ? asPartial(copy) : unknownCopy(copy.shard), resume };
}
