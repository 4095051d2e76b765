/** Lua's math library, with Valkey's generator of random numbers: the same sequence on every machine. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { argumentError, checkInt, checkNumber, library, raise } from './library.js';
import type { LuaTable } from './table.js';
import { type LuaResult, type LuaValue, NOTHING } from './value.js';

function unary(name: string, operation: (x: number) => number): (x: LuaValue) => number {
  return function (x: LuaValue): number {
    return operation(checkNumber(x, 1, name, arguments.length));
  };
}

function binary(
  name: string,
  operation: (x: number, y: number) => number,
): (x: LuaValue, y: LuaValue) => number {
  return function (x: LuaValue, y: LuaValue): number {
    // The second argument is checked first, matching the evaluation order of C compilers on x86.
    const right = checkNumber(y, 2, name, arguments.length);
    return operation(checkNumber(x, 1, name, arguments.length), right);
  };
}

/** Builds min or max: returns the first argument in the order defined by `before`. */
function extreme(name: string, before: (a: number, b: number) => boolean): (x: LuaValue) => number {
  return function (x: LuaValue): number {
    let found = checkNumber(x, 1, name, arguments.length);
    for (let i = 1; i < arguments.length; i++) {
      const next = checkNumber(arguments[i], i + 1, name, arguments.length);
      if (before(next, found)) found = next;
    }
    return found;
  };
}

/** Like C's pow, which returns 1 for base 1 with any exponent. */
export function power(x: number, y: number): number {
  return x === 1 || (x === -1 && (y === Infinity || y === -Infinity)) ? 1 : x ** y;
}

/** A separate function, because it is the most frequently called and V8 can then inline it. */
function floor(x: LuaValue): number {
  return Math.floor(checkNumber(x, 1, 'floor', arguments.length));
}

function modf(x: LuaValue): LuaResult {
  const value = checkNumber(x, 1, 'modf', arguments.length);
  const whole = Math.trunc(value);
  const rest = Number.isFinite(value) ? value - whole : Number.isNaN(value) ? value : 0;
  return [whole, rest === 0 && (value < 0 || Object.is(value, -0)) ? -0 : rest];
}

function frexp(x: LuaValue): LuaResult {
  const value = checkNumber(x, 1, 'frexp', arguments.length);
  if (value === 0 || !Number.isFinite(value)) return [value, 0];
  let exponent = Math.max(-1023, Math.floor(Math.log2(Math.abs(value))) + 1);
  let mantissa = value * 2 ** -exponent;
  // The logarithm may be off by one, and more for the smallest numbers.
  while (Math.abs(mantissa) < 0.5) {
    mantissa *= 2;
    exponent--;
  }
  while (Math.abs(mantissa) >= 1) {
    mantissa /= 2;
    exponent++;
  }
  return [mantissa, exponent];
}

function ldexp(x: LuaValue, n: LuaValue): number {
  const exponent = Math.max(-2200, Math.min(2200, checkInt(n, 2, 'ldexp', arguments.length)));
  const value = checkNumber(x, 1, 'ldexp', arguments.length);
  // Multiplies in steps, because 2^exponent alone may overflow or underflow. The smaller steps come first, so
  // that the result is rounded only once.
  const half = Math.trunc(exponent / 3);
  return value * 2 ** half * 2 ** half * 2 ** (exponent - 2 * half);
}

/** The generator of C's lrand48: 48 bits of state, of which the upper 31 are a result. */
class Random {
  #high = 0x1234ab;
  #low = 0xcd330e;

  seed(value: number): void {
    this.#high = (value >>> 8) & 0xffffff;
    this.#low = ((value & 0xff) << 16) | 0x330e;
  }

  /** 0 to 2^31 - 1. */
  next(): number {
    // state * 0x5deece66d + 11 modulo 2^48, in halves of 24 bits that a double holds exactly.
    const low = this.#low * 0xece66d + 11;
    const high = this.#high * 0xece66d + this.#low * 0x5de + Math.floor(low / 0x1000000);
    this.#low = low % 0x1000000;
    this.#high = high % 0x1000000;
    return this.#high * 128 + (this.#low >>> 17);
  }
}

/** The random sequence continues across scripts for the lifetime of the library. */
export function mathLibrary(): LuaTable {
  const generator = new Random();

  function random(m?: LuaValue, n?: LuaValue): number {
    const part = (generator.next() % 0x7fffffff) / 0x7fffffff;
    if (arguments.length === 0) return part;
    if (arguments.length > 2) raise('wrong number of arguments');
    let from = 1;
    let to = checkInt(m, 1, 'random', arguments.length);
    if (arguments.length === 2) {
      from = to;
      to = checkInt(n, 2, 'random', 2);
    }
    if (from > to) argumentError(arguments.length, 'random', 'interval is empty');
    return Math.floor(part * (to - from + 1)) + from;
  }

  function randomseed(seed: LuaValue): LuaResult {
    generator.seed(checkInt(seed, 1, 'randomseed', arguments.length));
    return NOTHING;
  }

  return library({
    abs: unary('abs', Math.abs),
    acos: unary('acos', Math.acos),
    asin: unary('asin', Math.asin),
    atan: unary('atan', Math.atan),
    atan2: binary('atan2', Math.atan2),
    ceil: unary('ceil', Math.ceil),
    cos: unary('cos', Math.cos),
    cosh: unary('cosh', Math.cosh),
    deg: unary('deg', (x) => x / (Math.PI / 180)),
    exp: unary('exp', Math.exp),
    floor,
    fmod: binary('mod', (x, y) => x % y),
    frexp,
    huge: Infinity,
    ldexp,
    log: unary('log', Math.log),
    log10: unary('log10', Math.log10),
    max: extreme('max', (a, b) => a > b),
    min: extreme('min', (a, b) => a < b),
    mod: binary('mod', (x, y) => x % y),
    modf,
    pi: Math.PI,
    pow: binary('pow', power),
    rad: unary('rad', (x) => x * (Math.PI / 180)),
    random,
    randomseed,
    sin: unary('sin', Math.sin),
    sinh: unary('sinh', Math.sinh),
    sqrt: unary('sqrt', Math.sqrt),
    tan: unary('tan', Math.tan),
    tanh: unary('tanh', Math.tanh),
  });
}
