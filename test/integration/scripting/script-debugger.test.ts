/** SCRIPT DEBUG as `valkey-cli --ldb` uses it: an interactive session in the middle of an EVAL. */

import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { type RespClient, RespError, type RespValue } from '../../support/resp-client.js';

let server: RunningKvasir;
let a: RespClient;

beforeAll(async () => {
  server = await startKvasir(['--enable-debug-command', 'yes', '--busy-reply-threshold', '100']);
});
afterAll(() => server.stop());
beforeEach(async () => {
  a = await server.connect();
  await a.send('FLUSHALL');
  return () => a.close();
});

/** Starts a debugging session and returns the debugger's first output. */
async function debug(mode: 'YES' | 'SYNC', source: string, ...rest: string[]): Promise<RespValue> {
  expect(await a.send('SCRIPT', 'DEBUG', mode)).toBe('OK');
  return a.send('EVAL', source, ...(rest.length > 0 ? rest : ['0']));
}

const stop = (line: number, reason = 'step over'): string => `* Stopped at ${line}, stop reason = ${reason}`;

test('steps line by line, and ends with the reply and a closed connection', async () => {
  const source = "local a = 1\nserver.call('SET', KEYS[1], ARGV[1])\nreturn {a, 'x'}\n";
  expect(await debug('SYNC', source, '1', 'k', 'v w')).toEqual([stop(1), '-> 1   local a = 1']);
  expect(await a.send('print')).toEqual(['No local variables in the current context.']);
  expect(await a.send('s')).toEqual([stop(2), "-> 2   server.call('SET', KEYS[1], ARGV[1])"]);
  expect(await a.send('print')).toEqual(['<value> a = 1']);
  expect(await a.send('P', 'ARGV')).toEqual(['<value> {v w; }']);
  expect(await a.send('next')).toEqual([
    '<command> SET k v w',
    '<reply> "+OK"',
    stop(3),
    "-> 3   return {a, 'x'}",
  ]);
  expect(await a.send('continue')).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual([1, 'x']);
  await a.closed();
  const b = await server.connect();
  expect(await b.send('GET', 'k')).toBe('v w');
  b.close();
});

/** Lines at which a script stops when it is stepped through. */
async function steps(source: string): Promise<number[]> {
  const lines: number[] = [];
  let said = (await debug('SYNC', source)) as string[];
  while (said[0] !== '<endsession>') {
    lines.push(Number(/Stopped at (\d+)/.exec(said.find((line) => line.startsWith('*'))!)![1]));
    said = (await a.send('s')) as string[];
  }
  return lines;
}

test('stops at the same lines as Lua', async () => {
  const source = [
    'local function f(x)',
    '  return x',
    'end',
    'local i = 0',
    'while i < 2 do',
    '  i = i + 1',
    'end',
    'repeat',
    '  i = i - 1',
    'until i <= 0',
    'for k, v in pairs({1, 2}) do',
    '  i = f(v)',
    'end',
    'for k = 1, 2 do',
    '  if k == 3 then i = 1',
    '  elseif k == 2 then',
    '    i = 5 i = 6',
    '  end',
    'end',
    'do',
    '  local q = 1',
    'end',
  ].join('\n');
  expect(await steps(source)).toEqual([
    ...[3, 4, 5, 6, 5, 6, 5, 9, 10, 9, 10, 11, 12, 2, 11, 12, 2, 11],
    ...[14, 15, 16, 14, 15, 16, 17, 14, 21, 22],
  ]);
});

test('breakpoints and backtraces', async () => {
  const source = [
    'local outer = 7',
    'local function inner(n)',
    '  local m = n + 1',
    '  server.breakpoint()',
    '  return m',
    'end',
    'for i = 1, 2 do',
    '  outer = inner(i)',
    'end',
    "server.debug('seen', outer, {1, {x = true}})",
    'return outer',
  ].join('\n');
  await debug('SYNC', source);
  expect(await a.send('b')).toEqual(["No breakpoints set. Use 'b <line>' to add one."]);
  expect(await a.send('b', '3')).toEqual([
    '   2   local function inner(n)',
    '  #3     local m = n + 1',
    '   4     server.breakpoint()',
  ]);
  expect(await a.send('b', '30')).toEqual(['Wrong line number.']);
  expect(await a.send('c')).toEqual([stop(3, 'break point'), '->#3     local m = n + 1']);
  expect(await a.send('c')).toEqual([stop(5, 'server.breakpoint() called'), '-> 5     return m']);
  expect(await a.send('t')).toEqual([
    'In inner:',
    '-> 5     return m',
    'From top level:',
    '   8     outer = inner(i)',
  ]);
  expect(await a.send('p')).toEqual(['<value> n = 1', '<value> m = 2']);
  expect(await a.send('p', 'i')).toEqual(['<value> 1']);
  expect(await a.send('p', 'nosuch')).toEqual(['No such variable.']);
  expect(await a.send('b', '-3')).toEqual(['Breakpoint removed.']);
  expect(await a.send('list', '1', '1')).toEqual([
    '   1   local outer = 7',
    '   2   local function inner(n)',
  ]);
  await a.send('c');
  await a.send('b', '11');
  expect(await a.send('c')).toEqual([
    '<debug> line 10: seen, 3, {1; {[x]=true; }; }',
    stop(11, 'break point'),
    '->#11  return outer',
  ]);
});

test('a breakpoint inside a long statement stops before it', async () => {
  await debug(
    'SYNC',
    'local a\nlocal t = {\n  1,\n  2,\n}\nlocal f = function()\n  return t\nend\nreturn #f()',
  );
  await a.send('b', '4');
  expect(await a.send('c')).toEqual([stop(2, 'break point'), '-> 2   local t = {']);
  expect(await a.send('b', '0')).toEqual(['All breakpoints removed.']);
  // Defining a function does not run it.
  await a.send('b', '7');
  expect(await a.send('c')).toEqual([stop(7, 'break point'), '->#7     return t']);
  await a.send('c');
  expect(await a.readReply()).toBe(2);
});

test('runs code and commands while it waits', async () => {
  await debug('SYNC', 'return 1');
  expect(await a.send('eval', '1', '+', '2')).toEqual(['<retval> 3']);
  expect(await a.send('eval', 'local x = 5 return x')).toEqual(['<retval> 5']);
  expect(await a.send('eval', 'nosuch')).toEqual([
    "<error> ldb_eval:1: Script attempted to access nonexistent global variable 'nosuch'",
  ]);
  expect(await a.send('redis', 'RPUSH', 'l', 'a b', '\n')).toEqual(['<command> RPUSH l a b  ', '<reply> 2']);
  expect(await a.send('server', 'LRANGE', 'l', '0', '-1')).toEqual([
    '<command> LRANGE l 0 -1',
    '<reply> ["a b","\\n"]',
  ]);
  expect(await a.send('maxlen', '10')).toEqual(['<value> replies are truncated at 60 bytes.']);
  expect(await a.send('eval', `'${'x'.repeat(80)}'`)).toEqual([`<retval> ${'x'.repeat(51)} ...`]);
  const unknown = ['<error> Unknown debugger command or wrong number of arguments.'];
  expect(await a.send('hello\0world')).toEqual(unknown);
  expect(await a.send('eval')).toEqual(unknown);
  expect(await a.send('abort')).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual(
    new RespError('ERR script aborted for user request script: on @user_script:1.'),
  );
});

test('commands may come in pieces, and several at once', async () => {
  await debug('SYNC', 'return 1');
  a.write('*2\r\n$5\r\nprint\r\n$4\r\nKE');
  a.write('YS\r\n*1\r\n$1\r\nb\r');
  a.write('\n');
  expect(await a.readReply()).toEqual(['<value> {}']);
  expect(await a.readReply()).toEqual(["No breakpoints set. Use 'b <line>' to add one."]);
  a.write('PING\r\n');
  expect(await a.readReply()).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual(new RespError('ERR protocol error script: on @user_script:1.'));
});

test('YES rolls back all changes of the script', async () => {
  const b = await server.connect();
  await b.send('SET', 'a', 'old');
  await b.send('RPUSH', 'l', ...Array.from({ length: 500 }, (_, i) => `${i}`));
  await b.send('SET', 'gone', '1', 'PXAT', '99999999999999');
  const before = [
    await b.send('DEBUG', 'DIGEST'),
    await b.send('DBSIZE'),
    await b.send('PEXPIRETIME', 'gone'),
  ];
  const source =
    "local c = server.call c('SET', 'a', 'new') c('LPOP', 'l') c('DEL', 'gone') c('SET', 'b', 1) c('RENAME', 'l', 'm')\n" +
    "c('SELECT', 3) c('SET', 'c', 1) c('SELECT', 0)\n" +
    "return {c('GET', 'a'), c('LLEN', 'm'), server.pcall('FLUSHALL')}";
  await debug('YES', source);
  expect(await a.send('c')).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual([
    'new',
    499,
    new RespError('ERR FLUSHALL cannot be rolled back. Use SCRIPT DEBUG SYNC.'),
  ]);
  await a.closed();
  expect([
    await b.send('DEBUG', 'DIGEST'),
    await b.send('DBSIZE'),
    await b.send('PEXPIRETIME', 'gone'),
  ]).toEqual(before);
  b.close();
});

test('the script runs to its end if the client disconnects', async () => {
  await debug('SYNC', "server.call('SET', 'k', 1)\nserver.call('INCR', 'k')\nreturn 1");
  a.close();
  const b = await server.connect();
  expect(await b.send('GET', 'k')).toBe('2');
  b.close();
});

test('other clients get BUSY, and can kill the script', async () => {
  const b = await server.connect();
  await debug('YES', 'return 1');
  await a.send('redis', 'SET', 'k', 'v');
  expect(await b.send('GET', 'k')).toEqual(
    new RespError('BUSY Valkey is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.'),
  );
  expect(await b.send('SCRIPT', 'KILL')).toBe('OK');
  expect(await a.readReply()).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual(new RespError('ERR Script killed by user with SCRIPT KILL.'));
  expect(await b.send('GET', 'k')).toBe(null);
  b.close();
});

test('an endless script is stopped', async () => {
  await debug('SYNC', 'local i = 0\nwhile true do i = i + 1 end');
  expect(await a.send('c')).toEqual([
    stop(2, 'timeout reached, infinite loop?'),
    '-> 2   while true do i = i + 1 end',
  ]);
  await a.send('a');
});

test('only the next EVAL of the same client is debugged', async () => {
  expect(await a.send('SCRIPT', 'DEBUG', 'maybe')).toEqual(new RespError('ERR Use SCRIPT DEBUG YES/SYNC/NO'));
  expect(await a.send('SCRIPT', 'DEBUG', 'YES')).toBe('OK');
  const b = await server.connect();
  expect(await b.send('EVAL', 'return server.breakpoint()', '0')).toBe(null);
  b.close();
  expect(await a.send('EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', '0')).toEqual(
    new RespError('ERR Please use EVAL instead of EVALSHA for debugging'),
  );
  expect(await a.send('SCRIPT', 'DEBUG', 'NO')).toBe('OK');
  expect(await a.send('EVAL', 'return 1', '0')).toBe(1);
});

test('a script that does not compile ends its session at once', async () => {
  expect(await debug('YES', 'return (')).toEqual(['<endsession>']);
  expect(await a.readReply()).toEqual(
    new RespError("ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'"),
  );
  await a.closed();
});
