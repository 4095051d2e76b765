import { close, constants, openSync, unlinkSync } from 'node:fs';
import { ifAccessible } from '../base/errno.js';

/**
 * As unlink(2), for a file that may be large. The kernel is slow to free its blocks, and does so at the last close, which
 * runs off the event loop. A file that cannot be opened is freed at once.
 */
export function removeFile(path: Buffer): void {
  const fd = ifAccessible(() => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK));
  try {
    unlinkSync(path);
  } finally {
    if (fd !== undefined) close(fd, () => {});
  }
}
