/** LuaBitOp: operations on the 32 low bits of numbers, with signed results. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { checkNumber, library } from './library.js';
import type { LuaTable } from './table.js';
import type { LuaValue } from './value.js';

const double = new DataView(new ArrayBuffer(8));

/**
 * Converts a number to 32 bits, rounding half to even: adds 2^52 + 2^51 and takes the low half of the double.
 */
function bits(value: LuaValue, index: number, name: string, given: number): number {
  const number = checkNumber(value, index, name, given);
  if (number === (number | 0)) return number | 0;
  double.setFloat64(0, number + 6755399441055744);
  return double.getInt32(4);
}

function many(name: string, combine: (a: number, b: number) => number): (a: LuaValue) => number {
  return function (a: LuaValue): number {
    let result = bits(a, 1, name, arguments.length);
    for (let i = arguments.length - 1; i > 0; i--)
      result = combine(result, bits(arguments[i], i + 1, name, arguments.length));
    return result;
  };
}

function shift(name: string, move: (a: number, by: number) => number): (a: LuaValue, n: LuaValue) => number {
  return function (a: LuaValue, n: LuaValue): number {
    const value = bits(a, 1, name, arguments.length);
    return move(value, bits(n, 2, name, arguments.length) & 31) | 0;
  };
}

function tobit(a: LuaValue): number {
  return bits(a, 1, 'tobit', arguments.length);
}

function bnot(a: LuaValue): number {
  return ~bits(a, 1, 'bnot', arguments.length);
}

function bswap(a: LuaValue): number {
  const value = bits(a, 1, 'bswap', arguments.length);
  return (value << 24) | ((value & 0xff00) << 8) | ((value >>> 8) & 0xff00) | (value >>> 24);
}

/** n: how many digits, 8 at most; upper case if negative. */
function tohex(a: LuaValue, n?: LuaValue): string {
  const value = bits(a, 1, 'tohex', arguments.length) >>> 0;
  const wanted = arguments.length < 2 ? 8 : bits(n, 2, 'tohex', arguments.length);
  const digits = Math.min(Math.abs(wanted), 8);
  const text = value
    .toString(16)
    .padStart(8, '0')
    .slice(8 - digits);
  return wanted < 0 ? text.toUpperCase() : text;
}

export function bitLibrary(): LuaTable {
  return library({
    tobit,
    bnot,
    bswap,
    tohex,
    band: many('band', (a, b) => a & b),
    bor: many('bor', (a, b) => a | b),
    bxor: many('bxor', (a, b) => a ^ b),
    lshift: shift('lshift', (a, by) => a << by),
    rshift: shift('rshift', (a, by) => a >>> by),
    arshift: shift('arshift', (a, by) => a >> by),
    rol: shift('rol', (a, by) => (a << by) | (a >>> (32 - by))),
    ror: shift('ror', (a, by) => (a >>> by) | (a << (32 - by))),
  });
}
