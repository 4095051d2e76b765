/**
 * Saves the RDB file, in the foreground or background, and writes the bases of AOFs. The core encodes the bytes
 * (native/core/persist).
 *
 * A file is written under a temporary name and synced. data-directory.ts then installs it.
 */

import { toPath } from '../base/bytes.js';
import { check } from '../base/check.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { type Cancel, isBeingRenamed, runInBackground, runNow } from '../base/file-steps.js';
import { parseCpuList } from '../config/cpu-list.js';
import { joinPath, tempTagFor } from '../config/directory.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import type { SavePoint } from '../config/special.js';
import type {
  HeaderField,
  ReplicationFields,
  SaveFailure,
  SaveFileOptions,
  SignalLine,
} from '../native/rdb.js';
import type { AofAtSave } from './aof-at-save.js';
import {
  hasSaveError,
  NO_SAVE,
  type SaveEffect,
  type SaveEvent,
  type SaveTarget,
  saveStep,
} from './background-save.js';
import { type Place, placeOf } from './choice/facts.js';
import { journalFields } from './choice/rdb-header.js';
import type { DataDirectory } from './data-directory.js';
import { error, monotonicSeconds, type ReplyEffect, replyOf, status, unixTime } from './effects.js';
import { createLike } from './file-access.js';
import type { Journal } from './journal/journal.js';
import { RdbLoader, type RdbLoaderDependencies } from './rdb-loader.js';
import { removeFile } from './remove-file.js';
import {
  type CancelReason,
  type Install,
  isGivenUp,
  type SnapshotJob,
  type SnapshotJobs,
  type SnapshotOutcome,
  unknownOutcome,
} from './snapshot-jobs.js';
import { SnapshotLock } from './snapshot-lock.js';
import { holdTemporaryFile } from './temporary-files.js';

export interface SaveOptions {
  /** The file will be read again soon: it may stay in the page cache. */
  keepCache?: boolean;
  /** FLUSHALL has run but is not in the replication log yet, so the file must not record a replication position. */
  unlogged?: boolean;
  /** A SIGINT during the save logs this line, removes the temporary file and ends the process. */
  interrupt?: SignalLine | undefined;
}

export interface RdbDependencies extends RdbLoaderDependencies {
  jobs: SnapshotJobs;
  /** The replication position to store in the file; null if there is none. */
  history: () => ReplicationFields | null;
  /** The append-only file is being rewritten, which a background save has to wait for. */
  rewriting: () => boolean;
  boundary: ErrorBoundary;
  directory: DataDirectory;
  /** Tells the AOF of a save that begins. */
  beginSave: () => AofAtSave;
  journal: Journal;
}

/** Statistics for INFO persistence. Times are in seconds, or -1. */
export interface SaveStats {
  readonly running: boolean;
  readonly lastSave: number;
  /** Saves started. */
  readonly saves: number;
  readonly lastOk: boolean;
  /** How many of the last saves in a row were given up. */
  readonly givenUp: number;
  readonly lastSeconds: number;
  readonly currentSeconds: number;
  /** Snapshots started, of any kind. */
  readonly walks: number;
  /** How long starting the last snapshot blocked the event loop. */
  readonly lastStartUs: number;
}

/** The names of one save. They are fixed at its start, because CONFIG SET can change `dir` and `dbfilename`. */
interface SaveFiles {
  readonly place: Place;
  readonly path: string;
  readonly temporaryName: string;
  readonly temporaryPath: string;
}

/** A save to `dbfilename` that has begun. */
interface FileSave extends SaveFiles {
  readonly aof: AofAtSave;
  readonly header: HeaderField[];
  /** False: another server has the snapshot's lock. */
  readonly isLocked: boolean;
  /** Removes the temporary file unless it was installed, and tells the journal. */
  end(outcome: SnapshotOutcome['kind']): void;
}

const LOCKED: SaveFailure = { operation: 'lock', error: 'another server has locked it' };

/** LASTSAVE reports the wall clock; save points count on the monotonic one. */
const saveTime = (): { unix: number; monotonic: number } => ({
  unix: unixTime(),
  monotonic: monotonicSeconds(),
});

export class Rdb {
  readonly loader: RdbLoader;
  readonly lock: SnapshotLock;
  #lastSave = saveTime();
  #saves = 0;
  /** A full sync has replaced the data since the last save. */
  #replaced = false;
  /** The unsaved changes that the AOF's replay has counted. */
  #replayed = 0;
  #predatesSync = false;
  #received: { name: string; path: string } | null = null;
  #state = NO_SAVE;
  #running: { job: SnapshotJob; target: SaveTarget } | null = null;
  readonly #deps: RdbDependencies;

  constructor(deps: RdbDependencies) {
    this.#deps = deps;
    this.lock = new SnapshotLock(deps.config, deps.native);
    this.loader = new RdbLoader(deps, () => this.#file);
    for (const name of ['save', 'stop-writes-on-bgsave-error'] as const) {
      deps.config.onApply(name, () => {
        this.#updateWriteBlock();
        return undefined;
      });
    }
  }

  /** Unix time of the last successful save; initially the server's start time. */
  get lastSave(): number {
    return this.#lastSave.unix;
  }

  /** Nothing has changed since the start or the last save. */
  get isCurrent(): boolean {
    return !this.#replaced && this.#unsaved === this.#replayed;
  }

  /** A failed full sync has discarded the data, and nothing has been written since. */
  get hasOnlyCopy(): boolean {
    return this.#replaced && this.loader.discarded && this.#unsaved === 0;
  }

  /** The start has loaded the AOF. */
  replayed(): void {
    this.#replayed = this.#unsaved;
  }

  /** Of `dbfilename`. */
  get path(): Buffer {
    return toPath(this.#file.path);
  }

  get #unsaved(): number {
    return this.#deps.native.stats.counters().dirty;
  }

  /** `dbfilename` is from before the last full sync, which was diskless. */
  get predatesSync(): boolean {
    return this.#predatesSync;
  }

  /** Writes `dbfilename`, blocking the server. Returns false after logging a failure. */
  save(options: SaveOptions = {}): boolean {
    const { directory, native } = this.#deps;
    // A background save uses the same temporary file, and the older snapshot must not replace the newer one.
    this.#cancelFileSave('replaced', 'Background saving cancelled: a foreground save replaces it');
    const { keepCache = false, unlogged = false, interrupt } = options;
    const save = this.#beginFileSave(unlogged);
    const { aof, header, place, temporaryPath } = save;
    const fileOptions = { ...this.#fileOptions({ keepCache, unlogged }), header, interrupt };
    const failure =
      (save.isLocked ? native.rdb.saveNow(temporaryPath, fileOptions) : LOCKED) ??
      runNow(directory.installSnapshot(place, temporaryPath, aof.syncNow()));
    save.end(failure === null ? 'done' : 'failed');
    if (failure !== null) {
      this.#logFailure(failure, save);
      return false;
    }
    this.#saved(Number.MAX_SAFE_INTEGER);
    this.#step({ type: 'saved-in-foreground' });
    return true;
  }

  /** `changes`: those that the file has. */
  #saved(changes: number): void {
    this.#deps.log.notice('DB saved on disk');
    this.#deps.native.rdb.markSaved(changes);
    this.#replaced = false;
    this.#replayed = 0;
    this.#predatesSync = false;
    this.#lastSave = saveTime();
  }

  /** SAVE */
  saveNow(): boolean {
    this.#saves++;
    return this.save();
  }

  // ------------------------------------------------------------------ in the background

  /** BGSAVE [SCHEDULE] */
  request(schedule: boolean): ReplyEffect {
    const { native, rewriting } = this.#deps;
    const inTransaction = native.aof.state().nested;
    // The client could not know of this save, and expects one that has its latest writes.
    if (this.#running?.target === 'journal')
      this.#cancelFileSave('replaced', "The journal's background save is cancelled: BGSAVE replaces it");
    return this.#reply({ type: 'request', schedule, rewriting: rewriting(), inTransaction });
  }

  /** Starts a background save, unless a snapshot is running or the caller is inside a transaction. */
  startIfIdle(): SnapshotJob | 'busy' | 'failed' {
    const { native, rewriting } = this.#deps;
    if (this.saving || rewriting() || native.aof.state().nested) return 'busy';
    return this.#startFileSave(false)?.job ?? 'failed';
  }

  /** Starts a background save whose failure stops no writes. Null: it failed to start, and the log says why. */
  startForJournal(): SnapshotJob | null {
    this.#deps.log.notice('The journal needs a new snapshot. Saving...');
    return this.#startFileSave(false, 'journal')?.job ?? null;
  }

  /** BGSAVE CANCEL */
  cancel(): ReplyEffect {
    return this.#reply({ type: 'cancel' });
  }

  /** Called after FLUSHALL: cancels a save of the old data, and with save points writes the empty file at once. */
  flushed(): void {
    this.#cancelFileSave('replaced', 'Background saving cancelled: all databases were flushed');
    const { config, native } = this.#deps;
    if (config.value('save').length === 0) return;
    // Postpone the save inside a transaction or script, because no file may hold only part of its writes.
    if (native.aof.state().nested) this.#step({ type: 'needed' });
    else this.save({ unlogged: true });
  }

  /** Called from the cron. `changes`: since the last save; null during a load. */
  tick(changes: number | null): void {
    const { config, rewriting } = this.#deps;
    const points = config.value('save') as readonly SavePoint[];
    if (changes === null || (points.length === 0 && !this.#state.scheduled)) return;
    const lastSave = this.#lastSave.monotonic;
    // A durable node that cannot save gets no more writes, so no save point would become due.
    if (this.stopsWrites && config.bool('durable-replication')) this.#step({ type: 'needed' });
    this.#step({ type: 'tick', now: monotonicSeconds(), rewriting: rewriting(), changes, lastSave, points });
  }

  /** A background save or a diskless sync is running. */
  get saving(): boolean {
    return this.#running !== null;
  }

  get savingToDisk(): boolean {
    return this.#running?.target === 'disk';
  }

  get stats(): SaveStats {
    const { began, lastOk, givenUp, lastSeconds } = this.#state;
    const { jobs } = this.#deps;
    return {
      running: began !== null,
      lastSave: this.lastSave,
      saves: this.#saves,
      lastOk,
      givenUp,
      lastSeconds,
      walks: jobs.started,
      lastStartUs: jobs.lastStartUs,
      currentSeconds: began === null ? -1 : monotonicSeconds() - began,
    };
  }

  /** CONFIG RESETSTAT */
  resetStats(): void {
    this.#saves = 0;
    this.#deps.jobs.started = 0;
    this.#deps.jobs.lastStartUs = 0;
  }

  #reply(event: SaveEvent): ReplyEffect {
    const reply = replyOf(this.#step(event));
    if (reply !== undefined) return reply;
    // The log has the reason for a failure.
    return this.saving ? status('Background saving started') : error('');
  }

  #step(event: SaveEvent): readonly SaveEffect[] {
    const hadError = hasSaveError(this.#state);
    const { state, effects } = saveStep(this.#state, event);
    this.#state = state;
    if (hasSaveError(state) !== hadError) this.#updateWriteBlock();
    for (const effect of effects) {
      if (effect.type === 'log') this.#deps.log.write(effect.level, effect.text);
      else if (effect.type === 'start') this.#startFileSave(false);
      else if (effect.type === 'abort') this.#running?.job.cancel('command');
    }
    return effects;
  }

  // ------------------------------------------------------------------ for replicas

  /** Starts a save for a disk-based sync. Null: it failed to start, and the log says why. */
  startForReplicas(): { job: SnapshotJob; path: string } | null {
    return this.#startFileSave(true);
  }

  /** Starts a diskless sync, which counts as the running background save. */
  startDiskless(clients: readonly number[], options: SaveFileOptions): SnapshotJob | SaveFailure {
    const job = this.#deps.jobs.startDiskless(clients, options);
    if (!('operation' in job)) this.#track(job, 'sockets');
    return job;
  }

  /** The options of a diskless sync. */
  replicaOptions(): SaveFileOptions {
    return this.#fileOptions({ forReplicas: true });
  }

  /** Cancels the running save or diskless sync, and removes the partial file. */
  close(): void {
    this.#running?.job.cancel('shutdown');
  }

  /** Called when a full sync is about to replace the data. */
  cancelForFullSync(): void {
    this.#replaced = true;
    this.#predatesSync = true;
    this.#cancelFileSave('replaced', 'Background saving cancelled: a full sync replaces the data');
    this.#deps.journal.pause('full-sync');
  }

  /** Renames a completely received file to `dbfilename`. Returns null, or the message for the log. */
  installReceived(temporaryPath: Buffer): string | null {
    this.cancelForFullSync();
    const { config, directory, journal } = this.#deps;
    const { snapshots } = directory;
    createLike(temporaryPath, this.path)(temporaryPath);
    using lock = this.lock.take();
    journal.beforeReplace();
    const failure =
      lock === null
        ? LOCKED
        : runNow(directory.installSnapshot(placeOf(config), temporaryPath.toString('latin1'), 'off'));
    if (directory.snapshots !== snapshots) this.#received = this.#file;
    if (failure === null) {
      journal.superseded(this.#file.path);
      this.#predatesSync = false;
      return null;
    }
    const step = failure.operation === 'fsync-directory' ? 'sync DB directory' : 'rename the temp DB into';
    return `Failed trying to ${step} ${this.#file.name} in PRIMARY <-> REPLICA synchronization: ${failure.error}`;
  }

  /** The name that the last received file was given. `dbfilename` can change while it is loaded. */
  get receivedName(): string | null {
    return this.#received?.name ?? null;
  }

  removeReceived(): void {
    if (this.#received !== null) this.removeFile(this.#received.path);
  }

  /** Removes a file, if it exists. The path is latin1. */
  removeFile(path: string): void {
    try {
      removeFile(toPath(path));
    } catch {
      // It may never have been created.
    }
  }

  #startFileSave(
    forReplicas: boolean,
    target: SaveTarget = 'disk',
  ): { job: SnapshotJob; path: string } | null {
    const { log, jobs } = this.#deps;
    const changes = this.#unsaved;
    this.#saves++;
    const save = this.#beginFileSave(false);
    const fileOptions = {
      ...this.#fileOptions({ keepCache: forReplicas, forReplicas }),
      header: save.header,
    };
    const job = save.isLocked
      ? jobs.startFile(save.temporaryPath, fileOptions, this.#installation(save))
      : LOCKED;
    if ('operation' in job) {
      save.end('failed');
      this.#logFailure(job, save);
      if (target === 'disk') this.#step({ type: 'not-started', now: monotonicSeconds() });
      return null;
    }
    job.onEnd((outcome) => {
      save.end(outcome.kind);
      switch (outcome.kind) {
        case 'done':
          return this.#saved(changes);
        case 'failed':
          return this.#logFailure(outcome.failure, save);
        case 'cancelled':
          return;
        default:
          return unknownOutcome(outcome);
      }
    });
    log.notice('Background saving started');
    this.#track(job, target);
    return { job, path: save.path };
  }

  #installation({ aof, place, temporaryPath }: FileSave): Install {
    return (done) => {
      let cancelSteps: Cancel | undefined;
      const cancelWait = aof.whenSynced(this.#deps.boundary, (coverage) => {
        cancelSteps = runInBackground(
          this.#deps.directory.installSnapshot(place, temporaryPath, coverage),
          done,
        );
      });
      return () => (cancelSteps ?? cancelWait)();
    };
  }

  /** Makes `job` the running save until it ends. */
  #track(job: SnapshotJob, target: SaveTarget): void {
    check(this.#running === null, 'one background save runs at a time');
    this.#running = { job, target };
    this.#step({ type: 'started', now: monotonicSeconds(), target });
    job.onEnd((outcome) => {
      this.#running = null;
      this.#step({ type: 'ended', now: monotonicSeconds(), target, outcome });
    });
  }

  /**
   * Cancels a running save to disk. A diskless sync keeps running: it does not touch the file, and its
   * replicas get later changes from the replication log.
   */
  #cancelFileSave(reason: CancelReason, message: string): void {
    if (this.#running === null || this.#running.target === 'sockets') return;
    this.#deps.log.warning(message);
    this.#running.job.cancel(reason);
  }

  /** stop-writes-on-bgsave-error */
  get stopsWrites(): boolean {
    const { config } = this.#deps;
    return (
      hasSaveError(this.#state) &&
      config.bool('stop-writes-on-bgsave-error') &&
      config.value('save').length > 0
    );
  }

  #updateWriteBlock(): void {
    this.#deps.native.rdb.setSavesFailed(this.stopsWrites);
  }

  // ------------------------------------------------------------------ the file

  #saveFiles(): SaveFiles {
    const { config } = this.#deps;
    const { name, path } = this.#file;
    const tag = tempTagFor(config.directory, name, 'dump.rdb');
    let temporaryName = `temp-${tag}.rdb`;
    // The rename of a cancelled save must not take the file of the next one.
    for (let n = 1; isBeingRenamed(toPath(this.#path(temporaryName))); n++)
      temporaryName = `temp-${String(n).padStart(10, '0')}.${tag}.rdb`;
    return { place: placeOf(config), path, temporaryName, temporaryPath: this.#path(temporaryName) };
  }

  /** The snapshot must begin before the next write. */
  #beginFileSave(isFlushing: boolean): FileSave {
    const { beginSave, directory } = this.#deps;
    const files = this.#saveFiles();
    const [path, temporaryPath] = [toPath(files.path), toPath(files.temporaryPath)];
    const lock = this.lock.take();
    const { snapshots } = directory;
    const aof = beginSave();
    const journal = this.#deps.journal.beginSave(isFlushing);
    const keepMode = createLike(temporaryPath, path);
    const release = holdTemporaryFile(temporaryPath);
    const end = (outcome: SnapshotOutcome['kind']): void => {
      const isRenamed = directory.snapshots !== snapshots;
      if (isRenamed) keepMode(path);
      else this.removeFile(files.temporaryPath);
      release();
      journal.end(outcome === 'done' ? 'durable' : isRenamed ? 'renamed' : outcome);
      lock?.[Symbol.dispose]();
    };
    const header = [...aof.header, ...journalFields(journal.position)];
    return { ...files, aof, header, isLocked: lock !== null, end };
  }

  #fileOptions({ keepCache = false, forReplicas = false, unlogged = false }): SaveFileOptions {
    const { config, history, slots } = this.#deps;
    const incrementalFsync = config.bool('rdb-save-incremental-fsync');
    const cpus = parseCpuList(config.str('bgsave-cpulist') ?? '') ?? undefined;
    const fileOptions = { aofBase: false, keepCache, incrementalFsync, cpus, commands: false };
    return { ...fileOptions, ...(unlogged ? null : history()), ...slots.fields(forReplicas) };
  }

  #logFailure(failure: SaveFailure, files: SaveFiles): void {
    const { operation, error } = failure;
    const { dir: directory, dbfilename: name } = files.place;
    const temporary = files.temporaryName;
    if (operation === 'open') {
      this.#warn(
        `Failed opening the temp RDB file ${temporary} (in server root dir ${directory}) for saving: ${error}`,
      );
    } else if (operation === 'rename') {
      this.#warn(
        `Error moving temp DB file ${temporary} on the final destination ${name} (in server root dir ${directory}): ${error}`,
      );
    } else if (operation === 'fsync-directory') {
      this.#warn(`Failed to fsync directory while saving DB: ${error}`);
    } else if (operation === 'lock') {
      this.#warn(`Can't save ${name} in ${directory}: ${error}. Give each server its own dir or dbfilename.`);
    } else if (!isGivenUp(failure)) {
      this.#warn(`Write error while saving DB to the disk(${operation}): ${error}`);
    }
  }

  /** Starts writing an AOF base file in the background, and logs its failure. Null: it failed to start. */
  rewriteBase(path: string, commands: boolean): SnapshotJob | null {
    const job = this.#deps.jobs.startFile(this.#path(path), this.#baseOptions(commands));
    if ('operation' in job) {
      this.#warn(`Opening the temp file for AOF rewrite in rewriteAppendOnlyFile(): ${job.error}`);
      return null;
    }
    job.onEnd((outcome) => {
      if (outcome.kind === 'failed') this.#checkBaseResult(outcome.failure);
    });
    return job;
  }

  /** Starts writing a snapshot for a backup. It does not count as a save, and FLUSHALL does not cancel it. */
  startCopy(path: string): SnapshotJob | SaveFailure {
    return this.#deps.jobs.startFile(path, this.#fileOptions({ keepCache: true, unlogged: true }));
  }

  /** As startCopy(), blocking the server. */
  writeCopy(path: string): SaveFailure | undefined {
    return this.#deps.native.rdb.saveNow(path, this.#fileOptions({ keepCache: true, unlogged: true }));
  }

  /** Writes an AOF base file, blocking the server. */
  writeBase(path: string, commands: boolean): boolean {
    return this.#checkBaseResult(
      this.#deps.native.rdb.saveNow(this.#path(path), this.#baseOptions(commands)),
    );
  }

  #baseOptions(commands: boolean): SaveFileOptions {
    const { config, slots } = this.#deps;
    const incrementalFsync = config.bool('aof-rewrite-incremental-fsync');
    const cpus = parseCpuList(config.str('aof-rewrite-cpulist') ?? '') ?? undefined;
    return {
      aofBase: true,
      keepCache: false,
      incrementalFsync,
      cpus,
      commands,
      ...slots.fields(false),
    };
  }

  #checkBaseResult(failure: SaveFailure | null | undefined): boolean {
    if (failure && !isGivenUp(failure))
      this.#warn(`Write error writing append only file on disk: ${failure.error}`);
    return !failure;
  }

  /** A shutdown step: takes the last snapshot if there are save points or the SAVE flag. Returns why it failed, or null. */
  finalSave(flags: ShutdownFlags, report: (status: string) => void, interrupt?: SignalLine): string | null {
    const { config, log } = this.#deps;
    this.#cancelFileSave('shutdown', 'Cancelling the running background save to shut down');
    const wanted = config.value('save').length > 0 && !flags.has('nosave');
    if (!wanted && !flags.has('save')) return null;
    if (!flags.has('save') && this.hasOnlyCopy) {
      log.notice('Keeping the RDB file, because a failed full sync has left no data to save.');
      return null;
    }
    log.notice('Saving the final RDB snapshot before exiting.');
    report('Saving the final RDB snapshot');
    return this.save({ keepCache: true, interrupt }) ? null : 'Error trying to save the DB';
  }

  get #file(): { name: string; path: string } {
    const name = this.#deps.config.str('dbfilename');
    return { name, path: this.#path(name) };
  }

  #path(name: string): string {
    const { path } = this.#deps.config.directory;
    return path === '' ? name : joinPath(path, name);
  }

  #warn(bytes: string): void {
    this.#deps.log.warning(Buffer.from(bytes, 'latin1'));
  }
}
