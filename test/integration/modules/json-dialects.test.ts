/** Paths and commands in each dialect. The expectations for Redis's are written from its source, not recorded. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir();
  client = await server.connect();
});
afterAll(() => server.kill());

const utf8 = (text: string) => Buffer.from(text).toString('latin1');
const store = (text: string) => run(client, 'DEL k', ['JSON.SET', 'k', '$', utf8(text)]);

/** A regular expression stands for an error. */
async function expectReply(args: RespArgument[], expected: unknown): Promise<void> {
  const reply = await client.send(...args);
  if (expected instanceof RegExp)
    expect(reply instanceof RespError ? reply.message : 'no error').toMatch(expected);
  else expect(reply).toEqual(typeof expected === 'string' ? utf8(expected) : expected);
}

async function selects(document: string, path: string, expected: string | RegExp): Promise<void> {
  await store(document);
  await expectReply(['JSON.GET', 'k', utf8(path)], expected);
}

describe("Valkey's dialect", () => {
  beforeAll(() => run(client, 'CONFIG SET module-dialect valkey'));

  test.each([
    ['[1,2,3]', '$[::-1]', '[3,2,1]'],
    ['[1,2,3]', '$[1::-1]', '[2,1]'],
    ['[1,2,3]', '$[:0:-1]', '[3,2]'],
    ['[1,2,3]', '$[9:-9:-2]', '[3,1]'],
    ['[{"a":1},{"a":2}]', '$[?(@.a\n\t== 1\r)].a', '[1]'],
    ['{"a":{"b":1}}', '$.a\n.b', /^SYNTAXERR/],
    ['{"$a":1,"a":2}', '$a', '[2]'],
    ['{"a":{"b":[1]}}', '$a.b[0]', '[1]'],
    // One pair of parentheses has valkey-json's rules, and any other filter those of RFC 9535.
    ['{"a":1,"b":2}', '$[?(@.a==1)]', '[{"a":1,"b":2}]'],
    ['{"a":1,"b":2}', '$[?@<2]', '[1]'],
    ['[{"a":"x"},{},{"a":1}]', '$[?(@.a!=1)]', '[]'],
    ['[{"a":"x"},{},{"a":1}]', '$[?@.a!=1]', '[{"a":"x"},{}]'],
    ['[1,2]', '$[?(@==2||@==1)]', '[2,1]'],
    ['[1,2]', '$[?(@==2)||(@==1)]', '[1,2]'],
    ['[{"a":[1],"b":[1.0]},{"a":[1]},{}]', '$[?@.a==@.b]', '[{"a":[1],"b":[1.0]},{}]'],
    ['[null,false,true]', '$[?@<=null || @>false]', '[null]'],
    ['[[1,2]]', '$[*][?@>1]', '[2]'],
    ['[{"a":1}]', '$[?@.a,0]', /^SYNTAXERR/],
    ['[[1]]', '$[?@[*]==1]', /^SYNTAXERR/],
  ])('%s at %j', selects);

  test('FORMAT is an error, unless it names a member', async () => {
    await store('{"FORMAT":1}');
    await expectReply(['JSON.GET', 'k', 'FORMAT', 'STRING', '$'], /module-dialect/);
    await expectReply(['JSON.GET', 'k', 'FORMAT'], '1');
  });

  test("a library's reply shapes do not depend on the permission for CLIENT SETINFO", async () => {
    await store('{}');
    await run(client, 'ACL SETUSER app on nopass ~* +@read');
    for (const user of ['default', 'app']) {
      const other = await server.connect();
      await run(other, `HELLO 3 AUTH ${user} any`);
      expect(await other.send('JSON.TYPE', 'k')).toEqual(['object']);
      await other.send('CLIENT', 'SETINFO', 'LIB-NAME', 'GlideJS');
      expect(await other.send('JSON.TYPE', 'k')).toBe('object');
    }
  });
});

describe("Redis's dialect", () => {
  beforeAll(() => run(client, 'CONFIG SET module-dialect redis'));

  const WORDS = '["cat","Cart","scat","çà 12","",7]';
  test.each([
    ['{"$a":1,"a":2}', '$a', '1'],
    ['{" a":1,"a":2}', '$[" a"]', '[1]'],
    ['{"a":1}', 'b', /^ERR Path does not exist/],
    ['[1,2]', '$[-5,0,0]', '[1,1,1]'],
    ['[1,2]', '$[::-1]', /expected one of/],
    ['{"a":{"a":{"b":1}}}', '$..a..b', '[1,1]'],
    ['{"x":{"n":1},"y":{"n":2}}', '$[?(@.n>1)]', '[{"n":2}]'],
    ['[{"a":"x"},{},{"a":1}]', '$[?(@.a!=1)]', '[{"a":"x"},{}]'],
    ['[1,2,3]', '$[?(@==3||@==1)]', '[1,3]'],
    ['[[1],[1.0]]', '$[?@==[1]]', '[[1]]'],
    ['[{"a":false},{}]', '$[?@.a]', '[{"a":false}]'],
    ['[{"a":1},{"a":2}]', '$[?!(@.a==1)&&(@.a + 1)*2==6]', '[{"a":2}]'],
    ['[1,2,3]', '$[?@ nin [1.0,3]]', '[2]'],
    ['[[],[1],[1,5]]', '$[?@ subsetof [1,2]]', '[[],[1]]'],
    ['[[],[1],[1,5]]', '$[?@ anyof [5]]', '[[1,5]]'],
    ['["é",[1],{},3]', '$[?@ size 1]', '["é",[1]]'],
    ['[[1,2],[4]]', '$[?avg(@)>2 || count(@.*)==3]', '[[4]]'],
    ['{"a":7,"l":[1,2]}', '$.a / 2', '[3.5]'],
    ['{"a":7,"l":[1,2]}', '$.a % 0', '[]'],
    ['{"a":7,"l":[1,2]}', '$.l.append($.a).sum()', '[10.0]'],
    ['{"a":7,"l":[1,2]}', '$~', '["a","l"]'],
    ['[1]', `$[?${'1 + '.repeat(5000)}1]`, /^LIMIT/],
    ['[1]', `$[?${'!'.repeat(5000)}@]`, /^LIMIT/],
    [WORDS, '$[?@=~"cat"]', '["cat","scat"]'],
    [WORDS, '$[?@=~"(?i)^c(a|r){1,2}t$"]', '["cat","Cart"]'],
    [WORDS, '$[?match(@,"[^a-z]\\\\w \\\\d+|")]', '["çà 12",""]'],
    [WORDS, '$[?@=~"\\\\bcat"]', '["cat"]'],
    [WORDS, '$[?@=~"(cat"]', '[]'],
    [WORDS, '$[?@=~"\\\\p{L}"]', /not supported/],
    ['["ก"]', '$[?@=~"\\\\w"]', /not supported/],
    [`["${'a'.repeat(200)}"]`, '$[?@=~"(a*)*b"]', '[]'],
    [
      '[1e2,1.50,-0,1E21,0.00000015,1e23,18446744073709551615]',
      '.',
      '[100.0,1.5,-0.0,1e21,1.5e-7,1e23,18446744073709551615]',
    ],
  ])('path %#', selects);

  test.each([
    ['{"a":1}', 'SET $.x.y 1', null, '{"a":1}'],
    ['[{"a":1},{}]', 'SET $[*].a 2', 'OK', '[{"a":2},{}]'],
    ['[{}]', 'SET $[*].a 2', /static path/, '[{}]'],
    ['[]', 'SET $[0] 2', /out of range/, '[]'],
    ['{}', 'SET $.v [0.1,1,3.14159] FPHA FP16', 'OK', '{"v":[0.1,1.0,3.14]}'],
    ['{}', 'SET $.v [1e10] FPHA FP16', /out of range/, '{}'],
    ['{"a":{"b":1}}', 'MSET $.a {} k $.a.b 2 k $.x.y 3 k $.c 4', null, '{"a":{},"c":4}'],
    ['{"a":[1]}', 'MSET $.a [1,2] k $.a[*] 0', 'OK', '{"a":[0,2]}'],
    ['{"a":1}', 'MERGE $.a null', 'OK', '{"a":null}'],
    ['{"a":1}', 'MERGE $.b {"c":null}', 'OK', '{"a":1,"b":{"c":null}}'],
    ['{"a":{"a":1}}', 'DEL $..a', 1, null],
    ['["s",true,1.5,[1]]', 'CLEAR $[*]', 2, '["s",true,0,[]]'],
    ['[1.0]', 'NUMINCRBY $[0] 1', '[2.0]', '[2.0]'],
    ['[1]', 'NUMINCRBY $[0,0] 1', '[2,3]', '[3]'],
    ['{"n":9223372036854775807}', 'NUMINCRBY n 1', /overflow/, '{"n":9223372036854775807}'],
    ['[3]', 'NUMPOWBY [0] 40', '12157665459056928801', '[12157665459056928801]'],
    ['[true]', 'TOGGLE $[0,0]', [0, 1], '[true]'],
    ['[[]]', 'ARRAPPEND $[0,0] 1', [1, 2], '[[1,1]]'],
    ['[]', 'ARRINSERT $ -1 1', /out of bounds/, '[]'],
    ['[[1,2]]', 'ARRPOP $[0,0,0]', ['2', '1', null], '[[]]'],
    ['[1,2,3]', 'ARRTRIM $ -2 5', [2], '[2,3]'],
    ['[1,1.0,1]', 'ARRINDEX $ 1 -2', [2], '[1,1.0,1]'],
    ['{"a":1}', 'RESP .', ['{', 'a', 1], '{"a":1}'],
    ['[{},1]', 'OBJKEYS $[*]', [[], null], '[{},1]'],
    ['{"a":1}', 'DEL $~', /projection/, '{"a":1}'],
  ])('%s after JSON.%s', async (before, command, reply, after) => {
    await store(before);
    const [name, ...args] = command.split(' ');
    await expectReply([`JSON.${name}`, 'k', ...args], reply);
    expect(await client.send('JSON.GET', 'k')).toBe(after);
  });

  test('a path that Redis reads differently is refused, unless Redis has run it', async () => {
    await store('{" a":1,"a":2,"a~b":3}');
    await expectReply(['JSON.DEL', 'k', '$[" a"]'], /space/);
    await expectReply(['JSON.DEL', 'k', '$.a~b'], /expected one of/);
    await run(client, 'CONFIG SET import-mode yes', 'CLIENT IMPORT-SOURCE ON');
    await run(client, ['JSON.DEL', 'k', '$[" a"]'], 'JSON.DEL k $.a~b', 'CONFIG SET import-mode no');
    expect(await client.send('JSON.GET', 'k')).toBe('{" a":1}');
  });

  test('a new root keeps the TTL', async () => {
    await run(client, 'JSON.SET k $ 1', 'PEXPIREAT k 99999999999999', 'JSON.SET k $ 2', 'JSON.MSET k $ 3');
    expect(await client.send('PEXPIRETIME', 'k')).toBe(99999999999999);
  });

  test('every library gets the RESP3 shapes, and FORMAT', async () => {
    await store('[true,{"a":1.5}]');
    const other = await server.connect();
    await run(other, 'HELLO 3', 'CLIENT SETINFO LIB-NAME ioredis');
    expect(await other.send('JSON.TYPE', 'k')).toEqual(['array']);
    expect(await other.send('JSON.GET', 'k', 'FORMAT', 'EXPAND1', '$[*]')).toEqual([[true, '{"a":1.5}']]);
    expect(String(await other.raw('JSON.ARRPOP', 'k', 'FORMAT', 'EXPAND', '$'))).toBe(
      '*1\r\n%1\r\n$1\r\na\r\n,1.5\r\n',
    );
  });

  test("a Bloom filter has Redis's scheme and replies", async () => {
    await store('1');
    expect(await run(client, 'BF.ADD f a', 'TYPE f', 'BF.INFO f ITEMS', 'BF.EXISTS k a')).toEqual([
      1,
      'MBbloom--',
      [1],
      0,
    ]);
    expect(await client.send('BF.INFO', 'f')).toHaveLength(10);
  });
});
