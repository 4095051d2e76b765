/** Loads RDB files and payloads: at start-up, for DEBUG RELOAD, as the base of an AOF, and in a full sync. */
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { LoadOptions, LoadResult } from '../native/rdb.js';
import type { SlotsInFiles } from './slots-in-files.js';

/** `missing`: there is no such file. */
export type RdbLoaded = LoadResult | 'missing';

export interface RdbLoaderDependencies {
  config: Config;
  log: Log;
  native: NativeServer;
  slots: SlotsInFiles;
  /** Compiles the loaded function libraries. Returns an error message, or null. */
  librariesLoaded: () => string | null;
  /** The same for libraries that are not in use yet. Changes nothing. */
  checkLibraries: (sources: readonly string[]) => string | null;
  /** Ends the server because the file is damaged. Does not return in a standalone server. */
  fatal: () => void;
  /** As fatal(), for a valid file with data that this server cannot hold. */
  unsupported: (refusal: string) => void;
}

/** Both are latin1 bytes. */
interface RdbFile {
  name: string;
  path: string;
}

/** `base`: an AOF's base, which commands follow. `aside`: into a second keyspace (swapdb). */
type LoadKind = 'all' | 'base' | 'aside';

export class RdbLoader {
  /** restore() has loaded a file. */
  foundAtStart = false;
  /** The last load was that of a failed full sync, which has left the server without data. */
  discarded = false;
  readonly #deps: RdbLoaderDependencies;
  /** Returns the current `dbfilename`. */
  readonly #file: () => RdbFile;
  #resolveLoad: ((result: RdbLoaded) => void) | null = null;
  #kind: LoadKind = 'all';
  #fromPrimary = false;
  /** A damaged file does not end the server. */
  #mayFail = false;

  constructor(deps: RdbLoaderDependencies, file: () => RdbFile) {
    this.#deps = deps;
    this.#file = file;
  }

  /** Loads `dbfilename` in slices. Clients get LOADING errors meanwhile. A small file gives its result at once. */
  load(options: Partial<LoadOptions> = {}): RdbLoaded | Promise<RdbLoaded> {
    return this.#checkIdle() ? this.#load(this.#file(), options) : 'failed';
  }

  /** Loads `dbfilename`, blocking the server. */
  loadNow(options: Partial<LoadOptions> = {}): RdbLoaded {
    return this.#checkIdle() ? this.#loadNow(this.#file(), options) : 'failed';
  }

  /** Loads an AOF's base or RDB preamble. Returns the offset of its end, or null on failure. */
  loadBase(path: Buffer, now: boolean, mayFail: boolean): number | null | Promise<number | null> {
    const file = { name: path.toString('latin1'), path: path.toString('latin1') };
    const end = (result: RdbLoaded) => (result === 'ok' ? this.#deps.native.rdb.loading().loadedBytes : null);
    if (now) return end(this.#loadNow(file, { aofBase: true }));
    return Promise.resolve(this.#load(file, { aofBase: true }, mayFail)).then(end);
  }

  /**
   * Waits for the end of a diskless load that has already started. With `aside`, the data goes into a second
   * keyspace, and swappedIn() completes the load.
   */
  awaitPushed(aside: boolean): Promise<RdbLoaded> {
    this.#kind = aside ? 'aside' : 'all';
    this.#fromPrimary = true;
    if (!aside) this.#deps.slots.loadBegins();
    return new Promise((resolve) => {
      this.#resolveLoad = resolve;
    });
  }

  /** Called when the second keyspace has replaced the first. */
  swappedIn(): void {
    const { slots } = this.#deps;
    this.discarded = false;
    slots.loadBegins();
    this.#compileLibraries();
    slots.rdbLoaded(this.#fromPrimary);
    slots.loadEnded();
  }

  /** Called after a partly loaded data set and the sources of its function libraries have been deleted. */
  cleared(): void {
    this.discarded = true;
    this.#compileLibraries();
  }

  /** Returns why a library does not compile, or null. */
  checkLibrary(source: string): string | null {
    return this.#deps.checkLibraries([source]);
  }

  /** Returns false if a library does not compile. */
  #compileLibraries(): boolean {
    return this.#acceptLibraries(this.#deps.librariesLoaded());
  }

  #acceptLibraries(problem: string | null): boolean {
    if (problem !== null) this.#deps.log.warning(`Failed creating the library: ${problem}`);
    return problem === null;
  }

  /** Handles the event `loaded`. */
  loadEnded(result: LoadResult): void {
    const resolve = this.#resolveLoad;
    this.#resolveLoad = null;
    resolve?.(this.#finishLoad(result));
  }

  /** Runs in the turn in which the load ends, so that no client sees the keys of an unfinished slot import. */
  #finishLoad(result: LoadResult): RdbLoaded {
    const { slots, native, checkLibraries } = this.#deps;
    if (result === 'ok' && this.#kind === 'aside') {
      // Check the libraries first, because the swap of the keyspaces cannot be undone.
      if (!this.#acceptLibraries(checkLibraries(native.links.loadedLibraries()))) return 'unreadable';
    } else if (result === 'ok') {
      this.discarded = false;
      if (!this.#compileLibraries()) return this.#stopIfFatal('unreadable');
      slots.rdbLoaded(this.#fromPrimary);
      if (this.#kind === 'all') slots.loadEnded();
    }
    return this.#stopIfFatal(result);
  }

  /**
   * Loads `dbfilename` at start-up, if it exists. `isContinued`: commands follow, and the caller has announced the load.
   * @throws ServerError if it cannot be loaded.
   */
  async restore({ isContinued = false } = {}): Promise<void> {
    const { log } = this.#deps;
    const began = performance.now();
    const result = await (isContinued
      ? this.#load(this.#file(), { aofBase: true })
      : this.load({ propagate: true }));
    if (result === 'ok') {
      this.foundAtStart = true;
      log.notice(`DB loaded from disk: ${((performance.now() - began) / 1000).toFixed(3)} seconds`);
    } else if (result !== 'missing') {
      log.warning('Fatal error loading the DB, check server logs. Exiting.');
      throw new ServerError('ERR_KVASIR_LOAD', 'The RDB file cannot be loaded.');
    }
  }

  #checkIdle(): boolean {
    const { active, aside } = this.#deps.native.rdb.loading();
    if (!active && !aside) return true;
    this.#warn('A load is already in progress');
    return false;
  }

  #load(file: RdbFile, options: Partial<LoadOptions>, mayFail = false): RdbLoaded | Promise<RdbLoaded> {
    const result = this.#begin(file, { ...options, now: false }, mayFail);
    if (result !== '') return result === 'missing' ? result : this.#finishLoad(result);
    return new Promise((resolve) => {
      this.#resolveLoad = resolve;
    });
  }

  #loadNow(file: RdbFile, options: Partial<LoadOptions>): RdbLoaded {
    const result = this.#begin(file, { ...options, now: true });
    if (result === 'missing') return result;
    return result === '' ? 'failed' : this.#finishLoad(result);
  }

  #begin(file: RdbFile, options: Partial<LoadOptions>, mayFail = false): RdbLoaded | '' {
    const { config, native, slots } = this.#deps;
    this.#kind = options.aofBase ? 'base' : 'all';
    this.#fromPrimary = options.fromPrimary ?? false;
    this.#mayFail = mayFail;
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

  #stopIfFatal(result: RdbLoaded): RdbLoaded {
    // A failed load during a full sync is not fatal, because the sync is retried.
    if (this.#fromPrimary || this.#mayFail) return result;
    if (result === 'unsupported') this.#deps.unsupported(this.#deps.native.rdb.loading().refusal);
    if (result === 'unreadable') this.#warn('Terminating server after rdb file reading failure.');
    if (result === 'unreadable' || result === 'exit') this.#deps.fatal();
    return result;
  }

  #warn(bytes: string): void {
    this.#deps.log.warning(Buffer.from(bytes, 'latin1'));
  }
}
