/** Lua's global functions, limited to those that Valkey exposes. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { heapUsed } from '../heap.js';
import { known } from './iteration.js';
import {
  argumentError,
  checkAny,
  checkInt,
  checkString,
  checkTable,
  describe,
  raise,
  typeName,
} from './library.js';
import { parseNumber } from './number-text.js';
import { callable, checkWrite, field, metamethod, metatableOf } from './operations.js';
import { caught, protectedCalls, raised, raisedAt } from './positions.js';
import { LuaTable } from './table.js';
import { all, first, type LuaFunction, type LuaValue, NOTHING } from './value.js';

/** The maximum number of results of unpack. */
const MAX_RESULTS = 8000;

/** One iteration of pairs(). */
function next(table: LuaValue, key: LuaValue) {
  const of = checkTable(table, 1, 'next', arguments.length);
  try {
    return of.next(key);
  } catch (error) {
    if (error instanceof RangeError) throw raised("invalid key to 'next'", 0);
    throw error;
  }
}

/** One iteration of ipairs(). */
function inext(table: LuaValue, index: LuaValue) {
  const at = checkInt(index, 2, 'inext', arguments.length) + 1;
  const value = checkTable(table, 1, 'inext', arguments.length).get(at);
  return value === undefined ? NOTHING : [at, value];
}

known.next = next;
known.inext = inext;

const COLLECTOR = ['stop', 'restart', 'collect', 'count', 'step', 'setpause', 'setstepmul'];
/** Reports V8's whole heap. An exact figure would be too expensive, and scripts only compare such numbers. */
const kilobytes = (): number => heapUsed() / 1024;

export const baseFunctions: Readonly<Record<string, LuaFunction>> = {
  assert(...args: LuaValue[]) {
    const [value, message] = args;
    checkAny(1, 'assert', args.length);
    if (value !== undefined && value !== false) return args.length === 1 ? value : args;
    return raise(
      message === undefined ? 'assertion failed!' : checkString(message, 2, 'assert', args.length),
    );
  },
  collectgarbage(option: LuaValue) {
    const wanted =
      option === undefined ? 'collect' : checkString(option, 1, 'collectgarbage', arguments.length);
    if (!COLLECTOR.includes(wanted)) argumentError(1, 'collectgarbage', `invalid option '${wanted}'`);
    if (wanted === 'count') return kilobytes();
    if (wanted === 'step') return false;
    // Lua's default for the pause and the step multiplier.
    return wanted.startsWith('set') ? 200 : 0;
  },
  error(value: LuaValue, level: LuaValue) {
    const from = level === undefined ? 1 : checkInt(level, 2, 'error', arguments.length);
    throw raised(value, from);
  },
  gcinfo: () => Math.floor(kilobytes()),
  getmetatable(value: LuaValue) {
    checkAny(1, 'getmetatable', arguments.length);
    return metamethod(value, '__metatable') ?? metatableOf(value);
  },
  ipairs(table: LuaValue) {
    return [inext, checkTable(table, 1, 'ipairs', arguments.length), 0];
  },
  next,
  pairs(table: LuaValue) {
    return [next, checkTable(table, 1, 'pairs', arguments.length), undefined];
  },
  /**
   * Valkey's variant of pcall. If the error is a table with an `err` text, it returns that text. Any other
   * error table is returned itself, followed by its `err` field.
   */
  pcall(...args: LuaValue[]) {
    const [called, ...given] = args;
    const depth = protectedCalls.depth++;
    try {
      // Without arguments, Valkey tries to call the `true` that it has pushed as the first result.
      const target = args.length === 0 ? callable(true) : called;
      const result = (typeof target === 'function' ? target : callable(target))(...given);
      protectedCalls.depth = depth;
      return Array.isArray(result) ? [true, ...result] : [true, result as LuaValue];
    } catch (error) {
      protectedCalls.depth = depth;
      const { value } = caught(error);
      if (!(value instanceof LuaTable)) return [false, value];
      const text = field(value, 'err');
      return typeof text === 'string' || typeof text === 'number' ? [false, text] : [false, value, text];
    }
  },
  rawequal(left: LuaValue, right: LuaValue) {
    checkAny(1, 'rawequal', arguments.length);
    checkAny(2, 'rawequal', arguments.length);
    return left === right;
  },
  rawget(table: LuaValue, key: LuaValue) {
    const of = checkTable(table, 1, 'rawget', arguments.length);
    checkAny(2, 'rawget', arguments.length);
    return of.get(key);
  },
  rawset(table: LuaValue, key: LuaValue, value: LuaValue) {
    const of = checkTable(table, 1, 'rawset', arguments.length);
    checkAny(2, 'rawset', arguments.length);
    checkAny(3, 'rawset', arguments.length);
    checkWrite(of, key);
    of.set(key, value);
    return of;
  },
  select(which: LuaValue, ...args: LuaValue[]) {
    if (which === '#') return args.length;
    let from = checkInt(which, 1, 'select', arguments.length);
    if (from < 0) from += args.length + 1;
    if (from < 1) argumentError(1, 'select', 'index out of range');
    return args.slice(from - 1);
  },
  setmetatable(table: LuaValue, metatable: LuaValue) {
    const of = checkTable(table, 1, 'setmetatable', arguments.length);
    if (arguments.length < 2 || (metatable !== undefined && !(metatable instanceof LuaTable)))
      return argumentError(2, 'setmetatable', 'nil or table expected');
    if (metamethod(of, '__metatable') !== undefined) raise('cannot change a protected metatable');
    if (of.isReadonly) checkWrite(of, 1);
    of.metatable = metatable as LuaTable | undefined;
    return of;
  },
  tonumber(value: LuaValue, base: LuaValue) {
    const radix = base === undefined ? 10 : checkInt(base, 2, 'tonumber', arguments.length);
    if (radix !== 10) {
      const text = checkString(value, 1, 'tonumber', arguments.length);
      if (radix < 2 || radix > 36) argumentError(2, 'tonumber', 'base out of range');
      return parseDigits(text, radix);
    }
    checkAny(1, 'tonumber', arguments.length);
    if (typeof value === 'number') return value;
    return typeof value === 'string' ? parseNumber(value) : undefined;
  },
  tostring(value: LuaValue) {
    checkAny(1, 'tostring', arguments.length);
    return describe(value);
  },
  type(value: LuaValue) {
    checkAny(1, 'type', arguments.length);
    return typeName(value);
  },
  unpack(list: LuaValue, start: LuaValue, end: LuaValue) {
    const table = checkTable(list, 1, 'unpack', arguments.length);
    const from = start === undefined ? 1 : checkInt(start, 2, 'unpack', arguments.length);
    const to = end === undefined ? table.length() : checkInt(end, 3, 'unpack', arguments.length);
    if (from > to) return NOTHING;
    if (to - from + 1 >= MAX_RESULTS) raise('too many results to unpack');
    if (from === to) return table.get(from);
    const values: LuaValue[] = [];
    for (let i = from; i <= to; i++) values.push(table.get(i));
    return values;
  },
  xpcall(called: LuaValue, handler: LuaValue) {
    if (arguments.length < 2) argumentError(2, 'xpcall', 'value expected');
    try {
      return [true, ...all((typeof called === 'function' ? called : callable(called))())];
    } catch (error) {
      const { value } = caught(error);
      if (typeof handler !== 'function') return [false, 'error in error handling'];
      try {
        return [false, first(handler(value))];
      } catch (second) {
        caught(second);
        return [false, 'error in error handling'];
      }
    }
  },
};

/**
 * Returns the function to call for `error(...)` at this line. It has its position built in, which saves
 * capturing a stack trace.
 */
export function errorAt(callee: LuaValue, chunkName: string, line: number): LuaValue {
  if (callee === undefined || callee !== baseFunctions.error) return callee;
  // The position is created outside the closure, because V8 never optimizes a function that always throws.
  const position = { chunkName, line };
  return (value: LuaValue, level: LuaValue) => {
    if (level !== undefined && level !== 1) return callee(value, level);
    throw raisedAt(value, position);
  };
}

/**
 * Parses as C's strtoul does: the result is an unsigned 64-bit number, and a minus sign takes its two's
 * complement.
 */
function parseDigits(text: string, radix: number): number | undefined {
  const match = /^[ \t-\r]*([+-]?)(?:0[xX](?=[\da-fA-F]))?([\da-zA-Z]+)[ \t-\r]*(?:\0|$)/.exec(text);
  if (match === null) return undefined;
  const prefixed = radix !== 16 && /^[ \t-\r]*[+-]?0[xX]/.test(text);
  const digits = prefixed ? `0x${match[2]}` : match[2]!;
  let value = 0n;
  for (const digit of digits.toLowerCase()) {
    const code = digit.charCodeAt(0);
    const digitValue = code < 58 ? code - 48 : code - 87;
    if (digitValue >= radix) return undefined;
    if (value < 1n << 64n) value = value * BigInt(radix) + BigInt(digitValue);
  }
  if (value >= 1n << 64n) value = (1n << 64n) - 1n;
  else if (match[1] === '-') value = BigInt.asUintN(64, -value);
  return Number(value);
}
