/** Lua's table library. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { outOfMemory, reserve, UNCHECKED_BYTES } from './allocation.js';
import {
  checkFunction,
  checkInt,
  checkString,
  checkTable,
  library,
  raise,
  toText,
  typeName,
} from './library.js';
import { LongText } from './long-text.js';
import { mergeSort } from './merge-sort.js';
import { checkWrite, less } from './operations.js';
import type { LuaTable } from './table.js';
import { MAX_ITEMS } from './table-shape.js';
import { first, type LuaResult, type LuaValue, NOTHING } from './value.js';

function concat(t: LuaValue, separator?: LuaValue, i?: LuaValue, j?: LuaValue): LuaResult {
  const given = arguments.length;
  const between = separator === undefined ? '' : checkString(separator, 2, 'concat', given);
  const table = checkTable(t, 1, 'concat', given);
  const from = i === undefined ? 1 : checkInt(i, 3, 'concat', given);
  const to = j === undefined ? table.length() : checkInt(j, 4, 'concat', given);
  const text = new LongText();
  for (let at = from; at <= to; at++) {
    const value = table.get(at);
    const piece =
      toText(value) ?? raise(`invalid value (${typeName(value)}) at index ${at} in table for 'concat'`);
    text.add(at < to ? piece + between : piece);
  }
  return text.toString();
}

function insert(t: LuaValue, position: LuaValue, value?: LuaValue): LuaResult {
  const given = arguments.length;
  const table = checkTable(t, 1, 'insert', given);
  const end = table.length() + 1;
  if (given === 2) {
    checkWrite(table, end);
    table.set(end, position);
    return NOTHING;
  }
  if (given !== 3) raise("wrong number of arguments to 'insert'");
  const at = checkInt(position, 2, 'insert', given);
  checkWrite(table, at);
  const { items } = table;
  if (at > 0 && at < end && table.isSequence) {
    table.set(end, items[end - 2]);
    for (let i = end - 2; i >= at; i--) items[i] = items[i - 1];
  } else {
    for (let i = Math.max(end, at); i > at; i--) table.set(i, table.get(i - 1));
  }
  table.set(at, value);
  return NOTHING;
}

function remove(t: LuaValue, position?: LuaValue): LuaResult {
  const table = checkTable(t, 1, 'remove', arguments.length);
  const end = table.length();
  const at = position === undefined ? end : checkInt(position, 2, 'remove', 2);
  if (at < 1 || at > end) return NOTHING;
  checkWrite(table, at);
  const value = table.get(at);
  const { items } = table;
  if (table.isSequence) for (let i = at; i < end; i++) items[i - 1] = items[i];
  else for (let i = at; i < end; i++) table.set(i, table.get(i + 1));
  table.set(end, undefined);
  return value;
}

/** Lua leaves the order of equal elements unspecified. Here they keep their order. */
function sort(t: LuaValue, comparison?: LuaValue): LuaResult {
  const table = checkTable(t, 1, 'sort', arguments.length);
  const end = table.length();
  let before: (a: LuaValue, b: LuaValue) => boolean = less;
  if (comparison !== undefined) {
    const compare = checkFunction(comparison, 2, 'sort', 2);
    before = (a, b) => {
      const result = first(compare(a, b));
      return result !== undefined && result !== false;
    };
  }
  if (end > 1) checkWrite(table, 1);
  if (end > MAX_ITEMS) outOfMemory();
  reserve(24 * end);
  if (comparison === undefined && end === table.items.length && sortHomogeneous(table.items)) return NOTHING;
  // Sorts a copy, because the comparator may fail or change the table.
  const values: LuaValue[] = [];
  for (let i = 1; i <= end; i++) values.push(table.get(i));
  const sorted = mergeSort(values, before);
  for (let i = 1; i <= end; i++) table.set(i, sorted[i - 1]);
  return NOTHING;
}

/** Fast path for arrays of only numbers or only strings, whose order is unique. Returns false if it does not apply. */
function sortHomogeneous(items: LuaValue[]): boolean {
  if (items.every((item) => typeof item === 'string')) {
    // Use the built-in sort only for little data. It cannot be interrupted, and it allocates memory to
    // flatten every concatenated string that it compares.
    if (items.reduce((bytes, item) => bytes + item.length, 0) > UNCHECKED_BYTES) return false;
    items.sort();
    return true;
  }
  if (!items.every((item) => typeof item === 'number' && !Number.isNaN(item))) return false;
  const sorted = Float64Array.from(items as number[]).sort();
  for (let i = 0; i < sorted.length; i++) items[i] = sorted[i];
  return true;
}

function maxn(t: LuaValue): LuaResult {
  return checkTable(t, 1, 'maxn', arguments.length).maxNumericKey();
}

function getn(t: LuaValue): LuaResult {
  return checkTable(t, 1, 'getn', arguments.length).length();
}

function setn(t: LuaValue): LuaResult {
  checkTable(t, 1, 'setn', arguments.length);
  return raise("'setn' is obsolete");
}

function foreach(t: LuaValue, f: LuaValue): LuaResult {
  const table = checkTable(t, 1, 'foreach', arguments.length);
  const visit = checkFunction(f, 2, 'foreach', arguments.length);
  for (let entry = table.next(undefined); entry !== undefined; entry = table.next(entry[0])) {
    const result = first(visit(entry[0], entry[1]));
    if (result !== undefined) return result;
  }
  return NOTHING;
}

function foreachi(t: LuaValue, f: LuaValue): LuaResult {
  const table = checkTable(t, 1, 'foreachi', arguments.length);
  const visit = checkFunction(f, 2, 'foreachi', arguments.length);
  const end = table.length();
  for (let i = 1; i <= end; i++) {
    const result = first(visit(i, table.get(i)));
    if (result !== undefined) return result;
  }
  return NOTHING;
}

export function tableLibrary(): LuaTable {
  return library({ concat, foreach, foreachi, getn, insert, maxn, remove, setn, sort });
}
