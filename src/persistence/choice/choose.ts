/** Decides which data file a start loads (docs/internals/data-files.md). It is pure. Times are Unix seconds. */
import type { AofMark } from '../file-marks.js';
import type { AofAtSave } from './rdb-header.js';
import { matchingLines, NO_SNAPSHOT, type OrderRecord } from './record.js';

export type DataFile = 'snapshot' | 'aof';

/**
 * Why the server has an AOF, or none. `yes` and `no` are given. A container, a group's node and an embedded server have it
 * `implied`, as in 0.9.0, and other servers by `default`. `none`: it has no save points, and `appendonly` is not given.
 */
export type AofSetting = 'yes' | 'implied' | 'default' | 'no' | 'none';

export interface SnapshotFacts {
  readonly mark: string;
  readonly hasData: boolean;
  /** Its writer keeps records. */
  readonly isSalted: boolean;
  /** Its writer shares the directory, but not the AOF. */
  readonly isOfNeighbour: boolean;
  readonly aofAtSave: AofAtSave | null;
  /** By its header, rounded down; 0 if unknown. */
  readonly began: number;
  readonly written: number;
}

export interface AofFacts {
  readonly mark: AofMark;
  /** The seals of all its files, and of the first. */
  readonly seal: string;
  readonly baseSeal: string;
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
  readonly setting: AofSetting;
  /** The server has save points, and the AOF has not been written since the record, as after a clean stop. */
  readonly wasAofSaved: boolean;
  /** The file in which a node's own state says that it left its data. */
  readonly vouched: DataFile | null;
}

export type Choice =
  /** `guessed`: the other file may have data that this one lacks. */
  | { readonly kind: 'certain' | 'guessed'; readonly file: DataFile }
  /** A file has been replaced since the record was written, and both have data. */
  | { readonly kind: 'ambiguous' };

export function chooseDataFile(facts: Facts): Choice {
  const { snapshot, aof, record } = facts;
  if (aof === null || aof.isLocked) return { kind: 'certain', file: 'snapshot' };
  const [line] = matchingLines(record?.lines ?? [], snapshot?.mark ?? NO_SNAPSHOT, aof.mark);
  if (line !== undefined) return { kind: 'certain', file: line.kind === 'covers' ? 'aof' : 'snapshot' };
  const file = guess(facts, aof);
  if (file === null) return { kind: 'ambiguous' };
  const isOtherNeedless = file === 'aof' ? snapshot === null || addsNothing(snapshot, aof) : aof.isUnused;
  return { kind: isOtherNeedless ? 'certain' : 'guessed', file };
}

/** An empty snapshot that is later than the AOF may stand for deletions. */
function addsNothing(snapshot: SnapshotFacts, aof: AofFacts): boolean {
  return snapshot.hasData ? haveSameData(snapshot, aof) : aof.isUnused || newer(snapshot, aof) !== 'snapshot';
}

const newer = (snapshot: SnapshotFacts, aof: AofFacts): DataFile | null =>
  newerByContents(snapshot, aof) ?? newerByTimes(snapshot, aof);

/** Whether the AOF was on when the snapshot began, and has not changed since. */
export const haveSameData = ({ aofAtSave }: SnapshotFacts, aof: AofFacts): boolean =>
  aofAtSave?.wasOn === true && aofAtSave.seal === aof.seal;

function guess({ snapshot, record, setting, vouched, wasAofSaved }: Facts, aof: AofFacts): DataFile | null {
  if (record === null && vouched !== null && snapshot !== null) return vouched;
  // Valkey, or a release that keeps no record, has run since.
  const isVoid = record === null || (snapshot?.isSalted === false && snapshot.began >= record.date);
  if (setting === 'no' || (setting === 'none' && !isVoid)) return 'snapshot';
  const usual = setting === 'yes' || setting === 'implied' ? 'aof' : 'snapshot';
  if (snapshot === null) return 'aof';
  const evidence = newer(snapshot, aof);
  // A plain server of another program has abandoned the AOF, or this one could not write the record.
  const isAbandoned = isVoid
    ? usual === 'snapshot'
    : snapshot.aofAtSave?.seal === aof.seal && !snapshot.isOfNeighbour;
  if (isAbandoned && evidence === 'snapshot') return 'snapshot';
  if (aof.isDamaged || !snapshot.hasData) return 'aof';
  if (aof.isUnused) return 'snapshot';
  if (snapshot.isOfNeighbour && setting === 'yes' && !wasAofSaved) return 'aof';
  return isVoid || snapshot.isOfNeighbour ? (evidence ?? usual) : null;
}

function newerByContents({ aofAtSave, mark }: SnapshotFacts, aof: AofFacts): DataFile | null {
  if (aofAtSave?.seal === aof.seal) return aofAtSave.wasOn ? 'aof' : 'snapshot';
  // A restore installs one file as both the snapshot and the base.
  return aofAtSave?.baseSeal === aof.baseSeal || mark === aof.baseSeal ? 'aof' : null;
}

/** Copying makes a file's time later. That can erase this evidence, but not invent any. */
function newerByTimes(snapshot: SnapshotFacts, aof: AofFacts): DataFile | null {
  const isSnapshotLater = snapshot.began > aof.written;
  const wasAofInUse = Math.floor(aof.baseWritten) <= snapshot.began && snapshot.written < aof.written;
  const isAofLater = aof.began > snapshot.written || wasAofInUse;
  if (isSnapshotLater === isAofLater) return null;
  return isAofLater ? 'aof' : 'snapshot';
}
