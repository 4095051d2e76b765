/**
 * A Lua table: values at 1..n in an array, everything else in an ordered hash part.
 *
 * Invariants: a key is in one of the two parts only; integers from 1 to `items.length` are in the array, which may have holes
 * (nil) but does not end with one, unless a constructor has made it so. Entries of the hash part keep their places when they
 * become nil, until it has to grow, so that a traversal may clear what it finds.
 */

import type { LuaValue } from './value.js';

/** A key of the hash part and its value; nil if there is none (any more). */
export interface Slot {
  readonly key: LuaValue;
  value: LuaValue;
  /** Its index in the order of traversals. */
  place: number;
  /** Compiled code holds it: it stays in the table, whatever its value. */
  pinned: boolean;
}

export class LuaTable {
  /** The value of integer key i is items[i - 1]. */
  readonly items: LuaValue[];
  metatable: LuaTable | undefined = undefined;
  /** Lua programs cannot change it; whoever writes for them has to ask. */
  isReadonly = false;
  #slots: Map<LuaValue, Slot> | undefined = undefined;
  /** In the order of their insertion. */
  #order: Slot[] | undefined = undefined;

  #indexSlot: Slot | undefined = undefined;
  /** The highest index whose clearing has shortened the array: a traversal may still stand there. */
  #cleared = 0;

  /** A status reply, which hardly any program looks into: the field `ok` comes into being when one does. */
  #status: string | undefined = undefined;

  /** The array becomes the table's own. */
  constructor(items: LuaValue[] = []) {
    this.items = items;
  }

  /** The table { ok = text }. */
  static ofStatus(text: string): LuaTable {
    const table = new LuaTable();
    table.#status = text;
    return table;
  }

  /** Its text if it is a status that nobody has looked into. */
  get untouchedStatus(): string | undefined {
    return this.#status;
  }

  #late(key: LuaValue): LuaValue {
    if (this.#status === undefined) return undefined;
    this.#complete();
    return this.#slots!.get(key)?.value;
  }

  #complete(): void {
    const text = this.#status!;
    this.#status = undefined;
    this.#insert('ok', text);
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
    return this.#slots === undefined ? this.#late(key) : this.#slots.get(key)?.value;
  }

  /** get() for what cannot be in the array. */
  getField(key: string): LuaValue {
    return this.#slots === undefined ? this.#late(key) : this.#slots.get(key)?.value;
  }

  /** Sets a key, without metamethods. Precondition: it is neither nil nor NaN. */
  set(key: LuaValue, value: LuaValue): void {
    if (typeof key === 'number') {
      const { items } = this;
      if (key > 0 && key <= items.length && Number.isInteger(key)) {
        items[key - 1] = value;
        if (value === undefined && key === items.length) this.#trim();
        return;
      }
      if (key === items.length + 1 && value !== undefined) {
        items.push(value);
        if (this.#slots !== undefined) this.#adopt(key);
        return;
      }
    }
    this.setField(key, value);
  }

  /** set() for a key that cannot be in the array. */
  setField(key: LuaValue, value: LuaValue): void {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#slots?.get(key);
    if (slot !== undefined) slot.value = value;
    else if (value === undefined) return;
    else if (typeof key === 'number' && this.#isDue() && this.#gather()) this.set(key, value);
    else this.#insert(key, value);
  }

  /** setField() if the key has a value; whether it has. */
  replaceField(key: string, value: LuaValue): boolean {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#slots?.get(key);
    if (slot === undefined || slot.value === undefined) return false;
    slot.value = value;
    return true;
  }

  /** Ends a constructor: its values without keys win over those of the same keys. */
  fill(values: readonly LuaValue[]): this {
    const { items } = this;
    for (let i = 0; i < values.length; i++) {
      this.#take(i + 1);
      if (i < items.length) items[i] = values[i];
      else items.push(values[i]);
    }
    if (this.#slots !== undefined) this.#adopt(items.length);
    return this;
  }

  /** Where the value of a string is and will be, also while it is nil. */
  slot(key: string): Slot {
    if (this.#status !== undefined) this.#complete();
    const slot = this.#slots?.get(key) ?? this.#insert(key, undefined);
    slot.pinned = true;
    return slot;
  }

  /** What this table, as a metatable, has for fields that are missing: its __index, found without a search. */
  get indexHandler(): LuaValue {
    this.#indexSlot ??= this.slot('__index');
    return this.#indexSlot.value;
  }

  /** A border: a key whose successor is nil. */
  length(): number {
    const { items } = this;
    let to = items.length;
    if (to > 0 && items[to - 1] === undefined) {
      // A constructor has left nil at the end: as Lua, look for a border within.
      let from = 0;
      while (to - from > 1) {
        const middle = (from + to) >> 1;
        if (items[middle - 1] === undefined) to = middle;
        else from = middle;
      }
      return from;
    }
    return to;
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

  /** The key after this one and its value, undefined behind the last; nil is before the first. Throws if it is no key. */
  next(key: LuaValue): [LuaValue, LuaValue] | undefined {
    if (this.#status !== undefined) this.#complete();
    const { items } = this;
    let place = 0;
    const slot = key === undefined ? undefined : this.#slots?.get(key);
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

  /** The first place of the hash part from this one on that has a value; below 0 if there is none. */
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

  /** How many places the hash part has, whether they have values or not. */
  get places(): number {
    if (this.#status !== undefined) this.#complete();
    return this.#order === undefined ? 0 : this.#order.length;
  }

  #insert(key: LuaValue, value: LuaValue): Slot {
    if (this.#slots === undefined) {
      this.#slots = new Map();
      this.#order = [];
    }
    if (this.#isDue()) this.#compact();
    const slot: Slot = { key, value, place: this.#order!.length, pinned: false };
    this.#slots.set(key, slot);
    this.#order!.push(slot);
    return slot;
  }

  /** Whether it is time to tidy up: as often as the hash part doubles. */
  #isDue(): boolean {
    const places = this.places;
    return places >= 8 && (places & (places - 1)) === 0;
  }

  /** Moves indices to the array if more than half of its places have values then, as Lua does. Whether it has. */
  #gather(): boolean {
    const { items } = this;
    const order = this.#order!;
    // How many there are from 2^(i - 1) + 1 to 2^i.
    const counts = new Array<number>(32).fill(0);
    for (const { key, value } of order)
      if (value !== undefined && isIndex(key)) counts[32 - Math.clz32(key - 1)]!++;
    let size = 0;
    let found = 0;
    // Holes do not count: with them, few indices that are far apart would take more and more memory.
    let at = 0;
    for (let i = 0; i < 31; i++) {
      found += counts[i]!;
      for (const end = Math.min(items.length, 2 ** i); at < end; at++) if (items[at] !== undefined) found++;
      if (found > 2 ** i / 2) size = 2 ** i;
    }
    let last = items.length;
    for (const { key, value } of order)
      if (value !== undefined && isIndex(key) && key <= size && key > last) last = key;
    if (last === items.length) return false;
    for (let i = items.length + 1; i <= last; i++) items.push(this.#take(i));
    this.#adopt(last);
    return true;
  }

  /** Forgets what was cleared. */
  #compact(): void {
    const order = this.#order!;
    const kept = order.filter((slot) => slot.value !== undefined || slot.pinned);
    // What is cleared again and again at the same size would be looked through each time.
    if (kept.length > order.length / 2) return;
    for (const slot of order) {
      const isGone = slot.value === undefined && !slot.pinned;
      if (isGone && this.#slots!.get(slot.key) === slot) this.#slots!.delete(slot.key);
    }
    for (const [place, slot] of kept.entries()) slot.place = place;
    this.#order = kept;
  }

  /** The array ends at `last` now: what follows it in the hash part moves over. */
  #adopt(last: number): void {
    this.#take(last);
    for (let value = this.#take(last + 1); value !== undefined; value = this.#take(this.items.length + 1))
      this.items.push(value);
  }

  /** Takes an index out of the hash part. What stays in its place has no key any more. */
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

const isIndex = (key: LuaValue): key is number =>
  typeof key === 'number' && key > 0 && key <= 2 ** 30 && Number.isInteger(key);
