/** The calls with which a node keeps the controller's file. The simulator has a disk of its own. Paths are latin1 bytes. */

import { closeSync, constants, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode } from '../base/errno.js';
import { type Cancel, type FileSteps, runInBackground, runNow } from '../base/file-steps.js';
import { type ReplaceFailure, replaceSteps } from '../base/text-file.js';

export interface Disk {
  /** Null if there is no such file. @throws on any other error */
  read(path: string): Buffer | null;
  /** Replaces the file atomically and durably. Only the owner may read a secret one. Returns the failure, or null. */
  replace(path: string, bytes: Buffer, isSecret: boolean): ReplaceFailure | null;
  /** Returns false on failure, or if there is no such file. */
  append(path: string, bytes: Buffer, sync: boolean): boolean;
  /** Like replace() and a synced append(), without waiting for the disk. `done` must not throw. */
  replaceInBackground(
    path: string,
    bytes: Buffer,
    isSecret: boolean,
    done: (failure: ReplaceFailure | null) => void,
  ): Cancel;
  appendInBackground(path: string, bytes: Buffer, done: (isSaved: boolean) => void): Cancel;
  /** @throws unless the file is gone afterwards */
  remove(path: string): void;
}

function replacing(path: string, bytes: Buffer, isSecret: boolean): FileSteps<ReplaceFailure | null> {
  return replaceSteps(path, bytes, {
    temporary: `${path}.tmp${isSecret ? '-private' : ''}`,
    isPrivate: isSecret,
  });
}

function* appending(path: string, bytes: Buffer, sync: boolean): FileSteps<boolean> {
  try {
    const fd = openSync(toPath(path), constants.O_WRONLY | constants.O_APPEND);
    try {
      writeFileSync(fd, bytes);
      if (sync) yield { fd, dataOnly: true };
    } finally {
      closeSync(fd);
    }
    return true;
  } catch {
    return false;
  }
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
  replace: (path, bytes, isSecret) => runNow(replacing(path, bytes, isSecret)),
  append: (path, bytes, sync) => runNow(appending(path, bytes, sync)),
  replaceInBackground: (path, bytes, isSecret, done) =>
    runInBackground(replacing(path, bytes, isSecret), done),
  appendInBackground: (path, bytes, done) => runInBackground(appending(path, bytes, true), done),
  remove: (path) => rmSync(toPath(path), { force: true }),
};
