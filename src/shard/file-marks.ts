/** What the record of a copy needs to know of an AOF's files. */

import { ifAccessible } from '../base/errno.js';
import { type AofPaths, lengthOf, markOfAof, tailOf } from '../persistence/file-marks.js';
import type { FileMark } from './copy.js';

/** A batch that a crash has cut short is taken to be smaller than this. */
const MAX_TORN_BYTES = 16 * 2 ** 20;

export function aofMarkOf(paths: AofPaths): FileMark | null {
  const mark = ifAccessible(() => markOfAof(paths));
  return mark === undefined ? null : { format: 'aof', ...mark };
}

/**
 * Whether another server has appended to the AOF after the annotation of `offset`. Every server begins its writes with SELECT.
 * A batch of ours that lacks only its annotation rarely has one.
 */
export function hasPlainTail({ increments }: AofPaths, offset: number): boolean {
  const annotation = `#OFFSET:${offset}\r\n`;
  const check = () => {
    const last = increments.findLast(lengthOf);
    if (last === undefined || tailOf(last, annotation.length).toString('latin1') === annotation) return false;
    const tail = tailOf(last, MAX_TORN_BYTES);
    const at = tail.lastIndexOf(annotation);
    return (at < 0 && tail.length === MAX_TORN_BYTES) || tail.includes('\r\nSELECT\r\n', Math.max(0, at));
  };
  return ifAccessible(check) ?? true;
}
