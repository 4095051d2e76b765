/**
 * File operations in the AOF directory. A function that fails logs why, or returns the reason.
 *
 * Paths are latin1 bytes. Logged paths are relative to `dir`; `root` makes them absolute.
 */
import {
  closeSync,
  constants,
  fdatasyncSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  type Stats,
  statSync,
  truncateSync,
} from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { syncDirectory } from '../base/sync-directory.js';
import { type ReplaceStep, replaceTextFile } from '../base/text-file.js';
import { joinPath } from '../config/directory.js';
import { openForCore } from '../native/descriptors.js';
import { isAofPart, Manifest, ManifestError } from './aof-manifest.js';
import { removeFile } from './remove-file.js';

export interface AofLocation {
  /** The parent of the AOF directory, absolute. */
  readonly root: () => string;
  readonly appenddirname: string;
  readonly appendfilename: string;
}

/** The server cannot start or continue. The reason has been logged. */
export class AofFatal extends ServerError {
  constructor() {
    super('ERR_KVASIR_LOAD', 'The append-only file cannot be loaded.');
  }
}

/** The check whether a file exists has failed. */
export class AofInaccessible extends AofFatal {}

export class AofFiles {
  readonly #place: AofLocation;
  readonly #log: Log;
  /** The descriptors of pin(), by path. */
  readonly #pinned = new Map<string, number>();

  constructor(place: AofLocation, log: Log) {
    this.#place = place;
    this.#log = log;
  }

  /** The path of a file in the AOF directory, relative to `dir`, as it appears in the log. */
  inside(name: string): string {
    return joinPath(this.#place.appenddirname, name);
  }

  absolute(path: string): Buffer {
    const fd = this.#pinned.get(path);
    return toPath(fd === undefined ? joinPath(this.#place.root(), path) : `/proc/self/fd/${fd}`);
  }

  /**
   * Opens the files of an AOF that this server has not locked, so that they stay readable if another one starts and
   * rewrites it. `paths` are absolute, and in the manifest's order.
   */
  pin({ files }: Manifest, paths: readonly string[]): Disposable {
    for (const [i, { name }] of files.entries())
      this.#attempt(`Can't open the append-only file ${name}`, () => {
        this.#pinned.set(this.inside(name), openSync(toPath(paths[i]!), 'r'));
      });
    return {
      [Symbol.dispose]: () => {
        for (const fd of this.#pinned.values()) closeSync(fd);
        this.#pinned.clear();
      },
    };
  }

  get temporaryIncrement(): string {
    return `temp-${this.#place.appendfilename}.incr`;
  }

  /** Whether `dir` has a legacy single-file AOF. */
  get singleFileExists(): boolean {
    return this.#isFile(this.#place.appendfilename);
  }

  exists(name: string): boolean {
    return this.#isFile(this.inside(name));
  }

  get directoryExists(): boolean {
    return this.#stat(this.#place.appenddirname)?.isDirectory() ?? false;
  }

  /** The names of this AOF's base and increment files in the directory. */
  parts(): string[] {
    const { appenddirname, appendfilename } = this.#place;
    return readdirSync(this.absolute(appenddirname), 'latin1').filter((name) =>
      isAofPart(appendfilename, name),
    );
  }

  /** Creates the directory if it is missing, and syncs its entry in `dir`. */
  makeDirectory(): boolean {
    const { appenddirname } = this.#place;
    const path = this.absolute(appenddirname);
    let created = false;
    try {
      if (statSync(path, { throwIfNoEntry: false })?.isDirectory()) return true;
      mkdirSync(path, { mode: 0o750 });
      created = true;
      syncDirectory(toPath(this.#place.root()));
      return true;
    } catch (error) {
      // Another server may have created it meanwhile.
      if (errorCode(error) === 'EEXIST' && this.directoryExists) return true;
      const reason = errorCode(error) === 'EEXIST' ? 'Not a directory' : strerror(error);
      this.#log.warning(`Can't open or create append-only dir ${appenddirname}: ${reason}`);
      // A retried fsync can succeed without having written anything. So remove the directory, and let the
      // next attempt create and sync it again.
      if (created) this.#attempt(`Can't remove the AOF directory ${appenddirname}`, () => rmdirSync(path));
      return false;
    }
  }

  syncDirectory(): boolean {
    const { appenddirname } = this.#place;
    return this.#attempt(`Fail to fsync AOF directory ${appenddirname}`, () =>
      syncDirectory(this.absolute(appenddirname)),
    );
  }

  /** Syncs the entry of the directory in `dir`. */
  syncParent(): boolean {
    return this.#attempt(`Fail to fsync the directory ${this.#place.root()}`, () => {
      try {
        syncDirectory(toPath(this.#place.root()));
      } catch (error) {
        // An operator may give the server the AOF directory but no right to read its parent.
        if (errorCode(error) !== 'EACCES') throw error;
      }
    });
  }

  sync(name: string): boolean {
    return this.#attempt(`Fail to fsync the AOF file ${name}`, () => {
      const fd = openSync(this.absolute(this.inside(name)), 'r');
      try {
        fdatasyncSync(fd);
      } finally {
        closeSync(fd);
      }
    });
  }

  /** @throws AofFatal when there is a manifest that cannot be read. */
  readManifest(): Manifest {
    const { appenddirname, appendfilename } = this.#place;
    if (!this.directoryExists) {
      this.#log.debug(`The AOF directory ${appenddirname} doesn't exist`);
      return Manifest.empty;
    }
    const name = `${appendfilename}.manifest`;
    if (!this.exists(name)) {
      this.#log.debug(`The AOF manifest file ${name} doesn't exist`);
      return Manifest.empty;
    }
    let bytes: string;
    try {
      bytes = readFileSync(this.absolute(this.inside(name)), 'latin1');
    } catch (error) {
      this.#log.warning(
        `Fatal error: can't open the AOF manifest file ${this.inside(name)} for reading: ${strerror(error)}`,
      );
      throw new AofFatal();
    }
    try {
      return Manifest.parse(bytes);
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
      for (const line of manifestErrorLines(error)) this.#log.warning(line.trim());
      throw new AofFatal();
    }
  }

  /** Replaces the manifest atomically. `unsynced`: the new one is in place, but a power loss may undo that. */
  writeManifest(manifest: Manifest): 'synced' | 'unsynced' | 'failed' {
    const name = `${this.#place.appendfilename}.manifest`;
    const temporary = `temp-${name}`;
    const pathOf = (file: string): string => joinPath(this.#place.root(), this.inside(file));
    const failure = replaceTextFile(pathOf(name), manifest.format(), { temporary: pathOf(temporary) });
    if (failure !== null) {
      const messages: Record<ReplaceStep, string> = {
        open: `Can't open the AOF manifest file ${temporary}`,
        write: `Error trying to write the temporary AOF manifest file ${temporary}`,
        sync: `Fail to fsync the temp AOF file ${temporary}`,
        rename: `Error trying to rename the temporary AOF manifest file ${temporary} into ${name}`,
        syncDirectory: `Fail to fsync AOF directory ${this.inside(name)}`,
      };
      this.#log.warning(`${messages[failure.step]}: ${failure.reason}`);
      return failure.step === 'syncDirectory' ? 'unsynced' : 'failed';
    }
    return 'synced';
  }

  /** Opens an increment for appending, and truncates it if `fresh`. Returns the descriptor, or null after logging an error. */
  openIncrement(name: string, fresh: boolean): number | null {
    const { O_WRONLY, O_APPEND, O_CREAT, O_TRUNC } = constants;
    try {
      const flags = O_WRONLY | O_APPEND | O_CREAT | (fresh ? O_TRUNC : 0);
      return openForCore(this.absolute(this.inside(name)), flags);
    } catch (error) {
      this.#log.warning(`Can't open the append-only file ${name}: ${strerror(error)}`);
      return null;
    }
  }

  openForReading(name: string): number | 'missing' | 'failed' {
    try {
      return openForCore(this.absolute(this.inside(name)), constants.O_RDONLY);
    } catch (error) {
      if (errorCode(error) === 'ENOENT') {
        this.#log.warning(`The append log file ${name} doesn't exist: ${strerror(error)}`);
        return 'missing';
      }
      this.#log.warning(
        `Fatal error: can't open the append log file ${name} for reading: ${strerror(error)}`,
      );
      return 'failed';
    }
  }

  /** Returns the file's size in bytes, or null after logging an error. */
  size(name: string): number | null {
    try {
      return statSync(this.absolute(this.inside(name))).size;
    } catch (error) {
      this.#log.warning(`Unable to obtain the AOF file ${name} length. stat: ${strerror(error)}`);
      return null;
    }
  }

  /** @returns the text of errno, or null. */
  truncate(name: string, size: number): string | null {
    try {
      truncateSync(this.absolute(this.inside(name)), size);
      return null;
    } catch (error) {
      return strerror(error);
    }
  }

  /** Takes paths relative to `dir`, not file names. @returns the text of errno, or null. */
  rename(from: string, to: string): string | null {
    try {
      renameSync(this.absolute(from), this.absolute(to));
      return null;
    } catch (error) {
      return strerror(error);
    }
  }

  /** As rename(), but both names stay. Replaces a file that has the new one. */
  link(from: string, to: string): string | null {
    this.remove(to);
    try {
      linkSync(this.absolute(from), this.absolute(to));
      return null;
    } catch (error) {
      return strerror(error);
    }
  }

  /** Unlinks at once, so that a new file can take the name. The blocks are freed off the event loop. */
  remove(path: string): void {
    try {
      removeFile(this.absolute(path));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') this.#log.warning(`Can't remove ${path}: ${strerror(error)}`);
    }
  }

  #attempt(failure: string, operation: () => void): boolean {
    try {
      operation();
      return true;
    } catch (error) {
      this.#log.warning(`${failure}: ${strerror(error)}`);
      return false;
    }
  }

  #isFile(path: string): boolean {
    return this.#stat(path)?.isFile() ?? false;
  }

  /**
   * Returns null for a missing file.
   * @throws AofInaccessible if the file cannot be examined. A server that treated such a file as missing
   * would start empty and overwrite it.
   */
  #stat(path: string): Stats | null {
    try {
      return statSync(this.absolute(path));
    } catch (error) {
      if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return null;
      this.#log.warning(`Can't access the AOF path ${path}: ${strerror(error)}`);
      throw new AofInaccessible();
    }
  }
}

/** The error lines for an invalid manifest, for the log and for `kvasir check-aof`. */
export function manifestErrorLines(error: ManifestError): string[] {
  const where =
    error.line === null
      ? []
      : [`Reading the manifest file, at line ${error.line.number}\n`, `>>> '${error.line.text}'\n`];
  return ['\n*** FATAL AOF MANIFEST FILE ERROR ***\n', ...where, `${error.message}\n`];
}
