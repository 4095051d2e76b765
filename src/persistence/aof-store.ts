/**
 * The changes to the files of an AOF: opening them, starting an increment, installing a base, deleting history.
 *
 * A file is synced before a manifest names it, and a manifest is synced before anything depends on it. So after a crash or
 * power loss at any step, the manifest on disk names files that hold every durable write. Failures are logged.
 */
import { basename } from 'node:path';
import { check } from '../base/check.js';
import { ifAccessible } from '../base/errno.js';
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import { tempTagFor } from '../config/directory.js';
import type { NativeServer } from '../native/addon.js';
import { closeUnused } from '../native/descriptors.js';
import { AofFatal, AofFiles } from './aof-files.js';
import { Manifest } from './aof-manifest.js';
import { findAof, type Place, placeOf } from './choice/facts.js';
import type { DataDirectory } from './data-directory.js';
import { createLike } from './file-access.js';
import { sizeOf } from './file-contents.js';
import type { AofPaths } from './file-marks.js';
import type { AofMode } from './rewrite-schedule.js';
import { holdTemporaryFile } from './temporary-files.js';

export type BaseFormat = 'rdb' | 'aof';

/** `new`: this server has just locked the directory. `busy`: another server holds the lock. */
export type Claim = 'held' | 'new' | 'busy' | 'failed';

export interface BaseWatcher {
  /** A manifest with these files is about to replace one with another base. */
  installing(paths: AofPaths): void;
  /** That manifest is durable. */
  installed(): void;
}

/** The maximum size of an RDB file without keys, in bytes. */
const EMPTY_RDB_MAX = 96;

/** Follows the files of an AOF, as a backup does. */
export interface AofObserver {
  /** Later writes go to this file, and the previous increment is complete. */
  incrementStarted(path: Buffer): void;
  /** Later writes do not continue the files so far. */
  interrupted(): void;
}

export class AofStore {
  observer: AofObserver | null = null;
  readonly files: AofFiles;
  /** Part of the names of this AOF's temporary files in `dir`. */
  readonly tempTag: string;
  /** The size of all files after the last rewrite. */
  baseSize = 0;
  baseWatcher: BaseWatcher | null = null;
  readonly #config: Config;
  readonly #log: Log;
  readonly #native: NativeServer;
  readonly #directory: DataDirectory;
  readonly #name: string;
  /**
   * The value of `dir` at the last claim(). The AOF stays in that directory until the next claim(), because
   * the lock protects no other.
   */
  #root: string | null = null;
  #manifest = Manifest.empty;
  /** The value of `dir` when the manifest was read. */
  #manifestRoot: string | null = null;
  /** If false, a power loss may bring an earlier manifest back, so the files that it names must be kept. */
  #manifestSynced = false;
  /** Whether the directory's own entry is known to be on the disk. */
  #parentSynced = false;
  /** The size of all files except the current increment. */
  #closedSize = 0;

  constructor(config: Config, log: Log, native: NativeServer, directory: DataDirectory) {
    this.#directory = directory;
    this.#config = config;
    this.#log = log;
    this.#native = native;
    this.#name = config.str('appendfilename');
    const appenddirname = config.str('appenddirname');
    this.tempTag = tempTagFor(
      config.directory,
      `${appenddirname}/${this.#name}`,
      'appendonlydir/appendonly.aof',
    );
    this.files = new AofFiles(
      { root: () => this.#root ?? config.directory.path, appenddirname, appendfilename: this.#name },
      log,
    );
  }

  get manifest(): Manifest {
    return this.#manifest;
  }

  /** The size of all files. */
  get size(): number {
    return this.#closedSize + this.#native.aof.state().size;
  }

  /** Null unless this server holds the AOF. */
  get paths(): AofPaths | null {
    return this.#root === null ? null : this.#pathsOf(this.#manifest);
  }

  get listedPaths(): AofPaths {
    return this.#pathsOf(this.#manifest);
  }

  /** Creates a file for this AOF with the access of its newest file, or else of the RDB file. Takes a path relative to `dir`. */
  create(path: string): void {
    const { files } = this;
    const newest = this.#manifest.files.at(-1);
    const model = newest === undefined ? this.#config.str('dbfilename') : files.inside(newest.name);
    createLike(files.absolute(path), files.absolute(model));
  }

  #openNewIncrement(name: string): number | null {
    const { files } = this;
    // A leftover of that name may have a link in `unloaded`, and must not be truncated.
    if (sizeOf(files.absolute(files.inside(name)).toString('latin1'))) files.remove(files.inside(name));
    this.create(files.inside(name));
    return files.openIncrement(name, true);
  }

  #pathsOf({ base, increments }: Manifest): AofPaths {
    const pathOf = ({ name }: { name: string }) => this.files.absolute(this.files.inside(name));
    return { base: base && pathOf(base), sequence: base?.seq ?? 0, increments: increments.map(pathOf) };
  }

  get #place(): Place {
    const place = placeOf(this.#config);
    return { ...place, dir: this.#root ?? place.dir };
  }

  /** Whether this server has locked the AOF in `dir`. */
  holds(dir: string): boolean {
    return this.#root === dir;
  }

  /** `dir` has changed since the last claim. */
  get displaced(): boolean {
    return this.#root !== null && this.#root !== this.#config.directory.path;
  }

  /** Creates the directory in `dir` and locks this AOF against other servers. Must precede every change to the files. */
  claim(): Claim {
    const previous = this.#root;
    this.#root = this.#config.directory.path;
    const claim = this.#lock();
    if (claim === 'busy' || claim === 'failed') this.#root = previous;
    return claim;
  }

  #lock(): Claim {
    const { files } = this;
    if (!files.makeDirectory()) return 'failed';
    const directory = this.#config.str('appenddirname');
    const { outcome, error } = this.#native.aof.lock(
      files.absolute(directory).toString('latin1'),
      this.#name,
    );
    if (outcome === 'unsupported')
      this.#log.warning(`The AOF directory ${directory} cannot be locked. Let no other server use this AOF.`);
    switch (outcome) {
      case 'held':
        return 'held';
      case 'acquired':
      case 'unsupported':
        // An earlier process may have created the directory without syncing it.
        this.#parentSynced = false;
        return 'new';
      case 'busy':
        this.#log.warning(
          `Another server is using the append-only file ${files.inside(this.#name)} in ${this.#config.directory.path}. ` +
            'Give each server its own dir, appenddirname or appendfilename.',
        );
        return 'busy';
      case 'failed':
        this.#log.warning(`Can't open or create append-only dir ${directory}: ${error}`);
        return 'failed';
    }
  }

  release(): void {
    this.#native.aof.unlock();
    this.#root = null;
  }

  /** @throws AofFatal */
  readManifest(): void {
    this.adoptManifest(this.files.readManifest());
  }

  adoptManifest(manifest: Manifest): void {
    this.#manifest = manifest;
    this.#manifestRoot = this.#root ?? this.#config.directory.path;
    this.#manifestSynced = false;
  }

  /**
   * Adopts the manifest on disk if another server has changed it. A damaged manifest is ignored, and
   * overwritten later.
   */
  refreshManifest(): void {
    // In a new directory, start from an empty manifest, so that the first base has the name that
    // recoverManifest() expects.
    const isSameDirectory = this.#manifestRoot === this.#root;
    if (!isSameDirectory) this.#manifest = Manifest.empty;
    this.#manifestRoot = this.#root;
    try {
      const found = this.files.readManifest();
      // Files need a manifest before others join or replace them.
      if (found.isEmpty) {
        const wasLoaded = isSameDirectory && this.#directory.newest === 'aof';
        if (wasLoaded) this.#manifest = found;
        this.upgrade();
        if (wasLoaded) this.recoverManifest();
      }
      if (found.isEmpty || found.format() === this.#manifest.format()) return;
      this.#manifest = found;
      this.#manifestSynced = false;
    } catch (error) {
      if (!(error instanceof AofFatal)) throw error;
    }
  }

  /** Moves a single-file AOF from before Redis 7 into the directory, as the base. @throws AofFatal */
  upgrade(): void {
    const { files } = this;
    const name = this.#name;
    if (!files.singleFileExists) return;
    const found = ifAccessible(() => findAof(this.#place));
    if (found?.paths[0] !== files.absolute(name).toString('latin1')) return;
    if (!this.#commit(Manifest.upgraded(name))) throw new AofFatal();
    const directory = this.#config.str('appenddirname');
    const error = files.rename(name, files.inside(name));
    if (error !== null) {
      this.#log.warning(`Error trying to move the old AOF file ${name} into dir ${directory}: ${error}`);
      throw new AofFatal();
    }
    this.#log.notice(
      `Successfully migrated an old-style AOF file (${name}) into the AOF directory (${directory}).`,
    );
  }

  /**
   * Recreates a missing manifest, without which the server would start empty and overwrite the files. A crash
   * before the first manifest was written leaves the first base, which is complete, and perhaps its increment:
   * the new manifest lists those. Any other file with data is a fatal error.
   * @throws AofFatal
   */
  recoverManifest(): void {
    const { files } = this;
    if (!this.#manifest.isEmpty) return;
    const holdsData = (name: string) => (files.size(name) ?? 0) > (name.endsWith('.rdb') ? EMPTY_RDB_MAX : 0);
    const parts = files.parts();
    const found = parts.find(holdsData);
    if (found === undefined) return;
    const first = Manifest.ofFirstParts(this.#name, parts);
    if (first !== null) {
      const names = first.files.map(({ name }) => name);
      this.#log.warning(`The AOF has no manifest. Creating one for ${names.join(' and ')}.`);
      if (names.every((name) => files.sync(name)) && this.#commit(first)) return;
      throw new AofFatal();
    }
    this.#log.warning(
      `The AOF file ${files.inside(found)} holds data, but no manifest lists it. Restore ${this.#name}.manifest, or move ` +
        'the files away to start empty.',
    );
    throw new AofFatal();
  }

  /** Continues the loaded AOF. @throws AofFatal */
  continueAtStart(): void {
    const { files } = this;
    let manifest = this.#manifest;
    // The previous process may have ended before it synced the files that were just loaded.
    if (!manifest.files.every(({ name }) => files.sync(name))) throw new AofFatal();
    const continued = manifest.increments.length > 0;
    if (!continued) manifest = manifest.withIncrement(this.#name);
    const { name } = manifest.increments.at(-1)!;
    const fd = continued ? files.openIncrement(name, false) : this.#openNewIncrement(name);
    if (fd === null) throw new AofFatal();
    const size = files.size(name);
    if (size === null || !(continued ? this.#syncDirectories() : this.#commit(manifest))) {
      closeUnused(fd);
      throw new AofFatal();
    }
    this.#directory.recordOpenAof(this.#place);
    this.#manifestSynced = true;
    this.#native.aof.open(fd, size);
    this.#native.aof.markLoadable();
    this.#closedSize = manifest.files
      .slice(0, -1)
      .reduce((sum, file) => sum + (files.size(file.name) ?? 0), 0);
    this.#log.notice(`${continued ? 'Opening' : 'Creating'} AOF incr file ${name} on server start`);
  }

  /** Begins an AOF, in place of any other, with a base that `writeBase` writes. @throws AofFatal */
  async createAtStart(format: BaseFormat, writeBase: (path: string) => Promise<boolean>): Promise<void> {
    const { files } = this;
    const temporary = `temp-rewriteaof-${this.tempTag}.aof`;
    this.create(temporary);
    const release = holdTemporaryFile(files.absolute(temporary));
    const fd = (await writeBase(temporary))
      ? this.#beginWith(format, (name) => this.#moveIn('base', temporary, name))
      : null;
    files.remove(temporary);
    release();
    if (fd === null) throw new AofFatal();
    this.#native.aof.open(fd, 0);
    this.#native.aof.markLoadable();
    const [base, increment] = this.#manifest.files;
    this.#log.notice(`Creating AOF base file ${base!.name} on server start`);
    this.#log.notice(`Creating AOF incr file ${increment!.name} on server start`);
  }

  /** Replaces all files by the base that `provide` puts in place, and an empty increment. Returns its descriptor. */
  #beginWith(format: BaseFormat, provide: (name: string) => boolean): number | null {
    const { files } = this;
    const manifest = this.#manifest
      .withBase(this.#name, format)
      .withRewritten(false)
      .withIncrement(this.#name);
    const [base, increment] = manifest.files.map(({ name }) => name) as [string, string];
    let fd: number | null = null;
    const isInstalled = this.#directory.installBase(this.#place, null, () => {
      fd = provide(base) ? this.#openNewIncrement(increment) : null;
      if (fd !== null && this.#commit(manifest)) return true;
      if (fd !== null) closeUnused(fd);
      if (this.#manifest !== manifest) for (const name of [base, increment]) files.remove(files.inside(name));
      return false;
    });
    if (!isInstalled) return null;
    this.#closedSize = this.baseSize = files.size(base) ?? 0;
    return fd;
  }

  /**
   * Sends later writes to a new increment. In the mode `waiting` the AOF has no base yet, so the increment is
   * a temporary file outside the manifest.
   */
  startIncrement(mode: Exclude<AofMode, 'off'>): boolean {
    const { files } = this;
    const { aof } = this.#native;
    const previous = this.#manifest;
    const manifest = mode === 'on' ? previous.withIncrement(this.#name) : null;
    const name = manifest === null ? files.temporaryIncrement : manifest.increments.at(-1)!.name;
    // Start the fsync of the current increment now, so that it overlaps with the fsyncs of the manifest.
    aof.startSync();
    const fd = this.#openNewIncrement(name);
    if (fd === null) return false;
    if (manifest !== null && !this.#commit(manifest)) {
      // Writes stay in the current increment, which both manifests name.
      this.#manifest = previous;
      closeUnused(fd);
      return false;
    }
    this.#closedSize = this.size;
    const { waiting, error } = aof.state();
    aof.startIncrement(fd);
    if (mode === 'on' && waiting === 0 && error === 0)
      this.observer?.incrementStarted(files.absolute(files.inside(name)));
    else this.observer?.interrupted();
    this.#log.notice(`Creating AOF incr file ${name} on background rewrite`);
    return true;
  }

  /**
   * Replaces the base and all increments except the current one with the synced file `temporary`.
   * @param isOvertaken A snapshot has been saved since the base began.
   */
  installBase(temporary: string, format: BaseFormat, mode: AofMode, isOvertaken: boolean): boolean {
    check(this.#root !== null, 'the AOF is locked until its rewrite ends');
    const { files } = this;
    let manifest = this.#manifest.withBase(this.#name, format);
    const base = manifest.base!.name;
    const moves = [{ kind: 'base', from: temporary, name: base }];
    if (mode === 'waiting') {
      manifest = manifest.withIncrement(this.#name);
      const from = files.inside(files.temporaryIncrement);
      moves.push({ kind: 'incr', from, name: manifest.increments.at(-1)!.name });
    }
    manifest = manifest.withRewritten(mode !== 'off');
    // Only the increment has the later writes of that snapshot.
    if (isOvertaken && mode !== 'off' && !this.#native.aof.sync()) return false;
    const paths = { base: files.absolute(temporary), sequence: manifest.baseSeq, increments: [] };
    const unused = mode === 'off' ? { paths, isOvertaken } : null;
    const isInstalled = this.#directory.installBase(this.#place, unused, () => {
      const moved = moves.every(({ kind, from, name }) => this.#moveIn(kind, from, name));
      if (moved && this.#commit(manifest)) return true;
      if (this.#manifest !== manifest) for (const { name } of moves) files.remove(files.inside(name));
      return false;
    });
    if (!isInstalled) return false;
    if (mode === 'off') return true;
    this.#native.aof.markLoadable();
    this.#closedSize = files.size(base) ?? 0;
    this.baseSize = this.size;
    return true;
  }

  /** Makes the synced file `rdb` in `dir` the base, and starts an increment after it. */
  adoptRdb(rdb: string): boolean {
    const { files } = this;
    // The file keeps its old name until the manifest lists the new one.
    const fd = this.#beginWith('rdb', (name) => {
      const error = files.link(rdb, files.inside(name));
      if (error !== null)
        this.#log.warning(`Can't link the RDB file ${rdb} to ${files.inside(name)}: ${error}`);
      return error === null;
    });
    if (fd === null) return false;
    files.remove(rdb);
    this.#native.aof.startIncrement(fd);
    this.#native.aof.markLoadable();
    this.#log.notice(`Reused RDB file from primary sync as AOF base file: ${this.#manifest.base!.name}`);
    return true;
  }

  /** Flushes, syncs and closes the current increment. */
  stopWriting(): void {
    this.#native.aof.stop();
    this.observer?.interrupted();
    this.#closedSize = 0;
  }

  /** Deletes a retired AOF. Its record goes last, so that a crash leaves the rest retired or beside a newer snapshot. */
  deleteAll(): void {
    const { files } = this;
    for (const name of [...files.parts(), `${this.#name}.manifest`]) files.remove(files.inside(name));
    files.syncDirectory();
    this.#manifest = Manifest.empty;
    this.#directory.forgetAof(this.#place);
  }

  dropTemporaryIncrement(): void {
    const name = this.files.temporaryIncrement;
    this.#native.aof.discard();
    this.#log.notice(`Removing the temp incr aof file ${name} in the background`);
    this.files.remove(this.files.inside(name));
  }

  deleteHistory(): void {
    const { history, files } = this.#manifest;
    if (history.length === 0 || this.#config.bool('aof-disable-auto-gc')) return;
    if (!this.#manifestSynced && !this.#commit(this.#manifest)) return;
    for (const { name } of history) {
      // Keep a history file whose name a live file has taken again. That can happen because numbering
      // restarts after a manifest without increments.
      if (files.some((file) => file.name === name)) continue;
      this.#log.notice(`Removing the history file ${name} in the background`);
      this.files.remove(this.files.inside(name));
    }
    this.#manifest = this.#manifest.withoutHistory();
    // The earlier manifest loads the same files, so a failure does no harm.
    this.files.writeManifest(this.#manifest);
  }

  /**
   * Replaces the manifest, and returns whether the new manifest is durable. A manifest that was written but
   * not synced still takes effect, so that its files are kept and their names are not reused.
   */
  #commit(manifest: Manifest): boolean {
    const watcher = manifest.base?.name === this.#manifest.base?.name ? null : this.baseWatcher;
    watcher?.installing(this.#pathsOf(manifest));
    // The entries of new files must reach the disk before a manifest that names them.
    const outcome = this.#syncDirectories() ? this.files.writeManifest(manifest) : 'failed';
    if (outcome === 'failed') return false;
    this.#manifest = manifest;
    this.#manifestSynced = outcome === 'synced';
    if (this.#manifestSynced) watcher?.installed();
    return this.#manifestSynced;
  }

  #syncDirectories(): boolean {
    this.#parentSynced ||= this.files.syncParent();
    return this.#parentSynced && this.files.syncDirectory();
  }

  #moveIn(kind: string, from: string, name: string): boolean {
    const to = this.files.inside(name);
    const began = performance.now();
    const error = this.files.rename(from, to);
    const ms = performance.now() - began;
    if (error !== null) {
      this.#log.warning(`Error trying to rename the temporary AOF ${kind} file ${from} into ${to}: ${error}`);
      return false;
    }
    const threshold = this.#config.int('latency-monitor-threshold');
    if (threshold > 0 && ms >= threshold) this.#native.latency.add('aof-rename', Math.floor(ms));
    this.#log.notice(`Successfully renamed the temporary AOF ${kind} file ${basename(from)} into ${name}`);
    return true;
  }
}
