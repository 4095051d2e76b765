/**
 * Compiles a format of the struct library into a list of fields.
 *
 *   b B, h H, l L   signed and unsigned integers of 1, 2 and 8 bytes; T is L
 *   i[n] I[n]       the same of n bytes (default 4)
 *   f d             IEEE 754 numbers of 4 and 8 bytes
 *   c[n]            n bytes (default 1); c0 packs a whole string, and unpacks as many bytes as the previous value says
 *   s               a string that ends with a zero byte
 *   x               one byte of padding
 *   < >             little-endian (the default) or big-endian from here on
 *   ![n]            from here on, align numbers to their width, but to at most n bytes (default 8)
 *
 * Spaces are ignored, and a zero byte ends the format.
 */

import { argumentError, checkNumber, checkString, raise, toInteger, toNumber } from './library.js';
import type { LuaValue } from './value.js';

const MAX_INTEGER_WIDTH = 32;
const MAX_COUNT = 2 ** 31 - 1;
const TOKEN = /([ciI!])(\d+)|x+|[^ ]/g;
const DEFAULT_COUNTS: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  i: 4,
  I: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  c: 1,
  '!': 8,
};

/** The arguments of pack() after the format. */
export class PackInput {
  /** The index of the next argument, as error messages count them. */
  position = 2;

  constructor(private readonly values: readonly LuaValue[]) {}

  /** A missing argument is reported as nil. */
  next<T>(check: (value: LuaValue, index: number, name: string, given: number) => T): T {
    const position = this.position++;
    return check(this.values[position - 2], position, 'pack', position);
  }
}

/** The string that unpack() reads, and the values read so far. */
export class UnpackInput {
  readonly values: LuaValue[] = [];

  constructor(
    readonly data: string,
    public offset: number,
  ) {}

  take(count: number): string {
    const start = this.offset;
    this.offset += count;
    if (start < 0 || count < 0 || this.offset > this.data.length)
      argumentError(2, 'unpack', 'data string too short');
    return this.data.slice(start, this.offset);
  }
}

export interface Field {
  /** In bytes, or the option's name if the width depends on the data. */
  readonly width: number | 's' | 'c0';
  readonly alignment: number;
  encode(input: PackInput): string;
  decode(input: UnpackInput): void;
}

/** Converts between a number and its little-endian bytes at the start of `scratch`. */
interface NumberCodec {
  store(value: number): void;
  load(): number;
}

const scratch = new Uint8Array(MAX_INTEGER_WIDTH);
const view = new DataView(scratch.buffer);

const FLOATS: Readonly<Record<string, NumberCodec>> = {
  f: { store: (value) => view.setFloat32(0, value, true), load: () => view.getFloat32(0, true) },
  d: { store: (value) => view.setFloat64(0, value, true), load: () => view.getFloat64(0, true) },
};

/** Integers have 64 bits. Further bytes are written as zeros and ignored when read. */
function integerCodec(width: number, signed: boolean): NumberCodec {
  const unusedBits = 64 - 8 * width;
  return {
    store(value) {
      const whole = value >= 2 ** 63 ? Math.min(value, 2 ** 64) : toInteger(value);
      view.setUint32(0, whole, true);
      view.setUint32(4, Math.floor(whole / 2 ** 32), true);
    },
    load() {
      const low = view.getUint32(0, true);
      const high = view.getUint32(4, true);
      if (!signed) return high * 2 ** 32 + low;
      if (width > 8) return loadWideSigned(width);
      return width <= 4 ? signExtend(low, unusedBits - 32) : signExtend(high, unusedBits) * 2 ** 32 + low;
    },
  };
}

/** In Valkey the range of a signed integer repeats every 8 bytes of width, and a value beyond it reads as negative. */
function loadWideSigned(width: number): number {
  const limit = 2n ** BigInt(8 * (width % 8 || 8) - 1);
  const value = view.getBigUint64(0, true);
  return Number(value < limit ? value : (value % limit) - limit);
}

function signExtend(word: number, unusedBits: number): number {
  return (word << unusedBits) >> unusedBits;
}

function numberField(codec: NumberCodec, width: number, bigEndian: boolean, maxAlignment: number): Field {
  const place = (i: number): number => (bigEndian ? width - 1 - i : i);
  return {
    width,
    alignment: Math.min(width || 1, maxAlignment),
    encode(input) {
      scratch.fill(0);
      codec.store(input.next(checkNumber));
      let bytes = '';
      for (let i = 0; i < width; i++) bytes += String.fromCharCode(scratch[place(i)]!);
      return bytes;
    },
    decode(input) {
      const bytes = input.take(width);
      scratch.fill(0);
      for (let i = 0; i < width; i++) scratch[place(i)] = bytes.charCodeAt(i);
      input.values.push(codec.load());
    },
  };
}

function fixedString(width: number): Field {
  return {
    width,
    alignment: 1,
    encode(input) {
      const text = input.next(checkString);
      return text.length >= width
        ? text.slice(0, width)
        : argumentError(input.position, 'pack', 'string too short');
    },
    decode: (input) => input.values.push(input.take(width)),
  };
}

const COUNTED_STRING: Field = {
  width: 'c0',
  alignment: 1,
  encode: (input) => input.next(checkString),
  decode(input) {
    const length = toNumber(input.values.pop()) ?? raise("format 'c0' needs a previous size");
    input.values.push(input.take(toInteger(length)));
  },
};

const TERMINATED_STRING: Field = {
  width: 's',
  alignment: 1,
  encode: (input) => `${input.next(checkString)}\0`,
  decode(input) {
    const length = input.data.indexOf('\0', input.offset) - input.offset;
    input.values.push(length < 0 ? raise('unfinished string in data') : input.take(length));
    input.take(1);
  },
};

function padding(width: number): Field {
  return { width, alignment: 1, encode: () => '\0'.repeat(width), decode: (input) => input.take(width) };
}

/** Lazy, so that a long format needs no memory and errors come in the order of the fields. */
export function* parseFormat(format: string, onUnknown: (option: string) => void): Generator<Field> {
  let bigEndian = false;
  let maxAlignment = 1;
  for (const [token, option = token, digits] of format.matchAll(TOKEN)) {
    if (option === '\0') return;
    const count = digits === undefined ? DEFAULT_COUNTS[option] : Number(digits);
    if (option === '<' || option === '>') bigEndian = option === '>';
    else if (option[0] === 'x') yield padding(option.length);
    else if (option === 's') yield TERMINATED_STRING;
    else if (count === undefined) onUnknown(option);
    else if (count > MAX_COUNT) raise('integral size overflow');
    else if (option === 'c') yield count === 0 ? COUNTED_STRING : fixedString(count);
    else if (option === '!') maxAlignment = checkAlignment(count);
    else if (count > MAX_INTEGER_WIDTH)
      raise(`integral size ${count} is larger than limit of ${MAX_INTEGER_WIDTH}`);
    else
      yield numberField(
        FLOATS[option] ?? integerCodec(count, 'bhil'.includes(option)),
        count,
        bigEndian,
        maxAlignment,
      );
  }
}

function checkAlignment(bytes: number): number {
  return bytes === 2 ** (31 - Math.clz32(bytes)) ? bytes : raise(`alignment ${bytes} is not a power of 2`);
}

/**
 * The number of zero bytes before a field. For widths such as 3 the result is not a true alignment, but
 * stored data depends on it.
 */
export function paddingBefore({ alignment }: Field, offset: number): number {
  const mask = alignment - 1;
  return ((~offset & mask) + 1) & mask;
}
