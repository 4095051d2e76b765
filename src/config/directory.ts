// The directory that `dir` names, against which relative paths in the configuration are resolved. A standalone server uses the
// process's working directory. An embedded one must not change its host's, so it keeps a private one.

import { createHash, randomBytes } from 'node:crypto';
import { accessSync, constants, existsSync, mkdirSync, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { fromUtf8, toPath, toUtf8, trimBytes } from '../base/bytes.js';
import { strerror } from '../base/errno.js';

export interface WorkingDirectory {
  /** Absolute, latin1 bytes; empty when the directory no longer exists. */
  readonly path: string;
  /** For a server that keeps no files, the throwaway directory that reading `path` creates. Otherwise null. */
  readonly scratch: string | null;
  /** Part of the name of every temporary file, so that servers can share a directory. */
  readonly tempTag: string;
  /** The path under which the process can open a file that the configuration names. '' stays ''. */
  resolve(path: string): string;
  /** Moves to `path`, absolute or relative to the present directory. Returns the error text, or null. */
  change(path: string): string | null;
}

export class ProcessDirectory implements WorkingDirectory {
  readonly scratch = null;

  constructor(readonly tempTag: string = String(process.pid)) {}

  resolve(path: string): string {
    return path;
  }

  get path(): string {
    try {
      return fromUtf8(process.cwd());
    } catch {
      return '';
    }
  }

  change(path: string): string | null {
    try {
      process.chdir(toUtf8(path));
      return null;
    } catch (error) {
      return strerror(error);
    }
  }
}

export class PrivateDirectory implements WorkingDirectory {
  readonly tempTag: string = `${process.pid}-${randomBytes(4).toString('hex')}`;
  readonly #origin: string;
  #path: string;
  #scratch: string | null = null;
  #divertedTo: string | null = null;

  constructor(path: string = fromUtf8(process.cwd())) {
    this.#origin = path;
    this.#path = path;
  }

  get path(): string {
    if (this.#scratch === null) return this.#path;
    try {
      mkdirSync(toPath(this.#scratch), 0o700);
    } catch {
      // It exists already, or the file operation that follows reports the failure.
    }
    return this.#scratch;
  }

  /**
   * Resolves a relative path against `dir`. If the path's parent directory exists only under the initial
   * working directory, resolves it against that instead, as for `dir: 'data'` with `logfile: 'data/log'`.
   */
  resolve(path: string): string {
    if (path === '') return '';
    const inDir = joinPath(this.#path, path);
    return [inDir, joinPath(this.#origin, path)].find((each) => existsSync(toPath(dirname(each)))) ?? inDir;
  }

  get scratch(): string | null {
    return this.#scratch;
  }

  /** Until the next change(), data files go to `scratch`, which is created on first use. resolve() is unaffected. */
  divertTo(scratch: string): void {
    this.#scratch = scratch;
    this.#divertedTo = scratch;
  }

  change(path: string): string | null {
    // A failed CONFIG SET dir is rolled back to the scratch directory, which need not exist yet.
    if (path === this.#divertedTo) {
      this.#path = this.#origin;
      this.#scratch = path;
      return null;
    }
    const target = toPath(joinPath(this.#path, path));
    try {
      if (!statSync(target).isDirectory()) return strerror({ code: 'ENOTDIR' });
      accessSync(target, constants.X_OK);
      this.#path = realpathSync(target, { encoding: 'buffer' }).toString('latin1');
      this.#scratch = null;
      return null;
    } catch (error) {
      return strerror(error);
    }
  }
}

/**
 * The tag of a temporary file that becomes `target`. Servers in different containers can have the same pid and share a
 * directory, so the tag depends on the target too. The default target keeps Valkey's temporary name.
 */
export function tempTagFor({ tempTag }: WorkingDirectory, target: string, defaultTarget: string): string {
  if (target === defaultTarget) return tempTag;
  return `${tempTag}-${createHash('sha256').update(target, 'latin1').digest('hex').slice(0, 12)}`;
}

export function joinPath(directory: string, path: string): string {
  if (path.startsWith('/')) return path;
  return directory.endsWith('/') ? directory + path : `${directory}/${path}`;
}

/** An absolute form of the path of a configuration file: trimmed, and leading `../` resolved. */
export function absolutePath(directory: string, path: string): string {
  let rest = trimBytes(path, ' \r\n\t');
  let base = directory.endsWith('/') ? directory : `${directory}/`;
  if (rest.startsWith('/')) return rest;
  while (rest.startsWith('../')) {
    rest = rest.slice(3);
    if (base.length > 1) base = base.slice(0, base.lastIndexOf('/', base.length - 2) + 1);
  }
  return base + rest;
}
