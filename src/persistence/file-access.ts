/** Gives a data file the owner, group, mode and POSIX ACL of the file that it replaces, but no access for other accounts. */
import { chmodSync, closeSync, constants, fstatSync, openSync, statSync } from 'node:fs';
import { errorCode } from '../base/errno.js';
import { copyAccess } from '../base/text-file.js';
import { openAddon } from '../native/addon.js';

const OWNER_WRITES = 0o200;

/**
 * Creates the file if it is missing, and does nothing if `model` is. The owner can write to it, because its writer opens
 * it again; the result takes that right away if the model lacks it.
 */
export function createLike(path: Buffer, model: Buffer): (finalPath: Buffer) => void {
  let readOnlyMode: number | null = null;
  ignoringErrors(() => {
    const old = statSync(model);
    if (!old.isFile()) return;
    const fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NONBLOCK, 0o600);
    try {
      copyAccess(fd, model.toString('latin1'), old, { secret: true, copyPosixAcl: openAddon().copyPosixAcl });
      const { mode } = fstatSync(fd);
      if ((mode & OWNER_WRITES) !== 0) return;
      readOnlyMode = mode;
      chmodSync(path, mode | OWNER_WRITES);
    } finally {
      closeSync(fd);
    }
  });
  return (finalPath) => ignoringErrors(() => readOnlyMode === null || chmodSync(finalPath, readOnlyMode));
}

/** The writer reports a file that cannot be created. One whose access cannot be copied stays private. */
function ignoringErrors(step: () => unknown): void {
  try {
    step();
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
  }
}
