/**
 * Helpers for very long strings. V8 keeps a list of the matches of one replace() call, and aborts the process beyond about 100
 * million entries.
 */

import { detach } from '../../native/joined.js';
import { checked } from './allocation.js';
import { keepHiddenClasses } from './hidden-classes.js';

/** The maximum number of characters for one replace() call. */
export const AT_ONCE = 1 << 20;
const BLOCK_PIECES = 1024;
/**
 * LongText flattens a block of pieces only up to this length. In a longer block the pieces are so long that
 * freeing their rope nodes is not worth a copy.
 */
const MAX_COPIED_BLOCK = 256 * BLOCK_PIECES;

/** text.replace() of single characters. */
export function replaceCharacters(text: string, pattern: RegExp, replace: (found: string) => string): string {
  if (text.length <= AT_ONCE) return text.replace(pattern, replace);
  const result = new LongText();
  for (let at = 0; at < text.length; at += AT_ONCE)
    result.add(text.slice(at, at + AT_ONCE).replace(pattern, replace));
  return result.toString();
}

/** Builds a string from many small pieces, without keeping a V8 rope node for each. */
export class LongText {
  #done = '';
  /** The latest pieces. V8 keeps a rope node for each. */
  #block = '';
  #pieces = 0;

  add(text: string): void {
    this.#block += text;
    if (++this.#pieces === BLOCK_PIECES) this.#endBlock();
  }

  #endBlock(): void {
    const block = this.#block;
    this.#done = checked(this.#done + (block.length > MAX_COPIED_BLOCK ? block : detach(block)));
    this.#block = '';
    this.#pieces = 0;
  }

  toString(): string {
    return checked(this.#done + this.#block);
  }
}

keepHiddenClasses(new LongText());
