/**
 * The memory that a script's strings take on their way into the core, as a result or as a command's arguments. The core
 * copies them in one step that the watchdog cannot interrupt, so the copies are charged beforehand.
 */
import type { ProgramReply } from '../native/scripts.js';

/** Whether the script may take `heap` more bytes of the JavaScript heap, and `outside` more bytes of the process's memory. */
export type HasRoom = (heap: number, outside?: number) => boolean;

/** Shorter strings are copied without a check. */
export const CHECKED_LENGTH = 1 << 20;

/** V8 flattens the string, the addon reads it into a buffer, and the core writes it to a reply or a key. */
export const BYTE_COPIES = 3;

/** The addon reads text as UTF-16, and encodes it into a buffer that must fit three bytes per character unless it is ASCII. */
export function hasRoomForText(texts: readonly string[], hasRoom: HasRoom): boolean {
  const length = texts.reduce((sum, text) => sum + text.length, 0);
  if (length < CHECKED_LENGTH) return true;
  // byteLength() flattens a string, which takes up to two bytes per character.
  if (!hasRoom(0, 2 * length)) return false;
  const bytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  return hasRoom(0, bytes + (bytes === length ? 3 : 6) * length);
}

/** @param isText see FunctionEngine.isText */
export function hasRoomForResult(result: ProgramReply, isText: boolean, hasRoom: HasRoom): boolean {
  if (typeof result === 'number') return true;
  const { length } = typeof result === 'object' && 'encoded' in result ? result.encoded : result;
  if (length < CHECKED_LENGTH) return true;
  if (isText && typeof result === 'string') return hasRoomForText([result], hasRoom);
  // A buffer is flat already.
  return hasRoom(0, (Buffer.isBuffer(result) ? BYTE_COPIES - 1 : BYTE_COPIES) * length);
}
