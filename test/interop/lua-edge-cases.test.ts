/** Scripts that depend on how Lua itself is implemented give Valkey's replies. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { RespClient } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

describe.skipIf(binary === undefined)('Lua edge cases', () => {
  let kvasir: RunningKvasir;
  let valkey: RunningValkey;
  let clients: RespClient[];

  beforeAll(async () => {
    kvasir = await startKvasir();
    valkey = await startValkey(binary!);
    clients = [await kvasir.connect(), await RespClient.connect({ port: valkey.port })];
  });
  afterAll(() => Promise.all([kvasir.kill(), valkey.stop()]));

  const runOnBoth = (source: string) =>
    Promise.all(clients.map((client) => client.send('EVAL', source, 0, ...'abcdefghijk')));

  async function compare(source: string): Promise<void> {
    const [ours, theirs] = await runOnBoth(source);
    expect(ours).toEqual(theirs);
  }

  test.each([
    'return {redis.sha1hex(1700000000.123456), redis.sha1hex(1700000000123456)}',
    "redis.call('set', 'nan', 0/0) return redis.call('get', 'nan') == tostring(0/0)",
    ...['BUSY later\\r\\n', '-\\nA \\r\\nb\\nc\\n', 'word\\r\\n', 'A \\r\\n', 'a\\0b c', ''].map(
      (text) => `return redis.error_reply('${text}').err`,
    ),
  ])('text in the server API: %s', compare);

  const EDIT = 'table.insert(t, 0) table.remove(t, 1) table.insert(t, 2, 0)';

  /**
   * A script that runs `build` for each pattern of nil holes in 11 elements, and returns the table lengths.
   * `build` calls has(i) to learn whether element i is present.
   */
  const lengthsAfter = (build: string) => `
      local lengths = {}
      for pattern = 0, 2047 do
        local function has(i) return bit.band(pattern, 2 ^ (i - 1)) > 0 or nil end
        local t = {}
        ${build}
        assert(t[#t + 1] == nil and (#t == 0 or t[#t] ~= nil), 'not a border')
        lengths[#lengths + 1] = pattern .. ' ' .. #t
      end
      return lengths`;

  test.each([
    "local s = '\\155' for i = 1, 11 do s = s .. (has(i) and '\\1' or '\\192') end t = cmsgpack.unpack(s)",
    'for i = 1, 11 do t[i] = has(i) end',
    'for i = 1, 11 do if has(i) then t[i] = i end end table.insert(t, 0)',
    'for i = 11, 1, -1 do if has(i) then t[i] = i end end table.insert(t, 0)',
    't = {a = 1, b = 2, c = 3} for i = 1, 11 do if has(i) then t[i] = i end end table.insert(t, 0)',
    't = {has(1), has(2), has(3), has(4), has(5), has(6)} for i = 7, 11 do if has(i) then t[i] = i end end',
    `t = {1, 1, 1, 1, 1, 1, 1, 1, has(1), 1, 1, has(2), has(3), 1, has(4), has(5), (has(6))} ${EDIT}`,
    `for i = 1, 11 do t[i] = i end for i = 1, 11 do t[i] = has(i) end ${EDIT}`,
    `t = cjson.decode('[1,2,3,4,5,6,7,8,9,10,11]') for i = 1, 11 do t[i] = has(i) end ${EDIT}`,
    "t = redis.call('mget', unpack(ARGV)) for i = 1, 11 do t[i] = has(i) end table.insert(t, 0)",
  ])('the length of a table with holes: %s', (build) => compare(lengthsAfter(build)));

  // Tables that also have non-numeric keys are a known difference (docs/reference/scripting.md).
  test.each([
    [
      0,
      "local s = '\\155' for i = 1, 11 do s = s .. (has(i) and '\\1' or '\\192') end t = cmsgpack.unpack(s)",
    ],
    [0, 'for i = 1, 11 do t[i] = has(i) end'],
    [0, 'for i = 11, 1, -1 do t[i] = has(i) end'],
    [0, 'for i = 1, 11 do if has(i) then t[i] = i end end'],
    [0, 'for i = 11, 1, -1 do if has(i) then t[i] = i end end'],
    [109, 't = {a = 1, b = 2, c = 3} for i = 1, 11 do if has(i) then t[i] = i end end'],
    [
      0,
      't = {has(1), has(2), has(3), has(4), has(5), has(6)} for i = 7, 11 do if has(i) then t[i] = i end end',
    ],
    [0, "t = redis.call('mget', unpack(ARGV)) for i = 1, 11 do t[i] = has(i) end"],
    [0, 'math.randomseed(pattern) for _ = 1, 30 do t[math.random(16)] = math.random(3) > 1 or nil end'],
    [0, 'math.randomseed(pattern) for _ = 1, 150 do t[math.random(-3, 60)] = math.random(3) > 1 or nil end'],
  ])('after further edits, %i of 2,048 lengths are another border: %s', async (differences, build) => {
    const [ours, theirs] = (await runOnBoth(lengthsAfter(`${build} ${EDIT}`))) as string[][];
    expect(ours).toHaveLength(2048);
    expect(ours!.filter((length, i) => length !== theirs![i]).length).toBe(differences);
  });

  const MUTUAL = 'local g local function f(n, ...) if n == 0 then return ... end return g(n - 1, ...) end';

  test.each([
    'ARGV[8] = nil return #ARGV',
    `${MUTUAL} g = function(...) return f(...) end return {f(100000, 1, 2)}`,
    `${MUTUAL} g = setmetatable({}, {__call = function(_, ...) return f(...) end}) return f(100000, 1)`,
    `${MUTUAL} g = function(n) if n == 5 then coroutine.yield(n) end return f(n, 7) end local c = coroutine.wrap(f) return {c(100000), c()}`,
    `${MUTUAL} g = function(n) local h = function() return coroutine end return f(n, 7) end return {pcall(f, 100000)}`,
    `${MUTUAL} g = function(n) if n == 5 then\nerror('deep') end return f(n) end return f(100000)`,
    'local o = {} function o:down(n) if n == 0 then return 0 end return self:down(n - 1) end return o:down(100000)',
    "local p, t = ('x'):rep(17000), {} for i = 1000, 1300 do t[p .. i] = i end t[p .. 1001] = nil local n = 0 for k, v in pairs(t) do n = n + t[k] + #k end return n",
    'return {unpack({}, 1, 9000)}',
    'return string.rep()',
    "return cjson.decode('{')",
    "return next({}, 'x')",
    'coroutine.yield()',
  ])('%s', compare);
});
