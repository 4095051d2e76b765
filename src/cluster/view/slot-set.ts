import { SLOTS, type SlotRange } from '../../base/slots.js';
import { BITMAP_BYTES } from '../wire/wire.js';

const NOTHING = Buffer.alloc(0);
const ZEROS = Buffer.alloc(BITMAP_BYTES);
/** The scratch bitmap of missing() and surplus(). */
const difference = Buffer.alloc(BITMAP_BYTES);

/**
 * A set of slots. It stores only the bitmap bytes between its first and last slot: with a thousand primaries, each owns sixteen
 * adjacent slots, and every node keeps a thousand such sets.
 */
export class SlotSet implements Iterable<number> {
  #bytes: Buffer = NOTHING;
  /** The offset of #bytes in the full bitmap. */
  #base = 0;
  #count = 0;
  #cachedRanges: readonly SlotRange[] | undefined;

  get count(): number {
    return this.#count;
  }

  has(slot: number): boolean {
    const byte = (slot >> 3) - this.#base;
    return byte >= 0 && byte < this.#bytes.length && (this.#bytes[byte]! & (1 << (slot & 7))) !== 0;
  }

  /** Returns false if the slot was already in the set. */
  add(slot: number): boolean {
    if (this.has(slot)) return false;
    const byte = slot >> 3;
    this.#include(byte);
    this.#bytes[byte - this.#base]! |= 1 << (slot & 7);
    this.#changed(1);
    return true;
  }

  /** Returns false if the slot was not in the set. */
  delete(slot: number): boolean {
    if (!this.has(slot)) return false;
    this.#bytes[(slot >> 3) - this.#base]! &= ~(1 << (slot & 7));
    this.#changed(-1);
    if (this.#count === 0) this.#bytes = NOTHING;
    return true;
  }

  /** The range is inclusive. Works bytewise, because a failover moves thousands of slots at once in code that is still cold. */
  addRange(first: number, last: number): void {
    this.#include(first >> 3);
    this.#include(last >> 3);
    const bytes = this.#bytes;
    for (let byte = first >> 3; byte <= last >> 3; byte++) {
      const at = byte - this.#base;
      const before = bytes[at]!;
      const after = before | maskOf(byte, first, last);
      bytes[at] = after;
      this.#changed(bitsOf(after ^ before));
    }
  }

  deleteRange(first: number, last: number): void {
    const bytes = this.#bytes;
    const from = Math.max(first >> 3, this.#base);
    const to = Math.min(last >> 3, this.#base + bytes.length - 1);
    for (let byte = from; byte <= to; byte++) {
      const at = byte - this.#base;
      const before = bytes[at]!;
      const after = before & ~maskOf(byte, first, last);
      bytes[at] = after;
      this.#changed(-bitsOf(after ^ before));
    }
    if (this.#count === 0) this.#bytes = NOTHING;
  }

  /** Compares the set with a full 2048-byte bitmap. */
  equals(bitmap: Uint8Array): boolean {
    const end = this.#base + this.#bytes.length;
    return (
      this.#bytes.compare(bitmap, this.#base, end) === 0 &&
      ZEROS.compare(bitmap, 0, this.#base, 0, this.#base) === 0 &&
      ZEROS.compare(bitmap, end, BITMAP_BYTES, end, BITMAP_BYTES) === 0
    );
  }

  /** The slots that are in a full bitmap but not in this set; ascending. */
  missing(bitmap: Uint8Array): SlotRange[] {
    difference.set(bitmap);
    const bytes = this.#bytes;
    for (let at = 0; at < bytes.length; at++) difference[this.#base + at]! &= ~bytes[at]!;
    return rangesOf(difference);
  }

  /** The slots that are in this set but not in a full bitmap; ascending. */
  surplus(bitmap: Uint8Array): SlotRange[] {
    const bytes = this.#bytes;
    for (let at = 0; at < bytes.length; at++) difference[at] = bytes[at]! & ~bitmap[this.#base + at]!;
    return rangesOf(difference.subarray(0, bytes.length), this.#base);
  }

  /** Writes the whole bitmap, 2048 bytes. */
  writeTo(target: Uint8Array, at: number): void {
    target.fill(0, at, at + BITMAP_BYTES);
    target.set(this.#bytes, at + this.#base);
  }

  [Symbol.iterator](): IterableIterator<number> {
    return slotsOf(this.#bytes, this.#base);
  }

  /** The maximal ranges, in ascending order. */
  ranges(): SlotRange[] {
    return rangesOf(this.#bytes, this.#base);
  }

  /** Like ranges(), but returns the same array until the set changes. */
  cachedRanges(): readonly SlotRange[] {
    this.#cachedRanges ??= this.ranges();
    return this.#cachedRanges;
  }

  #changed(addedSlots: number): void {
    this.#count += addedSlots;
    this.#cachedRanges = undefined;
  }

  #include(byte: number): void {
    const end = this.#base + this.#bytes.length;
    if (this.#bytes.length === 0) {
      this.#base = byte;
      this.#bytes = Buffer.alloc(2);
      if (byte === BITMAP_BYTES - 1) this.#base = byte - 1;
      return;
    }
    if (byte >= this.#base && byte < end) return;
    const base = Math.min(byte, this.#base);
    // Slots are often added in sequence, so double the capacity.
    const wanted = byte < this.#base ? end - base : Math.max(byte + 1 - base, 2 * this.#bytes.length);
    const bytes = Buffer.alloc(Math.min(wanted, BITMAP_BYTES - base));
    bytes.set(this.#bytes, this.#base - base);
    this.#bytes = bytes;
    this.#base = base;
  }
}

/** The bits of a byte of the bitmap that belong to a range. */
function maskOf(byte: number, first: number, last: number): number {
  let mask = 0xff;
  if (byte === first >> 3) mask &= 0xff << (first & 7);
  if (byte === last >> 3) mask &= 0xff >> (7 - (last & 7));
  return mask;
}

/** How many bits of a byte are set. */
function bitsOf(byte: number): number {
  const pairs = byte - ((byte >> 1) & 0x55);
  const fours = (pairs & 0x33) + ((pairs >> 2) & 0x33);
  return (fours + (fours >> 4)) & 0x0f;
}

/** The maximal ranges, ascending, of a bitmap or of a part of one that begins at byte `base`. */
export function rangesOf(bitmap: Uint8Array, base = 0): SlotRange[] {
  const found: SlotRange[] = [];
  let first = -1;
  let slot = base << 3;
  // Most bytes are 0x00 or 0xff.
  for (let at = 0; at < bitmap.length; at++, slot += 8) {
    const byte = bitmap[at]!;
    if (byte === (first < 0 ? 0 : 0xff)) continue;
    for (let bit = 0; bit < 8; bit++) {
      const has = (byte & (1 << bit)) !== 0;
      if (has && first < 0) first = slot + bit;
      if (has || first < 0) continue;
      found.push([first, slot + bit - 1]);
      first = -1;
    }
  }
  if (first >= 0) found.push([first, slot - 1]);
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

/** The slots of a bitmap, or of the part of one that begins at byte `base`; ascending. */
export function* slotsOf(bitmap: Uint8Array, base = 0): IterableIterator<number> {
  for (let byte = 0; byte < bitmap.length; byte++) {
    for (let bits = bitmap[byte]!; bits !== 0; bits &= bits - 1) {
      yield ((base + byte) << 3) + (31 - Math.clz32(bits & -bits));
    }
  }
}

export function bitmapHas(bitmap: Uint8Array, slot: number): boolean {
  return (bitmap[slot >> 3]! & (1 << (slot & 7))) !== 0;
}

export function validSlot(slot: number): boolean {
  return Number.isInteger(slot) && slot >= 0 && slot < SLOTS;
}
