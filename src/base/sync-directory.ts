/** Syncs a directory or a file by its path. Sync the directory after a rename, or a power loss may undo the rename. */

import { closeSync, openSync } from 'node:fs';
import { errorCode } from './errno.js';
import { type FileSteps, runNow } from './file-steps.js';

export function syncDirectory(path: Buffer): void {
  runNow(directorySyncSteps(path));
}

/** Syncs the contents of a file that is not open. */
export function syncFile(path: Buffer): void {
  runNow(fileSyncSteps(path));
}

export function* fileSyncSteps(path: Buffer): FileSteps<void> {
  const fd = openSync(path, 'r');
  try {
    yield { fd, dataOnly: true };
  } finally {
    closeSync(fd);
  }
}

export function* directorySyncSteps(path: Buffer): FileSteps<void> {
  const fd = openSync(path, 'r');
  try {
    yield { fd };
  } catch (error) {
    // Some file systems cannot sync a directory. Ignore that, as Valkey's fsyncFileDir does. Node's permission model
    // forbids it too.
    if (!['EBADF', 'EINVAL', 'ERR_ACCESS_DENIED'].includes(errorCode(error) ?? '')) throw error;
  } finally {
    closeSync(fd);
  }
}
