/**
 * nodes.conf as a file: it is replaced as a whole, so that a reader, or the next start, finds the old text or the new
 * one; and it is ours alone as long as the server runs. The lock is on the file, not on its name: what is to take its
 * place is locked before it does.
 */
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, unlinkSync, writeSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import { syncDirectory } from '../base/sync-directory.js';
import { joinPath } from '../config/directory.js';

/** Why the file cannot be had, in the words of the log. */
export class NodesFileError extends Error {}

export interface NodesFileSurroundings {
  /** '' and the file is ours; 'busy'; or the text of errno. */
  lock(path: string): string;
  warn(text: string): void;
}

export class NodesFile {
  readonly #path: string;

  /** Paths are latin1 bytes; directory is absolute. */
  constructor(
    private readonly directory: string,
    readonly name: string,
    private readonly around: NodesFileSurroundings,
  ) {
    this.#path = joinPath(directory, name);
  }

  /**
   * Makes the file ours. Its text; null: there was none, or it is empty.
   * @throws NodesFileError
   */
  open(): string | null {
    const { name } = this;
    const error = this.around.lock(this.#path);
    if (error === 'busy') {
      throw new NodesFileError(
        `Sorry, the cluster configuration file ${name} is already used by a different Cluster node. Please make sure ` +
          'that different nodes use different cluster configuration files.',
      );
    }
    if (error !== '') throw new NodesFileError(`Can't open ${name} in order to acquire a lock: ${error}`);
    try {
      return readFileSync(toPath(this.#path), 'latin1') || null;
    } catch (failure) {
      throw new NodesFileError(`Loading the cluster node config from ${name}: ${strerror(failure)}`);
    }
  }

  /** null, or the text of errno; then the old file is in its place still, and the log tells what failed. */
  save(text: string, fsync: boolean): string | null {
    const temporary = `${this.#path}.tmp-${process.pid}-${Date.now()}`;
    const bytes = Buffer.from(text, 'latin1');
    let doing = 'Could not open temp cluster config file';
    let fd = -1;
    try {
      fd = openSync(toPath(temporary), 'w', 0o644);
      doing = 'Failed to write tmp cluster config file';
      for (let at = 0; at < bytes.length; ) at += writeSync(fd, bytes, at);
      doing = 'Could not sync tmp cluster config file';
      if (fsync) fsyncSync(fd);
      const locked = this.around.lock(temporary);
      if (locked !== '') throw new Error(locked);
      doing = 'Could not rename tmp cluster config file';
      renameSync(toPath(temporary), toPath(this.#path));
      doing = 'Could not sync cluster config file dir';
      if (fsync) syncDirectory(toPath(this.directory));
      return null;
    } catch (error) {
      const reason = strerror(error);
      this.around.warn(`${doing}: ${reason}`);
      remove(temporary);
      return reason;
    } finally {
      if (fd >= 0) closeSync(fd);
    }
  }
}

function remove(path: string): void {
  try {
    unlinkSync(toPath(path));
  } catch (error) {
    // It may never have come to be, or is in its place already.
    if (errorCode(error) !== 'ENOENT') throw error;
  }
}
