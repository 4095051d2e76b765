/** Encodes Lua values as JSON. */

import type { JsonSettings } from './json-settings.js';
import { JsonWriter } from './json-writer.js';
import { DeferredError, NULL_POINTER, typeName } from './library.js';
import { general, numberText, specialText } from './number-text.js';
import { LuaTable } from './table.js';
import type { LuaValue } from './value.js';

/** The nesting limit of Lua's stack, regardless of the setting. */
const MAX_DEPTH = 2000;
/** The largest array index, which must fit a C int. */
const MAX_INDEX = 0x7fffffff;
const MAX_INDEX_DIGITS = 10;

export class JsonEncoder {
  readonly #settings: Readonly<JsonSettings>;

  constructor(settings: Readonly<JsonSettings>) {
    this.#settings = settings;
  }

  /** Throws a DeferredError if the value cannot be encoded. */
  encode(value: LuaValue): string {
    const out = new JsonWriter();
    this.#write(out, value, 1);
    return out.flush();
  }

  #scalar(value: LuaValue): string {
    switch (typeof value) {
      case 'number':
        return this.#number(value);
      case 'boolean':
        return value ? 'true' : 'false';
      case 'undefined':
        return 'null';
      default:
        return value === NULL_POINTER ? 'null' : refuse(value, 'type not supported');
    }
  }

  #number(value: number): string {
    const { precision, encodeInvalidNumbers } = this.#settings;
    if (Number.isFinite(value)) {
      if (precision === 14) return numberText(value);
      const size = general(Math.abs(value), precision, false);
      return value < 0 || Object.is(value, -0) ? `-${size}` : size;
    }
    if (encodeInvalidNumbers === 'off') refuse(value, 'must not be NaN or Inf');
    if (encodeInvalidNumbers === 'null') return 'null';
    return Number.isNaN(value) ? 'nan' : specialText(value);
  }

  #write(out: JsonWriter, value: LuaValue, depth: number): void {
    if (typeof value === 'string') out.string(value);
    else if (value instanceof LuaTable) this.#table(out, value, depth);
    else if (isIndex(value) && this.#settings.precision >= MAX_INDEX_DIGITS) out.digits(value | 0);
    else out.token(this.#scalar(value));
  }

  #table(out: JsonWriter, value: LuaTable, depth: number): void {
    if (depth > this.#settings.encodeMaxDepth || depth > MAX_DEPTH)
      throw new DeferredError(`Cannot serialise, excessive nesting (${depth})`);
    const length = hasOnlyIndices(value) ? value.maxNumericKey() : 0;
    if (length > 0 && this.#isDense(value, length)) {
      this.#array(out, value, length, depth);
      return;
    }
    if (length > 0 && this.#settings.sparseConvert === 'off') refuse(value, 'excessively sparse array');
    this.#object(out, value, depth);
  }

  #array(out: JsonWriter, table: LuaTable, length: number, depth: number): void {
    for (let i = 1; i <= length; i++) {
      out.byte(i === 1 ? 91 : 44);
      this.#write(out, table.get(i), depth + 1);
    }
    out.byte(93);
  }

  #object(out: JsonWriter, { items, entries }: LuaTable, depth: number): void {
    let count = 0;
    out.byte(123);
    for (let i = 0; i < items.length; i++) {
      if (items[i] === undefined) continue;
      this.#memberName(out, i + 1, count++);
      this.#write(out, items[i], depth + 1);
    }
    for (let place = 1; place < entries.length; place += 2) {
      if (entries[place] === undefined) continue;
      this.#memberName(out, entries[place - 1], count++);
      this.#write(out, entries[place], depth + 1);
    }
    out.byte(125);
  }

  #memberName(out: JsonWriter, key: LuaValue, position: number): void {
    if (position > 0) out.byte(44);
    if (typeof key === 'string') out.string(key);
    else if (typeof key === 'number') out.string(this.#number(key));
    else refuse(key, 'table key must be a number or string');
    out.byte(58);
  }

  /** Whether the table has the number of values that encode_sparse_array requires of an array of this length. */
  #isDense(table: LuaTable, length: number): boolean {
    const { sparseRatio, sparseSafe } = this.#settings;
    return sparseRatio === 0 || length <= sparseSafe || table.count() >= length / sparseRatio;
  }
}

const isIndex = (value: LuaValue): value is number =>
  typeof value === 'number' && value >= 1 && value <= MAX_INDEX && Number.isInteger(value);

function hasOnlyIndices({ entries }: LuaTable): boolean {
  for (let place = 1; place < entries.length; place += 2)
    if (entries[place] !== undefined && !isIndex(entries[place - 1])) return false;
  return true;
}

function refuse(value: LuaValue, why: string): never {
  throw new DeferredError(`Cannot serialise ${typeName(value)}: ${why}`);
}
