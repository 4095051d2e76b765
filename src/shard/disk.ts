/** The calls with which a node keeps the controller's file. The simulator has a disk of its own. Paths are latin1 bytes. */
import { closeSync, constants, fdatasyncSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode } from '../base/errno.js';
import { replaceTextFile } from '../base/text-file.js';

export interface Disk {
  /** Null if there is no such file. @throws on any other error */
  read(path: string): Buffer | null;
  /** Replaces the file atomically and durably. Only the owner may read a secret one. Returns the failure, or null. */
  replace(
    path: string,
    bytes: Buffer,
    isSecret: boolean,
  ): { readonly step: string; readonly reason: string } | null;
  /** Returns false on failure, or if there is no such file. */
  append(path: string, bytes: Buffer, sync: boolean): boolean;
  /** @throws unless the file is gone afterwards */
  remove(path: string): void;
}

export const LOCAL_DISK: Disk = {
  read(path) {
    try {
      return readFileSync(toPath(path));
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return null;
      throw error;
    }
  },
  replace: (path, bytes, isSecret) =>
    replaceTextFile(path, bytes, {
      temporary: `${path}.tmp${isSecret ? '-private' : ''}`,
      mode: isSecret ? 0o600 : 0o644,
    }),
  append(path, bytes, sync) {
    try {
      const fd = openSync(toPath(path), constants.O_WRONLY | constants.O_APPEND);
      try {
        writeFileSync(fd, bytes);
        if (sync) fdatasyncSync(fd);
      } finally {
        closeSync(fd);
      }
      return true;
    } catch {
      return false;
    }
  },
  remove: (path) => rmSync(toPath(path), { force: true }),
};
