/**
 * The journal of a server: the writes since its snapshot (docs/internals/journal.md).
 *
 * rules.ts decides, replay.ts loads it, and native/core/persist/journal/journal_writer.h writes its segments.
 */
import { dirname } from 'node:path';
import { counted } from '../../base/counted.js';
import type { InfoField } from '../../base/info-field.js';
import type { Log } from '../../base/log.js';
import type { Config } from '../../config/config.js';
import type { NativeServer } from '../../native/addon.js';
import type { JournalFailure } from '../../native/journal.js';
import { snapshotPathOf } from '../choice/facts.js';
import { readRdbHeader } from '../choice/rdb-header.js';
import { monotonicSeconds } from '../effects.js';
import { sizeOf } from '../file-contents.js';
import { positionOfSnapshot } from './chain.js';
import { accessLike, deleteFiles, measureSpace, syncFiles, WatchedFile } from './journal-files.js';
import { logModeChange, pauseWarning } from './pause-log.js';
import { RejectedJournal } from './rejected.js';
import { type Replay, replicationAfter } from './replay.js';
import {
  type JournalEffect,
  type JournalEvent,
  journalStep,
  NO_JOURNAL,
  type PauseCause,
  type Position,
  positionAt,
  type SaveOutcome,
  type Segment,
  segmentsOf,
} from './rules.js';
import { formatHeader, newSegmentId, segmentName, segmentPath, segmentPaths } from './segment-files.js';
import { lacksRoom, nextCheckAfter, type Space } from './space.js';

export interface JournalDependencies {
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
  /** The server is in a group or in durable mode. */
  readonly isDurable: () => boolean;
  /** The AOF is on, and its files can restore the data. */
  readonly aofHasBase: () => boolean;
  /** Whether this server has the lock of that snapshot. No other may change its segments. */
  readonly holdsLock: (snapshot: string) => boolean;
  /** The database that the replication log has selected. */
  readonly streamDb: () => number;
  /** Null while a replica waits for its primary. `discarded`: it was promoted after a broken full sync had emptied it. */
  readonly dataAfterSync: () => 'whole' | 'discarded' | null;
  /** No snapshot of the present data would be larger. */
  readonly maxSnapshotSize: () => number;
  /** The data are whole, and no snapshot is being written. */
  readonly maySave: () => boolean;
  /** Starts a background save whose failure stops no writes. */
  readonly save: () => void;
}

/** A save to `dbfilename`, as the journal sees it. */
export interface JournalAtSave {
  /** For the snapshot's header. Null: no segment will continue it. */
  readonly position: Position | null;
  end(outcome: SaveOutcome): void;
}

const CAUSE_OF_FAILURE: Record<JournalFailure, PauseCause> = {
  none: 'unlogged-change',
  write: 'write-failed',
  sync: 'sync-failed',
  slow: 'slow-write',
  deleted: 'segment-deleted',
};

export class Journal {
  /** The start is replaying it. A command that fails then rejects the journal, and never ends the server. */
  isReplaying = false;
  readonly #deps: JournalDependencies;
  readonly #rejected: RejectedJournal;
  #state = NO_JOURNAL;
  /** Between the load and the end of the server. */
  #isServing = false;
  /** The snapshot that this server has last loaded or installed. */
  #watched: WatchedFile | null = null;
  #lastHeaderTime = 0;
  /** The database that the replication log of the loaded files has selected. */
  #loadedStreamDb = 0;
  /** Runs once, when the journal is first live. */
  #onLive: (() => void) | null = null;
  /** The monotonic second and the journal's size at the last look at its files. */
  #checked = { second: -1, size: -1 };

  constructor(deps: JournalDependencies) {
    this.#deps = deps;
    this.#rejected = new RejectedJournal(deps.log, deps.holdsLock);
    let snapshot = this.#snapshot;
    deps.config.onChange(() => {
      if (this.#snapshot !== snapshot) this.pause('names-changed');
      snapshot = this.#snapshot;
      if (this.#isServing) this.#followSettings();
    });
  }

  /** It is live or paused. */
  get isOn(): boolean {
    return this.#state.mode.kind !== 'off';
  }

  get isLive(): boolean {
    return this.#state.mode.kind === 'live';
  }

  /** It is paused, and a save would replace no file that the operator may want. */
  get needsSave(): boolean {
    const { mode } = this.#state;
    return mode.kind === 'paused' && mode.savesItself;
  }

  get #snapshot(): string {
    return snapshotPathOf(this.#deps.config);
  }

  /** Those beside the present snapshot that have a file. */
  get #writtenSegments(): Segment[] {
    const snapshot = this.#snapshot;
    return segmentsOf(this.#state).filter((segment) => segment.snapshot === snapshot && segment.length > 0);
  }

  get #size(): number {
    return this.#writtenSegments.reduce((sum, { length }) => sum + length, 0);
  }

  infoFields(): InfoField[] {
    const { mode, open } = this.#state;
    const { size, unwritten } = this.#deps.native.journal.state();
    return [
      ['journal_status', mode.kind],
      ['journal_paused', Number(mode.kind === 'paused')],
      ['journal_pause_cause', mode.kind === 'paused' ? mode.cause : 'none'],
      ['journal_size', this.#size + (open === null ? 0 : size - open.length)],
      ['journal_buffer_length', unwritten],
    ];
  }

  // ------------------------------------------------------------------ the start

  /**
   * Called once the snapshot's journal has been replayed, or before the snapshot is loaded if it has none. From here on the
   * journal collects the deletions of expired keys. `needsSave`: the next start might not load this snapshot.
   */
  adopt(replay: Replay, needsSave: boolean): void {
    const { log, native } = this.#deps;
    const snapshot = this.#snapshot;
    if (replay.kind === 'rejected') this.#rejected.keepWhole(snapshot);
    if (replay.kind === 'no-snapshot' && segmentPaths(snapshot).length > 0)
      log.warning('The journal is not loaded, because its snapshot is missing. The next save deletes it.');
    const chain = replay.kind === 'found' ? replay.chain : null;
    const links = chain?.links.map(({ id, findings }) => ({ id, snapshot, length: findings.end, saves: -1 }));
    this.#step({ type: 'replayed', chain: links ?? [] });
    this.#lastHeaderTime = chain?.time ?? 0;
    const damaged = chain?.damaged ?? [];
    if (damaged.length > 0) this.#rejected.keepDamaged(snapshot, damaged);
    if (!this.#isWanted) return;
    this.#turnOn('start');
    if (chain === null || needsSave || damaged.length > 0) return;
    if (!syncFiles(dirname(snapshot), [snapshot, ...this.#pathsOf(links!)])) return;
    this.#loadedStreamDb = Math.max(
      0,
      (replicationAfter(chain) ?? readRdbHeader(snapshot).position)?.streamDb ?? 0,
    );
    this.#step({ type: 'loaded', position: chain.position, snapshot, id: newSegmentId() });
    native.journal.setDeferred(true);
  }

  /** The load has ended, and the replication position is restored. */
  start(): void {
    const { log, native } = this.#deps;
    this.#isServing = true;
    native.journal.setDeferred(false);
    // Not before the load has succeeded, because the operator may put the previous snapshot back otherwise.
    const removed = this.isLive ? this.#sweep(this.#snapshot, segmentsOf(this.#state)) : 0;
    if (removed > 0) log.notice(`Removed ${counted(removed, 'journal file')} of another snapshot`);
    if (this.#isWanted && !this.isOn) this.#turnOn('start');
    this.#followSettings();
  }

  /** Called after the start's save, if it needed one. `onLive` runs now, or once a later save has ended the pause. */
  finishStart(onLive: () => void): void {
    if (this.isLive) onLive();
    else if (this.isOn) this.#onLive = onLive;
    if (this.needsSave) this.#deps.log.warning(pauseWarning('the first save has failed', true));
  }

  // ------------------------------------------------------------------ on and off

  /** By `journal` and `save`, the operator wants the writes since the last save on the disk. */
  get #isAllowed(): boolean {
    const { config } = this.#deps;
    return config.bool('journal') && config.value('save').length > 0;
  }

  get #isWanted(): boolean {
    const { aofHasBase, config, isDurable } = this.#deps;
    if (config.directory.scratch !== null || isDurable()) return false;
    if (!config.bool('appendonly')) return this.#isAllowed;
    // An AOF that is turned on at run time restores nothing until its first rewrite has ended.
    return config.bool('journal') && this.isLive && !aofHasBase();
  }

  #turnOn(cause: 'start' | 'turned-on'): void {
    this.#watched = new WatchedFile(this.#snapshot);
    this.#step({ type: 'turned-on', cause });
  }

  #followSettings(): void {
    const { config, native } = this.#deps;
    if (this.#isWanted && !this.isOn) this.#turnOn('turned-on');
    // Until its first base, an AOF that takes over still needs the journal.
    const discards = !this.#isAllowed && !config.bool('appendonly');
    if (!this.#isWanted && (this.isOn || discards)) this.#step({ type: 'turned-off', discards });
    native.journal.setHasLocalLog(this.isOn || config.bool('appendonly'));
  }

  /** A shutdown step, after the final save. `discards`: the operator has asked for none. */
  shutDown(discards: boolean): void {
    // Segments that stay must be synced first.
    if (discards && !this.#state.hasLastSaveFailed) this.#step({ type: 'turned-off', discards });
    this.close();
  }

  /** Syncs the acknowledged writes and keeps the files, however the server ends. */
  close(): void {
    if (this.#isServing) this.#deps.native.journal.sync();
    this.#isServing = false;
    this.#step({ type: 'turned-off', discards: false });
  }

  // ------------------------------------------------------------------ changes that it cannot follow

  pause(cause: PauseCause, detail = ''): void {
    this.#step({ type: 'paused', cause }, detail);
  }

  /** A full sync has succeeded. `isOnDisk`: the snapshot has exactly its data. */
  synced(isOnDisk: boolean): void {
    const snapshot = this.#snapshot;
    // While the received file was loaded, the operator may have replaced it or changed `dbfilename`.
    const isReceived = isOnDisk && this.isOn && this.#hasOwnSnapshot;
    const position = isReceived ? positionOfSnapshot(snapshot) : null;
    if (position === null) this.#step({ type: 'sync-ended' });
    else this.#step({ type: 'loaded', position, snapshot, id: newSegmentId() });
  }

  /** A received snapshot or the base of an AOF has durably become the newest data beside this snapshot. */
  superseded(snapshot: string): void {
    if (this.#isServing) this.#followSettings();
    this.#rejected.setAside();
    this.#watched = new WatchedFile(snapshot);
    this.#step({ type: 'superseded', snapshot });
  }

  /** Called before any file replaces the snapshot, with its lock held. */
  beforeReplace(): void {
    this.#rejected.setAside();
  }

  // ------------------------------------------------------------------ saves

  /** `isFlushing`: FLUSHALL has emptied the server, and is not in the log yet. */
  beginSave(isFlushing: boolean): JournalAtSave {
    const { native } = this.#deps;
    const snapshot = this.#snapshot;
    this.beforeReplace();
    native.journal.endSegment(isFlushing);
    this.#observeWriter();
    const effects = this.#step({
      type: 'save-began',
      snapshot,
      id: newSegmentId(),
      randomPosition: positionAt(newSegmentId(), 0),
      isPartial: native.aof.state().nested,
    });
    const end = (reported: SaveOutcome): void => {
      const outcome = reported === 'renamed' && syncFiles(dirname(snapshot), []) ? 'durable' : reported;
      if (outcome === 'durable' || outcome === 'renamed') this.#watched = new WatchedFile(snapshot);
      this.#observeWriter();
      this.#step({ type: 'save-ended', outcome, now: monotonicSeconds() });
    };
    return { position: effects.find((effect) => effect.type === 'position')?.position ?? null, end };
  }

  /** Blocks until every write is on the disk. False: the journal is not live. */
  sync(): boolean {
    return this.isLive && this.#deps.native.journal.sync();
  }

  // ------------------------------------------------------------------ while it runs

  /** Called from the cron. */
  tick(): void {
    if (!this.#isServing || !this.isOn) return;
    this.#followSettings();
    this.#observeWriter();
    const second = monotonicSeconds();
    if (second === this.#checked.second) return;
    if (this.isLive) {
      this.#onLive?.();
      this.#onLive = null;
    } else this.#followSync();
    const { mode, retry } = this.#state;
    const size = this.#size;
    const isDue = mode.kind === 'paused' ? mode.savesItself : size !== this.#checked.size || retry.count > 0;
    if (!isDue) {
      // Without writes since the snapshot, nothing is lost whatever happens to the files.
      if (this.isLive && size > 0) this.#checkNames();
      this.#checked.second = second;
      return;
    }
    const space = this.#checkFiles();
    if (!this.#deps.maySave()) return;
    this.#checked = { second, size };
    // The data may have shrunk since the snapshot for which the disk had no room.
    const snapshot = this.isLive ? space.snapshot : Math.min(space.snapshot, this.#deps.maxSnapshotSize());
    this.#step({ type: 'idle', now: second, space: { ...space, snapshot } });
  }

  /** A full sync may have ended in a promotion or a partial sync, and so without synced(). */
  #followSync(): void {
    const { mode } = this.#state;
    const data = mode.kind === 'paused' && mode.cause === 'full-sync' ? this.#deps.dataAfterSync() : null;
    if (data === 'whole') this.#step({ type: 'sync-ended' });
    else if (data === 'discarded') this.pause('failed-reload');
  }

  /** Handles the event `journal`, which may come during a script. The next tick() may start a save. */
  onReport(): void {
    this.#observeWriter();
    if (this.#state.open !== null) this.#checkFiles();
  }

  #observeWriter(): void {
    if (this.#state.open === null) return;
    const { isActive, failure, error, size } = this.#deps.native.journal.state();
    this.#step({ type: 'written', length: size });
    if (!isActive) this.pause(CAUSE_OF_FAILURE[failure], error);
  }

  /** Pauses the journal if it has lost a file, or takes too much space. */
  #checkFiles(): Space {
    const space = measureSpace(this.#snapshot, this.#size);
    this.#checked.second = -1;
    this.#checkNames();
    const { open } = this.#state;
    if (open !== null && lacksRoom(space)) this.pause('disk-space');
    else if (open !== null) this.#deps.native.journal.setReportAt(open.length + nextCheckAfter(space));
    return space;
  }

  #checkNames(): void {
    // A running save is about to replace the snapshot and the segments.
    if (this.#state.save !== null) return;
    if (!this.#hasOwnSnapshot) this.pause('snapshot-lost');
    else if (this.isLive && this.#lacksSegment) this.pause('segment-deleted');
  }

  get #hasOwnSnapshot(): boolean {
    return this.#watched?.path === this.#snapshot && !this.#watched.hasChanged;
  }

  get #lacksSegment(): boolean {
    // The writer's thread may have yet to create one.
    if (this.#deps.native.journal.state().unwritten > 0) return false;
    return this.#pathsOf(this.#writtenSegments).some((path) => sizeOf(path) === undefined);
  }

  // ------------------------------------------------------------------ effects

  #step(event: JournalEvent, detail = ''): readonly JournalEffect[] {
    const before = this.#state.mode;
    const { state, effects } = journalStep(this.#state, event);
    this.#state = state;
    if (state.mode !== before) logModeChange(this.#deps.log, before, state.mode, detail);
    for (const effect of effects) this.#apply(effect);
    if (this.isLive && before.kind !== 'live') this.#deps.native.journal.markLive();
    return effects;
  }

  #apply(effect: JournalEffect): void {
    const { log, native } = this.#deps;
    switch (effect.type) {
      case 'open':
        this.#openSegment(effect.id, effect.follows);
        break;
      case 'close':
        native.journal.stop();
        break;
      case 'delete':
        deleteFiles(this.#pathsOf(effect.segments), log);
        for (const dir of new Set(effect.segments.map(({ snapshot }) => dirname(snapshot))))
          syncFiles(dir, []);
        break;
      case 'sweep':
        this.#sweep(effect.snapshot, effect.kept);
        break;
      case 'save':
        this.#deps.save();
        break;
      case 'position':
        break;
    }
  }

  #openSegment(id: string, follows: Position): void {
    const { native, streamDb } = this.#deps;
    const snapshot = this.#snapshot;
    // The order of segments must survive a clock that goes back.
    this.#lastHeaderTime = Math.max(Date.now(), this.#lastHeaderTime + 1);
    native.journal.beginSegment({
      directory: dirname(snapshot),
      name: segmentName(snapshot, id),
      id,
      header: formatHeader(id, { follows, time: this.#lastHeaderTime }),
      streamDb: this.#isServing ? streamDb() : this.#loadedStreamDb,
      ...accessLike(snapshot),
    });
    // The first batch leads to a measurement of the space.
    native.journal.setReportAt(1);
  }

  #pathsOf(segments: readonly Segment[]): string[] {
    return segments.map(({ snapshot, id }) => segmentPath(snapshot, id));
  }

  /** Returns the number of files that it has deleted. */
  #sweep(snapshot: string, kept: readonly Segment[]): number {
    if (!this.#deps.holdsLock(snapshot)) return 0;
    const keptPaths = this.#pathsOf(kept);
    const others = segmentPaths(snapshot).filter((path) => !keptPaths.includes(path));
    deleteFiles(others, this.#deps.log);
    return others.length;
  }
}
