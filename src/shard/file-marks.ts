/** Identifies data files by their contents, so that a copied or moved directory is still recognised. */

import { createHash } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { errorCode } from '../base/errno.js';
import type { AofPaths } from '../persistence/aof-store.js';
import type { FileMark } from './copy.js';

/** An RDB file has its time of creation at the start, and its checksum at the end. */
const SAMPLE_BYTES = 4096;
/** A batch that a crash has cut short is taken to be smaller than this. */
const MAX_TORN_BYTES = 16 * 2 ** 20;

/** A negative `start` counts from the end. */
function readPart(path: Buffer, start: number, length: number): Buffer {
  const fd = openSync(path, 'r');
  try {
    const { size } = fstatSync(fd);
    const bytes = Buffer.allocUnsafe(Math.min(length, size));
    return bytes.subarray(
      0,
      readSync(fd, bytes, 0, bytes.length, start < 0 ? Math.max(0, size + start) : start),
    );
  } finally {
    closeSync(fd);
  }
}

const sizeOf = (path: Buffer): number => statSync(path).size;
const tailOf = (path: Buffer, length: number): Buffer => readPart(path, -length, length);

/** Null if a file cannot be read, as after its directory was renamed. */
function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return null;
  }
}

/** The hash of the size and both ends of each file that is not empty. */
export function sealOf(paths: readonly Buffer[]): string | null {
  return unlessUnreadable(() => {
    const hash = createHash('sha256');
    for (const path of paths.filter(sizeOf))
      hash
        .update(`${sizeOf(path)} `)
        .update(readPart(path, 0, SAMPLE_BYTES))
        .update(tailOf(path, SAMPLE_BYTES));
    return hash.digest('hex').slice(0, 32);
  });
}

export const filesOf = ({ base, increments }: AofPaths): Buffer[] => [
  ...(base === null ? [] : [base]),
  ...increments,
];

export function aofMarkOf(paths: AofPaths): FileMark | null {
  const seal = sealOf(paths.base === null ? [] : [paths.base]);
  const length = unlessUnreadable(() => paths.increments.reduce((sum, path) => sum + sizeOf(path), 0));
  return seal === null || length === null ? null : { format: 'aof', id: `${paths.sequence}-${seal}`, length };
}

/**
 * Whether another server has appended to the AOF after the annotation of `offset`. Every server begins its writes with SELECT.
 * A batch of ours that lacks only its annotation rarely has one.
 */
export function hasPlainTail({ increments }: AofPaths, offset: number): boolean {
  const annotation = `#OFFSET:${offset}\r\n`;
  const check = () => {
    const last = increments.findLast(sizeOf);
    if (last === undefined || tailOf(last, annotation.length).toString('latin1') === annotation) return false;
    const tail = tailOf(last, MAX_TORN_BYTES);
    const at = tail.lastIndexOf(annotation);
    return (at < 0 && tail.length === MAX_TORN_BYTES) || tail.includes('\r\nSELECT\r\n', Math.max(0, at));
  };
  return unlessUnreadable(check) ?? true;
}
