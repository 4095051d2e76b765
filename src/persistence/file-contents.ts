/** Tells whether a data file or directory holds anything, without loading it. */
import { accessSync, constants, readdirSync, statSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { errorCode, ifAccessible } from '../base/errno.js';
import { openAddon } from '../native/addon.js';

/** An RDB file without keys and functions is far smaller. */
const MAX_EMPTY_RDB_BYTES = 4096;

/** False for an empty file, and for an RDB file without keys and functions. */
export function hasData(path: string, size: number): boolean {
  if (size === 0 || size > MAX_EMPTY_RDB_BYTES) return size > 0;
  const found = openAddon().checkRdb(path, false);
  return found?.verdict !== 'sound' || found.keys + found.functions > 0;
}

export function sizeOf(path: string): number | undefined {
  return ifAccessible(() => statSync(toPath(path)).size);
}

/** Empty if the directory cannot be listed. */
export function namesIn(directory: string): string[] {
  try {
    return readdirSync(toPath(directory), 'latin1');
  } catch {
    return [];
  }
}

/** Whether the directory exists, and this process may not create files in it. */
export const isForbidden = (directory: string): boolean => denies(directory, constants.W_OK | constants.X_OK);

/** Whether the directory exists, and this process may not enter it. */
export const isClosed = (directory: string): boolean => denies(directory, constants.X_OK);

function denies(directory: string, mode: number): boolean {
  try {
    accessSync(toPath(directory), mode);
    return false;
  } catch (error) {
    return ['EACCES', 'EPERM', 'EROFS'].includes(errorCode(error) ?? '');
  }
}
