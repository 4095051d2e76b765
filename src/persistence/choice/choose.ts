/** Decides which data file a start loads (docs/internals/data-files.md). It is pure. Times are Unix seconds. */
import type { AofMark } from '../file-marks.js';
import type { AofAtSave } from './rdb-header.js';
import { type Line, matchingLines, NO_SNAPSHOT, type OrderRecord, retires } from './record.js';

export type DataFile = 'snapshot' | 'aof';

/** What a server's configuration says of an AOF at its start. */
export interface AofUse {
  /** Null if the parameter is not given. */
  readonly appendonly: boolean | null;
  /** The server keeps an AOF. */
  readonly writes: boolean;
  /** False if it has no save points, no AOF and no `appendonly`, and so only reads the directory. */
  readonly keepsFiles: boolean;
  /** It has `appendonly yes`, or is of a kind that earlier releases gave an AOF: in a container, in a group or embedded. */
  readonly expectsAof: boolean;
  /** Under another `dbfilename`, the server would have another AOF. */
  readonly isNamedAfterSnapshot: boolean;
}

export interface SnapshotFacts {
  readonly mark: string;
  /** It or its journal has any. */
  readonly hasData: boolean;
  readonly writerKeepsRecord: boolean;
  /** Its writer shares the directory, but not the AOF. */
  readonly isOfNeighbour: boolean;
  readonly aofAtSave: AofAtSave | null;
  /** By its header, rounded down; 0 if unknown. */
  readonly began: number;
  readonly written: number;
  /** The last write to its journal; 0 if it has none. */
  readonly journalWritten: number;
}

export interface AofFacts {
  readonly mark: AofMark;
  /** The fingerprints of all its files, and of the first. */
  readonly fingerprint: string;
  readonly baseFingerprint: string;
  /** Its manifest is damaged or lost, or lists a file that cannot be read. */
  readonly isDamaged: boolean;
  /** It is still as a first start in an empty directory creates it. */
  readonly isUnused: boolean;
  /** Another server is writing it. */
  readonly isLocked: boolean;
  /** By the header of its base, rounded down; 0 if unknown. */
  readonly began: number;
  readonly baseWritten: number;
  readonly written: number;
}

export interface Facts {
  readonly snapshot: SnapshotFacts | null;
  readonly aof: AofFacts | null;
  readonly record: OrderRecord | null;
  readonly use: AofUse;
  /** The server has save points, and the AOF has not been written since the record, as after a clean stop. */
  readonly wasAofSaved: boolean;
  /** The file in which a node's own state says that it left its data. */
  readonly fileNamedByNode: DataFile | null;
}

export type Choice =
  /** `guessed`: the other file may have data that this one lacks. */
  | { readonly kind: 'certain' | 'guessed'; readonly file: DataFile; readonly rule: string }
  /** A file has been replaced since the record was written, and both have data. */
  | { readonly kind: 'ambiguous'; readonly rule: string };

/** The facts of a directory that has an AOF, and what follows from them. */
interface Case extends Facts {
  readonly aof: AofFacts;
  /** The first line of the record that matches both files. */
  readonly line: Line | undefined;
  /** There is no record, or Valkey or a release that keeps none has saved since. */
  readonly isRecordStale: boolean;
  /** The file that the headers or the times show to be newer. */
  readonly newer: DataFile | null;
}

interface Rule {
  readonly name: string;
  readonly when: (facts: Case) => boolean;
  /** Null refuses the start. */
  readonly loads: DataFile | null;
  /** The record proves that the other file is not needed. */
  readonly isCertain?: true;
}

/** The first rule that applies decides. */
export const RULES: readonly Rule[] = [
  { name: 'locked', when: ({ aof }) => aof.isLocked, loads: 'snapshot', isCertain: true },
  {
    name: 'later base',
    when: (facts) => facts.use.writes && hasLaterBase(facts),
    loads: 'aof',
    isCertain: true,
  },
  { name: 'covers', when: ({ line }) => line?.kind === 'covers', loads: 'aof', isCertain: true },
  { name: 'retired', when: ({ line }) => line?.kind === 'retired', loads: 'snapshot', isCertain: true },
  {
    name: 'deleted snapshot',
    when: ({ aof, record, snapshot, use }) =>
      snapshot === null && !use.writes && (record?.lines.some((line) => retires(line, aof.mark)) ?? false),
    loads: 'snapshot',
    isCertain: true,
  },
  { name: 'node names the AOF', when: (facts) => namedByNode(facts) === 'aof', loads: 'aof' },
  { name: 'node names the snapshot', when: (facts) => namedByNode(facts) === 'snapshot', loads: 'snapshot' },
  {
    name: 'AOF unwanted',
    when: ({ use, isRecordStale }) => use.appendonly === false || (!use.keepsFiles && !isRecordStale),
    loads: 'snapshot',
  },
  { name: 'no snapshot', when: ({ snapshot }) => snapshot === null, loads: 'aof' },
  {
    name: 'abandoned AOF',
    when: (facts) => facts.newer === 'snapshot' && mayBeAbandoned(facts),
    loads: 'snapshot',
  },
  // Its load reports the damage.
  { name: 'damaged AOF', when: ({ aof }) => aof.isDamaged, loads: 'aof' },
  { name: 'empty snapshot', when: ({ snapshot }) => snapshot?.hasData === false, loads: 'aof' },
  { name: 'unused AOF', when: ({ aof }) => aof.isUnused, loads: 'snapshot' },
  {
    name: "neighbour's snapshot",
    when: ({ snapshot, use, wasAofSaved }) =>
      snapshot!.isOfNeighbour && use.appendonly === true && !wasAofSaved,
    loads: 'aof',
  },
  {
    name: 'replaced file',
    when: ({ snapshot, isRecordStale }) => !isRecordStale && !snapshot!.isOfNeighbour,
    loads: null,
  },
  { name: 'newer AOF', when: ({ newer }) => newer === 'aof', loads: 'aof' },
  { name: 'newer snapshot', when: ({ newer }) => newer === 'snapshot', loads: 'snapshot' },
  { name: 'expected AOF', when: isAofExpected, loads: 'aof' },
  { name: 'no evidence', when: () => true, loads: 'snapshot' },
];

export function chooseDataFile(facts: Facts): Choice {
  const { snapshot, aof, record } = facts;
  if (aof === null) return { kind: 'certain', file: 'snapshot', rule: 'no AOF' };
  const known: Case = {
    ...facts,
    aof,
    line: matchingLines(record?.lines ?? [], snapshot?.mark ?? NO_SNAPSHOT, aof.mark)[0],
    isRecordStale:
      record === null || (snapshot?.writerKeepsRecord === false && snapshot.began >= record.date),
    newer: snapshot && (newerByContents(snapshot, aof) ?? newerByTimes(snapshot, aof)),
  };
  const { name: rule, loads: file, isCertain } = RULES.find(({ when }) => when(known))!;
  if (file === null) return { kind: 'ambiguous', rule };
  const isOtherNeedless = isCertain ?? (file === 'aof' ? snapshotAddsNothing(known) : aof.isUnused);
  return { kind: isOtherNeedless ? 'certain' : 'guessed', file, rule };
}

/** Whether the AOF was on when the snapshot began, and has not changed since. */
export const haveSameData = ({ aofAtSave }: SnapshotFacts, aof: AofFacts): boolean =>
  aofAtSave?.wasOn === true && aofAtSave.fingerprint === aof.fingerprint;

/** An empty snapshot that is later than the AOF may stand for deletions. */
function snapshotAddsNothing({ snapshot, aof, newer }: Case): boolean {
  if (snapshot === null) return true;
  return snapshot.hasData ? haveSameData(snapshot, aof) : aof.isUnused || newer !== 'snapshot';
}

/** BGREWRITEAOF has written the base, with the AOF off, after the snapshot and its journal. */
function hasLaterBase({ line, snapshot, aof }: Case): boolean {
  return line?.kind === 'retired' && line.after === snapshot!.mark && snapshot!.journalWritten < aof.began;
}

const namedByNode = ({ record, snapshot, fileNamedByNode }: Case): DataFile | null =>
  record === null && snapshot !== null ? fileNamedByNode : null;

/** A plain server of another program has left the AOF behind, or this one could not write the record. */
function mayBeAbandoned({ snapshot, aof, use, isRecordStale }: Case): boolean {
  if (isRecordStale) return !use.expectsAof;
  return snapshot!.aofAtSave?.fingerprint === aof.fingerprint && !snapshot!.isOfNeighbour;
}

/** A server without an AOF loads, as Valkey would, a snapshot that Valkey has saved after the AOF's base. */
function isAofExpected({ snapshot, aof, use }: Case): boolean {
  return use.expectsAof && (use.writes || snapshot!.aofAtSave !== null || aof.began >= snapshot!.began);
}

function newerByContents({ aofAtSave, mark }: SnapshotFacts, aof: AofFacts): DataFile | null {
  if (aofAtSave?.fingerprint === aof.fingerprint) return aofAtSave.wasOn ? 'aof' : 'snapshot';
  // A restore installs one file as both the snapshot and the base.
  return aofAtSave?.baseFingerprint === aof.baseFingerprint || mark === aof.baseFingerprint ? 'aof' : null;
}

/** Copying makes a file's time later. That can erase this evidence, but not invent any. */
function newerByTimes(snapshot: SnapshotFacts, aof: AofFacts): DataFile | null {
  const isSnapshotLater = snapshot.began > aof.written;
  const wasAofInUse = Math.floor(aof.baseWritten) <= snapshot.began && snapshot.written < aof.written;
  const isAofLater = aof.began > snapshot.written || wasAofInUse;
  if (isSnapshotLater === isAofLater) return null;
  return isAofLater ? 'aof' : 'snapshot';
}
