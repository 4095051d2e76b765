/** Identifies data files by their contents, so that a copied or moved directory is still recognised. File errors are thrown. */

import { createHash } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';

export interface AofPaths {
  readonly base: Buffer | null;
  /** The base's sequence number. */
  readonly sequence: number;
  readonly increments: readonly Buffer[];
}

export interface AofMark {
  /** The sequence number and the fingerprint of the base. */
  readonly id: string;
  /** The size of the increments. */
  readonly length: number;
}

/** An RDB file has its time of creation at the start, and its checksum at the end. */
const SAMPLE_BYTES = 4096;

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

export const lengthOf = (path: Buffer): number => statSync(path).size;
export const headOf = (path: Buffer, length: number): Buffer => readPart(path, 0, length);
export const tailOf = (path: Buffer, length: number): Buffer => readPart(path, -length, length);

/** The replication offset in the annotation that ends a node's AOF, or -1. */
export function finalOffsetOf({ increments }: AofPaths): number {
  const last = increments.findLast(lengthOf);
  const tail = last === undefined ? '' : tailOf(last, SAMPLE_BYTES).toString('latin1');
  return Number(/(?:^|\r\n)#OFFSET:(\d+)\r\n$/.exec(tail)?.[1] ?? -1);
}

/** Whether the file ends as a whole batch of a node's AOF does. If it seems torn even so, a length in it is damaged. */
export const endsWithChecksum = (path: Buffer): boolean =>
  /\n#SUM:\d+:[0-9a-f]{16}\r\n#OFFSET:\d+\r\n$/.test(tailOf(path, SAMPLE_BYTES).toString('latin1'));

/** The hash of the size and both ends of each file that is not empty. */
export function fingerprintOf(paths: readonly Buffer[]): string {
  const hash = createHash('sha256');
  for (const path of paths.filter(lengthOf))
    hash
      .update(`${lengthOf(path)} `)
      .update(headOf(path, SAMPLE_BYTES))
      .update(tailOf(path, SAMPLE_BYTES));
  return hash.digest('hex').slice(0, 32);
}

export const filesOf = ({ base, increments }: AofPaths): Buffer[] => [
  ...(base === null ? [] : [base]),
  ...increments,
];

export function markOfAof({ base, sequence, increments }: AofPaths): AofMark {
  const length = increments.reduce((sum, path) => sum + lengthOf(path), 0);
  return { id: `${sequence}-${fingerprintOf(base === null ? [] : [base])}`, length };
}
