/** The controller's file on disk (src/controller/file-format.ts). It lies beside nodes.conf, whose lock covers it. */

import { strerror } from '../base/errno.js';
import type { Cancel } from '../base/file-steps.js';
import type { ReplaceFailure } from '../base/text-file.js';
import { encodeChange, encodeSaved, hasUsers } from '../controller/file-format.js';
import type { Saved, SavedChange } from '../controller/node/storage/saved.js';
import { endedWrite, type FileWrite, type StateFile } from '../controller/node/storage/saved.js';
import { type Disk, LOCAL_DISK } from '../shard/disk.js';
import { NodesFileError } from './nodes-file.js';

/** The file is rewritten when its changes exceed both this and its first line, in bytes. */
const MIN_CHANGES = 256 * 1024;
const TYPICAL_CHANGE = 1024;

export class ControllerFile implements StateFile {
  /** The path of the last rewrite. Changes are appended only there. */
  #written: string | null = null;
  #room = 0;
  #isFailing = false;

  /** `nodesConf` returns the current path of nodes.conf, or null on a server that keeps no files. `wake` reports the end of a write. */
  constructor(
    private readonly nodesConf: () => string | null,
    private readonly warn: (text: string) => void,
    private readonly wake: () => void,
    private readonly disk: Disk = LOCAL_DISK,
  ) {}

  get #path(): string | null {
    const path = this.nodesConf();
    return path === null ? null : `${path}.controller`;
  }

  get #markPath(): string | null {
    const path = this.nodesConf();
    return path === null ? null : `${path}.copy`;
  }

  /** @throws NodesFileError */
  read(): Buffer | null {
    try {
      return this.disk.read(this.#path!);
    } catch (error) {
      throw new NodesFileError(`Loading the controller's state from ${this.#path}: ${strerror(error)}`);
    }
  }

  rewrite(saved: Saved): boolean {
    const path = this.#path;
    this.#room = MIN_CHANGES;
    if (path === null) return true;
    const bytes = encodeSaved(saved);
    return this.#replaced(path, bytes, this.disk.replace(path, bytes, hasUsers(saved)));
  }

  beginRewrite(saved: Saved): FileWrite {
    const path = this.#path;
    if (path === null) return endedWrite(this.rewrite(saved));
    const bytes = encodeSaved(saved);
    return this.#begin((done) =>
      this.disk.replaceInBackground(path, bytes, hasUsers(saved), (failure) =>
        done(this.#replaced(path, bytes, failure)),
      ),
    );
  }

  /** The rewrite that follows a failure reports the error, or restores a file that was deleted. */
  append(change: SavedChange, sync: boolean): boolean {
    const path = this.#path;
    if (path === null) {
      // A rewrite also compacts the log.
      this.#room -= TYPICAL_CHANGE;
      return this.#room >= 0;
    }
    const bytes = this.#reserveLine(path, change, sync);
    return bytes !== null && this.disk.append(path, bytes, sync);
  }

  beginAppend(change: SavedChange): FileWrite {
    const path = this.#path;
    if (path === null) return endedWrite(this.append(change, true));
    const bytes = this.#reserveLine(path, change, true);
    return bytes === null
      ? endedWrite(false)
      : this.#begin((done) => this.disk.appendInBackground(path, bytes, done));
  }

  /** Null if the change needs a rewrite. */
  #reserveLine(path: string, change: SavedChange, sync: boolean): Buffer | null {
    // Only a rewrite gives the file the format and the mode for users.
    if (change.log?.entries.some(({ data }) => data?.users)) return null;
    const bytes = encodeChange(change, sync);
    this.#room -= bytes.length;
    return this.#room >= 0 && path === this.#written ? bytes : null;
  }

  #replaced(path: string, bytes: Buffer, failure: ReplaceFailure | null): boolean {
    if (failure !== null && !this.#isFailing)
      this.warn(`Could not ${failure.step} ${path}: ${failure.reason}`);
    this.#isFailing = failure !== null;
    this.#written = this.#isFailing ? null : path;
    this.#room = Math.max(MIN_CHANGES, bytes.length);
    return !this.#isFailing;
  }

  #begin(start: (done: (isSaved: boolean) => void) => Cancel): FileWrite {
    const write: { outcome: FileWrite['outcome'] } = { outcome: 'pending' };
    const cancel = start((isSaved) => {
      write.outcome = isSaved ? 'saved' : 'failed';
      this.wake();
    });
    return Object.assign(write, { cancel });
  }

  markAsCopyOf(membership: string): void {
    const path = this.#markPath;
    const failure = path === null ? null : this.disk.replace(path, Buffer.from(`${membership}\n`), false);
    if (failure !== null)
      this.warn(
        `Could not ${failure.step} ${path}: ${failure.reason}. After a restart, this copy could take its original's place.`,
      );
  }

  /** A mark with other IDs is left from a membership that has ended. One that cannot be read counts. */
  isMarkedAsCopyOf(membership: string): boolean {
    const path = this.#markPath;
    try {
      return path !== null && this.disk.read(path)?.includes(membership) === true;
    } catch (error) {
      this.warn(`Could not read ${path}: ${strerror(error)}`);
      return true;
    }
  }

  remove(): void {
    const path = this.#path;
    this.#written = null;
    try {
      if (path !== null) this.disk.remove(path);
    } catch (error) {
      this.warn(`Could not remove ${path}: ${strerror(error)}`);
    }
  }
}
