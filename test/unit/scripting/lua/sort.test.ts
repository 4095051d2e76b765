import { expect, it } from 'vitest';
import { mergeSort } from '../../../../src/scripting/lua/merge-sort.js';
import { LuaState } from '../../../../src/scripting/lua/state.js';

const state = new LuaState();
const run = (source: string) => state.run(state.load(source, '@test'))[0];

it('is stable at every length', () => {
  for (let length = 0; length < 70; length++) {
    const values = Array.from({ length }, (_, id) => ({ id, key: (id * 7919) % 11 }));
    expect(mergeSort([...values], (a, b) => a.key < b.key)).toEqual(values.toSorted((a, b) => a.key - b.key));
  }
});

it.each(['return true', 'return a <= b', 'error("x")', 't[#t] = nil return a < b'])(
  'loses no element with the comparator: %s',
  (body) => {
    const source = `local t = {3, 1, 2, 3, 5, 4} pcall(table.sort, t, function(a, b) ${body} end)`;
    expect(run(`${source} table.sort(t) return table.concat(t)`)).toBe('123345');
  },
);
