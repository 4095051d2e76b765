/** The controller's file on disk (controller/file-format.ts). It lies beside nodes.conf, whose lock covers it. */
import { closeSync, constants, fdatasyncSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import { replaceTextFile } from '../base/text-file.js';
import { encodeChange, encodeSaved } from '../controller/file-format.js';
import type { Saved, SavedChange } from '../controller/node/saved.js';
import { NodesFileError } from './nodes-file.js';

/** The file is rewritten when its changes exceed both this and its first line, in bytes. */
const MIN_CHANGES = 256 * 1024;
const TYPICAL_CHANGE = 1024;

export class ControllerFile {
  /** The path of the last rewrite. Changes are appended only there. */
  #written: string | null = null;
  #room = 0;
  #isFailing = false;

  /** `nodesConf` returns the current path of nodes.conf, or null on a server that keeps no files. */
  constructor(
    private readonly nodesConf: () => string | null,
    private readonly warn: (text: string) => void,
  ) {}

  get #path(): string | null {
    const path = this.nodesConf();
    return path === null ? null : `${path}.controller`;
  }

  /** @throws NodesFileError */
  read(): Buffer | null {
    try {
      return readFileSync(toPath(this.#path!));
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return null;
      throw new NodesFileError(`Loading the controller's state from ${this.#path}: ${strerror(error)}`);
    }
  }

  rewrite(saved: Saved): boolean {
    const path = this.#path;
    this.#room = MIN_CHANGES;
    if (path === null) return true;
    const bytes = encodeSaved(saved);
    const failure = replaceTextFile(path, bytes, { temporary: `${path}.tmp` });
    if (failure !== null && !this.#isFailing)
      this.warn(`Could not ${failure.step} ${path}: ${failure.reason}`);
    this.#isFailing = failure !== null;
    this.#written = this.#isFailing ? null : path;
    this.#room = Math.max(MIN_CHANGES, bytes.length);
    return !this.#isFailing;
  }

  append(change: SavedChange, sync: boolean): boolean {
    const path = this.#path;
    if (path === null) {
      // A rewrite also compacts the log.
      this.#room -= TYPICAL_CHANGE;
      return this.#room >= 0;
    }
    const bytes = encodeChange(change, sync);
    this.#room -= bytes.length;
    if (this.#room < 0 || path !== this.#written) return false;
    try {
      // Without O_CREAT, so that a file that was deleted is written whole again.
      const fd = openSync(toPath(path), constants.O_WRONLY | constants.O_APPEND);
      try {
        writeFileSync(fd, bytes);
        if (sync) fdatasyncSync(fd);
      } finally {
        closeSync(fd);
      }
      return true;
    } catch {
      // The rewrite that follows reports the error.
      return false;
    }
  }

  remove(): void {
    const path = this.#path;
    this.#written = null;
    try {
      if (path !== null) rmSync(toPath(path), { force: true });
    } catch (error) {
      this.warn(`Could not remove ${path}: ${strerror(error)}`);
    }
  }
}
