/**
 * Chooses the data file that a start loads, and keeps the record true while either file is replaced
 * (docs/internals/data-files.md).
 *
 * The line that will be true is added after those that match. The rename ends their match, so it alone commits, and they are
 * dropped afterwards. A crash or power loss at any step therefore leaves a first matching line that names the newer file.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { toPath, toUtf8 } from '../base/bytes.js';
import { errorCode, ifAccessible, strerror } from '../base/errno.js';
import { type FileSteps, runNow } from '../base/file-steps.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { directorySyncSteps, fileSyncSteps } from '../base/sync-directory.js';
import { replaceSteps } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { openAddon } from '../native/addon.js';
import type { SaveFailure } from '../native/rdb.js';
import { isAppendonlyGiven } from './choice/aof-setting.js';
import { type AofUse, chooseDataFile, type DataFile, haveSameData } from './choice/choose.js';
import {
  aofDirectory,
  aofName,
  type FoundAof,
  findAof,
  findSnapshot,
  inAofDirectory,
  manifestPath,
  markOfSnapshot,
  type Place,
  pairedSnapshots,
  placeOf,
  readAtStart,
  readRecord,
  recordName,
  recordPath,
  snapshotPath,
  snapshotPathOf,
  writtenAt,
} from './choice/facts.js';
import type { RdbHeader } from './choice/rdb-header.js';
import { covers, formatRecord, type Line, matchingLines, NO_AOF, retired } from './choice/record.js';
import { DamageMark } from './damage-mark.js';
import { unixTime } from './effects.js';
import { createLike } from './file-access.js';
import { isClosed, isForbidden } from './file-contents.js';
import { type AofPaths, markOfAof } from './file-marks.js';
import { segmentPaths } from './journal/segment-files.js';
import { keepUnloaded, UNLOADED, type UnloadedFiles } from './unloaded-files.js';

/** How the AOF stands to a snapshot that is about to be installed. */
export type Coverage =
  /** It has the snapshot's data on the disk. */
  | 'complete'
  /** It was off when the snapshot began. */
  | 'off'
  /** A write has failed. It has the snapshot's data once it grows again. */
  | 'behind'
  /** An fsync has failed. Only a new base restores it. */
  | 'damaged';

export type ChosenFile = { readonly file: 'snapshot' } | ChosenAof;

export interface ChosenAof {
  readonly file: 'aof';
  readonly aof: FoundAof;
  /** The header of the snapshot, if that has the same data. */
  readonly equalSnapshot: RdbHeader | null;
}

export class DataDirectory {
  /** The snapshots that this process has installed. */
  snapshots = 0;
  readonly damage: DamageMark;
  #newest: DataFile = 'snapshot';
  /** The file that a guess has passed over, until it is safe from being replaced. */
  #unloaded: { readonly place: Place; readonly file: DataFile } | null = null;
  /** The directories whose AOF this server has chosen from or written. */
  readonly #ownDirs = new Set<string>();
  /** The directory whose AOF another server had at the start. */
  #sharedDir: string | null = null;
  /** The AOF was there, and not as an implied one. */
  #isAdopted = false;

  readonly #firstName: string;

  /** `holdsAof`: whether this server has locked the AOF in a directory. */
  constructor(
    private readonly config: Config,
    private readonly log: Log,
    readonly use: AofUse,
    private readonly holdsAof: (dir: string) => boolean,
  ) {
    this.#firstName = config.str('dbfilename');
    this.damage = new DamageMark(snapshotPathOf(config), log);
  }

  /** The file that the next start would load. */
  get newest(): DataFile {
    return this.#newest;
  }

  /** Changes no file. @throws ServerError if an operator has to choose. */
  choose(fileNamedByNode: DataFile | null): ChosenFile {
    const place = placeOf(this.config);
    const [record, recorded, snapshot, found] = readAtStart(
      place,
      () => [readRecord(place), writtenAt([recordPath(place)]), findSnapshot(place), findAof(place)] as const,
    );
    // Another account's directory shows nothing, which is no reason for a server that has not asked for an AOF to stay down.
    const isForeign = this.use.appendonly === null && !this.use.writes && isClosed(aofDirectory(place));
    const aof = found && { ...found, isLocked: isForeign || this.isAofOfAnother(place) };
    const wasAofSaved = this.config.value('save').length > 0 && recorded >= (aof?.written ?? 0);
    const choice = chooseDataFile({ snapshot, aof, record, use: this.use, fileNamedByNode, wasAofSaved });
    if (aof !== null) this.log.verbose(`The rule '${choice.rule}' chooses the data file.`);
    if (choice.kind === 'ambiguous') throw ambiguity(place);
    this.#newest = choice.file;
    this.#isAdopted = aof !== null && (record === null ? choice.file === 'aof' : !record.isImplied);
    if (aof?.isLocked) this.#sharedDir = place.dir;
    else this.#ownDirs.add(place.dir);
    if (choice.kind === 'guessed') this.passOver(choice.file === 'aof' ? 'snapshot' : 'aof');
    if (choice.file === 'snapshot' || aof === null) return { file: 'snapshot' };
    // Release 0.9.0 also calls the AOF on while a replica's lags behind a full sync.
    return {
      file: 'aof',
      aof,
      equalSnapshot: snapshot?.writerKeepsRecord && haveSameData(snapshot, aof) ? snapshot : null,
    };
  }

  /** Whether a start could load an AOF that this server does not write, and so pass over the snapshot's journal. */
  get hasUnretiredAof(): boolean {
    const place = placeOf(this.config);
    const aof = this.#isRecordOurs(place) ? ifAccessible(() => findAof(place)) : null;
    return aof != null && !this.#isRetired(place, aof);
  }

  /** Whether the AOF is one that no operator has asked for, and the snapshot has replaced it. */
  get hasObsoleteAof(): boolean {
    const place = placeOf(this.config);
    const isImplied = this.#isRecordOurs(place) && ifAccessible(() => readRecord(place))?.isImplied;
    const aof = isImplied ? ifAccessible(() => findAof(place)) : null;
    return aof != null && this.#isRetired(place, aof);
  }

  #isRetired(place: Place, aof: FoundAof): boolean {
    const read = () =>
      matchingLines(readRecord(place)?.lines ?? [], markOfSnapshot(snapshotPath(place)), aof.mark);
    return ifAccessible(read)?.[0]?.kind === 'retired';
  }

  /** The start loads the other file, although this one may have data that it lacks. */
  passOver(file: DataFile): void {
    const place = placeOf(this.config);
    this.#newest = file === 'aof' ? 'snapshot' : 'aof';
    this.#unloaded = { place, file };
    const text =
      `Loading ${nameOf(place, this.#newest)} and not ${nameOf(place, file)}, which may have other data. ` +
      `It will be kept in ${UNLOADED}/, which you can delete once you have checked the data.`;
    this.log.warning(toUtf8(text));
  }

  /** Keeps both data files in `unloaded/`, before an empty AOF replaces the damaged one. Returns false after a failure. */
  setDamagedAside(): boolean {
    const place = placeOf(this.config);
    const files = { snapshot: snapshotPath(place), ...filesOf(place, 'aof') };
    return keepUnloaded(place.dir, files, this.log) && this.damage.set();
  }

  /** Renames the synced file `temporary` to the snapshot. Returns the failure, or null. */
  *installSnapshot(place: Place, temporary: string, coverage: Coverage): FileSteps<SaveFailure | null> {
    let operation = 'record';
    try {
      this.#keepUnloaded();
      const isCopy = ![this.#firstName, this.config.str('dbfilename')].includes(place.dbfilename);
      const aof = !isCopy && this.#isRecordOurs(place) ? findAof(place) : null;
      const lines = aof === null ? [] : yield* linesAfterSave(aof, markOfSnapshot(temporary), coverage);
      const isRecorded = aof !== null && (yield* this.#addForSave(place, aof, lines, coverage));
      operation = 'rename';
      yield { from: toPath(temporary), to: toPath(snapshotPath(place)) };
      this.snapshots++;
      this.#newest = coverage === 'complete' ? 'aof' : 'snapshot';
      operation = 'fsync-directory';
      yield* directorySyncSteps(toPath(place.dir));
      if (isRecorded) yield* this.#dropOthers(place, lines);
      return null;
    } catch (error) {
      return { operation, error: reasonOf(error) };
    }
  }

  /**
   * Runs `commit`, which makes a manifest with a new base durable. Returns false after a failure, which is logged.
   * @param unused The new AOF, if it is off. `isOvertaken`: a snapshot has been saved since its base began.
   */
  installBase(
    place: Place,
    unused: { paths: AofPaths; isOvertaken: boolean } | null,
    commit: () => boolean,
  ): boolean {
    // An AOF that is off stays the newer file if it was, because no journal continues the snapshot then.
    const isRetired = unused !== null && (unused.isOvertaken || this.#newest === 'snapshot');
    let lines: Line[];
    try {
      this.#keepUnloaded();
      this.#takeOver(place);
      const snapshot = markOfSnapshot(snapshotPath(place));
      const after = unused?.isOvertaken ? undefined : snapshot;
      lines = [isRetired ? retired(markOfAof(unused.paths), after) : covers(snapshot)];
      runNow(this.#add(place, findAof(place), lines));
    } catch (error) {
      this.log.warning(`Can't write the record ${recordName(place)}: ${reasonOf(error)}`);
      return false;
    }
    if (!commit()) return false;
    this.#newest = isRetired ? 'snapshot' : 'aof';
    runNow(this.#dropOthers(place, lines));
    return true;
  }

  /** The AOF has been loaded, or `dbfilename` has changed while it is on. After a failure, a start guesses. */
  recordOpenAof(place: Place): void {
    this.installBase(place, null, () => true);
  }

  /** `dbfilename` has left this name. A snapshot that was saved under it is a copy, which a server loads by itself. */
  leave(place: Place): void {
    if (place.dbfilename === this.#firstName || !this.#isRecordOurs(place)) return;
    this.#removeRecord(place);
  }

  /** The AOF has been deleted. */
  forgetAof(place: Place): void {
    this.#newest = 'snapshot';
    this.#removeRecord(place);
  }

  #removeRecord(place: Place): void {
    try {
      rmSync(toPath(recordPath(place)), { force: true });
    } catch (error) {
      this.log.warning(`Can't remove the record ${recordName(place)}: ${strerror(error)}`);
    }
  }

  /** Also after that server has stopped, because this one never had its data. */
  isAofOfAnother(place: Place): boolean {
    if (this.holdsAof(place.dir)) return false;
    return place.dir === this.#sharedDir || openAddon().isLocked(aofDirectory(place), place.appendfilename);
  }

  /**
   * Keeps an AOF that this server has never seen, as after a change of `dir`. Other snapshots lose their records if the AOF
   * is replaced in that way or is an implied one, so that a server can load them by themselves.
   */
  #takeOver(place: Place): void {
    const isKnown = this.#ownDirs.has(place.dir);
    if (isKnown && !this.#isImplied(place)) return;
    if (!isKnown && findAof(place)?.isUnused === false)
      keepUnloaded(place.dir, filesOf(place, 'aof'), this.log);
    const ours = [place.dbfilename, ...(isKnown ? [this.#firstName, this.config.str('dbfilename')] : [])];
    for (const dbfilename of pairedSnapshots(place).filter((name) => !ours.includes(name)))
      rmSync(toPath(recordPath({ ...place, dbfilename })), { force: true });
    this.#ownDirs.add(place.dir);
    if (place.dir === this.#sharedDir) this.#sharedDir = null;
  }

  /** Returns false if it has removed the record instead. */
  *#addForSave(place: Place, aof: FoundAof, lines: readonly Line[], coverage: Coverage): FileSteps<boolean> {
    try {
      yield* this.#add(place, aof, lines);
      return true;
    } catch (error) {
      if (coverage === 'complete' || coverage === 'off') throw error;
      // The AOF's disk is failing, so only the snapshot can take the data. Its header tells a start so.
      rmSync(toPath(recordPath(place)), { force: true });
      yield* directorySyncSteps(toPath(aofDirectory(place)));
      return false;
    }
  }

  *#add(place: Place, aof: FoundAof | null, lines: readonly Line[]): FileSteps<void> {
    const record = readRecord(place);
    const recorded = record?.lines ?? [];
    const [snapshot, mark] = [markOfSnapshot(snapshotPath(place)), aof?.mark ?? NO_AOF];
    const matching = aof === null ? [] : matchingLines(recorded, snapshot, mark);
    // After a guess, or beside no AOF yet, a new line could otherwise match before the rename.
    const assumed = aof !== null && this.#newest === 'aof' ? covers(snapshot) : retired(mark);
    const present = matching.length > 0 ? matching : matchingLines([assumed], snapshot, mark);
    const isUnchanged = isDeepStrictEqual(recorded, lines) && isDeepStrictEqual(present, lines);
    if (isUnchanged && record?.isImplied === this.#isImplied(place)) return;
    try {
      // An earlier rename may not be durable yet, and the line from before it is about to go.
      if (recorded.length > 1) yield* directorySyncSteps(toPath(aofDirectory(place)));
      else mkdirSync(toPath(aofDirectory(place)), { recursive: true, mode: 0o750 });
      yield* directorySyncSteps(toPath(place.dir));
    } catch (error) {
      // An operator may give the server the AOF directory but no right to read its parent.
      if (errorCode(error) !== 'EACCES') throw error;
    }
    yield* this.#write(place, [...present, ...lines], true);
  }

  /** The other lines no longer match, so neither a failure nor a power loss that brings them back does harm. */
  *#dropOthers(place: Place, lines: readonly Line[]): FileSteps<void> {
    try {
      if (!isDeepStrictEqual(readRecord(place)?.lines, lines)) yield* this.#write(place, lines, false);
    } catch (error) {
      this.log.verbose(`Can't shorten the record ${recordName(place)}: ${reasonOf(error)}`);
    }
  }

  *#write(place: Place, lines: readonly Line[], sync: boolean): FileSteps<void> {
    const temporary = inAofDirectory(place, `temp-${recordName(place)}.new`);
    createLike(toPath(temporary), toPath(manifestPath(place)));
    const text = formatRecord({ date: unixTime(), isImplied: this.#isImplied(place), lines });
    const failure = yield* replaceSteps(recordPath(place), text, { temporary, sync });
    if (failure !== null) throw new WriteError(failure.reason);
  }

  /** A server without an AOF leaves that to the AOF's owner. */
  #isImplied(place: Place): boolean {
    const { config, use } = this;
    if (!config.bool('appendonly')) return readRecord(place)?.isImplied ?? false;
    return use.isNamedAfterSnapshot && !isAppendonlyGiven(config) && !this.#isAdopted;
  }

  /** False for the AOF of another server, or of another account. */
  #isRecordOurs(place: Place): boolean {
    const directory = aofDirectory(place);
    return this.holdsAof(place.dir) || (!isForbidden(directory) && !this.isAofOfAnother(place));
  }

  #keepUnloaded(): void {
    if (this.#unloaded === null) return;
    const { place, file } = this.#unloaded;
    keepUnloaded(place.dir, filesOf(place, file), this.log);
    this.#unloaded = null;
  }
}

class WriteError extends Error {}

/** The text of a file error. Any other is thrown again. */
function reasonOf(error: unknown): string {
  if (error instanceof WriteError) return error.message;
  if (errorCode(error) === undefined) throw error;
  return strerror(error);
}

function* linesAfterSave(aof: FoundAof, snapshot: string, coverage: Coverage): FileSteps<Line[]> {
  const ofAnyLength = retired({ ...aof.mark, length: Infinity });
  switch (coverage) {
    case 'complete':
      return [covers(snapshot)];
    case 'behind':
      return [retired(aof.mark), covers(snapshot)];
    case 'damaged':
      return [ofAnyLength];
    case 'off':
      // A crash may have left writes that a power loss would take out of the mark.
      return [(yield* syncLast(aof.paths)) ? retired(aof.mark) : ofAnyLength];
  }
}

/** Only the last two files of an AOF can have unsynced writes. */
function* syncLast(paths: readonly string[]): FileSteps<boolean> {
  try {
    for (const path of paths.slice(-2)) yield* fileSyncSteps(toPath(path));
    return true;
  } catch {
    return false;
  }
}

function nameOf(place: Place, file: DataFile): string {
  return file === 'aof' ? `${aofName(place)}*` : place.dbfilename;
}

function filesOf(place: Place, file: DataFile): UnloadedFiles {
  if (file === 'aof') return { linked: [manifestPath(place), ...(findAof(place)?.paths ?? [])] };
  return { snapshot: snapshotPath(place), linked: segmentPaths(snapshotPath(place)) };
}

function ambiguity(place: Place): ServerError {
  const [snapshot, aof] = [nameOf(place, 'snapshot'), nameOf(place, 'aof')];
  const text =
    `In ${place.dir}, ${snapshot} or the AOF has been replaced since this server wrote them, and both have data. ` +
    `To start from ${snapshot}, move ${aof} away. To start from the AOF, move ${snapshot} away.`;
  return new ServerError('ERR_KVASIR_CONFIG', toUtf8(text));
}
