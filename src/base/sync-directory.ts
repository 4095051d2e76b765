/** What a rename has to be followed by, or a crash of the machine may undo it. */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { errorCode } from './errno.js';

export function syncDirectory(path: Buffer): void {
  const fd = openSync(path, 'r');
  try {
    fsyncSync(fd);
  } catch (error) {
    // Some file systems cannot: there is nothing to be done about it (fsyncFileDir of Valkey does the same).
    const code = errorCode(error);
    if (code !== 'EBADF' && code !== 'EINVAL') throw error;
  } finally {
    closeSync(fd);
  }
}
