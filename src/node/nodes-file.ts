/**
 * The nodes.conf file. It is replaced atomically, so that a reader or the next start sees either the old or the new text, and
 * it is locked while the server runs. The lock belongs to the file and not to its name, so each replacement is locked before
 * the rename.
 */

import { closeSync, openSync, statSync, unlinkSync } from 'node:fs';
import { normalize } from 'node:path';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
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
  /** Locks NAME.lock too, which is all that Valkey locks since 9.1.3. */
  lockCompanion?(path: string): string;
  warn(text: string): void;
}

export class NodesFile {
  #path: string;
  /** fileId() of the locked file. */
  #locked: string | null = null;
  /** A descriptor of the file that the last save replaced. Without it, the rename would wait for the file's blocks to be freed. */
  #replaced: number | null = null;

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
    if (this.#locked === null || fileId(path) !== this.#locked) this.#lock(path);
    this.#path = path;
    return true;
  }

  #tryLock(path: string): string {
    const error = this.deps.lock(path);
    if (error === '') this.#locked = fileId(path);
    return error;
  }

  #lock(path: string): void {
    const { name } = this;
    const error = this.deps.lockCompanion?.(`${path}.lock`) || this.#tryLock(path);
    if (error === 'busy') {
      throw new NodesFileError(
        `Sorry, the cluster configuration file ${name} is already used by a different Cluster node. Please make sure ` +
          'that different nodes use different cluster configuration files.',
      );
    }
    if (error !== '') throw new NodesFileError(`Can't open ${name} in order to acquire a lock: ${error}`);
  }

  get hasReplaced(): boolean {
    return this.#replaced !== null;
  }

  /** Call this after save(), once the messages that waited for it have left. */
  freeReplaced(): void {
    const fd = this.#replaced;
    this.#replaced = null;
    if (fd !== null) closeSync(fd);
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
    this.freeReplaced();
    const temporary = `${this.#path}.tmp-${process.pid}-${Date.now()}`;
    const beforeRename = (): void => {
      const error = this.#tryLock(temporary);
      if (error !== '') throw new Error(error);
      this.#replaced = tryOpen(this.#path);
    };
    return { temporary, sync, beforeRename };
  }

  #ended(failure: ReplaceFailure | null): string | null {
    this.saved.isCurrent = failure === null;
    if (failure === null) {
      this.saved.atSeconds = Math.floor(Date.now() / 1000);
      return null;
    }
    // The lock had moved to the temporary file, so lock the old file again.
    if (failure.step === 'rename') this.#tryLock(this.#path);
    this.deps.warn(`${FAILURES[failure.step]}: ${failure.reason}`);
    return failure.reason;
  }
}

function tryOpen(path: string): number | null {
  try {
    return openSync(toPath(path), 'r');
  } catch {
    return null;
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
