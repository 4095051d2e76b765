/**
 * Runs of a script reuse its closures where possible, because V8 keeps a function's optimized code only while
 * a closure of it is alive.
 */
import { expect, test } from 'vitest';
import { LuaState } from '../../../../src/scripting/lua/state.js';

const state = new LuaState();
const load = state.templateLoader('@script');

test.each([
  'local function f() return 1 end return f',
  'local n = 1 local f = function() return n end return f',
  'local f function f() return f end return f',
  'local t = {} function t.f() return t end return t.f',
  'if true then do return function() end end end',
  'local c = coroutine return function() return c.yield() end',
])('all runs of a script share the closure: %s', (source) => {
  const script = load(source);
  expect(state.run(script)[0]).toBe(state.run(script)[0]);
});

test.each([
  'local t = {} for i = 1, 2 do t[i] = function() end end return t[1], t[2]',
  'local t = {} repeat until table.insert(t, function() end) or #t == 2 return t[1], t[2]',
  'local function make() return function() end end return make(), make()',
])('a function that a run creates twice has two closures: %s', (source) => {
  const [first, second] = state.run(load(source));
  expect(first).toBeTypeOf('function');
  expect(first).not.toBe(second);
});
