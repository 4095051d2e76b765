/**
 * The append-only file of a server: switching it on and off, rewriting it, and syncing it at
 * shutdown.
 *
 * aof-start.ts loads it, rewrite-schedule.ts decides when to rewrite, aof-store.ts changes the files, and
 * native/core/persist/aof/aof_writer.h writes the increments.
 */

import { check } from '../base/check.js';
import { sleep } from '../base/timers.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import { AofAtSave } from './aof-at-save.js';
import { AofFatal } from './aof-files.js';
import { type AofLoadDependencies, type AofLoadResult, loadAof, loadAofNow } from './aof-load.js';
import { AofStart, type AofStartDependencies, baseFormatOf, loadDependencies } from './aof-start.js';
import { type AofObserver, AofStore, type BaseFormat, type BaseWatcher } from './aof-store.js';
import { implyAof, isAppendonlyGiven, needsAof } from './choice/aof-setting.js';
import { placeOf } from './choice/facts.js';
import { error, monotonicSeconds, type ReplyEffect, replyOf, status } from './effects.js';
import type { AofPaths } from './file-marks.js';
import {
  INITIAL,
  type RewriteEffect,
  type RewriteEvent,
  type RewriteState,
  rewriteStep,
} from './rewrite-schedule.js';
import { type SnapshotJob, unknownOutcome } from './snapshot-jobs.js';
import { holdTemporaryFile } from './temporary-files.js';

/** Attempts to restart the AOF after a full sync, one second apart. */
const RESTART_TRIES = 10;

export interface AofDependencies extends AofStartDependencies {
  /** A snapshot is being saved, so a rewrite has to wait. */
  readonly saving: () => boolean;
  /** The data set is partly loaded, or a script is partly executed. */
  readonly isDatasetInconsistent: () => boolean;
  /** The server is in a group or in durable mode. */
  readonly isDurable: () => boolean;
  /** A new or loaded base has become the newest data, and takes writes. */
  readonly based: () => void;
  /** Ends the server. */
  readonly fatal: () => void;
}

/** The AOF's fields of INFO persistence. */
export interface AofStats {
  readonly enabled: boolean;
  readonly rewriting: boolean;
  readonly scheduled: boolean;
  /** Seconds; -1: none. */
  readonly lastRewriteSeconds: number;
  readonly currentRewriteSeconds: number;
  readonly lastRewriteOk: boolean;
  readonly rewrites: number;
  readonly failures: number;
  readonly writeOk: boolean;
  readonly currentSize: number;
  readonly baseSize: number;
  readonly bufferLength: number;
  readonly pendingSyncs: number;
  readonly delayedSyncs: number;
}

export class AppendOnlyFile {
  readonly start: AofStart;
  readonly #deps: AofDependencies;
  readonly #store: AofStore;
  #state: RewriteState = INITIAL;
  #releaseTemporaryBase = (): void => {};
  #running: SnapshotJob | null = null;
  #format: BaseFormat = 'rdb';
  #rewriteBegan = 0;
  /** DataDirectory.snapshots when the rewrite began. */
  #snapshotsBefore = 0;
  #lastSave: AofAtSave | null = null;
  #lastRewriteSeconds = -1;
  #rewrites = 0;
  /** A full sync is replacing the data. The AOF stays off until restartAfterSync(), whatever `appendonly` says. */
  #suspended = false;
  #closed = false;
  /** Turning on an AOF that was not asked for has failed, and no setting has changed since. */
  #hasFailedToImply = false;

  constructor(deps: AofDependencies) {
    const { config, log, native } = deps;
    this.#deps = deps;
    this.#store = new AofStore(config, log, native, deps.directory);
    this.start = new AofStart(deps, this.#store, () => this.#step({ type: 'base-adopted' }));
    config.onApply('appendonly', () => this.#applyAppendonly());
    config.onChange((names) => {
      if (names.includes('appendonly')) return;
      this.#hasFailedToImply = false;
      this.#implyIfNeeded();
    });
    let dbfilename = config.str('dbfilename');
    config.onChange(() => {
      if (config.str('dbfilename') === dbfilename) return;
      const place = placeOf(config);
      deps.directory.leave({ ...place, dbfilename });
      dbfilename = place.dbfilename;
      if (this.hasBase && this.stats.writeOk && this.holds(place.dir)) deps.directory.recordOpenAof(place);
    });
    config.onApply('aof-disable-auto-gc', () => {
      if (this.#store.manifest.history.length > 0 && this.#claim()) this.#store.deleteHistory();
      this.#releaseIfUnused();
      return undefined;
    });
  }

  /** The start has loaded these files. */
  get foundAtStart(): boolean {
    return this.start.loaded !== null;
  }

  get stats(): AofStats {
    const writer = this.#deps.native.aof.state();
    return {
      enabled: this.#state.mode !== 'off',
      rewriting: this.#state.rewriting,
      scheduled: this.#state.scheduled,
      lastRewriteSeconds: this.#lastRewriteSeconds,
      currentRewriteSeconds: this.#state.rewriting ? monotonicSeconds() - this.#rewriteBegan : -1,
      lastRewriteOk: this.#state.lastOk,
      rewrites: this.#rewrites,
      failures: this.#state.failures,
      writeOk: writer.error === 0,
      currentSize: this.#store.size,
      baseSize: this.#store.baseSize,
      bufferLength: writer.waiting,
      pendingSyncs: writer.pendingSyncs,
      delayedSyncs: writer.delayedSyncs,
    };
  }

  watchBase(watcher: BaseWatcher): void {
    this.#store.baseWatcher = watcher;
  }

  /** CONFIG RESETSTAT */
  resetStats(): void {
    this.#rewrites = 0;
  }

  get rewriting(): boolean {
    return this.#state.rewriting;
  }

  /** The AOF is on and its first rewrite has finished, so its files can restore the current data. */
  get hasBase(): boolean {
    return this.#state.mode === 'on';
  }

  /** The AOF was just enabled, and its first rewrite has neither finished nor failed. */
  get awaitingFirstBase(): boolean {
    return this.#state.mode === 'waiting' && this.#state.lastOk;
  }

  /** Like `paths`, also while the AOF is off. */
  get listedPaths(): AofPaths {
    return this.#store.listedPaths;
  }

  /** The files of the manifest. They restore the current data only if `hasBase`. */
  get paths(): AofPaths | null {
    return this.#store.paths;
  }

  /** The next start would load these files, and not the snapshot. */
  get isNewest(): boolean {
    return this.#deps.directory.newest === 'aof';
  }

  /** Whether this server has locked the AOF in `dir`. */
  holds(dir: string): boolean {
    return this.#store.holds(dir);
  }

  /** Called when a save to `dbfilename` begins. */
  beginSave(): AofAtSave {
    const { config, directory, native } = this.#deps;
    const place = placeOf(config);
    this.#lastSave = new AofAtSave(
      place,
      this.hasBase && !this.#store.displaced ? native.aof : null,
      directory.isAofOfAnother(place),
    );
    return this.#lastSave;
  }

  observe(observer: AofObserver | null): void {
    this.#store.observer = observer;
  }

  /** Starts a new increment, because the timestamps within one never go back, even if the clock does. */
  restartTimestamps(): void {
    if (!this.hasBase) return;
    // A rewrite keeps only the last increment, so it would drop the writes since its start.
    this.#running?.cancel('command');
    this.#store.startIncrement('on');
  }

  // ------------------------------------------------------------------ DEBUG LOADAOF

  /** DEBUG LOADAOF. Returns false if it failed. */
  async reload(): Promise<boolean> {
    this.#deps.slots.loadBegins();
    // Yield first: the commands that loadBegins() propagates reach the AOF only after the command handler has
    // returned.
    await Promise.resolve();
    const deps = this.#prepareReload();
    return this.#reloaded(deps && (await loadAof(this.#store.manifest, deps)));
  }

  /** The same, blocking the event loop. */
  reloadNow(): boolean {
    this.#deps.slots.loadBegins();
    const deps = this.#prepareReload();
    return this.#reloaded(deps && loadAofNow(this.#store.manifest, deps));
  }

  /** Empties the server and reads the manifest. Null: the reload cannot go on. */
  #prepareReload(): AofLoadDependencies | null {
    const { emptied, fatal, log, native } = this.#deps;
    const store = this.#store;
    if (this.#state.mode !== 'off' && (!native.aof.flush() || native.aof.state().error !== 0)) {
      log.warning('The AOF is not reloaded, because it lacks writes after a disk error.');
      return null;
    }
    store.observer?.interrupted();
    native.aof.clearKeyspace();
    emptied();
    try {
      // Another server's AOF can be read, but not changed.
      const owned = (store.files.directoryExists || store.files.singleFileExists) && this.#claim();
      store.readManifest();
      if (owned) {
        store.deleteHistory();
        store.upgrade();
      }
      return loadDependencies(this.#deps, store, owned);
    } catch (error) {
      if (!(error instanceof AofFatal)) throw error;
      fatal();
      return null;
    }
  }

  #reloaded(loaded: AofLoadResult | null): boolean {
    this.#releaseIfUnused();
    if (loaded?.outcome !== 'ok' && loaded?.outcome !== 'empty') return false;
    this.#deps.slots.loadEnded();
    // The loaded data is already on disk, so it does not count as unsaved changes.
    this.#deps.native.rdb.markSaved(Number.MAX_SAFE_INTEGER);
    this.#deps.log.notice('Append Only File loaded by DEBUG LOADAOF');
    return true;
  }

  // ------------------------------------------------------------------ switching on and off

  /** Makes the mode follow `appendonly`. Returns the error for CONFIG SET, if any. */
  #applyAppendonly(): string | undefined {
    const wanted = this.#deps.config.bool('appendonly') && !this.#suspended;
    if (wanted && this.#state.mode === 'off' && !this.#enable()) {
      this.#deps.log.warning(
        "The server needs to enable the AOF but can't trigger a background AOF rewrite operation. Check the above logs " +
          'for more info about the error.',
      );
      return 'Unable to turn on AOF. Check server logs.';
    }
    if (!wanted && this.#state.mode !== 'off') this.#step({ type: 'disable' });
    this.#releaseIfUnused();
    return undefined;
  }

  #implyIfNeeded(): void {
    const { config, isDatasetInconsistent, isDurable } = this.#deps;
    if (config.bool('appendonly') || this.#hasFailedToImply || this.#closed || isAppendonlyGiven(config))
      return;
    if (!needsAof(config, isDurable()) || isDatasetInconsistent()) return;
    implyAof(config);
    this.#hasFailedToImply = this.#applyAppendonly() !== undefined;
    if (this.#hasFailedToImply) config.derive('appendonly', 'no');
  }

  #enable(): boolean {
    if (!this.#claim()) return false;
    this.#step({ type: 'enable', ...this.#obstacles() });
    if (this.#state.rewriting || this.#state.scheduled) return true;
    this.#step({ type: 'not-enabled' });
    return false;
  }

  /** Locks the AOF in the present `dir`. */
  #claim(): boolean {
    // Cancel a running rewrite, because its temporary files are in the previous directory.
    if (this.#store.displaced) this.#running?.cancel('command');
    const claim = this.#store.claim();
    if (claim !== 'new') return claim === 'held';
    this.#store.refreshManifest();
    if (this.#state.mode === 'on') {
      this.#deps.log.notice('The AOF directory has changed. A rewrite creates the AOF there.');
      this.#step({ type: 'files-outdated' });
    }
    return true;
  }

  #releaseIfUnused(): void {
    const { mode, rewriting } = this.#state;
    if (mode === 'off' && !rewriting && !this.#deps.config.bool('appendonly')) this.#store.release();
  }

  /** A full sync is about to replace the data. */
  stopForSync(): void {
    this.#suspended = true;
    this.#step({ type: 'disable' });
    this.#releaseIfUnused();
  }

  /** The full sync has ended. rdb: the name of a file in `dir` that holds exactly the present data. */
  async restartAfterSync(rdb: string | null): Promise<void> {
    const { config, log, fatal } = this.#deps;
    this.#suspended = false;
    const stopped = () => !this.#closed && config.bool('appendonly') && this.#state.mode === 'off';
    // A rewrite that BGREWRITEAOF started meanwhile may have the old data. Enabling the AOF cancels that
    // rewrite.
    // A running save has found the AOF off, and would retire it.
    const adoptable =
      rdb !== null && config.bool('aof-use-rdb-preamble') && !this.#state.rewriting && !this.#deps.saving();
    if (stopped() && adoptable && this.#claim() && this.#store.adoptRdb(rdb)) {
      this.#step({ type: 'base-adopted' });
      this.#store.deleteHistory();
    }
    for (let tries = 0; stopped() && this.#applyAppendonly() !== undefined; tries++) {
      if (tries === RESTART_TRIES) {
        log.warning(
          "FATAL: this replica instance finished the synchronization with its primary, but the AOF can't be turned on. " +
            'Exiting now.',
        );
        fatal();
        return;
      }
      log.warning(
        'Failed enabling the AOF after successful primary synchronization! Trying it again in one second.',
      );
      await sleep(1000);
    }
  }

  // ------------------------------------------------------------------ rewriting

  /** BGREWRITEAOF. */
  request(): ReplyEffect {
    const reply = replyOf(this.#step({ type: 'request', ...this.#obstacles() }));
    this.#releaseIfUnused();
    if (reply !== undefined) return reply;
    return this.#state.rewriting
      ? status('Background append only file rewriting started')
      : error(
          "Can't execute an AOF background rewriting. Please check the server logs for more information.",
        );
  }

  /** Starts a rewrite that is due. */
  tick(): void {
    const { config, native, saving, isDatasetInconsistent } = this.#deps;
    this.#implyIfNeeded();
    const { mode, scheduled, rewriting } = this.#state;
    check(mode !== 'waiting' || rewriting || scheduled, 'an AOF without a base has a rewrite under way');
    if (rewriting || (mode === 'off' && !scheduled) || isDatasetInconsistent()) return;
    const writer = native.aof.state();
    this.#step({
      type: 'tick',
      saving: saving(),
      damaged: writer.needsRewrite,
      blockedDataSize: writer.error === 0 ? undefined : native.memory.stats(0, 0).dataset,
      now: monotonicSeconds(),
      size: this.#store.size,
      baseSize: this.#store.baseSize,
      percentage: config.int('auto-aof-rewrite-percentage'),
      minSize: config.int('auto-aof-rewrite-min-size'),
    });
    this.#releaseIfUnused();
  }

  /** Deletes an AOF that was not asked for, once the snapshot has its data and the journal takes the writes. */
  deleteIfObsolete(): void {
    const { directory, log } = this.#deps;
    if (!directory.hasObsoleteAof || !this.#claim()) return;
    log.notice('Deleting the AOF, because the snapshot and its journal have replaced it');
    this.#store.deleteAll();
    this.#releaseIfUnused();
  }

  #obstacles() {
    return { saving: this.#deps.saving(), inTransaction: this.#deps.native.aof.state().nested };
  }

  #step(event: RewriteEvent): readonly RewriteEffect[] {
    const { state, effects } = rewriteStep(this.#state, event);
    this.#state = state;
    for (const effect of effects) this.#apply(effect);
    if (this.hasBase && (event.type === 'base-adopted' || event.type === 'rewritten')) this.#deps.based();
    return effects;
  }

  #apply(effect: RewriteEffect): void {
    switch (effect.type) {
      case 'start':
        this.#step({ type: this.#startRewrite() ? 'started' : 'not-started' });
        break;
      case 'cancel':
        this.#deps.log.notice('Cancelling the running AOF rewrite');
        this.#running?.cancel('command');
        break;
      case 'stop-writing':
        // If the flush fails, keep the writer open. Under `appendfsync always` its error then makes the
        // server exit before it replies.
        if (!this.#deps.native.aof.flush()) break;
        this.#lastSave?.syncNow();
        this.#store.stopWriting();
        break;
      case 'drop-increment':
        this.#store.dropTemporaryIncrement();
        break;
      case 'log':
        this.#deps.log.write(effect.level, effect.text);
        break;
      case 'reply':
        break;
    }
  }

  /** Starts the increment that will follow the new base. The snapshot must begin before the next write. */
  #prepareRewrite(): boolean {
    check(this.#running === null, 'one AOF rewrite runs at a time');
    if (!this.#claim()) return false;
    const { mode } = this.#state;
    if (mode !== 'off' && !this.#store.startIncrement(mode)) return false;
    this.#store.create(this.#temporaryBase);
    this.#releaseTemporaryBase = holdTemporaryFile(this.#store.files.absolute(this.#temporaryBase));
    this.#rewrites++;
    this.#snapshotsBefore = this.#deps.directory.snapshots;
    this.#rewriteBegan = monotonicSeconds();
    this.#format = baseFormatOf(this.#deps.config);
    return true;
  }

  #startRewrite(): boolean {
    const { log, rewrite } = this.#deps;
    if (!this.#prepareRewrite()) return false;
    const job = rewrite(this.#temporaryBase, this.#format);
    if (job === null) {
      log.warning("Can't rewrite append only file in background");
      this.#dropTemporaryBase();
      if (this.#state.mode === 'waiting') this.#store.dropTemporaryIncrement();
      return false;
    }
    log.notice('Background append only file rewriting started');
    this.#running = job;
    job.onEnd((outcome) => {
      this.#running = null;
      switch (outcome.kind) {
        case 'done':
          log.notice('Background AOF rewrite terminated with success');
          if (this.#finishRewrite(true)) log.notice('Background AOF rewrite finished successfully');
          return;
        case 'failed':
          log.warning('Background AOF rewrite terminated with error');
          this.#finishRewrite(false);
          return;
        case 'cancelled':
          this.#cleanUpRewrite();
          // A cancellation that the schedule requested has already cleared `rewriting`.
          if (this.#state.rewriting) this.#step({ type: 'cancelled' });
          return;
        default:
          return unknownOutcome(outcome);
      }
    });
    return true;
  }

  /** Installs the new base if it was written. Returns whether the rewrite has succeeded. */
  #finishRewrite(written: boolean): boolean {
    check(this.#state.rewriting, 'a cancelled rewrite installs no base');
    const isOvertaken = this.#deps.directory.snapshots !== this.#snapshotsBefore;
    const ok =
      written && this.#store.installBase(this.#temporaryBase, this.#format, this.#state.mode, isOvertaken);
    this.#cleanUpRewrite();
    this.#step({ type: ok ? 'rewritten' : 'failed' });
    if (ok) this.#store.deleteHistory();
    this.#releaseIfUnused();
    return ok;
  }

  #dropTemporaryBase(): void {
    this.#store.files.remove(this.#temporaryBase);
    this.#releaseTemporaryBase();
  }

  #cleanUpRewrite(): void {
    this.#dropTemporaryBase();
    this.#lastRewriteSeconds = monotonicSeconds() - this.#rewriteBegan;
  }

  get #temporaryBase(): string {
    return `temp-rewriteaof-bg-${this.#store.tempTag}.aof`;
  }

  // ------------------------------------------------------------------ shutdown

  /** A shutdown step: makes the AOF complete and durable, by a rewrite if necessary. Returns why it is not, or null. */
  finalSync(flags: ShutdownFlags): string | null {
    const { isDatasetInconsistent, log, native } = this.#deps;
    const firstRewriteRuns = this.#state.mode === 'waiting' && this.#state.rewriting;
    if (firstRewriteRuns) {
      if (!flags.has('force')) return 'Writing initial AOF';
      log.warning('Writing initial AOF. Exit anyway.');
    }
    if (this.#running !== null) {
      log.warning('Cancelling the running AOF rewrite to shut down');
      this.#running.cancel('shutdown');
    }
    if (this.#state.mode === 'off' || firstRewriteRuns) return null;
    // If `dir` has changed or the directory was deleted, the next start would not find the open files.
    if (!flags.has('nosave') && !this.#claim() && this.#store.displaced)
      return 'Error trying to write the AOF';
    if (this.#state.mode === 'on') {
      log.notice('Calling fsync() on the AOF file.');
      if (native.aof.sync()) return null;
    }
    if (flags.has('nosave')) {
      log.warning('The AOF is incomplete, and NOSAVE forbids rewriting it. Writes may be lost.');
      return null;
    }
    if (isDatasetInconsistent()) return 'Error trying to write the AOF';
    log.warning('The AOF is incomplete. Rewriting it before exiting.');
    return this.rewriteNow() ? null : 'Error trying to write the AOF';
  }

  /** Blocks the event loop. No other rewrite may be running. */
  rewriteNow(): boolean {
    if (!this.#prepareRewrite()) return false;
    this.#step({ type: 'started' });
    return this.#finishRewrite(this.#deps.rewriteNow(this.#temporaryBase, this.#format));
  }

  /** Syncs the acknowledged writes and releases the files, however the server ends. */
  close(): void {
    this.#closed = true;
    this.start.cancel();
    this.#running?.cancel('shutdown');
    this.#store.stopWriting();
    this.#store.release();
  }
}
