/**
 * Helpers for Lua's libraries: argument checks with Lua's messages, type conversions, errors and calls.
 *
 * A library's function is a plain function with named parameters. Its checks take `given`, the number of
 * arguments it was called with (arguments.length), because messages tell "nil" from "no value".
 */

import { HUGE_STRING_ERROR, HugeString } from './huge-string.js';
import { numberText, parseNumber } from './number-text.js';
import type { CallSite } from './positions.js';
import { operationsFromHere } from './positions.js';
import { LuaTable } from './table.js';
import { first, LuaError, type LuaFunction, LuaObject, type LuaResult, type LuaValue } from './value.js';

const endOfOperations = operationsFromHere();

/** The only userdata value: a null pointer, which is cjson.null. */
export const NULL_POINTER = Object.freeze(new LuaObject('userdata'));

/** The most arguments and results that fit on Lua's stack in one call. */
export const MAX_STACK = 8000;

let callSite: () => CallSite | undefined = () => undefined;

/** Registers the function that finds the call site of the innermost library call. */
export function useCallSites(source: () => CallSite | undefined): void {
  callSite = source;
}

/** Raises an error, prefixed with the position of the call. */
export function raise(message: string): never {
  const site = callSite();
  throw new LuaError((site?.position ?? '') + message, site?.place);
}

/** An error from deep inside a library. The function that Lua called passes it to raiseDeferred(). */
export class DeferredError {
  constructor(readonly message: string) {}
}

/** Raises a DeferredError as a Lua error at the library call's position. Rethrows anything else. */
export function raiseDeferred(error: unknown): never {
  if (error instanceof DeferredError) raise(error.message);
  throw error;
}

/** Raises a "bad argument" error. `index` starts at 1. */
export function argumentError(index: number, name: string, problem: string): never {
  const site = callSite();
  const called = site === undefined ? name : (site.name ?? '?');
  const method = site?.method === true;
  const counted = method ? index - 1 : index;
  raise(
    method && counted === 0
      ? `calling '${called}' on bad self (${problem})`
      : `bad argument #${counted} to '${called}' (${problem})`,
  );
}

/** Fails because an argument has the wrong type. */
export function typeError(
  value: LuaValue,
  index: number,
  name: string,
  given: number,
  wanted: string,
): never {
  if (value instanceof HugeString) argumentError(index, name, HUGE_STRING_ERROR);
  argumentError(index, name, `${wanted} expected, got ${index > given ? 'no value' : typeName(value)}`);
}

/** The value's type, as type() names it. */
export function typeName(value: LuaValue): string {
  switch (typeof value) {
    case 'undefined':
      return 'nil';
    case 'object':
      return value instanceof LuaObject ? value.type : 'table';
    default:
      return typeof value;
  }
}

/** Checks a string argument. A number is converted. */
export function checkString(value: LuaValue, index: number, name: string, given: number): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return numberText(value);
  return typeError(value, index, name, given, 'string');
}

/** Checks a number argument. A numeric string is converted. */
export function checkNumber(value: LuaValue, index: number, name: string, given: number): number {
  if (typeof value === 'number') return value;
  return toNumber(value) ?? typeError(value, index, name, given, 'number');
}

/** A numeric argument as C's ptrdiff_t: truncated, or the minimum value if it is out of range. */
export function checkInteger(value: LuaValue, index: number, name: string, given: number): number {
  return toInteger(checkNumber(value, index, name, given));
}

/** A numeric argument as C's int: the low 32 bits of checkInteger()'s result. */
export function checkInt(value: LuaValue, index: number, name: string, given: number): number {
  return toInteger(checkNumber(value, index, name, given)) | 0;
}

export function checkTable(value: LuaValue, index: number, name: string, given: number): LuaTable {
  return value instanceof LuaTable ? value : typeError(value, index, name, given, 'table');
}

export function checkFunction(value: LuaValue, index: number, name: string, given: number): LuaFunction {
  return typeof value === 'function' ? value : typeError(value, index, name, given, 'function');
}

/** Checks that an argument is present. */
export function checkAny(index: number, name: string, given: number): void {
  if (index > given) argumentError(index, name, 'value expected');
}

/** Converts a double to int64 as C does on x86. */
export function toInteger(value: number): number {
  return Math.abs(value) < 2 ** 63 ? Math.trunc(value) : -(2 ** 63);
}

/** Coerces a value to a number as arithmetic does; undefined if that is not possible. */
export function toNumber(value: LuaValue): number | undefined {
  if (typeof value === 'number') return value;
  return typeof value === 'string' ? parseNumber(value) : undefined;
}

/** Coerces a string or number to a string as concatenation does; undefined for other types. */
export function toText(value: LuaValue): string | undefined {
  if (typeof value === 'string') return value;
  return typeof value === 'number' ? numberText(value) : undefined;
}

/** The result of tostring(), which uses the __tostring metamethod if there is one. */
export function describe(value: LuaValue): LuaValue {
  switch (typeof value) {
    case 'string':
      return value;
    case 'number':
      return numberText(value);
    case 'undefined':
      return 'nil';
    case 'boolean':
      return value ? 'true' : 'false';
    case 'function':
      return `function: ${address(value)}`;
    default: {
      if (value instanceof HugeString) return value;
      if (value === NULL_POINTER) return 'userdata: (nil)';
      if (!(value instanceof LuaTable)) return `${value.type}: ${address(value)}`;
      const convert = value.metatable?.get('__tostring');
      return convert === undefined ? `table: ${address(value)}` : first(callable(convert)(value));
    }
  }
}

const addresses = new WeakMap<object, string>();
let lastAddress = 0x7f0000000000;

/** A unique fake address for an object. */
function address(object: object): string {
  let text = addresses.get(object);
  if (text === undefined) {
    lastAddress += 0x20;
    text = `0x${lastAddress.toString(16)}`;
    addresses.set(object, text);
  }
  return text;
}

/** Returns the function to call for a value: the value itself, or its __call metamethod. */
function callable(value: LuaValue): LuaFunction {
  if (typeof value === 'function') return value;
  const handler = value instanceof LuaTable ? value.metatable?.get('__call') : undefined;
  if (typeof handler !== 'function') raise(`attempt to call a ${typeName(value)} value`);
  return (...args: LuaValue[]): LuaResult => handler(value, ...args);
}

/** A table of functions and other values by name. */
export function library(fields: Readonly<Record<string, LuaValue>>): LuaTable {
  const table = new LuaTable();
  for (const [name, value] of Object.entries(fields)) table.set(name, value);
  return table;
}

endOfOperations();
