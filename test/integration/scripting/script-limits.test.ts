/** Scripts at the limits of V8: memory, stack and long built-ins. */

import { once } from 'node:events';
import { totalmem } from 'node:os';
import { Worker } from 'node:worker_threads';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { type RespArgument, RespClient, RespError } from '../../support/resp-client.js';

const MB = 1 << 20;
const SMALL_HEAP = ['--max-old-space-size=256'];

async function start(options: string[] = [], nodeFlags = SMALL_HEAP) {
  const server = await startKvasir(options, { nodeFlags });
  onTestFinished(() => server.kill());
  /** Returns a function that sends a command. It returns an error as its text. */
  const connect = async () => {
    const client = await server.connect();
    return async (...argv: RespArgument[]) => {
      const reply = await client.send(...argv);
      return reply instanceof RespError ? reply.message : reply;
    };
  };
  const send = await connect();
  const info = async (field: string) =>
    Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(`${await send('INFO')}`)![1]);
  return { server, connect, send, info };
}

const js = (body: string) => `#!js name=lib\nserver.registerFunction('f', (keys, args) => { ${body} })`;

describe('the memory of a running script', () => {
  test('Lua gets an error beyond the heap', async () => {
    const { send } = await start();
    await send('SET', 'v', 'x'.repeat(100_000));
    for (const source of [
      "local t = {} for i = 1, 4000 do t[i] = redis.call('get', 'v') end",
      'local t = {} for i = 1, 1e9 do t[i] = i end',
      "local s, t = ('x'):rep(2^21), {} for i = 1, 1e4 do t[i] = s .. i t[i]:byte(9) end",
      "local s = 'x' while true do s = s .. s s:byte(1) end",
      'local t while true do pcall(coroutine.wrap(function() while true do t = {t} end end)) end',
    ]) {
      expect(await send('EVAL', source, 0), source).toContain('not enough memory');
      expect(await send('EVAL', 'return tostring(coroutine.running())', 0)).toBe('nil');
    }
  });

  test('JavaScript gets an error beyond the heap', async () => {
    const { send } = await start();
    for (const body of [
      'const all = []; for (;;) all.push(new Array(1e6).fill(0))',
      'let a = [1]; for (;;) a = [...a, ...a]',
      'let a = [1]; for (let i = 0; i < 60; i++) a = [a, a]; return a',
      'const a = []; for (;;) try { a.push(1) } catch {}',
      "for (const all = []; ; ) all.push(JSON.parse('[' + '1,'.repeat(4e6) + '1]'))",
    ]) {
      await send('FUNCTION', 'LOAD', 'REPLACE', js(body));
      expect(await send('FCALL', 'f', 0), body).toContain('not enough memory');
    }
    await send('FUNCTION', 'LOAD', 'REPLACE', js('return typeof gc'));
    expect(await send('FCALL', 'f', 0)).toBe('undefined');
  });

  test("JavaScript gets an error before an array reaches V8's limit, also after a write", async () => {
    const { send } = await start([], []);
    await send('FUNCTION', 'LOAD', js("server.call('SET', 'k', 1); for (const a = []; ; ) a.push(1)"));
    expect(await send('FCALL', 'f', 0)).toBe('ERR not enough memory: an array is too long');
    // As much memory in several arrays is allowed.
    const several = 'return Array.from({ length: 100 }, () => new Array(1e6)).length';
    await send('FUNCTION', 'LOAD', 'REPLACE', js(several));
    expect(await send('FCALL', 'f', 0)).toBe(100);
  });

  test('an array can be joined again after a function was stopped while joining it', async () => {
    const { send } = await start(['--script-memory-limit', '8mb']);
    await send('SET', 'v', 'x'.repeat(200_000));
    const rows = "Array.from({ length: 2000 }, () => ({ toString: () => server.call('GET', 'v') }))";
    const library = `${js('rows.length = args[0]; return rows.join().length')}; const rows = ${rows}`;
    // Until V8 has optimized them, a stop most often falls in the server's functions that return the reply.
    for (let i = 0; i < 3; i++) {
      await send('FUNCTION', 'LOAD', 'REPLACE', library);
      expect(await send('FCALL', 'f', 0, 2000)).toContain('script-memory-limit');
      expect(await send('FCALL', 'f', 0, 2)).toBe(400_001);
    }
  });

  test('an error with many line breaks needs memory only for its text', async () => {
    const { send } = await start(['--script-memory-limit', '64mb']);
    await send('FUNCTION', 'LOAD', js("throw new Error('a\\n'.repeat(3e6))"));
    expect(`${await send('FCALL', 'f', 0)}`.slice(0, 10)).toBe('ERR a a a ');
  });

  test('a large reply is converted if it fits, and is an error otherwise', async () => {
    const { send } = await start();
    const fill =
      "local t = {} for i = 1, 1000 do t[i] = 'item:' .. i end for i = 1, ARGV[1] do redis.call('rpush', 'l', unpack(t)) end";
    const read = "return #redis.call('lrange', 'l', 0, -1)";
    await send('EVAL', fill, 0, 2000);
    expect(await send('EVAL', read, 0)).toBe(2_000_000);
    await send('EVAL', fill, 0, 4000);
    expect(await send('EVAL', read, 0)).toContain('not enough memory for the reply');
  });

  test("a value beyond V8's longest string is readable in Lua, and an error in JavaScript", async () => {
    const { send } = await start([], ['--max-old-space-size=2048']);
    await send('SETBIT', 'b', 2 ** 32 - 2, 1);
    const source = `local b = redis.call('get', 'b')
      return {type(b), #b, b:byte(-1), b:sub(-2), select(2, pcall(string.upper, b))}`;
    expect(await send('EVAL', source, 0)).toEqual([
      'string',
      512 * MB,
      2,
      '\0\x02',
      expect.stringContaining('does not support strings of more than'),
    ]);
    await send('FUNCTION', 'LOAD', js("return server.call('GET', 'b')"));
    expect(await send('FCALL', 'f', 0)).toContain('too large for a script');
  });

  test('a script that spends its time in commands with array replies is still checked', async () => {
    const { send } = await start(['--script-memory-limit', '16mb']);
    await send('RPUSH', 'list', ...Array.from({ length: 2000 }, () => 'x'.repeat(100)));
    const source = "local t = {} for i = 1, 3000 do t[i] = redis.call('lrange', 'list', 0, -1) end";
    expect(await send('EVAL', source, 0)).toContain('script-memory-limit');
  });

  test.each([
    'new Intl.DateTimeFormat()',
    'Intl.Collator()',
    'locale.maximize()',
    'new locale.constructor("en")',
  ])('script-memory-limit counts %s', async (item) => {
    const { send } = await start(['--script-memory-limit', '8mb']);
    const body = `const [locale, all] = [new Intl.Locale('en'), []]; while (all.length < 20_000) all.push(${item}); return 1`;
    await send('FUNCTION', 'LOAD', js(body));
    expect(await send('FCALL', 'f', 0)).toContain('script-memory-limit');
  });

  test('a heap size in percent limits a script', async () => {
    const memory = Math.min(totalmem(), process.constrainedMemory() || Infinity);
    const { send } = await start(
      [],
      [`--max-old-space-size-percentage=${((100 * 120 * MB) / memory).toFixed(4)}`],
    );
    const source =
      'local t = {} for i = 1, 400 do t[i] = {} for j = 1, 100000 do t[i][j] = j end end return #t';
    expect(await send('EVAL', source, 0)).toContain('not enough memory');
  });

  test('script-memory-limit stops an operation that never ticks', async () => {
    const { server, send } = await start(['--script-memory-limit', '16mb']);
    // Each result is garbage at once, so only a check inside the operation can see it.
    for (const body of [
      'return JSON.stringify(Array(1e4).fill(Array(1e3).fill(String(1e20)))).length',
      'return Array.from({ length: 4e6 }, Array).length',
      'return Array.from(Array.prototype.entries.call({ length: 4e6 })).length',
    ]) {
      const { send } = await start(['--script-memory-limit', '16mb']);
      await send('FUNCTION', 'LOAD', js(body));
      expect(await send('FCALL', 'f', 0), body).toContain('script-memory-limit');
    }
    const decode = "return #cjson.decode('[' .. ('[1],'):rep(1e6) .. '1]')";
    expect(await send('EVAL', decode, 0)).toContain('script-memory-limit');
    expect(server.log).not.toContain('WARNING: with Node');
  });

  test('script-memory-limit counts what JavaScript allocates before its first check', async () => {
    const { send } = await start(['--script-memory-limit', '16mb']);
    // The large string asks for a check, whether or not an interrupt has come.
    const check = "server.sha1hex('x'.repeat(2 ** 20))";
    const body = `const kept = new Uint8Array(2e8); ${check}; server.log('debug', kept[0])`;
    await send('FUNCTION', 'LOAD', js(body));
    expect(await send('FCALL', 'f', 0)).toContain('not enough memory');
    expect(await send('FUNCTION', 'LOAD', 'REPLACE', `${js('')}; ${body}`)).toContain('not enough memory');
  });

  test('script-memory-limit does not count the arguments of a function', async () => {
    const { send } = await start(['--script-memory-limit', '16mb']);
    const source = `#!js name=sizes
      server.registerFunction('count', (keys, args) => { server.sha1hex('x'.repeat(2 ** 20)); return args.length })`;
    await send('FUNCTION', 'LOAD', source);
    expect(await send('FCALL', 'count', 0, ...Array(100).fill('x'.repeat(500_000)))).toBe(100);
  });

  test('script-memory-limit stops only a script that has not written', async () => {
    const { send } = await start(['--script-memory-limit', '32mb'], []);
    const fill = 'local t = {} for i = 1, 1500000 do t[i] = {id = i, n = 1} end';
    expect(await send('EVAL', fill, 0)).toContain('exceeds script-memory-limit');
    const transfer = `redis.call('decrby', 'from', 10) ${fill} redis.call('incrby', 'to', 10) return #t`;
    expect(await send('EVAL', transfer, 0)).toBe(1_500_000);
    expect(await send('MGET', 'from', 'to')).toEqual(['-10', '10']);
  });

  test('a script that has written and fills the heap keeps its writes, in the AOF too', async () => {
    const { server, connect, send } = await start(['--appendonly', 'yes']);
    const source = "redis.call('set', 'a', 1) redis.call('set', 'b', 2) local t while true do t = {t} end";
    expect(await send('EVAL', source, 0)).toContain('the JavaScript heap is full');
    await server.logged(/ran out of memory after writing/);
    await server.restart();
    expect(await (await connect())('MGET', 'a', 'b')).toEqual(['1', '2']);
  });
});

describe('memory between scripts', () => {
  test('caches and libraries do not keep the request that a string came with', async () => {
    const { send, info } = await start();
    await send(
      'FUNCTION',
      'LOAD',
      "#!lua name=lib\nlocal t = {} server.register_function('f', function(_, args) t[#t + 1] = args[1] return #t end)",
    );
    const large = Buffer.alloc(MB);
    for (let i = 1; i <= 300; i++) {
      const text = `a pattern and a format ${i}`;
      const source = `ARGV[1]:format():match(ARGV[1]) return ${i}`;
      expect(await send('EVAL', source, 0, text, large)).toBe(i);
      expect(await send('FCALL', 'f', 0, text, large)).toBe(i);
    }
    expect(await send('EVAL', "return #('x'):rep(150 * 2^20)", 0)).toBe(150 * MB);
    expect(await info('number_of_cached_scripts')).toBe(301);
  });

  test('the script cache is limited and counts against maxmemory', async () => {
    const { send, info } = await start();
    const source = (i: number) => `return ${i} + #'${'x'.repeat(MB)}'`;
    let loaded = 0;
    while (!`${await send('SCRIPT', 'LOAD', source(loaded))}`.includes('not enough memory')) loaded++;
    expect(await info('used_memory_lua')).toBeGreaterThan(loaded * MB);
    expect(await info('used_memory_scripts_eval')).toBeGreaterThan(loaded * MB);
    expect(await info('used_memory')).toBeGreaterThan(2 * loaded * MB);
    await send('CONFIG', 'SET', 'maxmemory', '30mb');
    expect(await send('SET', 'k', 'v')).toMatch(/^OOM/);
    for (const i of [-1, -2, -3]) expect(await send('EVAL', source(i), 0)).toBe(MB + i);
    expect(await info('number_of_cached_scripts')).toBe(loaded + 1);
    await send('SCRIPT', 'FLUSH');
    expect(await info('used_memory_lua')).toBe(0);
    expect(await send('SET', 'k', 'v')).toBe('OK');
  });

  test("a library's variables are counted, and cannot outgrow the heap", async () => {
    const { send, info } = await start();
    const library =
      "#!lua name=lib\nlocal t = {} server.register_function('f', function() t[#t + 1] = server.call('get', 'v') end)";
    await send('SET', 'v', Buffer.alloc(MB));
    await send('FUNCTION', 'LOAD', library);
    let reply = null;
    for (let i = 0; i < 600 && reply === null; i++) reply = await send('FCALL', 'f', 0);
    expect(reply).toMatch(/^OOM the JavaScript heap is full/);
    expect(await info('used_memory_vm_functions')).toBeGreaterThan(150 * MB);
    expect(await info('used_memory')).toBeGreaterThan(150 * MB);
    expect(await send('EVAL', 'return 1', 0)).toBe(1);
    await send('FUNCTION', 'FLUSH');
    expect(await send('FUNCTION', 'LOAD', library)).toBe('lib');
    expect(await send('FCALL', 'f', 0)).toBe(null);
    await expect.poll(() => info('used_memory')).toBeLessThan(20 * MB);
  });

  test.each(['new Uint8Array(4e6)', "Symbol.for(args[0] + 'x'.repeat(4e6))"])(
    'a library that keeps %s is limited, and a flush frees the memory',
    async (value) => {
      const { send } = await start([], ['--max-old-space-size=64']);
      // The loop outlasts the interval between two memory checks.
      const body = `kept.push(${value}); for (const end = Date.now() + 15; Date.now() < end; );`;
      const library = `${js(body)}; const kept = []`;
      await send('FUNCTION', 'LOAD', library);
      let reply = null;
      for (let i = 0; i < 60 && reply === null; i++) reply = await send('FCALL', 'f', 0, i);
      expect(reply).toMatch(/^OOM the JavaScript heap is full/);
      await send('FUNCTION', 'FLUSH');
      expect(await send('FUNCTION', 'LOAD', library)).toBe('lib');
    },
  );

  test('a replaced JavaScript library is freed', async () => {
    const { send } = await start();
    for (let i = 0; i < 60; i++) {
      const library = `${js(`return kept.length + ${i}`)}; const kept = new Array(1e6).fill(0)`;
      expect(await send('FUNCTION', 'LOAD', 'REPLACE', library)).toBe('lib');
    }
  });
});

test('find and gsub take a long literal whose start also occurs earlier', async () => {
  const { send } = await start();
  const source = `local s, p = ('a'):rep(310) .. 'b', ('a'):rep(300) .. 'b'
    return {{s:find(p)}, {s:find(p, 12, true)}, {s:gsub(p, '!')}}`;
  expect(await send('EVAL', source, 0)).toEqual([[11, 311], [], ['aaaaaaaaaa!', 1]]);
});

test('Array.from behaves as outside a library', async () => {
  const { send } = await start();
  const body = `class List extends Array {}
    const refusal = (...given) => { try { Array.from(...given) } catch (error) { return error.name } };
    return JSON.stringify([
      ['ab', [1, , 2], new Set([1]), new Map([[1, 2]]), { length: 1 }, 5].map((items) => Array.from(items)),
      Array.from('ab', function (...given) { return [this.n, given] }, { n: 1 }),
      [List.from('a') instanceof List, Array.from.name, Array.from.length, Object.keys(Array)],
      [refusal(), refusal([], null)],
    ])`;
  await send('FUNCTION', 'LOAD', js(body));
  expect(await send('FCALL', 'f', 0)).toBe(new Function(body)());
});

describe('a global replacement that is interrupted keeps its matches', () => {
  // Each line makes the expression backtrack, where V8 takes interrupts.
  const words = 'word '.repeat(40);

  test('in Lua', async () => {
    const { send } = await start();
    const source = `local kept = {}
      for i = 1, 5 do
        kept[i] = (('x'):rep(8e6) .. i):upper()
        local finish = os.clock() + 0.015
        while os.clock() < finish do end
      end
      local subject, wanted, wrong = (ARGV[1] .. 'id=1;'):rep(4000), (ARGV[1] .. 'X'):rep(4000), 0
      for i = 1, 8 do
        if subject:gsub('%a+=%d+;', 'X') ~= wanted then wrong = wrong + 1 end
      end
      return {wrong, #kept}`;
    expect(await send('EVAL', source, 0, words)).toEqual([0, 5]);
  });

  test('in JavaScript', async () => {
    const { send } = await start();
    const body = `const kept = [];
      while (kept.push(new Uint8Array(8e6)) < 5) for (const end = Date.now() + 15; Date.now() < end; );
      const result = (args[0] + 'id=1;').repeat(20000).replace(/[a-z]+=(\\d+);/g, '<$1>');
      return [result === (args[0] + '<1>').repeat(20000), kept.length]`;
    await send('FUNCTION', 'LOAD', js(body));
    expect(await send('FCALL', 'f', 0, words)).toEqual([1, 5]);
  });
});

describe('KILL', () => {
  const text = `${'a'.repeat(60)}!`;

  test('stops Lua in deep recursion and inside library functions', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20']);
    const admin = await connect();
    for (const source of [
      'local function f(n) if n > 0 and not pcall(f, n - 1) then f(n - 1) end error("x") end f(500)',
      'local function f(n) if n > 0 then pcall(f, n - 1) end while true do pcall(redis.call, "info") end end f(500)',
      'local f, g f = function() return g() end g = function() return f() end f()',
      "ARGV[1]:find(('a*'):rep(30) .. '%f[b]')",
      "ARGV[1]:find(('a*'):rep(30) .. '()b')",
      "local a = ('a'):rep(2^16) a:rep(256):find(a .. 'b' .. a, 1, true)",
    ]) {
      const reply = send('EVAL', source, 0, text);
      await expect.poll(() => admin('SCRIPT', 'KILL')).toBe('OK');
      expect(await reply, source).toContain('Script killed by user');
    }
  });

  test('stops Lua at the end of the stack', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20']);
    const admin = await connect();
    for (const source of [
      'local function f() if not pcall(f) then f() end error("x") end f()',
      'local function f() pcall(f) while true do pcall(redis.call, "info") end end f()',
    ]) {
      const reply = send('EVAL', source, 0);
      await expect.poll(() => admin('SCRIPT', 'KILL')).toBe('OK');
      expect(await reply, source).toContain('Script killed by user');
      expect(await send('EVAL', 'return 1', 0)).toBe(1);
    }
  });

  test('stops JavaScript inside a regular expression', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20']);
    const admin = await connect();
    for (const call of ['/^([a-z]+)+\\1$/i.test(args[0])', "args[0].replace(/([a-z]+)+\\1$/gu, '')"]) {
      await send(
        'FUNCTION',
        'LOAD',
        'REPLACE',
        js(`try { return ${call} } finally { server.call('INCR', 'n') }`),
      );
      await send('DEL', 'n');
      const reply = send('FCALL', 'f', 0, text);
      await expect.poll(() => admin('FUNCTION', 'KILL')).toBe('OK');
      expect(await reply).toContain('Script killed by user');
      await send('FCALL', 'f', 0, 'aa');
      expect(await send('GET', 'n')).toBe('1');
    }
  });

  test('stops JavaScript inside Array.from', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20']);
    const admin = await connect();
    // A built-in as the callback, which is slow and allocates nothing.
    await send('FUNCTION', 'LOAD', js("Array.from({ length: 1e6 }, [].includes, Array(2e6).fill(''))"));
    const reply = send('FCALL', 'f', 0);
    await expect.poll(() => admin('FUNCTION', 'KILL')).toBe('OK');
    expect(await reply).toContain('Script killed by user');
  });

  test('is refused after a write, where SHUTDOWN NOSAVE still works', async () => {
    const { server, connect, send } = await start(['--busy-reply-threshold', '20', '--appendonly', 'yes']);
    await send('SET', 'k', 0);
    const admin = await connect();
    await send('FUNCTION', 'LOAD', js("server.call('SET', 'k', 1); /^([a-z]+)+\\1$/.test(args[0])"));
    const call = send('FCALL', 'f', 0, text);
    await expect.poll(() => admin('FUNCTION', 'KILL')).toMatch(/^UNKILLABLE/);
    for (const options of [[], ['SAVE'], ['NOSAVE', 'SAFE']])
      expect(await admin('SHUTDOWN', ...options)).toMatch(/^BUSY/);
    await Promise.allSettled([call, admin('SHUTDOWN', 'NOSAVE')]);
    expect(await server.exit()).toEqual([0, null]);
    await server.restart();
    expect(await (await connect())('GET', 'k')).toBe('0');
  });

  test('inside a regular expression follows ACLs, and the events of that time arrive afterwards', async () => {
    const { server, connect, send } = await start(['--busy-reply-threshold', '20']);
    await send('ACL', 'SETUSER', 'reader', 'on', '>secret', '+ping');
    await send('FUNCTION', 'LOAD', js('/^([a-z]+)+\\1$/.test(args[0])'));
    const reply = send('FCALL', 'f', 0, text);
    const admin = await connect();
    await expect.poll(() => admin('PING')).toMatch(/^BUSY/);
    const reader = await connect();
    expect(await reader('AUTH', 'reader', 'secret')).toBe('OK');
    expect(await reader('FUNCTION', 'KILL')).toMatch(/^NOPERM/);
    expect(await reader('SHUTDOWN', 'NOSAVE')).toMatch(/^NOPERM/);
    expect(await admin('SCRIPT', 'KILL')).toMatch(/^BUSY .* FUNCTION KILL/);
    // Its handler is JavaScript, which must not run inside V8's interrupt.
    expect(await admin('FUNCTION', 'STATS')).toMatch(/^BUSY/);
    expect(await admin('FUNCTION', 'KILL')).toBe('OK');
    expect(await reply).toContain('Script killed by user');
    expect(`${await admin('ACL', 'LOG')}`).toMatch(
      /shutdown,username,reader.*function\|kill,username,reader/,
    );
    await server.logged(/Slow script detected.*name is: f\./);
  });

  test('and FUNCTION STATS work between slow commands', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20', '--enable-debug-command', 'yes']);
    await send('DEBUG', 'SET-DISABLE-DENY-SCRIPTS', 1);
    const loop = "while true do pcall(server.call, 'debug', 'sleep', '0.03') end";
    await send('FUNCTION', 'LOAD', `#!lua name=lib\nserver.register_function('f', function() ${loop} end)`);
    const admin = await connect();
    const reply = send('FCALL', 'f', 0);
    await expect.poll(async () => `${await admin('FUNCTION', 'STATS')}`).toMatch(/^running_script,name,f/);
    expect(await admin('FUNCTION', 'KILL')).toBe('OK');
    expect(await reply).toContain('Script killed by user');
    expect(await send('EVAL', 'return 1', 0)).toBe(1);
  });

  test('stops a regular expression that hangs at the end of the stack', async () => {
    const { connect, send } = await start(['--busy-reply-threshold', '20']);
    const body = `const pattern = /^([a-z]+)+\\1$/;
      pattern.test('aa'), pattern.test('aa');
      let framesLeft = Number(args[1]);
      const descend = () => {
        try { descend() } catch (error) { if (framesLeft-- > 0) throw error; pattern.test(args[0]) }
      };
      descend()`;
    await send('FUNCTION', 'LOAD', js(body));
    const admin = await connect();
    for (const framesLeft of [0, 50, 300, 600, 1200]) {
      const reply = send('FCALL', 'f', 0, text, framesLeft);
      await expect.poll(() => admin('FUNCTION', 'KILL')).toBe('OK');
      expect(await reply).toContain('Script killed by user');
    }
    expect(await send('FCALL', 'f', 0, 'aa', 0)).toBe(null);
  });

  test('is not needed for a library that hangs while it loads', async () => {
    const { send } = await start();
    expect(await send('FUNCTION', 'LOAD', `${js('')}; /^([a-z]+)+\\1$/.test('${text}')`)).toContain(
      'FUNCTION LOAD timeout',
    );
    expect(await send('FUNCTION', 'LOAD', js(''))).toBe('lib');
  });
});

test('js-functions-enabled no refuses new libraries, and keeps replicated ones without running them', async () => {
  const primary = await start(['--repl-diskless-sync-delay', '0']);
  const { send, info } = await start(['--js-functions-enabled', 'no']);
  expect(await send('FUNCTION', 'LOAD', js(''))).toContain('JavaScript functions are disabled');
  await primary.send('FUNCTION', 'LOAD', js('return 1'));
  await send('REPLICAOF', '127.0.0.1', primary.server.port);
  await expect.poll(() => info('number_of_libraries')).toBe(1);
  await primary.send('FUNCTION', 'LOAD', 'REPLACE', js('return 2'));
  await expect.poll(() => send('FUNCTION', 'DUMP')).toBe(await primary.send('FUNCTION', 'DUMP'));
  expect(await send('FCALL_RO', 'f', 0)).toBe('ERR Function not found');
});

test('a server embedded in a worker with a small heap survives, and the worker can be ended during a script', async () => {
  const source = `
    const { parentPort, workerData } = require('node:worker_threads');
    import(workerData).then(async ({ createServer }) => {
      const server = createServer();
      await server.listen();
      const run = (script) => server.call('EVAL', script, '0').catch((error) => error.message);
      const replies = [await run('local t while true do t = {t} end'), await run('return 1')];
      parentPort.postMessage({ replies, port: Number(new URL(server.url).port) });
      await server.call('CONFIG', 'SET', 'busy-reply-threshold', '20');
      await run('while true do end');
    });`;
  const workerData = new URL('../../../dist/bundle/index.js', import.meta.url).href;
  const worker = new Worker(source, {
    eval: true,
    workerData,
    resourceLimits: { maxOldGenerationSizeMb: 64 },
  });
  onTestFinished(async () => void (await worker.terminate()));
  const [{ replies, port }] = await once(worker, 'message');
  expect(replies).toEqual([expect.stringContaining('not enough memory'), 1]);
  const client = await RespClient.connect({ port });
  await expect.poll(() => client.send('PING')).toBeInstanceOf(RespError);
  client.close();
  expect(await worker.terminate()).toBe(1);
});
