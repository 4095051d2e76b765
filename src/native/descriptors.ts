/**
 * Descriptors that are handed to the core, which closes them. They cannot come from node:fs: a worker thread closes every
 * number that fs.openSync() returned when it ends, and by then the number may belong to another file of the process.
 */
import { getSystemErrorName } from 'node:util';
import { openAddon } from './addon.js';

/** @throws Error with the system's `code` if `result` is a negated errno. */
export function checkDescriptor(result: number, operation: string): number {
  if (result >= 0) return result;
  const code = getSystemErrorName(result);
  throw Object.assign(new Error(`${code}: ${operation}`), { code });
}

/** As open(2) with mode 0640. */
export function openForCore(path: Buffer, flags: number): number {
  return checkDescriptor(openAddon().openDescriptor(path.toString('latin1'), flags), `open '${path}'`);
}

/** Closes a descriptor from openForCore() that the core did not take. */
export function closeUnused(fd: number): void {
  openAddon().closeDescriptor(fd);
}
