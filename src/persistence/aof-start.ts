/** The AOF at start-up: locks it, loads it if it is the newer file, and opens or creates it. */

import { toPath } from '../base/bytes.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import { AofFatal } from './aof-files.js';
import {
  type AofLoadDependencies,
  type AofLoadResult,
  type AofSections,
  hasFailed,
  loadAof,
  type RdbPart,
} from './aof-load.js';
import type { AofStore, BaseFormat } from './aof-store.js';
import { type FoundAof, placeOf, snapshotPath } from './choice/facts.js';
import type { ChosenAof, DataDirectory } from './data-directory.js';
import { sizeOf } from './file-contents.js';
import { finalOffsetOf } from './file-marks.js';
import type { SlotsInFiles } from './slots-in-files.js';
import { isGivenUp, type SnapshotJob, type SnapshotOutcome } from './snapshot-jobs.js';

export interface AofStartDependencies {
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
  /** Aborted when the server ends. */
  readonly signal: AbortSignal;
  readonly directory: DataDirectory;
  /** Starts writing a snapshot to a file. Null: it failed to start. Failures are logged. */
  readonly rewrite: (path: string, format: BaseFormat) => SnapshotJob | null;
  /** The same, blocking the event loop. */
  readonly rewriteNow: (path: string, format: BaseFormat) => boolean;
  /** `mayFail`: a damaged file does not end the server. */
  readonly loadRdb: (path: Buffer, now: boolean, mayFail: boolean) => RdbPart | Promise<RdbPart>;
  /** Called after the keys were deleted for a reload. Deletes the other state that the files restore. */
  readonly emptied: () => void;
  readonly slots: SlotsInFiles;
}

export const baseFormatOf = (config: Config): BaseFormat =>
  config.bool('aof-use-rdb-preamble') ? 'rdb' : 'aof';

export function loadDependencies(
  deps: AofStartDependencies,
  { files }: AofStore,
  mayTruncate: boolean,
  mayFail = false,
): AofLoadDependencies {
  const { config, emptied, log, native, loadRdb, slots } = deps;
  return {
    files,
    log,
    native,
    loadRdb: (path, now) => loadRdb(path, now, mayFail),
    isReadOnly: false,
    appendfilename: config.str('appendfilename'),
    loadTruncated: () => mayTruncate && config.bool('aof-load-truncated'),
    jsonDialect: config.choice('aof-json-dialect'),
    clear: () => {
      slots.loadBegins();
      native.aof.clearKeyspace();
      emptied();
    },
  };
}

export class AofStart {
  /** `torn`: the files ended within a command or transaction. Null: they were not loaded. */
  loaded: 'whole' | 'torn' | null = null;
  /** The replication offset that a node has recorded for the loaded data, or -1. */
  loadedOffset = -1;
  #firstBase: SnapshotJob | null = null;

  /** `opened` is called once the files hold the data and take writes. */
  constructor(
    private readonly deps: AofStartDependencies,
    private readonly store: AofStore,
    private readonly opened: () => void,
  ) {}

  /** The node has started empty in place of a damaged AOF, and has not received its shard's data since. */
  get awaitsCopy(): boolean {
    return this.deps.directory.damage.isSet;
  }

  /** Deletes everything that a failed load has restored. */
  clear(): void {
    loadDependencies(this.deps, this.store, false).clear();
  }

  /** The node no longer belongs to the shard whose data it awaited. */
  stopAwaitingCopy(): void {
    this.deps.directory.damage.clear();
  }

  /** The server is ending. */
  cancel(): void {
    this.#firstBase?.cancel('shutdown');
  }

  /** With `appendonly yes`, locks the files. @throws ServerError, after logging why. */
  claim(): void {
    if (!this.deps.config.bool('appendonly')) return;
    const claim = this.store.claim();
    if (claim === 'busy')
      throw new ServerError('ERR_KVASIR_LOAD', 'The append-only file is in use by another server.');
    if (claim === 'failed') throw new AofFatal();
  }

  /**
   * Loads the files at start-up. Without `appendonly`, it changes none of them. If they cannot be replayed and the
   * snapshot will do, the result is `passed-over`. `mayBeReplaced`: another node may have the data, so damaged files give
   * `set-aside`. The server is empty in both cases.
   * @throws ServerError, after logging why.
   */
  async load(
    { aof: found, equalSnapshot }: ChosenAof,
    mayBeReplaced: boolean,
    sections?: AofSections,
  ): Promise<'loaded' | 'passed-over' | 'set-aside'> {
    const { config, directory, log, native, signal } = this.deps;
    const isReadOnly = !config.bool('appendonly');
    const { appendonly } = directory.use;
    // A change of `rename-command`, `databases` or `cluster-enabled` can make past commands invalid.
    const mayUseSnapshot = appendonly === false || (appendonly === null && equalSnapshot !== null);
    const mayFail = mayUseSnapshot || mayBeReplaced;
    const deps = { ...loadDependencies(this.deps, this.store, true, mayFail), isReadOnly, sections };
    if (isReadOnly && equalSnapshot !== null && !sections && (await this.#loadEqualSnapshot(found)))
      return 'loaded';
    signal.throwIfAborted();
    const began = performance.now();
    const loaded = await (isReadOnly ? this.#loadUnlocked(found, deps) : this.#loadOwn(deps));
    // If the server closed during the load, the lock is released and another server may own the files.
    signal.throwIfAborted();
    if (loaded?.outcome === 'missing') return 'passed-over';
    if (loaded === null || hasFailed(loaded.outcome)) {
      if (mayUseSnapshot) directory.passOver('aof');
      else if (!(mayBeReplaced && loaded?.outcome === 'damaged' && directory.setDamagedAside()))
        throw new AofFatal();
      deps.clear();
      return mayUseSnapshot ? 'passed-over' : 'set-aside';
    }
    this.store.baseSize = loaded.baseSize;
    this.loaded = loaded.outcome === 'truncated' ? 'torn' : 'whole';
    this.loadedOffset = native.aof.loadedOffset();
    log.notice(`DB loaded from append only file: ${((performance.now() - began) / 1000).toFixed(3)} seconds`);
    return 'loaded';
  }

  /** Loads the snapshot that has the AOF's data, as if it were that AOF. That is faster, and keeps the keys' use counts. */
  async #loadEqualSnapshot({ manifest }: FoundAof): Promise<boolean> {
    const { config, log, native, loadRdb, signal } = this.deps;
    if (manifest === null) return false;
    const path = snapshotPath(placeOf(config));
    const began = performance.now();
    native.aof.setLoading(true, sizeOf(path) ?? 0);
    const end = await loadRdb(toPath(path), false, true);
    signal.throwIfAborted();
    native.aof.setLoading(false, 0);
    if (end === null) {
      this.clear();
      return false;
    }
    this.store.adoptManifest(manifest);
    this.loaded = 'whole';
    this.loadedOffset = finalOffsetOf(this.store.listedPaths);
    log.notice(`DB loaded from disk: ${((performance.now() - began) / 1000).toFixed(3)} seconds`);
    return true;
  }

  #loadOwn(deps: AofLoadDependencies): Promise<AofLoadResult> {
    this.store.readManifest();
    this.store.upgrade();
    this.store.recoverManifest();
    return loadAof(this.store.manifest, deps);
  }

  async #loadUnlocked(
    { manifest, paths }: FoundAof,
    deps: AofLoadDependencies,
  ): Promise<AofLoadResult | null> {
    if (manifest === null) {
      deps.log.warning(
        'The manifest of the AOF is damaged or missing. Restore it, or move the files of the AOF away.',
      );
      return null;
    }
    this.store.adoptManifest(manifest);
    using _ = this.store.files.pin(manifest, paths);
    return await loadAof(manifest, deps);
  }

  /**
   * With `appendonly yes`, continues the loaded AOF, or begins one whose base has the loaded snapshot's data.
   * @throws ServerError, after logging why.
   */
  async open(): Promise<void> {
    if (!this.deps.config.bool('appendonly')) return;
    const store = this.store;
    const format = baseFormatOf(this.deps.config);
    if (this.loaded !== null) store.continueAtStart();
    else {
      store.refreshManifest();
      await store.createAtStart(format, (path) => this.#writeFirstBase(path, format));
    }
    this.opened();
    store.deleteHistory();
  }

  /** Clients get -LOADING meanwhile, because no file could take their writes yet. */
  async #writeFirstBase(path: string, format: BaseFormat): Promise<boolean> {
    const { native, rewrite, rewriteNow } = this.deps;
    if (!native.cluster.hasKeys()) return rewriteNow(path, format);
    const job = rewrite(path, format);
    if (job === null) return false;
    native.aof.extendLoading(true);
    this.#firstBase = job;
    const outcome = await new Promise<SnapshotOutcome>((resolve) => job.onEnd(resolve));
    this.#firstBase = null;
    // Unlike an exception, this lets the store delete the temporary file.
    if (this.deps.signal.aborted) return false;
    native.aof.extendLoading(false);
    // A write in the foreground is never given up, and the server cannot start without the file.
    if (outcome.kind === 'failed' && isGivenUp(outcome.failure)) return rewriteNow(path, format);
    return outcome.kind === 'done';
  }
}
