/**
 * A Lua table: values at 1..n in an array, everything else in an ordered hash part.
 *
 * Invariants: a key is in one of the two parts only; integers from 1 to `items.length` are in the array,
 * which may have holes (nil) but does not end with one, unless a constructor has made it so. Entries of the
 * hash part keep their places when they become nil, until the hash part has to grow, so that a traversal may
 * clear the entries that it visits.
 *
 * A script that builds many tables spends most of its time in the garbage collector, so a table has few fields, and an entry
 * is not an object.
 */

import { createHash } from 'node:crypto';
import { outOfMemory, reserve } from './allocation.js';
import { MAX_LAYOUT_ENTRIES, MAX_LAYOUT_RESIZES, NodeLayout } from './node-layout.js';
import { capacityFor, IndexHistogram, isIndex, MAX_ITEMS } from './table-shape.js';
import type { LuaValue } from './value.js';

/** The state that few tables need. The others share DEFAULT_RARE_DATA, which never changes. */
class RareData {
  isReadonly = false;
  /** The array may have holes, or the hash part may hold indices. */
  isSparse = false;
  /** The highest index whose clearing has shortened the array. A traversal may still be at that index. */
  cleared = 0;
  /** Entries up to this place never move, even if their values are nil. */
  lastPinned = 0;
  /** The pinned place of __index; 0 until the table is used as a metatable. */
  indexHandlerPlace = 0;
}

const DEFAULT_RARE_DATA = new RareData();
/** Shared, and never changed. To V8, `[]` would be an array of integers, and each access to entries would be polymorphic. */
const NO_ENTRIES: LuaValue[] = [undefined].slice(1);

export class LuaTable {
  /** The value of integer key i is items[i - 1]. */
  readonly items: LuaValue[];
  metatable: LuaTable | undefined = undefined;
  /**
   * The hash part in the order of insertion: key, value, key, value. An entry's place is the index of its value, so it is odd.
   * Other code may only read this array, and an insertion may replace it.
   */
  entries = NO_ENTRIES;
  /**
   * The places by mapKey(). A table with a few string keys gets this Map only when it is used often. Until then, this counts its
   * linear searches.
   */
  #index: Map<LuaValue, number> | number = 0;
  #rare = DEFAULT_RARE_DATA;

  /**
   * The size that the array part would have in Lua (table-shape.ts). This and #hashRoom affect only length().
   */
  #arraySize = 0;
  /**
   * The number of free nodes that the hash part would have in Lua. A small hash part that has only ever had
   * numeric keys has a NodeLayout instead, which simulates each node.
   */
  #hashRoom: number | NodeLayout = 0;

  /** Takes ownership of the array. The sizes are those that Lua would preallocate. */
  constructor(items: LuaValue[] = [], arraySize = 0, hashSize = 0) {
    this.items = items;
    this.#arraySize = Math.max(arraySize, items.length);
    this.#hashRoom = hashSize;
    if (hasHoles(items)) this.#ownRareData().isSparse = true;
  }

  /** If true, `items` has no holes and holds all indices. */
  get isSequence(): boolean {
    return !this.#rare.isSparse;
  }

  /** The table that setField() would make of these string keys and their values, which alternate. Takes ownership of the array. */
  static ofFields(entries: LuaValue[], hashSize = 0): LuaTable {
    const table = new LuaTable([], 0, hashSize);
    const count = entries.length >> 1;
    if (count <= UNINDEXED_FIELDS && areDistinctFields(entries)) {
      table.entries = entries;
      table.#hashRoom = Math.max(hashSize, capacityFor(count)) - count;
    } else {
      for (let place = 1; place < entries.length; place += 2)
        table.setField(entries[place - 1], entries[place]);
    }
    return table;
  }

  /** Scripts cannot change the table. Code that writes on their behalf must check this flag. */
  get isReadonly(): boolean {
    return this.#rare.isReadonly;
  }

  set isReadonly(isReadonly: boolean) {
    this.#ownRareData().isReadonly = isReadonly;
  }

  #ownRareData(): RareData {
    if (this.#rare === DEFAULT_RARE_DATA) this.#rare = new RareData();
    return this.#rare;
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
    return this.getField(key);
  }

  /** get() for a key that is not in the array. */
  getField(key: LuaValue): LuaValue {
    const place = this.#find(key);
    return place === undefined ? undefined : this.entries[place];
  }

  /** Sets a key, without metamethods. Precondition: it is neither nil nor NaN. */
  set(key: LuaValue, value: LuaValue): void {
    if (typeof key !== 'number') {
      this.setField(key, value);
      return;
    }
    const { items } = this;
    if (value !== undefined && !this.#rare.isSparse && this.entries.length === 0) {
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
      else this.#ownRareData().isSparse = true;
    } else if (key === items.length + 1 && value !== undefined) {
      if ((key & 0xfffff) === 0 || key > MAX_ITEMS) reserveItems(key);
      items.push(value);
      if (typeof this.#index !== 'number') this.#adopt(key);
    } else {
      this.#setHashedNumber(key, value);
    }
  }

  #setHashedNumber(key: number, value: LuaValue): void {
    if (value !== undefined && isIndex(key)) this.#ownRareData().isSparse = true;
    const place = this.#find(key);
    if (place !== undefined) this.entries[place] = value;
    else if (value === undefined) return;
    else if (this.#isDue() && this.#gather()) this.#setNumber(key, value);
    else this.#insert(key, value);
  }

  /** set() for a key that is not a number. */
  setField(key: LuaValue, value: LuaValue): void {
    const place = this.#find(key);
    const room = this.#hashRoom;
    if (place === undefined && value !== undefined && typeof room === 'number' && !this.#rare.isSparse) {
      // An inline #countInHashPart() for a new field of a record.
      this.#insert(key, value);
      if (room > 0) this.#hashRoom = room - 1;
      else {
        const fields = countValues(this.entries);
        this.#arraySize = capacityFor(this.items.length);
        this.#hashRoom = capacityFor(fields) - fields;
      }
      return;
    }
    const old = place === undefined ? undefined : this.entries[place];
    if (old === undefined || value === undefined) this.#countInHashPart(key, old, value);
    if (place !== undefined) this.entries[place] = value;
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
    if (this.#rare.isSparse || (isIndex(key) && key > inArray)) {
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
    const { entries } = this;
    for (let place = 1; place < entries.length; place += 2) {
      const key = entries[place - 1];
      if (entries[place] !== undefined && !(isIndex(key) && key <= arraySize)) return false;
    }
    return this.items.length <= arraySize;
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
    const { items, entries } = this;
    const indices = new IndexHistogram();
    for (let i = 0; i < items.length; i++) if (items[i] !== undefined) indices.add(i + 1);
    for (let place = 1; place < entries.length; place += 2)
      if (entries[place] !== undefined) indices.add(entries[place - 1]);
    return indices;
  }

  /** Sets a field only if it already has a value. Returns whether it did. */
  replaceField(key: string, value: LuaValue): boolean {
    const place = this.#find(key);
    const { entries } = this;
    if (place === undefined || entries[place] === undefined) return false;
    if (value === undefined) this.#countInHashPart(key, entries[place], value);
    entries[place] = value;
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
    if (hasHoles(values)) this.#ownRareData().isSparse = true;
    if (typeof this.#index !== 'number') this.#adopt(items.length);
    return this;
  }

  /** Returns a string key's place, which then stays valid even while its value is nil. */
  pin(key: string): number {
    const place = this.#find(key) ?? this.#insert(key, undefined);
    const rare = this.#ownRareData();
    rare.lastPinned = Math.max(rare.lastPinned, place);
    return place;
  }

  /** Sets the value at a place from pin(). */
  setPinned(place: number, value: LuaValue): void {
    this.entries[place] = value;
  }

  /** This metatable's __index, without a look-up. */
  get indexHandler(): LuaValue {
    if (this.#rare.indexHandlerPlace === 0) this.#ownRareData().indexHandlerPlace = this.pin('__index');
    return this.entries[this.#rare.indexHandlerPlace];
  }

  /**
   * Returns a border, as `#t` does: an index n for which t[n + 1] is nil, and t[n] is not nil unless n is 0.
   */
  length(): number {
    return this.#rare.isSparse ? this.#searchBorder() : this.items.length;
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
    let count = this.items.length + countValues(this.entries);
    if (this.#rare.isSparse) for (const item of this.items) if (item === undefined) count--;
    return count;
  }

  /** The largest positive number that has a value, or 0. */
  maxNumericKey(): number {
    let max = this.items.length;
    while (max > 0 && this.items[max - 1] === undefined) max--;
    for (let place = this.placeFrom(1); place >= 0; place = this.placeFrom(place + 2)) {
      const key = this.entries[place - 1];
      if (typeof key === 'number' && key > max) max = key;
    }
    return max;
  }

  /** Returns the entry after `key` (the first for nil), or undefined after the last. Throws if the key is not in the table. */
  next(key: LuaValue): [LuaValue, LuaValue] | undefined {
    const { items } = this;
    const previous = key === undefined ? undefined : this.#find(key);
    if (previous === undefined) {
      const index = key ?? 0;
      if (
        typeof index !== 'number' ||
        index < 0 ||
        index > Math.max(items.length, this.#rare.cleared) ||
        !Number.isInteger(index) ||
        key === 0
      )
        throw new RangeError('no such key');
      for (let i = index; i < items.length; i++) if (items[i] !== undefined) return [i + 1, items[i]];
    }
    const place = this.placeFrom(previous === undefined ? 1 : previous + 2);
    return place < 0 ? undefined : [this.entries[place - 1], this.entries[place]];
  }

  /** The first place, at or after this one, that has a value; negative if there is none. */
  placeFrom(place: number): number {
    const { entries } = this;
    for (let at = place; at < entries.length; at += 2) if (entries[at] !== undefined) return at;
    return -1;
  }

  /** The number of entries in the hash part, with or without values. */
  get places(): number {
    return this.entries.length >> 1;
  }

  #find(key: LuaValue): number | undefined {
    const index = this.#index;
    return typeof index === 'number' ? this.#searchLinearly(key, index) : index.get(mapKey(key));
  }

  #searchLinearly(key: LuaValue, searches: number): number | undefined {
    const { entries } = this;
    if (entries.length === 0 || typeof key !== 'string') return undefined;
    this.#index = searches < MAX_LINEAR_SEARCHES ? searches + 1 : buildIndex(entries);
    for (let i = 0; i < entries.length; i += 2) if (entries[i] === key) return i + 1;
    return undefined;
  }

  /** Returns the place of the new entry. */
  #insert(key: LuaValue, value: LuaValue): number {
    if (typeof this.#index === 'number' && (this.places >= UNINDEXED_FIELDS || typeof key !== 'string'))
      this.#index = buildIndex(this.entries);
    if (this.#isDue()) {
      this.#compact();
      // The Map is about to double.
      reserve(64 * this.places);
    }
    const { entries } = this;
    const place = entries.length + 1;
    if (typeof this.#index !== 'number') this.#index.set(mapKey(key), place);
    // The first push allocates room for 16 more, which small tables do not need.
    if (place === 1) this.entries = [key, value];
    else if (place === 3) this.entries = [entries[0], entries[1], key, value];
    else entries.push(key, value);
    return place;
  }

  /** Whether to compact: true each time the hash part doubles. */
  #isDue(): boolean {
    const places = this.places;
    return places >= 8 && (places & (places - 1)) === 0;
  }

  /** Moves indices to the array if it would then be more than half full, as Lua does. Returns whether any moved. */
  #gather(): boolean {
    const { items, entries } = this;
    const { size } = this.#countIndices().arrayPart();
    let last = items.length;
    for (let place = 1; place < entries.length; place += 2) {
      const key = entries[place - 1];
      if (entries[place] !== undefined && isIndex(key) && key <= size && key > last) last = key;
    }
    if (last === items.length) return false;
    for (let i = items.length + 1; i <= last; i++) items.push(this.#take(i));
    this.#adopt(last);
    return true;
  }

  /** Drops the entries whose value is nil, after the last pinned one. */
  #compact(): void {
    const { entries } = this;
    const { lastPinned } = this.#rare;
    const isKept = (place: number): boolean => place <= lastPinned || entries[place] !== undefined;
    // Compact only if that removes half the entries. Otherwise a table that is repeatedly cleared at the same
    // size would be compacted every time.
    let count = 0;
    for (let place = 1; place < entries.length; place += 2) if (isKept(place)) count++;
    if (count > this.places / 2) return;
    const kept: LuaValue[] = [];
    const newPlaces: number[] = [];
    for (let place = 1; place < entries.length; place += 2) {
      newPlaces.push(kept.length + 1);
      if (isKept(place)) kept.push(entries[place - 1], entries[place]);
    }
    this.entries = kept;
    if (typeof this.#index === 'number') return;
    // buildIndex() would digest long keys again.
    const index = new Map<LuaValue, number>();
    for (const [key, place] of this.#index) if (isKept(place)) index.set(key, newPlaces[place >> 1]!);
    this.#index = index;
  }

  /** Moves the indices that follow `last`, the new end of the array, out of the hash part. */
  #adopt(last: number): void {
    this.#take(last);
    for (let value = this.#take(last + 1); value !== undefined; value = this.#take(this.items.length + 1))
      this.items.push(value);
  }

  /** Removes an index from the hash part and returns its value. Its entry stays, empty. */
  #take(key: number): LuaValue {
    const index = this.#index;
    if (typeof index === 'number') return undefined;
    const place = index.get(key);
    if (place === undefined) return undefined;
    index.delete(key);
    const { entries } = this;
    const value = entries[place];
    entries[place] = undefined;
    return value;
  }

  #trim(): void {
    const { items } = this;
    if (items.length > this.#rare.cleared) this.#ownRareData().cleared = items.length;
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

function buildIndex(entries: readonly LuaValue[]): Map<LuaValue, number> {
  const index = new Map<LuaValue, number>();
  for (let i = 0; i < entries.length; i += 2) index.set(mapKey(entries[i]), i + 1);
  return index;
}

function countValues(entries: readonly LuaValue[]): number {
  let count = 0;
  for (let place = 1; place < entries.length; place += 2) if (entries[place] !== undefined) count++;
  return count;
}

/** Whether no value is nil and no key is repeated. */
function areDistinctFields(entries: readonly LuaValue[]): boolean {
  for (let i = 0; i < entries.length; i += 2) {
    if (entries[i + 1] === undefined) return false;
    for (let j = 0; j < i; j += 2) if (entries[j] === entries[i]) return false;
  }
  return true;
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
