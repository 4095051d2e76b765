import { describe, expect, it } from 'vitest';
import { LuaTable } from '../../../../src/scripting/lua/table.js';
import type { LuaValue } from '../../../../src/scripting/lua/value.js';

function keys(table: LuaTable, visit: (key: LuaValue) => void = () => {}): LuaValue[] {
  const found: LuaValue[] = [];
  for (let entry = table.next(undefined); entry !== undefined; entry = table.next(entry[0])) {
    found.push(entry[0]);
    visit(entry[0]);
  }
  return found;
}

describe('a table', () => {
  it('iterates keys 1 to n first, in any insertion order', () => {
    const table = new LuaTable();
    table.set('name', 'first');
    for (const key of [3, 2, 1, 5]) table.set(key, `${key}`);
    expect(table.length()).toBe(3);
    table.set(4, '4');
    expect(table.length()).toBe(5);
    expect(keys(table)).toEqual([1, 2, 3, 4, 5, 'name']);
  });

  it('keeps dense indices in the array part even if they do not start at 1', () => {
    const table = new LuaTable();
    for (let i = 2; i <= 1000; i++) table.set(i, i);
    expect(table.items.length).toBe(1000);
    expect([table.get(1), table.get(2), table.get(1000), table.get(1001)]).toEqual([
      undefined,
      2,
      1000,
      undefined,
    ]);
    expect(keys(table).length).toBe(999);
    const sparse = new LuaTable();
    for (let i = 1; i <= 100; i++) sparse.set(i * 1000, i);
    expect(sparse.items.length).toBe(0);
    expect(keys(sparse).length).toBe(100);
  });

  it('keeps sparse indices in the hash part', () => {
    const table = new LuaTable();
    for (let i = 0; i <= 50; i++) table.set(2 ** i, i);
    expect(table.items.length).toBeLessThanOrEqual(8);
    expect([table.get(1), table.get(2 ** 27), table.get(2 ** 50)]).toEqual([0, 27, 50]);
  });

  it('can be emptied during iteration', () => {
    const table = new LuaTable([1, 2, 3, 4]);
    for (const key of ['a', 'b', 'c']) table.set(key, key);
    expect(keys(table, (key) => table.set(key, undefined))).toEqual([1, 2, 3, 4, 'a', 'b', 'c']);
    expect(keys(table)).toEqual([]);
    expect(table.length()).toBe(0);
  });

  it('rejects next() with a key that it does not have', () => {
    const table = new LuaTable([1, 2]);
    expect(() => table.next('x')).toThrow(RangeError);
    expect(() => table.next(3)).toThrow(RangeError);
    expect(() => table.next(1.5)).toThrow(RangeError);
  });

  it('drops cleared keys, but never a pinned one', () => {
    const table = new LuaTable();
    const place = table.pin('held');
    for (let i = 0; i < 10_000; i++) {
      table.set(`key ${i}`, i);
      table.set(`key ${i}`, undefined);
    }
    expect(table.places).toBeLessThan(100);
    table.set('held', 1);
    expect(table.entries[place]).toBe(1);
  });

  it('made from fields skips nil values, and keeps the last value of a repeated key', () => {
    const table = LuaTable.ofFields(['a', 1, 'b', undefined, 'c', 3, 'a', 4]);
    table.set('b', 5);
    expect(keys(table)).toEqual(['a', 'c', 'b']);
    expect(table.get('a')).toBe(4);
  });

  it('shares no state with other tables', () => {
    const table = new LuaTable([undefined, 2]);
    table.isReadonly = true;
    table.set('__index', 1);
    expect(table.indexHandler).toBe(1);
    const other = new LuaTable();
    other.set('name', 2);
    expect([other.isReadonly, other.isSequence, other.indexHandler]).toEqual([false, true, undefined]);
  });

  it('keeps keys of different types apart', () => {
    const table = new LuaTable();
    table.set(1, 'number');
    table.set('1', 'string');
    table.set(true, 'boolean');
    table.set(1.5, 'fraction');
    expect([table.get(1), table.get('1'), table.get(true), table.get(1.5), table.get(2)]).toEqual([
      'number',
      'string',
      'boolean',
      'fraction',
      undefined,
    ]);
  });
});
