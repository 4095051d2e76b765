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
import { NO_SAVE, type SaveEffect, type SaveEvent, saveStep } from './background-save.js';
import { error, monotonicSeconds, type ReplyEffect, replyOf, status, unixTime } from './effects.js';
import { removeFile, replaceFile } from './replace-file.js';
import type { SlotsInFiles } from './slots-in-files.js';
import type { RunningWrite, SnapshotFiles } from './snapshot-files.js';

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
  files: SnapshotFiles;
  /** Where in a history of changes the data are; null: in none that anybody else knows. */
  history: () => ReplicationFields | null;
  /** Takes over the function libraries of what was loaded. Returns why that cannot be, or null. */
  librariesLoaded: () => string | null;
  slots: SlotsInFiles;
  /** A background save has ended. */
  ended: (ok: boolean) => void;
  /** A data set is on its way to replicas, which counts as a save. */
  transferring: () => boolean;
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

/** LASTSAVE reports the wall clock; save points count on the monotonic one. */
const saveTime = (): { unix: number; monotonic: number } => ({
  unix: unixTime(),
  monotonic: monotonicSeconds(),
});

export class Rdb {
  #lastSave = saveTime();
  #saves = 0;
  #state = NO_SAVE;
  #running: RunningWrite | null = null;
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
    const temporary = this.#temporary;
    const name = this.#around.config.str('dbfilename');
    const { keepCache = false, interrupt } = options;
    const how = { ...this.#fileOptions(keepCache, false), installAs: this.#path(name), interrupt };
    if (!this.#written(native.rdb.saveNow(this.#path(temporary), how) ?? null, temporary, name)) return false;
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
    const { native, rewriting, transferring } = this.#around;
    if (transferring()) return error('Background save already in progress');
    const inTransaction = native.aof.state().nested;
    return this.#answer({ type: 'request', schedule, rewriting: rewriting(), inTransaction });
  }

  /** BGSAVE CANCEL */
  cancel(): ReplyEffect {
    return this.#answer({ type: 'cancel', now: monotonicSeconds() });
  }

  /** FLUSHALL: what is being saved is gone, and a file with points of `save` is to say so at once. */
  flushed(): void {
    this.#step({
      type: 'abandon',
      now: monotonicSeconds(),
      why: 'Background saving cancelled: all databases were flushed',
    });
    if (this.#around.config.value('save').length > 0) this.save();
  }

  /** Periodic work; changes: since the last save, null while data are loaded. */
  tick(changes: number | null): void {
    const { config, rewriting } = this.#around;
    const points = config.value('save') as readonly SavePoint[];
    if (changes === null || (points.length === 0 && !this.#state.scheduled)) return;
    const lastSave = this.#lastSave.monotonic;
    const busy = rewriting() || this.#around.transferring();
    this.#step({ type: 'tick', now: monotonicSeconds(), rewriting: busy, changes, lastSave, points });
  }

  get saving(): boolean {
    return this.#running !== null;
  }

  get figures(): SaveFigures {
    const { lastOk, lastSeconds } = this.#state;
    const { files, transferring } = this.#around;
    const began = this.#state.began ?? (transferring() ? files.lastBegan : null);
    return {
      running: began !== null,
      lastSave: this.lastSave,
      saves: this.#saves,
      lastOk,
      lastSeconds,
      walks: files.begun,
      lastStartUs: files.lastStartUs,
      currentSeconds: began === null ? -1 : monotonicSeconds() - began,
    };
  }

  /** CONFIG RESETSTAT */
  resetFigures(): void {
    this.#saves = 0;
    this.#around.files.begun = 0;
    this.#around.files.lastStartUs = 0;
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
      else if (effect.type === 'start') this.#beginSave();
      else if (effect.type === 'abort') this.#abort();
    }
    return effects;
  }

  // ------------------------------------------------------------------ for replicas

  /** Begins a save that replicas will be sent. False: it could not begin. */
  beginForReplicas(): boolean {
    this.#beginSave(true);
    return this.saving;
  }

  /** Nobody waits for the save under way any more. */
  abandonForReplicas(): void {
    if (this.saving) this.#abort();
    this.#step({ type: 'ended', now: monotonicSeconds(), ok: true });
  }

  /** How a data set is written into the connections of replicas. */
  replicaOptions(): SaveFileOptions {
    return this.#fileOptions(false, true);
  }

  /** Cancels a background save and removes its partial file. */
  dropTemporary(): void {
    if (this.saving) this.#abort();
  }

  /** The data are about to be replaced: a save of the old ones is of no use. */
  giveWay(): void {
    this.#abort();
    this.#step({ type: 'ended', now: monotonicSeconds(), ok: false });
    this.#around.ended(false);
  }

  /** A file in `dir` that was received whole becomes `dbfilename`. Null, or what to say of the failure. */
  installReceived(temporary: string): string | null {
    const name = this.#around.config.str('dbfilename');
    let step = `rename the temp DB into ${name}`;
    try {
      replaceFile(toPath(this.#path(temporary)), toPath(this.#path(name)));
      step = `sync DB directory ${name}`;
      syncDirectory(this.#directory);
      return null;
    } catch (error) {
      return `Failed trying to ${step} in PRIMARY <-> REPLICA synchronization: ${strerror(error)}`;
    }
  }

  /** Latin1 bytes. */
  get filePath(): string {
    return this.#path(this.#around.config.str('dbfilename'));
  }

  removeFile(): void {
    this.#remove(this.#around.config.str('dbfilename'));
  }

  #beginSave(forReplicas = false): void {
    const { log, native, files } = this.#around;
    const temporary = this.#temporary;
    const name = this.#around.config.str('dbfilename');
    const changes = native.stats.counters().dirty;
    this.#saves++;
    const how = { ...this.#fileOptions(forReplicas, forReplicas), installAs: this.#path(name) };
    const running = files.begin(this.#path(temporary), how, (failure) => {
      this.#running = null;
      const ok = this.#written(failure, temporary, name);
      if (ok) {
        native.rdb.markSaved(changes);
        this.#lastSave = saveTime();
      }
      this.#step({ type: 'ended', now: monotonicSeconds(), ok });
      this.#around.ended(ok);
    });
    if ('operation' in running) {
      this.#written(running, temporary, name);
      this.#step({ type: 'not-started', now: monotonicSeconds() });
      return;
    }
    this.#running = running;
    log.notice('Background saving started');
    this.#step({ type: 'started', now: monotonicSeconds() });
  }

  #abort(): void {
    this.#running?.cancel();
    this.#running = null;
    this.#remove(this.#temporary);
  }

  /** stop-writes-on-bgsave-error */
  #judgeWrites(): void {
    const { config, native } = this.#around;
    const stops = config.bool('stop-writes-on-bgsave-error') && config.value('save').length > 0;
    native.rdb.setSavesFailed(stops && !this.#state.lastOk);
  }

  // ------------------------------------------------------------------ the file

  get #temporary(): string {
    return `temp-${this.#around.config.directory.tempTag}.rdb`;
  }

  #fileOptions(keepCache: boolean, forReplicas: boolean): SaveFileOptions {
    const { config, history, slots } = this.#around;
    const incrementalFsync = config.bool('rdb-save-incremental-fsync');
    const cpus = parseCpuList(config.str('bgsave-cpulist') ?? '') ?? undefined;
    const how = { aofBase: false, keepCache, incrementalFsync, cpus, commands: false };
    return { ...how, ...history(), ...slots.fields(forReplicas) };
  }

  /** Whether a file was completed and is in its place; says what the log is to say. */
  #written(failure: SaveFailure | null, temporary: string, name: string): boolean {
    if (failure === null) {
      this.#around.log.notice('DB saved on disk');
      return true;
    }
    const { operation, error } = failure;
    if (operation === 'open') {
      this.#warn(
        `Failed opening the temp RDB file ${temporary} (in server root dir ${this.#root}) for saving: ${error}`,
      );
    } else if (operation === 'rename') {
      this.#warn(
        `Error moving temp DB file ${temporary} on the final destination ${name} (in server root dir ${this.#root}): ${error}`,
      );
    } else if (operation === 'fsync-directory') {
      this.#warn(`Failed to fsync directory while saving DB: ${error}`);
    } else {
      this.#warn(`Write error while saving DB to the disk(${operation}): ${error}`);
    }
    if (operation !== 'open') this.#remove(temporary);
    return false;
  }

  get #root(): string {
    const { path } = this.#around.config.directory;
    return path === '' ? 'unknown' : path;
  }

  /**
   * Begins to write the base of an append-only file while the loop goes on. The file is not removed if that fails. Null:
   * it cannot begin. Either has been logged.
   */
  rewriteBase(path: string, commands: boolean, ended: (ok: boolean) => void): RunningWrite | null {
    const options = this.#baseOptions(commands);
    const running = this.#around.files.begin(this.#path(path), options, (failure) => {
      ended(this.#baseWritten(failure));
    });
    if (!('operation' in running)) return running;
    this.#warn(`Opening the temp file for AOF rewrite in rewriteAppendOnlyFile(): ${running.error}`);
    return null;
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
    this.#step({
      type: 'abandon',
      now: monotonicSeconds(),
      why: 'Cancelling the running background save to shut down',
    });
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

  #remove(name: string): void {
    try {
      removeFile(toPath(this.#path(name)));
    } catch {
      // It may never have come into being.
    }
  }

  get #directory(): Buffer {
    const { path } = this.#around.config.directory;
    return toPath(path === '' ? '.' : path);
  }
}
