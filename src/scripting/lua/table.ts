/**
 * A Lua table: values at 1..n in an array, everything else in an ordered hash part.
 *
 * Invariants: a key is in one of the two parts only; integers from 1 to `items.length` are in the array,
 * which may have holes (nil) but does not end with one, unless a constructor has made it so. Entries of the
 * hash part keep their places when they become nil, until the hash part has to grow, so that a traversal may
 * clear the entries that it visits.
 */

import { createHash } from 'node:crypto';
import { outOfMemory, reserve } from './allocation.js';
import { MAX_LAYOUT_ENTRIES, MAX_LAYOUT_RESIZES, NodeLayout } from './node-layout.js';
import { capacityFor, IndexHistogram, isIndex, MAX_ITEMS } from './table-shape.js';
import type { LuaValue } from './value.js';

/** A key of the hash part and its value; nil if there is none (any more). */
export interface Slot {
  readonly key: LuaValue;
  value: LuaValue;
  /** Its index in the order of traversals. */
  place: number;
  /** Compiled code refers to this slot, so it stays in the table even if its value is nil. */
  pinned: boolean;
}

export class LuaTable {
  /** The value of integer key i is items[i - 1]. */
  readonly items: LuaValue[];
  metatable: LuaTable | undefined = undefined;
  /** Scripts cannot change the table. Code that writes on their behalf must check this flag. */
  isReadonly = false;
  /** An index of #order, by mapKey(). A table with a few string keys gets one only when it is used often. */
  #slots: Map<LuaValue, Slot> | undefined = undefined;
  #linearSearches = 0;
  /** In the order of their insertion. */
  #order: Slot[] | undefined = undefined;

  #indexSlot: Slot | undefined = undefined;
  /** The highest index whose clearing has shortened the array. A traversal may still be at that index. */
  #cleared = 0;

  /** The text of a status reply. Scripts rarely read it, so the `ok` field is created on first access. */
  #status: string | undefined = undefined;

  /**
   * The size that the array part would have in Lua (table-shape.ts). This and #hashRoom affect only length().
   */
  #arraySize = 0;
  /**
   * The number of free nodes that the hash part would have in Lua. A small hash part that has only ever had
   * numeric keys has a NodeLayout instead, which simulates each node.
   */
  #hashRoom: number | NodeLayout = 0;
  /** The array may have holes, or the hash part may hold indices. */
  #isSparse = false;

  /** Takes ownership of the array. The sizes are those that Lua would preallocate. */
  constructor(items: LuaValue[] = [], arraySize = 0, hashSize = 0) {
    this.items = items;
    this.#arraySize = Math.max(arraySize, items.length);
    this.#hashRoom = hashSize;
    this.#isSparse = hasHoles(items);
  }

  /** If true, `items` has no holes and holds all indices. */
  get isSequence(): boolean {
    return !this.#isSparse;
  }

  /** The table { ok = text }. */
  static ofStatus(text: string): LuaTable {
    const table = new LuaTable();
    table.#status = text;
    return table;
  }

  /** The status text, if the script has not accessed the table. */
  get untouchedStatus(): string | undefined {
    return this.#status;
  }

  #late(key: LuaValue): LuaValue {
    if (this.#status === undefined) return undefined;
    this.#complete();
    return this.#find(key)?.value;
  }

  #complete(): void {
    const text = this.#status!;
    this.#status = undefined;
    this.setField('ok', text);
  }

  /** The value of a key, without metamethods. */
  get(key: LuaValue): LuaValue {
    if (typeof key === 'number') {
      const { items } = this;
      if (key > 0 && key <= items.length) {
        const value = items[key - 1];
        if (value !== undefined) return value;
      }
    }
    return this.#getHashed(key);
  }

  /** get() for a string key, which cannot be in the array. */
  getField(key: string): LuaValue {
    const slots = this.#slots;
    return slots !== undefined && key.length <= LONGEST_HASHED ? slots.get(key)?.value : this.#getHashed(key);
  }

  #getHashed(key: LuaValue): LuaValue {
    return this.#order === undefined ? this.#late(key) : this.#find(key)?.value;
  }

  /** Sets a key, without metamethods. Precondition: it is neither nil nor NaN. */
  set(key: LuaValue, value: LuaValue): void {
    if (typeof key !== 'number') {
      this.setField(key, value);
      return;
    }
    const { items } = this;
    if (value !== undefined && !this.#isSparse && this.#order === undefined) {
      // A fast path: replacing or appending an element leaves the table an array without holes or a hash
      // part.
      if (key > 0 && key <= items.length && Number.isInteger(key)) {
        items[key - 1] = value;
        return;
      }
      if (key === items.length + 1 && this.#hashRoom === 0 && (key & 0xfffff) !== 0) {
        if (key > this.#arraySize) this.#arraySize = capacityFor(key);
        items.push(value);
        return;
      }
    }
    if (this.#status !== undefined) this.#complete();
    if (!(key > 0 && key <= this.#arraySize && Number.isInteger(key)))
      this.#countInHashPart(key, this.get(key), value);
    this.#setNumber(key, value);
  }

  #setNumber(key: number, value: LuaValue): void {
    const { items } = this;
    if (key > 0 && key <= items.length && Number.isInteger(key)) {
      items[key - 1] = value;
      if (value !== undefined) return;
      if (key === items.length) this.#trim();
      else this.#isSparse = true;
    } else if (key === items.length + 1 && value !== undefined) {
      if ((key & 0xfffff) === 0 || key > MAX_ITEMS) reserveItems(key);
      items.push(value);
      if (this.#slots !== undefined) this.#adopt(key);
    } else {
      this.#setHashedNumber(key, value);
    }
  }

  #setHashedNumber(key: number, value: LuaValue): void {
    if (value !== undefined && isIndex(key)) this.#isSparse = true;
    const slot = this.#find(key);
    if (slot !== undefined) slot.value = value;
    else if (value === undefined) return;
    else if (this.#isDue() && this.#gather()) this.#setNumber(key, value);
    else this.#insert(key, value);
  }

  /** set() for a key that is not a number. */
  setField(key: LuaValue, value: LuaValue): void {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#find(key);
    const room = this.#hashRoom;
    if (slot === undefined && value !== undefined && typeof room === 'number' && !this.#isSparse) {
      // An inline #countInHashPart() for a new field of a record.
      this.#insert(key, value);
      if (room > 0) this.#hashRoom = room - 1;
      else {
        const fields = countValues(this.#order!);
        this.#arraySize = capacityFor(this.items.length);
        this.#hashRoom = capacityFor(fields) - fields;
      }
      return;
    }
    if (slot?.value === undefined || value === undefined) this.#countInHashPart(key, slot?.value, value);
    if (slot !== undefined) slot.value = value;
    else if (value !== undefined) this.#insert(key, value);
  }

  /**
   * Updates #hashRoom before an assignment outside Lua's array part. In Lua, a new key needs a free node in
   * the hash part even if its value is nil.
   */
  #countInHashPart(key: LuaValue, old: LuaValue, value: LuaValue): void {
    if (typeof this.#hashRoom !== 'number') {
      if (typeof key !== 'number') this.#hashRoom = this.#hashRoom.freeNodes;
      else if (old !== undefined || this.#hashRoom.place(key)) return;
    }
    if (typeof this.#hashRoom === 'number' && (old !== undefined || this.#hashRoom > 0)) {
      this.#hashRoom += Number(old !== undefined) - Number(value !== undefined);
      return;
    }
    this.#resizeParts(key);
    if (!(isIndex(key) && key <= this.#arraySize)) this.#countInHashPart(key, old, value);
  }

  /** Sizes Lua's two parts for the present keys and a new one. */
  #resizeParts(key: LuaValue): void {
    const { items } = this;
    const oldArraySize = this.#arraySize;
    let inArray = items.length + (typeof key === 'number' && key === items.length + 1 ? 1 : 0);
    this.#arraySize = capacityFor(inArray);
    if (this.#isSparse || (isIndex(key) && key > inArray)) {
      const indices = this.#countIndices();
      indices.add(key);
      ({ size: this.#arraySize, used: inArray } = indices.arrayPart());
    }
    const hashed = this.count() + 1 - inArray;
    if (typeof key === 'number' && hashed > 0 && this.#layOut(capacityFor(hashed), oldArraySize)) return;
    // The caller counts the new key.
    this.#hashRoom = capacityFor(hashed) - hashed + (isIndex(key) && key <= this.#arraySize ? 0 : 1);
  }

  #hasNoHashedKeys(arraySize: number): boolean {
    const inArray = ({ key, value }: Slot): boolean =>
      value === undefined || (isIndex(key) && key <= arraySize);
    return this.items.length <= arraySize && (this.#order?.every(inArray) ?? true);
  }

  /** Makes the layout of the resized hash part. False if the old layout is unknown, or too expensive to follow. */
  #layOut(size: number, oldArraySize: number): boolean {
    if (Math.max(oldArraySize, this.items.length + this.places) > MAX_LAYOUT_ENTRIES) return false;
    const old = typeof this.#hashRoom === 'number' ? undefined : this.#hashRoom;
    if (old === undefined ? !this.#hasNoHashedKeys(oldArraySize) : old.resizes === MAX_LAYOUT_RESIZES)
      return false;
    const layout = new NodeLayout(size, this, (old?.resizes ?? 0) + 1);
    // Keys that have left the array part get their nodes first.
    for (let key = this.#arraySize + 1; key <= oldArraySize; key++)
      if (this.get(key) !== undefined) layout.place(key);
    for (const key of old?.liveKeys() ?? []) if (!isIndex(key) || key > this.#arraySize) layout.place(key);
    this.#hashRoom = layout;
    return true;
  }

  #countIndices(): IndexHistogram {
    const { items } = this;
    const indices = new IndexHistogram();
    for (let i = 0; i < items.length; i++) if (items[i] !== undefined) indices.add(i + 1);
    for (const { key, value } of this.#order ?? []) if (value !== undefined) indices.add(key);
    return indices;
  }

  /** Sets a field only if it already has a value. Returns whether it did. */
  replaceField(key: string, value: LuaValue): boolean {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#find(key);
    if (slot === undefined || slot.value === undefined) return false;
    if (value === undefined) this.#countInHashPart(key, slot.value, value);
    slot.value = value;
    return true;
  }

  /** Finishes a constructor. Positional values override explicit keys with the same index. */
  fill(values: readonly LuaValue[]): this {
    const { items } = this;
    for (let i = 0; i < values.length; i++) {
      this.#take(i + 1);
      if (i < items.length) items[i] = values[i];
      else items.push(values[i]);
    }
    this.#arraySize = Math.max(this.#arraySize, values.length);
    this.#isSparse ||= hasHoles(values);
    if (this.#slots !== undefined) this.#adopt(items.length);
    return this;
  }

  /** Returns a string key's slot, pinned so that it stays valid while the value is nil. */
  slot(key: string): Slot {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#find(key) ?? this.#insert(key, undefined);
    slot.pinned = true;
    return slot;
  }

  /** This metatable's __index, without a look-up. */
  get indexHandler(): LuaValue {
    this.#indexSlot ??= this.slot('__index');
    return this.#indexSlot.value;
  }

  /**
   * Returns a border, as `#t` does: an index n for which t[n + 1] is nil, and t[n] is not nil unless n is 0.
   */
  length(): number {
    return this.#isSparse ? this.#searchBorder() : this.items.length;
  }

  /** Bisects Lua's array part if that ends with nil. Otherwise an exponential search starts at its end. */
  #searchBorder(): number {
    let present = 0;
    let absent = this.#arraySize;
    while (absent === 0 || this.get(absent) !== undefined) {
      // Only keys chosen to defeat the exponential search get this far. Fall back to a linear scan.
      if (absent > 2 ** 30)
        return this.items.includes(undefined) ? this.items.indexOf(undefined) : this.items.length;
      present = absent;
      absent = absent === this.#arraySize ? absent + 1 : 2 * absent;
    }
    while (absent - present > 1) {
      const middle = (present + absent) >>> 1;
      if (this.get(middle) === undefined) absent = middle;
      else present = middle;
    }
    return present;
  }

  /** The number of keys that have a value. */
  count(): number {
    let count = this.items.length + (this.places === 0 ? 0 : countValues(this.#order!));
    if (this.#isSparse) for (const item of this.items) if (item === undefined) count--;
    return count;
  }

  /** The largest positive number that has a value, or 0. */
  maxNumericKey(): number {
    let max = this.items.length;
    while (max > 0 && this.items[max - 1] === undefined) max--;
    for (let place = this.placeFrom(0); place >= 0; place = this.placeFrom(place + 1)) {
      const { key } = this.at(place);
      if (typeof key === 'number' && key > max) max = key;
    }
    return max;
  }

  /** Returns the entry after `key` (the first for nil), or undefined after the last. Throws if the key is not in the table. */
  next(key: LuaValue): [LuaValue, LuaValue] | undefined {
    if (this.#status !== undefined) this.#complete();
    const { items } = this;
    let place = 0;
    const slot = key === undefined ? undefined : this.#find(key);
    if (slot === undefined) {
      const index = key ?? 0;
      if (
        typeof index !== 'number' ||
        index < 0 ||
        index > Math.max(items.length, this.#cleared) ||
        !Number.isInteger(index) ||
        key === 0
      )
        throw new RangeError('no such key');
      for (let i = index; i < items.length; i++) if (items[i] !== undefined) return [i + 1, items[i]];
    } else {
      place = slot.place + 1;
    }
    place = this.placeFrom(place);
    if (place < 0) return undefined;
    const found = this.#order![place]!;
    return [found.key, found.value];
  }

  /**
   * The first index in the hash part, at or after `place`, whose slot has a value; negative if there is none.
   */
  placeFrom(place: number): number {
    if (this.#status !== undefined) this.#complete();
    const order = this.#order;
    if (order === undefined) return -1;
    for (let at = place; at < order.length; at++) if (order[at]!.value !== undefined) return at;
    return -1;
  }

  at(place: number): Slot {
    return this.#order![place]!;
  }

  /** The number of slots in the hash part, with or without values. */
  get places(): number {
    if (this.#status !== undefined) this.#complete();
    return this.#order === undefined ? 0 : this.#order.length;
  }

  #find(key: LuaValue): Slot | undefined {
    return this.#slots === undefined ? this.#searchLinearly(key) : this.#slots.get(mapKey(key));
  }

  #searchLinearly(key: LuaValue): Slot | undefined {
    const order = this.#order;
    if (order === undefined || typeof key !== 'string') return undefined;
    if (++this.#linearSearches > MAX_LINEAR_SEARCHES) this.#buildIndex();
    for (let i = 0; i < order.length; i++) if (order[i]!.key === key) return order[i];
    return undefined;
  }

  #buildIndex(): void {
    const slots = new Map<LuaValue, Slot>();
    for (const slot of this.#order ?? []) slots.set(mapKey(slot.key), slot);
    this.#slots = slots;
  }

  #insert(key: LuaValue, value: LuaValue): Slot {
    if (this.#slots === undefined && (this.places >= UNINDEXED_FIELDS || typeof key !== 'string'))
      this.#buildIndex();
    if (this.#isDue()) {
      this.#compact();
      // The Map is about to double.
      reserve(64 * this.places);
    }
    const order = this.#order;
    const slot: Slot = { key, value, place: order?.length ?? 0, pinned: false };
    this.#slots?.set(mapKey(key), slot);
    // The first push allocates room for 16 more, which small tables do not need.
    if (order === undefined) this.#order = [slot];
    else if (order.length === 1) this.#order = [order[0]!, slot];
    else order.push(slot);
    return slot;
  }

  /** Whether to compact: true each time the hash part doubles. */
  #isDue(): boolean {
    const places = this.places;
    return places >= 8 && (places & (places - 1)) === 0;
  }

  /** Moves indices to the array if it would then be more than half full, as Lua does. Returns whether any moved. */
  #gather(): boolean {
    const { items } = this;
    const order = this.#order!;
    const { size } = this.#countIndices().arrayPart();
    let last = items.length;
    for (const { key, value } of order)
      if (value !== undefined && isIndex(key) && key <= size && key > last) last = key;
    if (last === items.length) return false;
    for (let i = items.length + 1; i <= last; i++) items.push(this.#take(i));
    this.#adopt(last);
    return true;
  }

  /** Drops slots whose value is nil. */
  #compact(): void {
    const order = this.#order!;
    if (countValues(order) > order.length / 2) return;
    const kept = order.filter((slot) => slot.value !== undefined || slot.pinned);
    // Compact only if that removes half the slots. Otherwise a table that is repeatedly cleared at the same
    // size would be compacted every time.
    if (kept.length > order.length / 2) return;
    const slots = this.#slots;
    for (const slot of order) {
      const isGone = slot.value === undefined && !slot.pinned;
      if (isGone && slots?.get(mapKey(slot.key)) === slot) slots.delete(mapKey(slot.key));
    }
    for (const [place, slot] of kept.entries()) slot.place = place;
    this.#order = kept;
  }

  /** Moves the indices that follow `last`, the new end of the array, out of the hash part. */
  #adopt(last: number): void {
    this.#take(last);
    for (let value = this.#take(last + 1); value !== undefined; value = this.#take(this.items.length + 1))
      this.items.push(value);
  }

  /** Removes an index from the hash part and returns its value. Its slot stays in #order, empty. */
  #take(index: number): LuaValue {
    const slot = this.#slots?.get(index);
    if (slot === undefined) return undefined;
    this.#slots!.delete(index);
    const { value } = slot;
    slot.value = undefined;
    return value;
  }

  #trim(): void {
    const { items } = this;
    if (items.length > this.#cleared) this.#cleared = items.length;
    while (items.length > 0 && items[items.length - 1] === undefined) items.pop();
  }
}

const UNINDEXED_FIELDS = 16;
const MAX_LINEAR_SEARCHES = 64;
/** V8 hashes longer strings by their length alone, so keys of equal length would all collide. */
const LONGEST_HASHED = 16_383;

const mapKey = (key: LuaValue): LuaValue =>
  typeof key === 'string' && key.length > LONGEST_HASHED ? digestKey(key) : key;

/** Starts with a character that no Lua string has. */
const digestKey = (key: string): string =>
  `\u0100${createHash('sha256').update(key, 'latin1').digest('base64')}`;

function countValues(slots: readonly Slot[]): number {
  let count = 0;
  for (let i = 0; i < slots.length; i++) if (slots[i]!.value !== undefined) count++;
  return count;
}

function hasHoles(items: readonly LuaValue[]): boolean {
  for (let i = 0; i < items.length; i++) if (items[i] === undefined) return true;
  return false;
}

/** Checks that an array of this length can grow. V8 copies it into one that is larger by half. */
function reserveItems(length: number): void {
  if (length >= MAX_ITEMS) outOfMemory();
  reserve(12 * length);
}
