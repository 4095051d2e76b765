/** A recursive descent parser from JSON to Lua values. Error messages name tokens as lua-cjson's do. */

import type { JsonSettings } from './json-settings.js';
import { DeferredError, NULL_POINTER } from './library.js';
import { LongText } from './long-text.js';
import { parseNumber } from './number-text.js';
import { LuaTable } from './table.js';
import { capacityFor } from './table-shape.js';
import type { LuaValue } from './value.js';

/** The nesting limit of Lua's stack, regardless of the setting. */
const MAX_DEPTH = 2000;
const END = -1;
/** Up to this many values of a container are collected first, so that its table is allocated at its exact size. */
const MAX_PENDING = 32;

/** V8 copies a slice of up to this length. A longer one would keep the whole text alive. */
const LONGEST_CACHED_NAME = 12;
/** Member names by a hash of their characters, so that the objects of a document share them. */
const recentNames = new Array<string>(256).fill('');

/** The syntax that C's strtod and strtoul accept. */
const NUMBER =
  /[-+]?(?:0x(?=\.?[\da-f])[\da-f]*\.?[\da-f]*(?:p[-+]?\d+)?|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan(?:\(\w*\))?)/iy;
/** Numbers that strtod accepts but JSON does not. */
const INVALID_NUMBER = /\+|-?(?:0[x\d]|inf|nan)/iy;

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};

const TOKENS: Readonly<Record<string, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ',': 'T_COMMA',
  ':': 'T_COLON',
};

/** A token that cannot be read. */
class Malformed {
  constructor(
    readonly what: string,
    readonly at: number,
  ) {}
}

export class JsonDecoder {
  readonly #text: string;
  readonly #settings: Readonly<JsonSettings>;
  #at = 0;
  /** The offset of the next backslash, at or after the position of the last search. */
  #backslash = -1;
  /** A stack of the names and values that the open containers have collected. */
  readonly #pending: LuaValue[] = [undefined];

  constructor(text: string, settings: Readonly<JsonSettings>) {
    if (text.length >= 2 && (text.charCodeAt(0) === 0 || text.charCodeAt(1) === 0))
      throw new DeferredError('JSON parser does not support UTF-16 or UTF-32');
    const zero = text.indexOf('\0');
    this.#text = zero < 0 ? text : text.slice(0, zero);
    this.#settings = settings;
  }

  /** Throws a DeferredError if the text is not valid JSON. */
  decode(): LuaValue {
    const value = this.#value(0, 0);
    if (this.#next() !== END) this.#fail('the end');
    return value;
  }

  /** Skips whitespace and peeks at the next character. Returns END at the end. */
  #next(): number {
    const text = this.#text;
    // A single read past the end of the string would make V8 stop inlining charCodeAt().
    while (this.#at < text.length) {
      const code = text.charCodeAt(this.#at);
      if (code !== 32 && code !== 10 && code !== 13 && code !== 9) return code;
      this.#at++;
    }
    return END;
  }

  /** `top` is the first free index of #pending. */
  #value(depth: number, top: number): LuaValue {
    const text = this.#text;
    const code = this.#next();
    switch (code) {
      case 34:
        return this.#string('value');
      case 123:
        return this.#object(depth + 1, top);
      case 91:
        return this.#array(depth + 1, top);
      case 116:
        if (!text.startsWith('true', this.#at)) break;
        this.#at += 4;
        return true;
      case 102:
        if (!text.startsWith('false', this.#at)) break;
        this.#at += 5;
        return false;
      case 110:
        if (!text.startsWith('null', this.#at)) break;
        this.#at += 4;
        return NULL_POINTER;
    }
    return this.#number(code);
  }

  #number(first: number): LuaValue {
    const text = this.#text;
    // Up to 15 digits and their power of ten are exact doubles, so one division rounds correctly.
    if (first >= 48 && first <= 57) {
      let digits = first - 48;
      let scale = 0;
      const end = Math.min(text.length, this.#at + 16);
      for (let at = this.#at + 1; at < end; at++) {
        const code = text.charCodeAt(at);
        if (code === 44 || code === 125 || code === 93) {
          this.#at = at;
          return scale === 0 ? digits : digits / scale;
        }
        if (code === 46 && scale === 0) {
          scale = 1;
          continue;
        }
        // JSON has no leading zeros.
        if (code < 48 || code > 57 || (first === 48 && scale === 0)) break;
        digits = digits * 10 + (code - 48);
        scale *= 10;
      }
    }
    try {
      return this.#anyNumber();
    } catch (error) {
      if (error instanceof Malformed) this.#fail('value');
      throw error;
    }
  }

  #anyNumber(): number {
    const text = this.#text;
    const at = this.#at;
    const code = text.charCodeAt(at);
    const plain = code === 45 || (code >= 48 && code <= 57);
    INVALID_NUMBER.lastIndex = at;
    const invalid = INVALID_NUMBER.test(text);
    const allowed = this.#settings.decodeInvalidNumbers === 'on';
    if (!plain && !(invalid && allowed)) throw new Malformed('invalid token', at);
    NUMBER.lastIndex = at;
    const number = invalid && !allowed ? null : NUMBER.exec(text);
    if (number === null) throw new Malformed('invalid number', at);
    this.#at = NUMBER.lastIndex;
    return parseNumber(number[0])!;
  }

  /** Parses a string, starting at its opening quote. */
  #string(expected: string): string {
    const text = this.#text;
    const start = this.#at + 1;
    const end = text.indexOf('"', start);
    if (this.#backslash < start) {
      const backslash = text.indexOf('\\', start);
      this.#backslash = backslash < 0 ? text.length : backslash;
    }
    if (end >= 0 && end < this.#backslash) {
      this.#at = end + 1;
      return text.slice(start, end);
    }
    try {
      return this.#escapedString();
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      this.#at = start - 1;
      return this.#fail(expected);
    }
  }

  #escapedString(): string {
    const text = this.#text;
    const value = new LongText();
    let at = this.#at + 1;
    const special = /["\\]/g;
    for (;;) {
      special.lastIndex = at;
      const found = special.exec(text);
      if (found === null) throw new Malformed('unexpected end of string', text.length);
      const { index } = found;
      value.add(text.slice(at, index));
      if (found[0] === '"') {
        this.#at = index + 1;
        return value.toString();
      }
      const letter = text[index + 1] ?? '';
      if (letter === 'u') {
        const code = codePoint(text, index);
        if (code < 0) throw new Malformed('invalid unicode escape code', index);
        value.add(utf8(code));
        at = index + (code > 0xffff ? 12 : 6);
      } else {
        const character = ESCAPES[letter];
        if (character === undefined) throw new Malformed('invalid escape code', index);
        value.add(character);
        at = index + 2;
      }
    }
  }

  /** Consumes the next character if it is this one. */
  #accept(code: number): boolean {
    if (this.#next() !== code) return false;
    this.#at++;
    return true;
  }

  /** Consumes an opening bracket. */
  #open(depth: number): void {
    this.#at++;
    if (depth > this.#settings.decodeMaxDepth || depth > MAX_DEPTH)
      throw new DeferredError(`Found too many nested data structures (${depth}) at character ${this.#at}`);
  }

  /** Consumes a comma and returns true, or the closing bracket and returns false. */
  #acceptComma(closing: number): boolean {
    const code = this.#next();
    if (code !== 44 && code !== closing) this.#fail(`comma or ${closing === 125 ? 'object' : 'array'} end`);
    this.#at++;
    return code === 44;
  }

  /** RFC 8259: array = "[" [ value *( "," value ) ] "]". */
  #array(depth: number, base: number): LuaTable {
    this.#open(depth);
    const pending = this.#pending;
    let top = base;
    let hasMore = !this.#accept(93);
    for (; hasMore && top < base + MAX_PENDING; top++) {
      pending[top] = this.#value(depth, top);
      hasMore = this.#acceptComma(93);
    }
    const table = new LuaTable(pending.slice(base, top), capacityFor(top - base));
    for (; hasMore; hasMore = this.#acceptComma(93))
      table.set(table.items.length + 1, this.#value(depth, base));
    return table;
  }

  /** RFC 8259: object = "{" [ member *( "," member ) ] "}". */
  #object(depth: number, base: number): LuaTable {
    this.#open(depth);
    const pending = this.#pending;
    let top = base;
    let hasMore = !this.#accept(125);
    for (; hasMore && top < base + MAX_PENDING; top += 2) {
      pending[top] = this.#memberName();
      pending[top + 1] = this.#value(depth, top + 1);
      hasMore = this.#acceptComma(125);
    }
    const table = LuaTable.ofFields(pending.slice(base, top));
    for (; hasMore; hasMore = this.#acceptComma(125))
      table.setField(this.#memberName(), this.#value(depth, base));
    return table;
  }

  #memberName(): string {
    const expected = 'object key string';
    const name = this.#next() === 34 ? (this.#shortName() ?? this.#string(expected)) : this.#fail(expected);
    return this.#accept(58) ? name : this.#fail('colon');
  }

  /** #string() through recentNames. Undefined if the string is long or has escapes. */
  #shortName(): string | undefined {
    const text = this.#text;
    const start = this.#at + 1;
    const limit = Math.min(text.length, start + LONGEST_CACHED_NAME + 1);
    let hash = 0;
    for (let at = start; at < limit; at++) {
      const code = text.charCodeAt(at);
      if (code === 92) break;
      if (code === 34) {
        this.#at = at + 1;
        if (!equalsSlice(recentNames[hash]!, text, start, at)) recentNames[hash] = text.slice(start, at);
        return recentNames[hash];
      }
      hash = (31 * hash + code) & 255;
    }
    return undefined;
  }

  /** Throws an error that names the expected and the actual token. */
  #fail(expected: string): never {
    let at = this.#at;
    let found: string;
    try {
      found = this.#token();
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      found = error.what;
      at = error.at;
    }
    throw new DeferredError(`Expected ${expected} but found ${found} at character ${at + 1}`);
  }

  /** The name of the current token. */
  #token(): string {
    const character = this.#text[this.#at];
    if (character === undefined) return 'T_END';
    if (character === '"') {
      this.#escapedString();
      return 'T_STRING';
    }
    const name = TOKENS[character];
    if (name !== undefined) return name;
    if (this.#text.startsWith('true', this.#at) || this.#text.startsWith('false', this.#at))
      return 'T_BOOLEAN';
    if (this.#text.startsWith('null', this.#at)) return 'T_NULL';
    this.#anyNumber();
    return 'T_NUMBER';
  }
}

function equalsSlice(name: string, text: string, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let i = 0; i < name.length; i++) if (name.charCodeAt(i) !== text.charCodeAt(start + i)) return false;
  return true;
}

/** The code point of \uXXXX, or of a surrogate pair of them; -1 if invalid. */
function codePoint(text: string, at: number): number {
  const high = hexadecimal(text, at);
  if (high < 0xd800 || high > 0xdfff) return high;
  const low = hexadecimal(text, at + 6);
  if (high >= 0xdc00 || low < 0xdc00 || low > 0xdfff) return -1;
  return 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff);
}

function hexadecimal(text: string, at: number): number {
  const digits = text.slice(at, at + 6);
  return /^\\u[\da-fA-F]{4}$/.test(digits) ? Number.parseInt(digits.slice(2), 16) : -1;
}

function utf8(code: number): string {
  return Buffer.from(String.fromCodePoint(code)).toString('latin1');
}
