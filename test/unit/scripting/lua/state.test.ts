import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { LuaState } from '../../../../src/scripting/lua/state.js';
import { LuaTable } from '../../../../src/scripting/lua/table.js';
import {
  LuaError,
  type LuaFunction,
  type LuaValue,
  type Position,
  ScriptStopped,
} from '../../../../src/scripting/lua/value.js';

const run = (source: string, state = new LuaState()): readonly LuaValue[] =>
  state.run(state.load(source, '@user_script'));

function failure(
  source: string,
  state = new LuaState(),
): { value: LuaValue; position: Position | undefined } {
  try {
    run(source, state);
  } catch (error) {
    if (error instanceof LuaError) return { value: error.value, position: error.position };
    throw error;
  }
  throw new Error('it has not failed');
}

describe('a Lua script', () => {
  it('returns all its values', () => {
    expect(run('return 1, "two", nil, true')).toEqual([1, 'two', undefined, true]);
    expect(run('return')).toEqual([]);
    expect(run('return nil')).toEqual([undefined]);
  });

  it('computes the modulo as Lua does, for any numbers', () => {
    const numbers = [
      '0',
      '-0',
      '1',
      '5',
      '-5',
      '5.5',
      '-5.5',
      '2^31',
      '2^53+2',
      '-2^60',
      '1/0',
      '0/0',
      '3',
      '0.1',
    ];
    const formula = numbers.flatMap((a) => numbers.map((b) => `f(${a}, ${b})`));
    const divided = numbers.flatMap((a) => numbers.map((b) => `m(${a}, ${b})`));
    // A constant divisor is compiled differently.
    const constants = numbers.flatMap((a) =>
      ['3', '7', '2.5', '-4'].map((b) => [`(${a}) % ${b}`, `f(${a}, ${b})`]),
    );
    const program = (values: string[]) => `
      local function f(a, b) return a - math.floor(a / b) * b end
      local function m(a, b) return a % b end
      return ${values.join(', ')}`;
    // The sign of zero matters too.
    expect(run(program(divided))).toStrictEqual(run(program(formula)));
    expect(run(program(constants.map(([value]) => value!)))).toStrictEqual(
      run(program(constants.map(([, value]) => value!))),
    );
  });

  it('is compiled once and runs repeatedly, with the current globals', () => {
    const state = new LuaState();
    const program = state.load('n = n + 1 return n', '=count');
    state.globals.set('n', 1);
    expect([state.run(program), state.run(program)]).toEqual([[2], [3]]);
    state.globals.set('n', 10);
    expect(state.run(program)).toEqual([11]);
  });

  it('can have globals of its own', () => {
    const state = new LuaState();
    const own = new LuaTable();
    state.run(state.load('x = 5', '=own', own));
    expect([own.get('x'), state.globals.get('x')]).toEqual([5, undefined]);
  });

  it('passes its globals on to loadstring', () => {
    const state = new LuaState();
    const own = new LuaTable();
    state.install(own);
    own.set('x', 7);
    expect(state.run(state.load('return loadstring("return x, _G == ...")(_G)', '=own', own))).toEqual([
      7,
      true,
    ]);
  });

  it('gets arguments', () => {
    const state = new LuaState();
    expect(state.run(state.load('local a, b = ... return b, a', '=args'), [1, 2])).toEqual([2, 1]);
  });

  it('reports syntax errors', () => {
    const state = new LuaState();
    const load = () => state.load('local a = 1\nb c', '@user_script');
    expect(load).toThrow(expect.objectContaining({ value: "user_script:2: '=' expected near 'c'" }) as Error);
  });

  it('reports the position of a runtime error', () => {
    expect(failure('local t = {}\n\nlocal x =\n  t.a.b')).toEqual({
      value: "user_script:4: attempt to index field 'a' (a nil value)",
      position: { chunkName: '@user_script', line: 4 },
    });
    const table = failure('local function f()\n  error({err = "X"})\nend\nf()');
    expect(table.position).toEqual({ chunkName: '@user_script', line: 2 });
    expect((table.value as LuaTable).get('err')).toBe('X');
  });

  it('can recurse a thousand levels deep, and fails on stack overflow', () => {
    expect(
      run('local function f(n) if n == 0 then return 0 end return 1 + f(n - 1) end return f(1000)'),
    ).toEqual([1000]);
    expect(failure('local function f() return 1 + f() end return f()').value).toBe(
      'user_script:1: stack overflow',
    );
  });

  it('can make unlimited tail calls', () => {
    const source = `
      local function count(n, sum)
        if n == 0 then return sum, 'done' end
        local half = n % 2 == 0 and n or 0
        return count(n - 1, sum + half)
      end
      return count(100000, 0)`;
    expect(run(source)).toEqual([2500050000, 'done']);
  });

  it('does not accumulate slots for undefined globals', () => {
    const state = new LuaState();
    for (let i = 0; i < 2000; i++) run(`return name${i}`, state);
    expect(state.globals.places).toBeLessThan(1000);
    state.globals.set('late', 1);
    expect(run('return late', state)).toEqual([1]);
  });

  it('is freed when it is no longer referenced', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const state = new LuaState();
    const used = (): number => {
      for (let i = 0; i < 5000; i++)
        run(`local a = {${Math.random()}} return function() return a end`, state);
      collect();
      return process.memoryUsage().heapUsed;
    };
    const before = used();
    // A leak would cost 2 KB or more per script.
    expect(used() - before).toBeLessThan(3e6);
  });

  it('fails when a string becomes too long, and can catch that', () => {
    const source = 'local s = "x" return pcall(function() while true do s = s .. s end end)';
    expect(run(source)).toEqual([false, 'not enough memory']);
  });
});

describe('static analysis of variables', () => {
  it.each<[string, LuaValue]>([
    ['local n = 0 for i = 1, 10 do n = n + i if i == 4 then break end end return n', 10],
    ['local n = 0 for i = 10, 1, -1 do n = n + i if i == 4 then break end end return n', 49],
    ['local n = 0 for i = 0.5, 3 do n = n + i end return n', 4.5],
    ['local n = 0 for i = 1, 5 do i = i * 2 n = n + i end return n', 30],
    ['local n = 0 for i = 1, 4 do while true do n = n + 1 if n > i then break end end end return n', 5],
    [
      'local n = 0 for i = 1, 4 do repeat n = n + 1 break until false if i > 2 then break end end return n',
      3,
    ],
    ['local n = 0 for i = 3, 1 do n = 1 end return n', 0],
    ['local n = 0 for i = 2^53 - 2, 2^53 do n = n + 1 if n > 2 then break end end return n', 3],
    ['local s = 0 for i = 1, 3 do s = s .. i end return s', '0123'],
    ['local a, b = 1, 2 a, b = b, a return a .. b', '21'],
    ['local n = 1 local function f() n = "5" end f() return n + 1', 6],
    ['local n, m = 1, 2 n = m m = "x" return n .. m', '2x'],
  ])('%s', (source, value) => {
    expect(run(source)).toEqual([value]);
  });

  it.each([
    ['local n = 1 local function f() n = {} end f() return n + 1', "local 'n' (a table value)"],
    ['local n, m = 1 return n + m', "local 'm' (a nil value)"],
    ['local function f(n) if n == 1 then n = 2 end return n + 1 end f({})', "local 'n' (a table value)"],
    ['local a, b = 1, 1 a = b b = a a = nil b = a return b + 1', "local 'b' (a nil value)"],
    ['for i = 1, 2 do local n = i if i == 2 then n = nil end local _ = n + 1 end', "local 'n' (a nil value)"],
    ['local n = 1 n = select(2, 1) return -n', "local 'n' (a nil value)"],
  ])('does not hide an error: %s', (source, what) => {
    expect(failure(source).value).toContain(`attempt to perform arithmetic on ${what}`);
  });
});

describe('an endless script', () => {
  const stopped = (source: string): (() => void) => {
    let ticks = 0;
    const state = new LuaState({
      onTick() {
        if (++ticks > 3) throw new ScriptStopped('enough');
      },
    });
    return () => run(source, state);
  };

  it.each([
    ['in a loop', 'while true do end'],
    ['in a numeric for loop', 'for i = 1, 1e15 do end'],
    ['in a loop whose counter stops advancing', 'for i = 2^53, 2^60 do end'],
    ['in a loop from -inf', 'for i = -1/0, 0 do end'],
    ['in a loop whose step is too small', 'for i = 1, 2, 1e-300 do end'],
    ['in repeat', 'repeat until false'],
    ['in calls', 'local function f(n) if n > 0 then f(n - 1) f(n - 1) end end f(100)'],
    ['in an iterator', 'for _ in function() return 1 end do end'],
    ['inside pcall', 'while true do pcall(function() while true do end end) end'],
    ['inside xpcall', 'while true do xpcall(function() while true do end end, type) end'],
    [
      'in a coroutine',
      'while true do coroutine.resume(coroutine.create(function() while true do end end)) end',
    ],
    ['while it is being loaded', 'load(function() return " " end)'],
  ])('is stopped: %s', (_, source) => {
    expect(stopped(source)).toThrow(expect.objectContaining({ message: 'enough' }) as Error);
  });

  // Each program takes 100 times 5,000 steps. The interrupt callback (tick) runs every 10,000 steps.
  it.each([
    'for _ = 1, 100 do for i = 1, 5000 do end end',
    'local function f() local i = 0 while i < 5000 do i = i + 1 end end for _ = 1, 100 do f() end',
    'for _ = 1, 100 do local i = 0 repeat i = i + 1 if i == 6000 then break end until i == 5000 end',
    'for _ = 1, 100 do for i = 1, 50 do for j = 1, 100 do end end end',
    'for i = 500000, 1, -1 do end',
    'for _ = 1, 100 do for i = 1, 1e9 do if i == 5000 then break end end end',
    'for _ = 1, 100 do for i = 0, -1e9, -1 do if i == -4999 then break end end end',
    'local t = setmetatable({}, {__add = function() for i = 1, 50 do end end}) for i = 1, 10000 do local _ = t + 1 end',
  ])('ticks at the same rate in every kind of loop: %s', (source) => {
    let ticks = 0;
    run(source, new LuaState({ onTick: () => ticks++ }));
    expect(ticks).toBeGreaterThanOrEqual(50);
    expect(ticks).toBeLessThanOrEqual(53);
  });
});

describe('the sandbox', () => {
  it.each([
    'return ("x").constructor',
    'return ("x").__proto__',
    'return ({}).constructor',
    'return ({}).__proto__',
    'return ({}).items',
    'return rawget({}, "metatable")',
    'return rawget(_G, "process")',
    'return rawget(_G, "globalThis")',
    'return rawget(_G, "imports")',
    'return rawget(_G, "constructor")',
  ])('%s', (source) => {
    expect(run(source)).toEqual([undefined]);
  });

  it('functions have no fields', () => {
    expect(failure('return type.constructor').value).toBe(
      "user_script:1: attempt to index global 'type' (a function value)",
    );
  });

  it('names and strings are never run as JavaScript', () => {
    expect(run('local a = "\\"+process.exit()+\\"" return a')).toEqual(['"+process.exit()+"']);
    expect(run('local t = {["*/x\\n`$1`"] = 1} return t["*/x\\n`$1`"]')).toEqual([1]);
    expect(
      run(
        'local await, this, arguments, yield, let = 1, 2, 3, 4, 5 return await + this + arguments + yield + let',
      ),
    ).toEqual([15]);
  });

  it('libraries cannot be changed', () => {
    expect(failure('string.rep = nil').value).toBe('user_script:1: Attempt to modify a readonly table');
    expect(failure('getmetatable("").__index = nil').value).toBe(
      'user_script:1: Attempt to modify a readonly table',
    );
  });
});

describe('functions of the host', () => {
  it('take and return values', () => {
    const state = new LuaState();
    const calls: LuaValue[][] = [];
    const host: LuaFunction = (...args) => {
      calls.push(args);
      return args.length > 1 ? args : args[0];
    };
    state.globals.set('host', host);
    expect(run('local a, b = host(1, "x") return a, b, (host("y"))', state)).toEqual([1, 'x', 'y']);
    expect(calls).toEqual([[1, 'x'], ['y']]);
  });

  it('can throw catchable and uncatchable errors', () => {
    const state = new LuaState();
    state.globals.set('fails', () => {
      throw new LuaError('no');
    });
    state.globals.set('breaks', () => {
      throw new TypeError('a mistake in the host');
    });
    expect(run('return pcall(fails)', state)).toEqual([false, 'no']);
    expect(() => run('return pcall(breaks)', state)).toThrow(TypeError);
  });
});
