/**
 * The RDB file of a server: writing it at once (SAVE, the last snapshot before exiting), and reading it at start and for
 * DEBUG RELOAD. The bytes are the core's (native/core/persist); names, order of steps and log lines are decided here,
 * and are Valkey's.
 *
 * A file is replaced whole or not at all: it is written under another name, synced, renamed, and the directory synced.
 */

import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { syncDirectory } from '../base/sync-directory.js';
import type { Config } from '../config/config.js';
import { parseCpuList } from '../config/cpu-list.js';
import { joinPath } from '../config/directory.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import type { SavePoint } from '../config/special.js';
import type { NativeServer } from '../native/addon.js';
import type {
  LoadOptions,
  LoadResult,
  ReplicationFields,
  SaveFailure,
  SaveFileOptions,
  SignalLine,
} from '../native/rdb.js';
import { NO_SAVE, type SaveEffect, type SaveEvent, type SaveTarget, saveStep } from './background-save.js';
import { error, monotonicSeconds, type ReplyEffect, replyOf, status, unixTime } from './effects.js';
import { removeFile, replaceFile } from './replace-file.js';
import type { SlotsInFiles } from './slots-in-files.js';
import { type CancelReason, type SnapshotJob, type SnapshotJobs, unknownOutcome } from './snapshot-jobs.js';

/** `missing`: there is no such file. */
export type RdbLoaded = LoadResult | 'missing';

export interface SaveOptions {
  /** The file will be read again soon: it may stay in the page cache. */
  keepCache?: boolean;
  /** SIGINT meanwhile ends the process with this line in the log, and leaves no temporary file. */
  interrupt?: SignalLine | undefined;
}

export interface RdbSurroundings {
  config: Config;
  log: Log;
  native: NativeServer;
  jobs: SnapshotJobs;
  /** Where in a history of changes the data are; null: in none that anybody else knows. */
  history: () => ReplicationFields | null;
  /** Takes over the function libraries of what was loaded. Returns why that cannot be, or null. */
  librariesLoaded: () => string | null;
  slots: SlotsInFiles;
  /** The append-only file is being rewritten, which a background save has to wait for. */
  rewriting: () => boolean;
  /** What the file holds leaves nothing but to end: never returns in a server of its own. */
  fatal: () => void;
  /** As fatal(), for a file with data that cannot be held. */
  unsupported: (refusal: string) => void;
}

/** What is loaded: all data; a part, which commands follow; or what does not take the place of our data yet. */
type LoadKind = 'all' | 'base' | 'aside';

/** Figures of INFO persistence; seconds of Unix time, or -1. */
export interface SaveFigures {
  readonly running: boolean;
  readonly lastSave: number;
  /** Saves begun. */
  readonly saves: number;
  readonly lastOk: boolean;
  readonly lastSeconds: number;
  readonly currentSeconds: number;
  /** Walks begun, for this file and for others. */
  readonly walks: number;
  /** How long starting the last of them blocked the event loop. */
  readonly lastStartUs: number;
}

/** The names of one save. They are fixed at its start, because CONFIG SET can change `dir` and `dbfilename`. */
interface SaveFiles {
  readonly directory: string;
  readonly name: string;
  readonly path: string;
  readonly temporaryName: string;
  readonly temporaryPath: string;
}

/** LASTSAVE reports the wall clock; save points count on the monotonic one. */
const saveTime = (): { unix: number; monotonic: number } => ({
  unix: unixTime(),
  monotonic: monotonicSeconds(),
});

export class Rdb {
  #lastSave = saveTime();
  #saves = 0;
  #state = NO_SAVE;
  #running: { job: SnapshotJob; target: SaveTarget } | null = null;
  readonly #around: RdbSurroundings;
  #loaded: ((result: RdbLoaded) => void) | null = null;
  #kind: LoadKind = 'all';
  #fromPrimary = false;

  constructor(around: RdbSurroundings) {
    this.#around = around;
    for (const name of ['save', 'stop-writes-on-bgsave-error'] as const) {
      around.config.onApply(name, () => {
        this.#judgeWrites();
        return undefined;
      });
    }
  }

  /** Unix time of the last successful save, at first that of the start. */
  get lastSave(): number {
    return this.#lastSave.unix;
  }

  /** Writes `dbfilename` while everything else waits. False: it could not, and the log says why. */
  save(options: SaveOptions = {}): boolean {
    const { native } = this.#around;
    // Both use the same temporary file, and the older snapshot must not replace the newer one.
    this.#cancelFileSave('replaced', 'Background saving cancelled: a foreground save replaces it');
    const files = this.#saveFiles();
    const { keepCache = false, interrupt } = options;
    const how = { ...this.#fileOptions(keepCache, false), installAs: files.path, interrupt };
    const failure = native.rdb.saveNow(files.temporaryPath, how);
    if (failure !== undefined) {
      this.#discardFailed(failure, files);
      return false;
    }
    this.#around.log.notice('DB saved on disk');
    native.rdb.markSaved(Number.MAX_SAFE_INTEGER);
    this.#lastSave = saveTime();
    this.#state = { ...this.#state, lastOk: true };
    this.#judgeWrites();
    return true;
  }

  /** SAVE */
  saveNow(): boolean {
    this.#saves++;
    return this.save();
  }

  // ------------------------------------------------------------------ in the background

  /** BGSAVE [SCHEDULE] */
  request(schedule: boolean): ReplyEffect {
    const { native, rewriting } = this.#around;
    const inTransaction = native.aof.state().nested;
    return this.#answer({ type: 'request', schedule, rewriting: rewriting(), inTransaction });
  }

  /** BGSAVE CANCEL */
  cancel(): ReplyEffect {
    return this.#answer({ type: 'cancel' });
  }

  /** FLUSHALL: what is being saved is gone, and a file with points of `save` is to say so at once. */
  flushed(): void {
    this.#cancelFileSave('replaced', 'Background saving cancelled: all databases were flushed');
    if (this.#around.config.value('save').length > 0) this.save();
  }

  /** Periodic work; changes: since the last save, null while data are loaded. */
  tick(changes: number | null): void {
    const { config, rewriting } = this.#around;
    const points = config.value('save') as readonly SavePoint[];
    if (changes === null || (points.length === 0 && !this.#state.scheduled)) return;
    const lastSave = this.#lastSave.monotonic;
    this.#step({ type: 'tick', now: monotonicSeconds(), rewriting: rewriting(), changes, lastSave, points });
  }

  /** A background save or a diskless sync is running. */
  get saving(): boolean {
    return this.#running !== null;
  }

  get savingToDisk(): boolean {
    return this.#running?.target === 'disk';
  }

  get figures(): SaveFigures {
    const { began, lastOk, lastSeconds } = this.#state;
    const { jobs } = this.#around;
    return {
      running: began !== null,
      lastSave: this.lastSave,
      saves: this.#saves,
      lastOk,
      lastSeconds,
      walks: jobs.started,
      lastStartUs: jobs.lastStartUs,
      currentSeconds: began === null ? -1 : monotonicSeconds() - began,
    };
  }

  /** CONFIG RESETSTAT */
  resetFigures(): void {
    this.#saves = 0;
    this.#around.jobs.started = 0;
    this.#around.jobs.lastStartUs = 0;
  }

  #answer(event: SaveEvent): ReplyEffect {
    const reply = replyOf(this.#step(event));
    if (reply !== undefined) return reply;
    // Why it could not begin, the log has.
    return this.saving ? status('Background saving started') : error('');
  }

  #step(event: SaveEvent): readonly SaveEffect[] {
    const { lastOk } = this.#state;
    const { state, effects } = saveStep(this.#state, event);
    this.#state = state;
    if (state.lastOk !== lastOk) this.#judgeWrites();
    for (const effect of effects) {
      if (effect.type === 'log') this.#around.log.write(effect.level, effect.text);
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
    const job = this.#around.jobs.startDiskless(clients, options);
    if (!('operation' in job)) this.#track(job, 'sockets');
    return job;
  }

  /** How a data set is written into the connections of replicas. */
  replicaOptions(): SaveFileOptions {
    return this.#fileOptions(false, true);
  }

  /** Cancels the running save or diskless sync, and removes the partial file. */
  close(): void {
    this.#running?.job.cancel('shutdown');
  }

  /** Called when a full sync is about to replace the data. */
  cancelForFullSync(): void {
    this.#cancelFileSave('replaced', 'Background saving cancelled: a full sync replaces the data');
  }

  /** Renames a completely received file to `dbfilename`. Returns null, or the message for the log. */
  installReceived(temporaryPath: Buffer): string | null {
    this.cancelForFullSync();
    const name = this.#around.config.str('dbfilename');
    let step = `rename the temp DB into ${name}`;
    try {
      replaceFile(temporaryPath, toPath(this.#path(name)));
      step = `sync DB directory ${name}`;
      syncDirectory(this.#directory);
      return null;
    } catch (error) {
      return `Failed trying to ${step} in PRIMARY <-> REPLICA synchronization: ${strerror(error)}`;
    }
  }

  /** Removes the RDB file, if it exists. The path is latin1. */
  removeFile(path = this.#file.path): void {
    try {
      removeFile(toPath(path));
    } catch {
      // It may never have been created.
    }
  }

  #startFileSave(forReplicas: boolean): { job: SnapshotJob; path: string } | null {
    const { log, native, jobs } = this.#around;
    const files = this.#saveFiles();
    const changes = native.stats.counters().dirty;
    this.#saves++;
    const how = { ...this.#fileOptions(forReplicas, forReplicas), installAs: files.path };
    const job = jobs.startFile(files.temporaryPath, how);
    if ('operation' in job) {
      this.#discardFailed(job, files);
      this.#step({ type: 'not-started', now: monotonicSeconds() });
      return null;
    }
    job.onEnd((outcome) => {
      switch (outcome.kind) {
        case 'done':
          log.notice('DB saved on disk');
          native.rdb.markSaved(changes);
          this.#lastSave = saveTime();
          return;
        case 'failed':
          return this.#discardFailed(outcome.failure, files);
        case 'cancelled':
          return this.removeFile(files.temporaryPath);
        default:
          return unknownOutcome(outcome);
      }
    });
    log.notice('Background saving started');
    this.#track(job, 'disk');
    return { job, path: files.path };
  }

  /** Makes `job` the running save until it ends. */
  #track(job: SnapshotJob, target: SaveTarget): void {
    this.#running = { job, target };
    this.#step({ type: 'started', now: monotonicSeconds(), target });
    job.onEnd((outcome) => {
      this.#running = null;
      this.#step({ type: 'ended', now: monotonicSeconds(), target, outcome });
    });
  }

  /** Leaves a diskless sync running: it does not touch the file, and later changes reach its replicas in the log. */
  #cancelFileSave(reason: CancelReason, message: string): void {
    if (this.#running?.target !== 'disk') return;
    this.#around.log.warning(message);
    this.#running.job.cancel(reason);
  }

  /** stop-writes-on-bgsave-error */
  #judgeWrites(): void {
    const { config, native } = this.#around;
    const stops = config.bool('stop-writes-on-bgsave-error') && config.value('save').length > 0;
    native.rdb.setSavesFailed(stops && !this.#state.lastOk);
  }

  // ------------------------------------------------------------------ the file

  #saveFiles(): SaveFiles {
    const { path, tempTag } = this.#around.config.directory;
    const temporaryName = `temp-${tempTag}.rdb`;
    const directory = path === '' ? 'unknown' : path;
    return { ...this.#file, directory, temporaryName, temporaryPath: this.#path(temporaryName) };
  }

  #fileOptions(keepCache: boolean, forReplicas: boolean): SaveFileOptions {
    const { config, history, slots } = this.#around;
    const incrementalFsync = config.bool('rdb-save-incremental-fsync');
    const cpus = parseCpuList(config.str('bgsave-cpulist') ?? '') ?? undefined;
    const how = { aofBase: false, keepCache, incrementalFsync, cpus, commands: false };
    return { ...how, ...history(), ...slots.fields(forReplicas) };
  }

  /** Logs the failure of a save and removes its temporary file. */
  #discardFailed({ operation, error }: SaveFailure, files: SaveFiles): void {
    const { directory, name, temporaryName: temporary } = files;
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
    } else {
      this.#warn(`Write error while saving DB to the disk(${operation}): ${error}`);
    }
    if (operation !== 'open') this.removeFile(files.temporaryPath);
  }

  /** Starts writing an AOF base file in the background, and logs its failure. Null: it failed to start. */
  rewriteBase(path: string, commands: boolean): SnapshotJob | null {
    const job = this.#around.jobs.startFile(this.#path(path), this.#baseOptions(commands));
    if ('operation' in job) {
      this.#warn(`Opening the temp file for AOF rewrite in rewriteAppendOnlyFile(): ${job.error}`);
      return null;
    }
    job.onEnd((outcome) => {
      if (outcome.kind === 'failed') this.#baseWritten(outcome.failure);
    });
    return job;
  }

  /** Writes the base of an append-only file while everything else waits. */
  writeBase(path: string, commands: boolean): boolean {
    return this.#baseWritten(this.#around.native.rdb.saveNow(this.#path(path), this.#baseOptions(commands)));
  }

  #baseOptions(commands: boolean): SaveFileOptions {
    const { config, slots } = this.#around;
    const incrementalFsync = config.bool('aof-rewrite-incremental-fsync');
    const cpus = parseCpuList(config.str('aof-rewrite-cpulist') ?? '') ?? undefined;
    return { aofBase: true, keepCache: false, incrementalFsync, cpus, commands, ...slots.fields(false) };
  }

  #baseWritten(failure: SaveFailure | null | undefined): boolean {
    if (failure) this.#warn(`Write error writing append only file on disk: ${failure.error}`);
    return !failure;
  }

  /** Reads `dbfilename` while the loop goes on; clients are told that it is being loaded. */
  load(options: Partial<LoadOptions> = {}): Promise<RdbLoaded> {
    return this.#idle() ? this.#load(this.#file, options) : Promise.resolve('failed');
  }

  /** The same without a turn of the loop. */
  loadNow(options: Partial<LoadOptions> = {}): RdbLoaded {
    return this.#idle() ? this.#loadNow(this.#file, options) : 'failed';
  }

  /** Reads the base of an append-only file, or what such a file begins with. Returns where it ends, or null. */
  loadBase(path: Buffer, now: boolean): number | null | Promise<number | null> {
    const file = { name: path.toString('latin1'), path: path.toString('latin1') };
    const end = (result: RdbLoaded) =>
      result === 'ok' ? this.#around.native.rdb.loading().loadedBytes : null;
    if (now) return end(this.#loadNow(file, { aofBase: true }));
    return this.#load(file, { aofBase: true }).then(end);
  }

  /** How a load ends whose bytes are pushed into the core, and which has begun already; aside: see tookAside(). */
  awaitPushed(aside: boolean): Promise<RdbLoaded> {
    this.#kind = aside ? 'aside' : 'all';
    this.#fromPrimary = true;
    if (!aside) this.#around.slots.loadBegins();
    return new Promise((resolve) => {
      this.#loaded = resolve;
    });
  }

  /** What was loaded aside has taken the place of our data. */
  tookAside(): void {
    const { slots } = this.#around;
    slots.loadBegins();
    this.#librariesLoaded();
    slots.rdbLoaded();
    slots.loadEnded();
  }

  /** False: one of them is none. */
  #librariesLoaded(): boolean {
    const problem = this.#around.librariesLoaded();
    if (problem !== null) this.#around.log.warning(`Failed creating the library: ${problem}`);
    return problem === null;
  }

  /** The core has come to the end of a file. */
  loadEnded(result: LoadResult): void {
    const resolve = this.#loaded;
    this.#loaded = null;
    resolve?.(this.#ended(result));
  }

  /** In the turn in which a load ends: nobody may see keys that it says are hidden. */
  #ended(result: LoadResult): RdbLoaded {
    const { slots } = this.#around;
    if (result === 'ok' && this.#kind !== 'aside') {
      if (!this.#librariesLoaded()) return this.#judge('unreadable');
      slots.rdbLoaded();
      if (this.#kind === 'all') slots.loadEnded();
    }
    return this.#judge(result);
  }

  /**
   * Loads `dbfilename` at start-up, if it exists.
   * @throws ServerError if it cannot be loaded.
   */
  async restore(): Promise<void> {
    const { log } = this.#around;
    const began = performance.now();
    const result = await this.load({ propagate: true });
    if (result === 'ok') {
      log.notice(`DB loaded from disk: ${((performance.now() - began) / 1000).toFixed(3)} seconds`);
    } else if (result !== 'missing') {
      log.warning('Fatal error loading the DB, check server logs. Exiting.');
      throw new ServerError('ERR_KVASIR_LOAD', 'The RDB file cannot be loaded.');
    }
  }

  /** A shutdown step: takes the last snapshot if there are save points or the SAVE flag. Returns why it failed, or null. */
  finalSave(flags: ShutdownFlags, report: (status: string) => void, interrupt?: SignalLine): string | null {
    const { config, log } = this.#around;
    this.#cancelFileSave('shutdown', 'Cancelling the running background save to shut down');
    const wanted = config.value('save').length > 0 && !flags.has('nosave');
    if (!wanted && !flags.has('save')) return null;
    log.notice('Saving the final RDB snapshot before exiting.');
    report('Saving the final RDB snapshot');
    return this.save({ keepCache: true, interrupt }) ? null : 'Error trying to save the DB';
  }

  get #file(): { name: string; path: string } {
    const name = this.#around.config.str('dbfilename');
    return { name, path: this.#path(name) };
  }

  #idle(): boolean {
    const { active, aside } = this.#around.native.rdb.loading();
    if (!active && !aside) return true;
    this.#warn('A load is already in progress');
    return false;
  }

  #load(file: { name: string; path: string }, options: Partial<LoadOptions>): Promise<RdbLoaded> {
    const result = this.#begin(file, { ...options, now: false });
    if (result !== '') return Promise.resolve(result === 'missing' ? result : this.#ended(result));
    return new Promise((resolve) => {
      this.#loaded = resolve;
    });
  }

  #loadNow(file: { name: string; path: string }, options: Partial<LoadOptions>): RdbLoaded {
    const result = this.#begin(file, { ...options, now: true });
    if (result === 'missing') return result;
    return result === '' ? 'failed' : this.#ended(result);
  }

  #begin(file: { name: string; path: string }, options: Partial<LoadOptions>): RdbLoaded | '' {
    const { config, native, slots } = this.#around;
    this.#kind = options.aofBase ? 'base' : 'all';
    this.#fromPrimary = options.fromPrimary ?? false;
    if (this.#kind === 'all') slots.loadBegins();
    const answer = native.rdb.load(file.path, {
      empty: false,
      emptyLazily: config.bool('replica-lazy-flush'),
      merge: false,
      aofBase: false,
      propagate: false,
      fromPrimary: false,
      now: false,
      ...options,
    });
    if (typeof answer !== 'object') return answer ?? '';
    if (answer.error !== '')
      this.#warn(`Fatal error: can't open the RDB file ${file.name} for reading: ${answer.error}`);
    return answer.error === '' ? 'missing' : 'failed';
  }

  #judge(result: RdbLoaded): RdbLoaded {
    // A failed sync is retried.
    if (this.#fromPrimary) return result;
    if (result === 'unsupported') this.#around.unsupported(this.#around.native.rdb.loading().refusal);
    if (result === 'unreadable') this.#warn('Terminating server after rdb file reading failure.');
    if (result === 'unreadable' || result === 'exit') this.#around.fatal();
    return result;
  }

  #path(name: string): string {
    const { path } = this.#around.config.directory;
    return path === '' ? name : joinPath(path, name);
  }

  #warn(bytes: string): void {
    this.#around.log.warning(Buffer.from(bytes, 'latin1'));
  }

  get #directory(): Buffer {
    const { path } = this.#around.config.directory;
    return toPath(path === '' ? '.' : path);
  }
}
