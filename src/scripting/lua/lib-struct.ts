/** The struct library: numbers and strings as the bytes of C's structures, on a 64-bit machine with little-endian numbers. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { checked } from './allocation.js';
import {
  argumentError,
  checkInteger,
  checkNumber,
  checkString,
  library,
  MAX_STACK,
  raise,
  toInteger,
  toNumber,
} from './library.js';
import type { LuaTable } from './table.js';
import type { LuaResult, LuaValue } from './value.js';

const MAX_INTEGER_SIZE = 32;
const MAX_ALIGNMENT = 8;
const view = new DataView(new ArrayBuffer(8));

/** Goes through a format: option by option, with the size and the place of each. */
class Layout {
  option = '';
  /** Bytes of the option; 0 for strings whose length is not in the format. */
  size = 0;
  littleEndian = true;
  /** Zero bytes before the option. */
  padding = 0;
  readonly #format: string;
  readonly #name: string;
  #at = 0;
  #alignment = 1;

  constructor(format: string, name: string) {
    const zero = format.indexOf('\0');
    this.#format = zero < 0 ? format : format.slice(0, zero);
    this.#name = name;
  }

  get isEmpty(): boolean {
    return this.#format === '';
  }

  /** Reads the next option that stands for data, which begins at `position`; false at the end. */
  advance(position: number): boolean {
    while (this.#at < this.#format.length) {
      this.option = this.#format[this.#at++]!;
      this.padding = 0;
      if (!this.#control()) {
        this.size = this.#sizeOf(this.option);
        if (this.size > 0 && this.option !== 'c') {
          const unit = Math.min(this.size, this.#alignment);
          this.padding = (unit - (position & (unit - 1))) & (unit - 1);
        }
        return true;
      }
    }
    return false;
  }

  #control(): boolean {
    switch (this.option) {
      case ' ':
        return true;
      case '<':
      case '>':
        this.littleEndian = this.option === '<';
        return true;
      case '!': {
        const alignment = this.#number(MAX_ALIGNMENT);
        if (alignment <= 0 || (alignment & (alignment - 1)) !== 0)
          raise(`alignment ${alignment} is not a power of 2`);
        this.#alignment = alignment;
        return true;
      }
      default:
        // size() passes over letters that mean nothing.
        if (
          !'bBhHlLTiIfdxcs'.includes(this.option) &&
          !(this.#name === 'size' && /[A-Za-z0-9]/.test(this.option))
        )
          argumentError(1, this.#name, `invalid format option '${this.option}'`);
        return false;
    }
  }

  #sizeOf(option: string): number {
    switch (option) {
      case 'b':
      case 'B':
      case 'x':
        return 1;
      case 'h':
      case 'H':
        return 2;
      case 'f':
        return 4;
      case 'l':
      case 'L':
      case 'T':
      case 'd':
        return 8;
      case 'c':
        return this.#number(1);
      case 'i':
      case 'I': {
        const size = this.#number(4);
        if (size > MAX_INTEGER_SIZE)
          raise(`integral size ${size} is larger than limit of ${MAX_INTEGER_SIZE}`);
        return size;
      }
      default:
        return 0;
    }
  }

  #number(otherwise: number): number {
    const digits = /\d*/y;
    digits.lastIndex = this.#at;
    const [text] = digits.exec(this.#format)!;
    this.#at += text.length;
    if (text === '') return otherwise;
    if (+text > 0x7fffffff) raise('integral size overflow');
    return +text;
  }
}

/** The low bytes of a whole number, as many as asked for; behind the eighth there are zeros. */
function integerBytes(value: number, size: number, littleEndian: boolean): string {
  const whole = Math.trunc(value);
  if (size <= 4 && Number.isSafeInteger(whole)) {
    // The low 32 bits, exactly.
    let text = '';
    for (let i = 0; i < size; i++)
      text += String.fromCharCode((whole >> (8 * (littleEndian ? i : size - 1 - i))) & 255);
    return text;
  }
  const large = value >= 2 ** 63;
  view.setBigUint64(
    0,
    large ? BigInt(value < 2 ** 64 ? value : 0) : BigInt.asUintN(64, BigInt(toInteger(value))),
    true,
  );
  const bytes = Array.from({ length: size }, (_, i) => (i < 8 ? view.getUint8(i) : 0));
  if (!littleEndian) bytes.reverse();
  return String.fromCharCode(...bytes);
}

function realBytes(value: number, size: number, littleEndian: boolean): string {
  if (size === 4) view.setFloat32(0, value, littleEndian);
  else view.setFloat64(0, value, littleEndian);
  return String.fromCharCode(...new Uint8Array(view.buffer, 0, size));
}

function pack(format: LuaValue, ...values: LuaValue[]): LuaResult {
  // There is a nil behind the arguments of Valkey's.
  const given = arguments.length + 1;
  const layout = new Layout(checkString(format, 1, 'pack', arguments.length), 'pack');
  let bytes = '';
  let index = 2;
  while (layout.advance(bytes.length)) {
    const { option, size, littleEndian, padding } = layout;
    if (padding > 0) bytes += '\0'.repeat(padding);
    const value = values[index - 2];
    switch (option) {
      case 'x':
        bytes += '\0';
        break;
      case 'f':
      case 'd':
        bytes += realBytes(checkNumber(value, index++, 'pack', given), size, littleEndian);
        break;
      case 'c':
      case 's': {
        const text = checkString(value, index++, 'pack', given);
        if (text.length < size) argumentError(index, 'pack', 'string too short');
        bytes += size === 0 ? text : text.slice(0, size);
        if (option === 's') bytes += '\0';
        break;
      }
      default:
        bytes += integerBytes(checkNumber(value, index++, 'pack', given), size, littleEndian);
    }
  }
  return checked(bytes);
}

function integerOf(data: string, at: number, size: number, littleEndian: boolean, signed: boolean): number {
  if (size > 0 && size <= 4) {
    let bits = 0;
    for (let i = 0; i < size; i++) bits |= data.charCodeAt(at + i) << (8 * (littleEndian ? i : size - 1 - i));
    const unused = 32 - size * 8;
    return signed ? (bits << unused) >> unused : bits >>> 0;
  }
  // Of more than eight bytes the lowest eight count.
  const count = Math.min(size, 8);
  let value = 0n;
  for (let i = count - 1; i >= 0; i--) {
    value = (value << 8n) | BigInt(data.charCodeAt(littleEndian ? at + i : at + size - 1 - i));
  }
  if (!signed) return Number(value);
  // C extends the sign with a shift whose distance counts modulo 64.
  const sign = -1n << BigInt((size * 8 - 1) & 63);
  return Number(BigInt.asIntN(64, (value & sign) === 0n ? value : value | sign));
}

function realOf(data: string, at: number, size: number, littleEndian: boolean): number {
  for (let i = 0; i < size; i++) view.setUint8(i, data.charCodeAt(at + i));
  return size === 4 ? view.getFloat32(0, littleEndian) : view.getFloat64(0, littleEndian);
}

function unpack(format: LuaValue, bytes: LuaValue, start?: LuaValue): LuaResult {
  const given = arguments.length;
  const layout = new Layout(checkString(format, 1, 'unpack', given), 'unpack');
  const data = checkString(bytes, 2, 'unpack', given);
  let at = start === undefined ? 0 : checkInteger(start, 3, 'unpack', given) - 1;
  if (at === -1) argumentError(3, 'unpack', 'offset must be 1 or greater');
  const values: LuaValue[] = [];
  const need = (size: number) => {
    if (at < 0 || at + size > data.length) argumentError(2, 'unpack', 'data string too short');
  };
  if (!layout.isEmpty) need(0);
  while (layout.advance(at)) {
    const { option, littleEndian, padding } = layout;
    let { size } = layout;
    at += padding;
    need(size);
    if (given + values.length + 2 > MAX_STACK) raise('stack overflow (too many results)');
    switch (option) {
      case 'x':
        break;
      case 'f':
      case 'd':
        values.push(realOf(data, at, size, littleEndian));
        break;
      case 'c':
        if (size === 0) {
          const previous = toNumber(values.pop()) ?? raise("format 'c0' needs a previous size");
          size = toInteger(previous);
          if (size < 0) argumentError(2, 'unpack', 'data string too short');
          need(size);
        }
        values.push(data.slice(at, at + size));
        break;
      case 's': {
        const end = data.indexOf('\0', at);
        if (end < 0) raise('unfinished string in data');
        values.push(data.slice(at, end));
        size = end - at + 1;
        break;
      }
      default:
        values.push(integerOf(data, at, size, littleEndian, option >= 'a'));
    }
    at += size;
  }
  values.push(at + 1);
  return values;
}

function size(format: LuaValue): LuaResult {
  const layout = new Layout(checkString(format, 1, 'size', arguments.length), 'size');
  let total = 0;
  while (layout.advance(total)) {
    if (layout.option === 's') argumentError(1, 'size', "option 's' has no fixed size");
    if (layout.option === 'c' && layout.size === 0) argumentError(1, 'size', "option 'c0' has no fixed size");
    total += layout.padding + layout.size;
  }
  return total;
}

export function structLibrary(): LuaTable {
  return library({ pack, size, unpack });
}
