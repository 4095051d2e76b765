/** The process's limit on file descriptors. */
import { closeSync, openSync, readFileSync } from 'node:fs';
import { errorCode } from './errno.js';

const LIMITS = '/proc/self/limits';

function readProcessLimits(): string {
  try {
    return readFileSync(LIMITS, 'latin1');
  } catch {
    // A chroot may have no /proc.
    return '';
  }
}

/** Open-files limit of this process as the kernel shows it: [soft, hard], Infinity for unlimited. */
export function openFilesLimit(limits = readProcessLimits()): [number, number] | null {
  const match = /^Max open files\s+(\S+)\s+(\S+)/m.exec(limits);
  if (match === null) return null;
  const value = (text: string) => (text === 'unlimited' ? Number.POSITIVE_INFINITY : Number(text));
  return [value(match[1]!), value(match[2]!)];
}

/** An upper bound. The kernel hands out the lowest free number, so all below it are in use. */
export function freeDescriptors(): number {
  try {
    const lowest = openSync(LIMITS, 'r');
    try {
      return (openFilesLimit(readFileSync(lowest, 'latin1'))?.[0] ?? Infinity) - lowest;
    } finally {
      closeSync(lowest);
    }
  } catch (error) {
    return errorCode(error) === 'EMFILE' ? 0 : Infinity;
  }
}
