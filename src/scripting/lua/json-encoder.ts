/** Encodes Lua values as JSON. */

import { TableIteration } from './iteration.js';
import type { JsonSettings } from './json-settings.js';
import { DeferredError, NULL_POINTER, typeName } from './library.js';
import { LongText, replaceCharacters } from './long-text.js';
import { general, numberText, specialText } from './number-text.js';
import { LuaTable } from './table.js';
import type { LuaValue } from './value.js';

/** The nesting limit of Lua's stack, regardless of the setting. */
const MAX_DEPTH = 2000;
/** The largest array index, which must fit a C int. */
const MAX_INDEX = 0x7fffffff;
/** Slashes are escaped too, so that "</script>" cannot end an HTML script element. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what has to be escaped.
const ALL_SPECIAL = /["\\/\x00-\x1f\x7f]/g;
/** Matches a string that needs no escapes. V8 does this faster than it searches for a special character. */
const PLAIN = /^[ !#-.0-[\]-~\x80-\xff]*$/;
const IS_SPECIAL = Uint8Array.from({ length: 256 }, (_, code) =>
  Number(!PLAIN.test(String.fromCharCode(code))),
);
const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '/': '\\/',
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
};

export class JsonEncoder {
  readonly #settings: Readonly<JsonSettings>;

  constructor(settings: Readonly<JsonSettings>) {
    this.#settings = settings;
  }

  /** Throws a DeferredError if the value cannot be encoded. */
  encode(value: LuaValue): string {
    const out = new LongText();
    this.#write(out, value, 1);
    return out.toString();
  }

  #scalar(value: LuaValue): string {
    switch (typeof value) {
      case 'string':
        return `"${escaped(value)}"`;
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

  #write(out: LongText, value: LuaValue, depth: number): void {
    if (!(value instanceof LuaTable)) {
      out.add(this.#scalar(value));
      return;
    }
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

  // Each appended piece costs an allocation, so a string's quotation marks are appended together with the
  // adjacent comma or bracket.

  #array(out: LongText, table: LuaTable, length: number, depth: number): void {
    let afterString = false;
    for (let i = 1; i <= length; i++) {
      const value = table.get(i);
      if (typeof value === 'string') {
        out.add(afterString ? '","' : i > 1 ? ',"' : '["');
        out.add(escaped(value));
      } else {
        out.add(afterString ? '",' : i > 1 ? ',' : '[');
        this.#write(out, value, depth + 1);
      }
      afterString = typeof value === 'string';
    }
    out.add(afterString ? '"]' : ']');
  }

  #object(out: LongText, table: LuaTable, depth: number): void {
    let opening = '{"';
    let closing = '{}';
    for (const entry = new TableIteration(table); entry.advance(); ) {
      const { value } = entry;
      const isString = typeof value === 'string';
      out.add(opening);
      out.add(this.#memberName(entry.key));
      out.add(isString ? '":"' : '":');
      if (isString) out.add(escaped(value));
      else this.#write(out, value, depth + 1);
      opening = isString ? '","' : ',"';
      closing = isString ? '"}' : '}';
    }
    out.add(closing);
  }

  #memberName(key: LuaValue): string {
    if (typeof key === 'string') return escaped(key);
    return typeof key === 'number' ? this.#number(key) : refuse(key, 'table key must be a number or string');
  }

  /** Whether the table has the number of values that encode_sparse_array requires of an array of this length. */
  #isDense(table: LuaTable, length: number): boolean {
    const { sparseRatio, sparseSafe } = this.#settings;
    return sparseRatio === 0 || length <= sparseSafe || table.count() >= length / sparseRatio;
  }
}

function hasOnlyIndices(table: LuaTable): boolean {
  for (let place = table.placeFrom(0); place >= 0; place = table.placeFrom(place + 1)) {
    const { key } = table.at(place);
    if (typeof key !== 'number' || key < 1 || key > MAX_INDEX || !Number.isInteger(key)) return false;
  }
  return true;
}

function refuse(value: LuaValue, why: string): never {
  throw new DeferredError(`Cannot serialise ${typeName(value)}: ${why}`);
}

const escapeOf = (character: string): string =>
  SHORT[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

function needsEscapes(text: string): boolean {
  // Starting a regular expression costs more than reading a short string.
  if (text.length > 12) return !PLAIN.test(text);
  for (let i = 0; i < text.length; i++) if (IS_SPECIAL[text.charCodeAt(i)] === 1) return true;
  return false;
}

const escaped = (text: string): string =>
  needsEscapes(text) ? replaceCharacters(text, ALL_SPECIAL, escapeOf) : text;
