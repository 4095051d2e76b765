import { expect, test, vi } from 'vitest';
import { compile } from '../../../../src/scripting/lua/compiler.js';
import { parse } from '../../../../src/scripting/lua/parser.js';
import { LuaState } from '../../../../src/scripting/lua/state.js';
import { Templates } from '../../../../src/scripting/lua/templates.js';
import { LuaError, type LuaFunction } from '../../../../src/scripting/lua/value.js';

const state = new LuaState();

function outcome(load: () => LuaFunction) {
  try {
    return state.run(load());
  } catch (error) {
    if (error instanceof LuaError) return error;
    throw error;
  }
}

const LITERALS = String.raw`3 2 0 0.1 7 -1 -0 -2.5 'a' "b\0\n" '4' [[x]] 1x 'open`
  .split(' ')
  .concat('[[\n\ny]]');

test.each([
  'return A, B, - A, -(B), 1 / 0',
  'return A + B, A % B, A ^ B, A - B',
  'return A .. B, A == B, A < B',
  'local t = {[ A ] = B, B} return t[ A ], t[1], #t',
  'local t = {} return t[ A ][ B ]',
  'local t = {} t[ A ] = B return next(t)',
  'local s = "" for i = A, 5, B do s = s .. i if #s > 40 then break end end return s',
  'local a, b = A, B return (function() return a * 2, b end)()',
  'if A then return type B end',
  'local x = A error(B)',
])('shared code behaves as separately compiled code: %s', (pattern) => {
  const load = state.templateLoader('@script');
  for (const a of LITERALS) {
    for (const b of LITERALS) {
      const source = pattern.replaceAll('A', a).replaceAll('B', b);
      expect(
        outcome(() => load(source)),
        source,
      ).toEqual(outcome(() => state.load(source, '@script')));
    }
  }
});

test('scripts of one template keep their own values', () => {
  const load = state.templateLoader('@script');
  const scripts = [1, 2, 3, 4].map((i) => load(`return ${i}`));
  expect(scripts.flatMap((script) => state.run(script))).toEqual([1, 2, 3, 4]);
});

test('only literals that vary become parameters, and the cache is bounded', () => {
  const compiler = vi.fn((source, mapLiteral) => compile(parse(source, '', mapLiteral), false).source);
  const templates = new Templates(compiler);
  const get = (i: number) => templates.get(`return f('SET', 'key${i}', -${i}, {['f${i}'] = 1}) -- ${i}`).code;
  for (let i = 1; i < 20; i++) get(i);
  expect(get(20)).toContain('"SET",literals[1]');
  expect(compiler).toHaveBeenCalledTimes(2);
  for (let i = 0; i < 300; i++) templates.get(`return v${i}`);
  expect(get(21)).toContain('"key21"');
});

const LISTS = [
  ...[4, 5, 1, 4, 17, 19, 33].map((length) => Array.from({ length }, (_, i) => i * length).join(', ')),
  ..."-1,'a',-2,[[b]],0 1,2,3,-0,0 1,2,3,-'4',5 1,2,3,4-5 1,2,3,4, 1,2,3,,4 1,2,3,4,-5^2".split(' '),
  '1, 2, 3, - -4, 5',
  '1, 2, 3, 4 5',
  '\n1,\n2, 3, 4 -- comment\n',
  '5, 6, 7, [[\n\n\n]], 8',
];

test.each([
  "return select('#', LIST), select(-2, 'x' .. 1, LIST)",
  'return cjson.encode({{LIST}, 7, {type(1), LIST}, {[2] = 0, x = 1, LIST}, {LIST, x = 1}})',
  'local t = {LIST} t[18], t[20], t[36] = 1, 1, 1 t[19] = nil return #t',
  'local function f() local t = {LIST} t[1] = t[1] + 1 return t[1] end return f(), f()',
  'local function f(a) if a then return a end return f(LIST) end return f()',
  'local function f(a, b, c) if a then return a, b, c end return f(LIST) end return f()',
  "return (function(...) return ('%s %s'):format(LIST), arg.n end)(LIST)",
  'local t = {LIST} return t.x.y',
  'return ipairs(LIST)',
  'return (LIST)',
])('a list of any length behaves as separately compiled code: %s', (pattern) => {
  const load = state.templateLoader('@script');
  for (const list of [...LISTS, ...LISTS]) {
    const source = pattern.replaceAll('LIST', list);
    expect(
      outcome(() => load(source)),
      source,
    ).toEqual(outcome(() => state.load(source, '@script')));
  }
});

test('lists of different lengths share code', () => {
  const compiler = vi.fn((source, mapLiteral) => compile(parse(source, '', mapLiteral), false));
  const templates = new Templates(compiler);
  for (let i = 4; i < 50; i++) templates.get(`return f(x${', -1'.repeat(i)}), {0${", 'a'".repeat(i)}}`);
  expect(compiler).toHaveBeenCalledTimes(2);
});
