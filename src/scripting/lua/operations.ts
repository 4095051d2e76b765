/**
 * The slow paths of Lua's operators: string coercion, metamethods and errors. `name` is the operand's name in error messages
 * ("local 'x'"), or undefined if it has none.
 */

import { checked } from './allocation.js';
import { HUGE_STRING_ERROR, HugeString } from './huge-string.js';
import { power } from './lib-math.js';
import { toNumber, typeName } from './library.js';
import { numberText } from './number-text.js';
import { operationError, operationsFromHere, raised } from './positions.js';
import { LuaTable } from './table.js';
import {
  first,
  type LuaError,
  type LuaFunction,
  type LuaGenerator,
  type LuaResult,
  type LuaValue,
} from './value.js';

const endOfOperations = operationsFromHere();

/** Shared by all strings in all states, and read-only for scripts. state.ts sets its __index to the `string` library. */
export const stringMetatable = new LuaTable();

export function metatableOf(value: LuaValue): LuaTable | undefined {
  if (value instanceof LuaTable) return value.metatable;
  return typeof value === 'string' || value instanceof HugeString ? stringMetatable : undefined;
}

export function metamethod(value: LuaValue, event: string): LuaValue {
  return metatableOf(value)?.getField(event);
}

function wrongType(what: string, value: LuaValue, name: string | undefined): never {
  if (value instanceof HugeString) throw operationError(HUGE_STRING_ERROR);
  const type = typeName(value);
  throw operationError(
    name === undefined
      ? `attempt to ${what} a ${type} value`
      : `attempt to ${what} ${name} (a ${type} value)`,
  );
}

/** The maximum length of an __index or __newindex chain. */
const LONGEST_CHAIN = 100;

export function index(object: LuaValue, key: LuaValue, name?: string): LuaValue {
  if (object instanceof LuaTable) {
    const value = object.get(key);
    if (value !== undefined || object.metatable === undefined) return value;
    return indexViaMetatable(object, object.metatable.indexHandler, key);
  }
  return indexValue(object, key, name);
}

/** Once a table of globals has this many places, undefined names get no new place. */
const MAX_PLACES = 500;
const LONGEST_NAME = 100;
/** No Lua string has this character, so its value is always nil. */
const UNUSED_NAME = '\u0100';

/**
 * Returns the place where compiled code first looks for a global. Pinned places are never freed, so only a limited
 * number of undefined names get one.
 */
export function globalPlace(globals: LuaTable, name: string): number {
  const isKept =
    (globals.places < MAX_PLACES && name.length <= LONGEST_NAME) || globals.getField(name) !== undefined;
  return globals.pin(isKept ? name : UNUSED_NAME);
}

/** index() for a key that is not a number. */
export function field(object: LuaValue, key: string, name?: string): LuaValue {
  if (object instanceof LuaTable) {
    const value = object.getField(key);
    if (value !== undefined || object.metatable === undefined) return value;
    return indexViaMetatable(object, object.metatable.indexHandler, key);
  }
  return indexValue(object, key, name);
}

/** index() for a value that is not a table. */
function indexValue(object: LuaValue, key: LuaValue, name: string | undefined): LuaValue {
  const handler = metamethod(object, '__index');
  return handler === undefined ? wrongType('index', object, name) : indexViaMetatable(object, handler, key);
}

/** Follows the __index chain for a key that the object lacks. */
function indexViaMetatable(object: LuaValue, handler: LuaValue, key: LuaValue): LuaValue {
  let from = object;
  let next = handler;
  for (let i = 1; i < LONGEST_CHAIN; i++) {
    if (next === undefined) return undefined;
    if (typeof next === 'function') return first(next(from, key));
    if (!(next instanceof LuaTable)) return indexValue(next, key, undefined);
    const value = next.get(key);
    if (value !== undefined || next.metatable === undefined) return value;
    from = next;
    next = next.metatable.indexHandler;
  }
  throw operationError('loop in gettable');
}

export function setIndex(object: LuaValue, key: LuaValue, value: LuaValue, name?: string): void {
  if (
    object instanceof LuaTable &&
    object.metatable === undefined &&
    !object.isReadonly &&
    key !== undefined &&
    // biome-ignore lint/suspicious/noSelfCompare: NaN is the only value that differs from itself.
    key === key
  )
    object.set(key, value);
  else setViaMetatable(object, key, value, name);
}

/** setIndex() for a key that is not a number. */
export function setField(object: LuaValue, key: string, value: LuaValue, name?: string): void {
  if (object instanceof LuaTable && !object.isReadonly) {
    if (object.metatable === undefined) {
      object.setField(key, value);
      return;
    }
    if (object.replaceField(key, value)) return;
  }
  setViaMetatable(object, key, value, name);
}

function setViaMetatable(object: LuaValue, key: LuaValue, value: LuaValue, name: string | undefined): void {
  let at = object;
  for (let i = 0; i < LONGEST_CHAIN; i++) {
    let handler: LuaValue;
    if (at instanceof LuaTable) {
      checkWrite(at, key);
      const { metatable } = at;
      if (metatable !== undefined && at.get(key) === undefined) handler = metatable.getField('__newindex');
      if (handler === undefined) {
        at.set(key, value);
        return;
      }
    } else {
      handler = metamethod(at, '__newindex');
      if (handler === undefined) wrongType('index', at, i === 0 ? name : undefined);
    }
    if (typeof handler === 'function') {
      handler(at, key, value);
      return;
    }
    at = handler;
  }
  throw operationError('loop in settable');
}

/** Throws if Lua does not allow a script to set this key. */
export function checkWrite(table: LuaTable, key: LuaValue): void {
  if (table.isReadonly) throw operationError('Attempt to modify a readonly table');
  if (key === undefined) throw operationError('table index is nil');
  if (typeof key === 'number' && Number.isNaN(key)) throw operationError('table index is NaN');
}

/** Resolves __call for a non-function. Any error is deferred until the call, because the arguments are evaluated first. */
export function callable(value: LuaValue, name?: string): LuaFunction {
  const handler = metamethod(value, '__call');
  if (typeof handler !== 'function') return () => wrongType('call', value, name);
  // Pass `this` on, because it carries the length of a chain of tail calls (tail-calls.ts).
  const call: LuaFunction = function (this: unknown, ...args) {
    return handler.call(this, value, ...args);
  };
  const { twin } = handler;
  if (twin)
    call.twin = function (this: unknown, ...args) {
      return twin.call(this, value, ...args);
    };
  return call;
}

function arithmetic(
  event: string,
  compute: (left: number, right: number) => number,
): (left: LuaValue, right: LuaValue, leftName?: string, rightName?: string) => LuaValue {
  return (left, right, leftName, rightName) => {
    const a = toNumber(left);
    const b = toNumber(right);
    if (a !== undefined && b !== undefined) return compute(a, b);
    const handler = metamethod(left, event) ?? metamethod(right, event);
    if (handler !== undefined) return first(asFunction(handler)(left, right));
    return a === undefined
      ? wrongType('perform arithmetic on', left, leftName)
      : wrongType('perform arithmetic on', right, rightName);
  };
}

const asFunction = (handler: LuaValue): LuaFunction =>
  typeof handler === 'function' ? handler : callable(handler);

export const add = arithmetic('__add', (left, right) => left + right);
export const subtract = arithmetic('__sub', (left, right) => left - right);
export const multiply = arithmetic('__mul', (left, right) => left * right);
export const divide = arithmetic('__div', (left, right) => left / right);
export const modulo = arithmetic('__mod', (left, right) => left - Math.floor(left / right) * right);
export const exponentiate = arithmetic('__pow', power);

export function negate(value: LuaValue, name?: string): LuaValue {
  const number = toNumber(value);
  if (number !== undefined) return -number;
  const handler = metamethod(value, '__unm');
  return handler === undefined
    ? wrongType('perform arithmetic on', value, name)
    : first(asFunction(handler)(value, value));
}

export function length(value: LuaValue, name?: string): number {
  if (value instanceof LuaTable) return value.length();
  return typeof value === 'string' || value instanceof HugeString
    ? value.length
    : wrongType('get length of', value, name);
}

export function concatenate(
  left: LuaValue,
  right: LuaValue,
  leftName?: string,
  rightName?: string,
): LuaValue {
  const a = typeof left === 'number' ? numberText(left) : left;
  const b = typeof right === 'number' ? numberText(right) : right;
  if (typeof a === 'string' && typeof b === 'string') return checked(a + b);
  const handler = metamethod(left, '__concat') ?? metamethod(right, '__concat');
  if (handler !== undefined) return first(asFunction(handler)(left, right));
  return typeof a === 'string'
    ? wrongType('concatenate', right, rightName)
    : wrongType('concatenate', left, leftName);
}

const isTrue = (value: LuaValue) => value !== undefined && value !== false;

/** Lua's `==`, including the __eq metamethod. */
export function equal(left: LuaValue, right: LuaValue): boolean {
  if (!(left instanceof LuaTable && right instanceof LuaTable)) return left === right;
  if (left === right) return true;
  if (left.metatable === undefined || right.metatable === undefined) return false;
  const handler = left.metatable.getField('__eq');
  if (handler === undefined || handler !== right.metatable.getField('__eq')) return false;
  return isTrue(first(asFunction(handler)(left, right)));
}

/** The comparison metamethod that both operands share, if any. */
function comparison(left: LuaValue, right: LuaValue, event: string): LuaFunction | undefined {
  const handler = metamethod(left, event);
  return handler !== undefined && handler === metamethod(right, event) ? asFunction(handler) : undefined;
}

function incomparable(left: LuaValue, right: LuaValue): never {
  if (left instanceof HugeString || right instanceof HugeString) throw operationError(HUGE_STRING_ERROR);
  const a = typeName(left);
  const b = typeName(right);
  // Lua compares only the third letter of the type names, so a string and a thread are "two string values".
  throw operationError(
    a[2] === b[2] ? `attempt to compare two ${a} values` : `attempt to compare ${a} with ${b}`,
  );
}

export function less(left: LuaValue, right: LuaValue): boolean {
  if (typeof left === 'string' && typeof right === 'string') return left < right;
  if (typeof left === 'number' && typeof right === 'number') return left < right;
  const handler = typeName(left) === typeName(right) ? comparison(left, right, '__lt') : undefined;
  return handler === undefined ? incomparable(left, right) : isTrue(first(handler(left, right)));
}

export function lessOrEqual(left: LuaValue, right: LuaValue): boolean {
  if (typeof left === 'string' && typeof right === 'string') return left <= right;
  if (typeof left === 'number' && typeof right === 'number') return left <= right;
  if (typeName(left) !== typeName(right)) return incomparable(left, right);
  const handler = comparison(left, right, '__le');
  if (handler !== undefined) return isTrue(first(handler(left, right)));
  const opposite = comparison(right, left, '__lt');
  return opposite === undefined ? incomparable(left, right) : !isTrue(first(opposite(right, left)));
}

/** Coerces a bound of a numeric `for` to a number. */
export function forNumber(value: LuaValue, what: 'initial value' | 'limit' | 'step'): number {
  const number = toNumber(value);
  if (number === undefined) throw operationError(`'for' ${what} must be a number`);
  return number;
}

/**
 * Counts a step, and returns the steps until the next tick. If each Lua function had its own call of tick(), V8 would optimize
 * the function before that call had ever run, and discard the code when it does.
 */
export const countStep = (steps: number, tick: () => number): number => (steps > 0 ? steps - 1 : tick());
// V8 records nothing about the first calls of a function, so a script's first tick alone would not count.
for (let i = 0; i < 100; i++) countStep(0, () => 0);

/** Appends all results of a call to a list. */
export function append(list: LuaValue[], result: LuaResult): LuaValue[] {
  if (Array.isArray(result)) for (const value of result) list.push(value);
  else list.push(result as LuaValue);
  return list;
}

/** Converts the values of `...` to a LuaResult. */
export function results(values: readonly LuaValue[]): LuaResult {
  return values.length === 1 ? values[0] : values;
}

/** The implicit `arg` table of a vararg function that does not use `...`. */
export function oldVararg(values: LuaValue[]): LuaTable {
  const table = new LuaTable(values);
  table.set('n', values.length);
  return table;
}

/** Attaches a function's generator form (LuaFunction.twin), which coroutines call. */
export function twinned(plain: LuaFunction, twin: LuaGenerator | null): LuaFunction {
  plain.twin = twin;
  return plain;
}

/**
 * Returns a plain function for one that was compiled only as a generator. A yield inside it raises an error.
 */
export function driven(twin: LuaGenerator): LuaFunction {
  const plain: LuaFunction = function (this: unknown, ...args) {
    const run = twin.apply(this, args);
    const step = run.next(undefined);
    return step.done ? step.value : (run.throw(cannotYield()).value as LuaResult);
  };
  return twinned(plain, twin);
}

export const cannotYield = (): LuaError => raised('attempt to yield across metamethod/C-call boundary', 0);

endOfOperations();
