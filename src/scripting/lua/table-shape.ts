/**
 * The sizes that the array part and the hash part of a table would have in Lua 5.1.
 *
 * The language lets `#t` be any border of a table with holes, but scripts rely on the one that Lua finds, and that depends on
 * these sizes. The sizing rule is that of "The Implementation of Lua 5.0" (Ierusalimschy, de Figueiredo, Celes), section 4.
 */

import { keepHiddenClasses } from './hidden-classes.js';
import type { LuaValue } from './value.js';

/** The most elements in an array part, as in Lua. V8 aborts when an array grows to twice as many. */
export const MAX_ITEMS = 2 ** 26;

export const isIndex = (key: LuaValue): key is number =>
  typeof key === 'number' && key > 0 && key <= MAX_ITEMS && Number.isInteger(key);

/** The smallest power of two that is at least `count`; 0 for 0. */
export const capacityFor = (count: number): number =>
  count <= 1 ? count : 1 << (32 - Math.clz32(count - 1));

/** The sizes of both parts for a table constructor. Lua rounds the number of items up to four significant bits. */
export function constructorSizes(items: number, fields: number): [array: number, hash: number] {
  const unit = Math.max(1, capacityFor(items) / 16);
  return [Math.ceil(items / unit) * unit, capacityFor(fields)];
}

/** Counts the indices of a table by their bit length. */
export class IndexHistogram {
  readonly #counts = new Array<number>(27).fill(0);

  add(key: LuaValue): void {
    if (isIndex(key)) this.#counts[32 - Math.clz32(key - 1)]!++;
  }

  /** The largest power of two, `size`, for which more than half of 1 to `size` are `used`. */
  arrayPart(): { size: number; used: number } {
    let best = { size: 0, used: 0 };
    let used = 0;
    for (let bits = 0; bits < this.#counts.length; bits++) {
      used += this.#counts[bits]!;
      if (2 * used > 1 << bits) best = { size: 1 << bits, used };
    }
    return best;
  }
}

keepHiddenClasses(new IndexHistogram());
