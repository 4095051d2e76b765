import { countOf, SLOTS, type SlotRange, type Slots, subtract } from '../../base/slots.js';
import { BITMAP_BYTES } from '../../bus/wire/wire.js';

const ZEROS = Buffer.alloc(BITMAP_BYTES);
// biome-ignore lint/suspicious/noControlCharactersInRegex: the text is a bitmap
const UNIFORM_BYTES = /\x00+|\xff+/y;

/** The bytes of a bitmap from its first slot to its last, and their offset in the full bitmap. */
interface BitmapPart {
  readonly base: number;
  readonly bytes: Buffer;
}

const NO_BYTES: BitmapPart = { base: 0, bytes: Buffer.alloc(0) };

/**
 * A set of slots, stored as ranges. Only the iterator visits each slot: topology changes are rare, so a long loop would run in the
 * interpreter, and then start the optimizing compiler while clients wait.
 */
export class SlotSet implements Iterable<number> {
  /** Maximal and ascending. */
  #ranges: SlotRange[] = [];
  #count = 0;
  #cachedRanges: Slots | undefined;
  #cachedBitmap: BitmapPart | undefined;

  get count(): number {
    return this.#count;
  }

  has(slot: number): boolean {
    const at = this.#search(slot);
    return at < this.#ranges.length && this.#ranges[at]![0] <= slot;
  }

  /** The last slot up to which has() gives the same answer as for `slot`. */
  endOfRun(slot: number): number {
    const at = this.#search(slot);
    if (at === this.#ranges.length) return SLOTS - 1;
    const range = this.#ranges[at]!;
    return range[0] <= slot ? range[1] : range[0] - 1;
  }

  /** Returns false if the slot was already in the set. */
  add(slot: number): boolean {
    if (this.has(slot)) return false;
    this.addRange(slot, slot);
    return true;
  }

  /** Returns false if the slot was not in the set. */
  delete(slot: number): boolean {
    if (!this.has(slot)) return false;
    this.deleteRange(slot, slot);
    return true;
  }

  /** The range is inclusive. */
  addRange(first: number, last: number): void {
    const all = this.#ranges;
    const from = this.#search(first - 1);
    let to = from;
    while (to < all.length && all[to]![0] <= last + 1) to++;
    if (to === from) this.#replace(from, to, [[first, last]]);
    else this.#replace(from, to, [[Math.min(first, all[from]![0]), Math.max(last, all[to - 1]![1])]]);
  }

  deleteRange(first: number, last: number): void {
    const all = this.#ranges;
    const from = this.#search(first);
    let to = from;
    while (to < all.length && all[to]![0] <= last) to++;
    if (to === from) return;
    const left: SlotRange[] = [];
    if (all[from]![0] < first) left.push([all[from]![0], first - 1]);
    if (all[to - 1]![1] > last) left.push([last + 1, all[to - 1]![1]]);
    this.#replace(from, to, left);
  }

  /** Compares the set with a full 2048-byte bitmap. */
  equals(bitmap: Uint8Array, at = 0): boolean {
    const { base, bytes } = this.#bitmap;
    const end = base + bytes.length;
    return (
      bytes.compare(bitmap, at + base, at + end) === 0 &&
      ZEROS.compare(bitmap, at, at + base, 0, base) === 0 &&
      ZEROS.compare(bitmap, at + end, at + BITMAP_BYTES, end, BITMAP_BYTES) === 0
    );
  }

  /** The slots that are in a full bitmap but not in this set; ascending. */
  missing(bitmap: Uint8Array): SlotRange[] {
    return subtract(rangesOf(bitmap), this.#ranges);
  }

  /** The slots that are in this set but not in a full bitmap; ascending. */
  surplus(bitmap: Uint8Array): SlotRange[] {
    return subtract(this.#ranges, rangesOf(bitmap));
  }

  /** Writes the whole bitmap, 2048 bytes. */
  writeTo(target: Uint8Array, at: number): void {
    const { base, bytes } = this.#bitmap;
    target.fill(0, at, at + BITMAP_BYTES);
    target.set(bytes, at + base);
  }

  *[Symbol.iterator](): IterableIterator<number> {
    for (const [first, last] of this.cachedRanges()) for (let slot = first; slot <= last; slot++) yield slot;
  }

  /** The maximal ranges, in ascending order. */
  ranges(): SlotRange[] {
    return this.#ranges.slice();
  }

  /** Like ranges(), but returns the same array until the set changes. */
  cachedRanges(): Slots {
    this.#cachedRanges ??= this.ranges();
    return this.#cachedRanges;
  }

  /** The index of the first range that ends at `slot` or later. */
  #search(slot: number): number {
    let low = 0;
    for (let high = this.#ranges.length; low < high;) {
      const middle = (low + high) >> 1;
      if (this.#ranges[middle]![1] < slot) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #replace(from: number, to: number, added: SlotRange[]): void {
    this.#count += countOf(added) - countOf(this.#ranges.slice(from, to));
    // Most sets have one range, and an array that grows reserves room for seventeen.
    if (to - from === this.#ranges.length) this.#ranges = added;
    else this.#ranges.splice(from, to - from, ...added);
    this.#cachedRanges = this.#cachedBitmap = undefined;
  }

  get #bitmap(): BitmapPart {
    if (this.#cachedBitmap !== undefined) return this.#cachedBitmap;
    if (this.#count === 0) return NO_BYTES;
    const base = this.#ranges[0]![0] >> 3;
    const bytes = Buffer.alloc((this.#ranges.at(-1)![1] >> 3) + 1 - base);
    writeBits(bytes, -base, this.#ranges, 1);
    this.#cachedBitmap = { base, bytes };
    return this.#cachedBitmap;
  }
}

/** Sets or clears slots in the bitmap that begins at byte `at`. */
export function writeBits(target: Uint8Array, at: number, slots: Slots, bit: 0 | 1): void {
  const value = bit * 0xff;
  const write = (byte: number, mask: number) => {
    target[byte] = (target[byte]! & ~mask) | (value & mask);
  };
  for (const [first, last] of slots) {
    const from = at + (first >> 3);
    const to = at + (last >> 3);
    const head = 0xff << (first & 7);
    const tail = 0xff >> (7 - (last & 7));
    if (from === to) {
      write(from, head & tail);
    } else {
      write(from, head);
      target.fill(value, from + 1, to);
      write(to, tail);
    }
  }
}

/** A claim is compared with the table several times in a row. */
let lastParsed: { readonly text: string; readonly ranges: Slots } = { text: '', ranges: [] };

/** The maximal ranges of a bitmap, ascending. */
export function rangesOf(bitmap: Uint8Array): Slots {
  const text = Buffer.from(bitmap.buffer, bitmap.byteOffset, bitmap.length).toString('latin1');
  if (text !== lastParsed.text) lastParsed = { text, ranges: parseBitmap(text) };
  return lastParsed.ranges;
}

/** Most bytes are 0x00 or 0xff, and a regular expression skips them in native code. */
function parseBitmap(text: string): Slots {
  const found: SlotRange[] = [];
  let first = -1;
  for (let at = 0; at < text.length; at++) {
    const byte = text.charCodeAt(at);
    if (byte === (first < 0 ? 0 : 0xff)) {
      UNIFORM_BYTES.lastIndex = at;
      UNIFORM_BYTES.test(text);
      at = UNIFORM_BYTES.lastIndex - 1;
      continue;
    }
    // The bits that differ from the one before them.
    for (let edges = (byte ^ ((byte << 1) | (first < 0 ? 0 : 1))) & 0xff; edges !== 0; edges &= edges - 1) {
      const slot = 8 * at + 31 - Math.clz32(edges & -edges);
      if (first >= 0) found.push([first, slot - 1]);
      first = first < 0 ? slot : -1;
    }
  }
  if (first >= 0) found.push([first, 8 * text.length - 1]);
  return found;
}

/** Groups ascending slots into ranges. */
export function ranges(slots: Iterable<number>): SlotRange[] {
  const found: [number, number][] = [];
  let current: [number, number] | undefined;
  for (const slot of slots) {
    if (current !== undefined && slot === current[1] + 1) {
      current[1] = slot;
    } else {
      current = [slot, slot];
      found.push(current);
    }
  }
  return found;
}

/** The slots of a bitmap, ascending. */
export function* slotsOf(bitmap: Uint8Array): IterableIterator<number> {
  for (let byte = 0; byte < bitmap.length; byte++) {
    for (let bits = bitmap[byte]!; bits !== 0; bits &= bits - 1) {
      yield (byte << 3) + (31 - Math.clz32(bits & -bits));
    }
  }
}

export function bitmapHas(bitmap: Uint8Array, slot: number): boolean {
  return (bitmap[slot >> 3]! & (1 << (slot & 7))) !== 0;
}

export function validSlot(slot: number): boolean {
  return Number.isInteger(slot) && slot >= 0 && slot < SLOTS;
}
