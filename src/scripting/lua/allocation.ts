/**
 * Memory checks for operations that allocate a lot at once. Gradual growth is left to the watchdog
 * (native/addon/script_supervisor.h).
 */

import type { HasRoom } from '../copies.js';
import { LuaError } from './value.js';

/** V8's longest string. */
const MAX_STRING = 2 ** 29 - 24;
export const UNCHECKED_BYTES = 4 * 1024 * 1024;

let hasRoom: HasRoom | undefined;
/** The length of the last string that was checked. */
let checkedLength = 0;

/** Sets the check for the script that is about to run, or clears it. */
export function useMemoryCheck(check: typeof hasRoom): void {
  hasRoom = check;
  checkedLength = 0;
}

export function outOfMemory(): never {
  throw new LuaError('not enough memory');
}

export function reserve(bytes: number, outside = 0): void {
  if (bytes > UNCHECKED_BYTES && hasRoom?.(bytes, outside) === false) outOfMemory();
}

export function reserveString(length: number): void {
  if (length <= UNCHECKED_BYTES) return;
  if (length > MAX_STRING) outOfMemory();
  // A string that grows by small pieces is not checked again for each piece.
  if (length > checkedLength && length < checkedLength + UNCHECKED_BYTES) return;
  reserve(length);
  checkedLength = length;
}

/** Checks the result of a concatenation. V8 allocates its bytes later, when they are first read. */
export function checked(text: string): string {
  if (text.length > UNCHECKED_BYTES) reserveString(text.length);
  return text;
}
