/** Encodes Lua values in the shortest MessagePack format that holds them. */

import { HUGE_STRING_ERROR, HugeString } from './huge-string.js';
import { TableIteration } from './iteration.js';
import { raise } from './library.js';
import { LongText } from './long-text.js';
import { LuaTable } from './table.js';
import type { LuaValue } from './value.js';

/** Tables nested deeper than this are encoded as nil, which also ends cycles. */
const MAX_NESTING = 16;

/** The formats of one type. Each carries a number: an integer's value, or a length. */
interface Family {
  /** Magnitudes below `fixLimit` take one byte: `fixBase` plus the number. */
  readonly fixBase: number;
  readonly fixLimit: number;
  /** The type bytes for a number of 1, 2, 4 and 8 bytes; 0 where there is no such format. */
  readonly types: readonly number[];
}

const UINT: Family = { fixBase: 0, fixLimit: 128, types: [0xcc, 0xcd, 0xce, 0xcf] };
const NEGATIVE: Family = { fixBase: 0x100, fixLimit: 33, types: [0xd0, 0xd1, 0xd2, 0xd3] };
const STR: Family = { fixBase: 0xa0, fixLimit: 32, types: [0xd9, 0xda, 0xdb] };
const ARRAY: Family = { fixBase: 0x90, fixLimit: 16, types: [0, 0xdc, 0xdd] };
const MAP: Family = { fixBase: 0x80, fixLimit: 16, types: [0, 0xde, 0xdf] };
/** How many numbers 1, 2, 4 and 8 bytes can hold. */
const RANGES = [2 ** 8, 2 ** 16, 2 ** 32, Infinity];

const scratch = new DataView(new ArrayBuffer(8));

/** A type byte followed by the last `size` bytes of `scratch`. */
function tagged(type: number, size: number): string {
  let text = String.fromCharCode(type);
  for (let i = 8 - size; i < 8; i++) text += String.fromCharCode(scratch.getUint8(i));
  return text;
}

function header({ fixBase, fixLimit, types }: Family, value: number): string {
  if (Math.abs(value) < fixLimit) return String.fromCharCode(fixBase + value);
  // The sign takes one bit.
  const magnitude = value < 0 ? -2 * value - 1 : value;
  let format = 0;
  while (types[format] === 0 || magnitude >= RANGES[format]!) format++;
  scratch.setInt32(0, Math.floor(value / 2 ** 32));
  scratch.setUint32(4, value);
  return tagged(types[format]!, 1 << format);
}

function encodeNumber(value: number): string {
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63)
    return header(value < 0 ? NEGATIVE : UINT, value);
  // The NaN of x86 has its sign bit set.
  if (Number.isNaN(value)) return '\xcb\xff\xf8\0\0\0\0\0\0';
  scratch.setFloat32(4, value);
  if (scratch.getFloat32(4) === value) return tagged(0xca, 4);
  scratch.setFloat64(0, value);
  return tagged(0xcb, 8);
}

function write(out: LongText, value: LuaValue, depth: number): void {
  if (typeof value === 'string') out.add(header(STR, value.length) + value);
  else if (typeof value === 'number') out.add(encodeNumber(value));
  else if (typeof value === 'boolean') out.add(value ? '\xc3' : '\xc2');
  else if (value instanceof LuaTable && depth < MAX_NESTING) writeTable(out, value, depth + 1);
  else if (value instanceof HugeString) raise(HUGE_STRING_ERROR);
  else out.add('\xc0');
}

/** A table whose keys are exactly 1 to n is an array. Any other is a map. */
function writeTable(out: LongText, table: LuaTable, depth: number): void {
  const count = table.count();
  const isArray = table.placeFrom(1) < 0 && table.maxNumericKey() === count;
  out.add(header(isArray ? ARRAY : MAP, count));
  for (const entry = new TableIteration(table); entry.advance();) {
    if (!isArray) write(out, entry.key, depth);
    write(out, entry.value, depth);
  }
}

export function encodeMessagePack(values: readonly LuaValue[]): string {
  const out = new LongText();
  for (const value of values) write(out, value, 0);
  return out.toString();
}
