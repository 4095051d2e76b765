/**
 * The nodes.conf file. It is replaced atomically, so that a reader or the next start sees either the old or the new text.
 * The server locks NAME.lock while it runs, as Valkey does since 9.1.3. The file itself stays closed, because an SMB share
 * does not replace an open file.
 */

import { statSync, unlinkSync } from 'node:fs';
import { normalize } from 'node:path';
import { toPath } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import { type Cancel, runInBackground } from '../base/file-steps.js';
import {
  type ReplaceFailure,
  type ReplaceOptions,
  type ReplaceStep,
  readTextFile,
  replaceSteps,
  replaceTextFile,
} from '../base/text-file.js';
import { joinPath } from '../config/directory.js';

const FAILURES: Record<ReplaceStep, string> = {
  open: 'Could not open temp cluster config file',
  write: 'Failed to write tmp cluster config file',
  sync: 'Could not sync tmp cluster config file',
  rename: 'Could not rename tmp cluster config file',
  syncDirectory: 'Could not sync cluster config file dir',
};

/** The file cannot be locked or read. The message is for the log. */
export class NodesFileError extends Error {}

export interface NodesFileDependencies {
  /** Returns '' on success, 'busy' if the file is already locked, or the errno text. */
  lock(path: string): string;
  warn(text: string): void;
}

export const lockPathOf = (path: string): string => `${path}.lock`;

export class NodesFile {
  #path: string;
  /** fileId() of the lock file. */
  #locked: string | null = null;
  /** In the name of the last temporary file. */
  #lastStamp = 0;

  /** Whether the last save succeeded, and the Unix time of the last one that did. */
  readonly saved = { isCurrent: true, atSeconds: 0 };

  #background: { readonly cancel: Cancel; readonly temporary: string } | null = null;

  /** Paths are latin1 bytes; directory is absolute. */
  constructor(
    directory: string,
    readonly name: string,
    private readonly deps: NodesFileDependencies,
  ) {
    this.#path = joinPath(directory, name);
  }

  get path(): string {
    return this.#path;
  }

  /**
   * Locks the file and returns its text, or null if it is missing or empty.
   * @throws NodesFileError
   */
  open(): string | null {
    this.#lock(this.#path);
    try {
      return readTextFile(this.#path) || null;
    } catch (failure) {
      if (errorCode(failure) === 'ENOENT') return null;
      throw new NodesFileError(`Loading the cluster node config from ${this.name}: ${strerror(failure)}`);
    }
  }

  /**
   * Later saves go to this directory. Returns false if the path is the same, as an absolute name always is.
   * @throws NodesFileError
   */
  moveTo(directory: string): boolean {
    const path = joinPath(directory, this.name);
    if (normalize(path) === normalize(this.#path)) return false;
    // After the directory was renamed, this is the file that we hold already.
    if (this.#locked === null || fileId(lockPathOf(path)) !== this.#locked) this.#lock(path);
    this.#path = path;
    return true;
  }

  #lock(path: string): void {
    const { name } = this;
    const error = this.deps.lock(lockPathOf(path));
    if (error === 'busy') {
      throw new NodesFileError(
        `Sorry, the cluster configuration file ${name} is already used by a different Cluster node. Please make sure ` +
          'that different nodes use different cluster configuration files.',
      );
    }
    if (error !== '') throw new NodesFileError(`Can't open ${name} in order to acquire a lock: ${error}`);
    this.#locked = fileId(lockPathOf(path));
  }

  /** Returns null on success. Otherwise logs the failed step and returns the errno text. */
  save(text: string | Buffer, fsync: boolean): string | null {
    return this.#ended(replaceTextFile(this.#path, text, this.#prepare(fsync)));
  }

  /** Does not wait for the disk. Any later save cancels it, and `done` is not called then. */
  saveInBackground(text: Buffer, done: (isSaved: boolean) => void): void {
    const options = this.#prepare(true);
    const background = { cancel: () => {}, temporary: options.temporary };
    this.#background = background;
    background.cancel = runInBackground(replaceSteps(this.#path, text, options), (failure) => {
      this.#background = null;
      done(this.#ended(failure) === null);
    });
  }

  get isSaving(): boolean {
    return this.#background !== null;
  }

  cancelSave(): void {
    if (this.#background === null) return;
    const { cancel, temporary } = this.#background;
    this.#background = null;
    cancel();
    try {
      unlinkSync(toPath(temporary));
    } catch {
      // It has been renamed already, or was never created.
    }
  }

  #prepare(sync: boolean): ReplaceOptions {
    this.cancelSave();
    this.#lastStamp = Math.max(Date.now(), this.#lastStamp + 1);
    return { temporary: `${this.#path}.tmp-${process.pid}-${this.#lastStamp}`, sync, isNameUnique: true };
  }

  #ended(failure: ReplaceFailure | null): string | null {
    this.saved.isCurrent = failure === null;
    if (failure === null) {
      this.saved.atSeconds = Math.floor(Date.now() / 1000);
      return null;
    }
    this.deps.warn(`${FAILURES[failure.step]}: ${failure.reason}`);
    return failure.reason;
  }
}

function fileId(path: string): string | null {
  try {
    const { dev, ino } = statSync(toPath(path), { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return null;
  }
}
