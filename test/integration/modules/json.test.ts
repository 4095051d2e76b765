/** JSON commands where Kvasir differs from valkey-json, and their errors and limits. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir([
    '--appendonly',
    'yes',
    '--appendfsync',
    'no',
    '--auto-aof-rewrite-percentage',
    '0',
  ]);
  client = await server.connect();
});
afterAll(() => server.kill());
beforeEach(() => run(client, 'FLUSHALL', 'CONFIG SET json.max-document-size 0 json.max-path-limit 128'));

const store = (text: string) => run(client, ['JSON.SET', 'k', '$', text]);
const text = () => client.send('JSON.GET', 'k');
const nested = (depth: number, inner = '') => '['.repeat(depth) + inner + ']'.repeat(depth);

/** The command fails, and the document stays as it was. */
async function expectRefusal(args: RespArgument[], error: RegExp): Promise<void> {
  const [before, reply, after] = await client.pipeline([['JSON.GET', 'k'], args, ['JSON.GET', 'k']]);
  expect(reply instanceof RespError ? reply.message : 'no error', String(args).slice(0, 60)).toMatch(error);
  expect(after === before).toBe(true);
}

test.each([
  ['{"a":1,"b":2}', 'MERGE $ {"a":null,"c":{"d":null,"e":[null]}}', 'OK', '{"b":2,"c":{"e":[null]}}'],
  ['{"a":{"x":1},"b":[1]}', 'MERGE $.* {"y":2}', 'OK', '{"a":{"x":1,"y":2},"b":{"y":2}}'],
  ['{"a":1,"b":2}', 'MERGE $.a null', 'OK', '{"b":2}'],
  ['{"a":1}', 'MERGE $.b [1]', 'OK', '{"a":1,"b":[1]}'],
  ['{"a":1}', 'MERGE $.b null', 'OK', '{"a":1}'],
  ['[9007199254740992]', 'NUMINCRBY $[0] 1', '[9007199254740993]', '[9007199254740993]'],
  ['[3002399751580331]', 'NUMMULTBY [0] 3', '9007199254740993', '[9007199254740993]'],
  ['[9223372036854775807]', 'NUMINCRBY [0] 1', '9.2233720368547758e+18', '[9.2233720368547758e+18]'],
  [
    '[18446744073709551615,18446744073709551614]',
    'DEL $[?(@>18446744073709551614)]',
    1,
    '[18446744073709551614]',
  ],
  ['[1,2,3,4]', 'ARRTRIM $ -3 -2', [2], '[2,3]'],
  ['{"a":{"a":1}}', 'SET $..a {"a":2}', 'OK', '{"a":{"a":2}}'],
  ['[[1,[2,3]],[4]]', 'ARRPOP $..*', ['[2,3]', '4', null, '3', null, null, null], '[[1],[]]'],
  ['[{"a":{"b":1},"c":1},{"a":{"b":2},"c":1}]', 'DEL $[?(@.a.b==@.c)]', 1, '[{"a":{"b":2},"c":1}]'],
  ['{"a":1}', 'DEL $.a.b', 0, '{"a":1}'],
  ['{"a":1}', 'DEL .a.*', 0, '{"a":1}'],
  ['{"a":1}', 'TYPE .a.*', null, '{"a":1}'],
  ['{"a":1}', 'OBJKEYS .a.*', null, '{"a":1}'],
  ['{"a":1,"\\\\u0061":2}', "DEL $['\\u0061']", 1, '{"a":1}'],
  ['{"a":1,"\\t\'":2}', "DEL $['\\t\\'']", 1, '{"a":1}'],
  ['{"a":[1]}', 'MSET $.a [1,2] k $.a[*] 0', 'OK', '{"a":[0,0]}'],
])('%s after JSON.%s', async (before, command, reply, after) => {
  await store(before);
  const [name, ...args] = command.split(' ');
  expect(await client.send(`JSON.${name}`, 'k', ...args)).toEqual(reply);
  expect(await text()).toBe(after);
});

test('an error changes nothing, even after earlier matches or keys', async () => {
  await store('{"n":[1,1e308],"a":[[1,2,3],[1]]}');
  await expectRefusal(['JSON.NUMMULTBY', 'k', '$.n[*]', 10], /^OVERFLOW/);
  await expectRefusal(['JSON.ARRINSERT', 'k', '$.a[*]', 2, 0], /^OUTOFBOUNDARIES/);
  await expectRefusal(['JSON.ARRAPPEND', 'k', '$.a', 1, '[1,'], /^SYNTAXERR .* at offset 3$/);
  await expectRefusal(['JSON.MSET', 'k', '$.n', 1, 'new', '$', 1, 'k', '$.x.y', 1], /^NONEXISTENT/);
  await expectRefusal(['JSON.DEL', 'k', '$.missing[1'], /^SYNTAXERR .* at offset 11$/);
  await expectRefusal(['JSON.SET', 'k', '$.a[?(@ =~ "x")]', 1], /^SYNTAXERR .* at offset 8$/);
  expect(await client.send('EXISTS', 'new')).toBe(0);
});

test('the size limit is exact, and holds for every command', async () => {
  const document = '{"s":"\\n","a":[1],"n":9,"t":true}';
  await run(client, `CONFIG SET json.max-document-size ${document.length}`);
  await store(` ${document} `);
  for (const line of [
    `SET $ [${document}]`,
    'SET $.n 10',
    'MERGE $ {"x":1}',
    'MSET $.n 1 k $.a [1,2]',
    'MSET $.a 1 k $.* "ab"  k $.* "abcdef"',
    'STRAPPEND $.s "x"',
    'ARRAPPEND $.a 1',
    'NUMINCRBY $.n 1',
    'TOGGLE $.t',
  ]) {
    const [name, ...args] = line.split(/ +/);
    await expectRefusal([`JSON.${name}`, 'k', ...args], /^LIMIT Document size/);
  }
  expect(await client.send('JSON.SET', 'k', '$.a', '"x"')).toBe('OK');
  await run(client, 'JSON.MERGE k $ {"n":8}', 'JSON.MERGE k $ {"t":null,"u":true}');
  expect(await text()).toBe('{"s":"\\n","a":"x","n":8,"u":true}');
});

test('JSON.MSET with a repeated key may fill the size limit', async () => {
  await run(client, 'CONFIG SET json.max-document-size 17', 'JSON.SET k $ {"s":"old","n":1}');
  await run(client, 'JSON.MSET k $.n 2 k $.s "new"');
  expect(await text()).toBe('{"s":"new","n":2}');
  await run(client, 'JSON.MSET k $ {"s":"all","n":3} k $.n 4');
  expect(await text()).toBe('{"s":"all","n":4}');
  await expectRefusal(['JSON.MSET', 'k', '$.n', 5, 'k', '$.s', '"more"'], /^LIMIT Document size/);
  await expectRefusal(['JSON.MSET', 'k', '$.s', 1, 'k', '$.t', 1], /^LIMIT Document size/);
});

test('a number that valkey-json could not load is refused', async () => {
  const digits = '1234567890'.repeat(3);
  for (const [mantissa, largest] of [
    ['1.5', 309],
    [`1.${digits}`, 325],
    [`-12345.${digits}`, 321],
    [`0.000${digits}`, 328],
    [`${digits}.5`, 308],
  ] as const) {
    await store(`${mantissa}e${largest}`);
    await expectRefusal(['JSON.SET', 'k', '$', `${mantissa}e${largest + 1}`], /^SYNTAXERR/);
  }
});

test('the deepest documents work, and deeper ones are refused', async () => {
  await store(nested(128));
  await expectRefusal(['JSON.SET', 'k', '$', '['.repeat(1e6)], /^LIMIT .* at offset 128$/);
  await expectRefusal(['JSON.ARRAPPEND', 'k', '$..*', '[]'], /^LIMIT/);
  await run(client, 'CONFIG SET json.max-path-limit 1000');
  const deepest = nested(1000, `"${'x'.repeat(3000)}"`);
  await store(deepest);
  const [payload] = await run(
    client,
    'DUMP k',
    'JSON.GET k INDENT x $..[0]..[0][?(@==1)]',
    'JSON.DEBUG DEPTH k',
  );
  await run(client, 'CONFIG SET json.max-path-limit 1', ['RESTORE', 'k', 0, payload as string, 'REPLACE']);
  expect(await text()).toBe(deepest);
});

test('no path multiplies the work or the reply without limit', async () => {
  await store(nested(100, '1'));
  expect(await client.send('JSON.TYPE', 'k', `$${'..*'.repeat(20)}`)).toHaveLength(81);
  await expectRefusal(['JSON.GET', 'k', `$${'..*'.repeat(21)}`], /^LIMIT/);
  await expectRefusal(['JSON.GET', 'k', `$${'[0,0]'.repeat(60)}`], /^LIMIT .* work/);
  await expectRefusal(['JSON.GET', 'k', `$[?(${'('.repeat(50_000)}`], /^LIMIT/);
  await expectRefusal(['JSON.GET', 'k', '.a'.repeat(70_000)], /^LIMIT/);
  await expectRefusal(['JSON.GET', 'k', 'INDENT', ' '.repeat(1e6)], /^LIMIT The reply/);
  await store(`["${'x'.repeat(1e6)}",[${Array(1000).fill(0)}]]`);
  const copies = `$[${Array(1000).fill(0)}]`;
  await expectRefusal(['JSON.GET', 'k', copies], /^LIMIT The reply/);
  await expectRefusal(['JSON.RESP', 'k', copies], /^LIMIT The reply/);
  await expectRefusal(['JSON.SET', 'k', '$[1][*]', `"${'x'.repeat(1e6)}"`], /^LIMIT Document size/);
});

test('the paths of JSON.MSET share one limit on work', async () => {
  await store(`["${'x'.repeat(640_000)}"]`);
  const costly = ['k', `$[?(${Array(300).fill('@<$[0]').join('||')})]`, 1];
  await run(client, ['JSON.MSET', ...costly]);
  await expectRefusal(['JSON.MSET', ...Array(10).fill(costly).flat()], /^LIMIT .* work/);
});

test('a change to a large document logs only itself and takes about the time that it does in a small one', async () => {
  const measure = async (size: number) => {
    const names = Array.from({ length: size }, (_, i) => `m${i}`);
    await store(JSON.stringify({ object: Object.fromEntries(names.map((name) => [name, 1])), array: names }));
    const edits = [
      'JSON.DEL k $.object.m5',
      'JSON.SET k $.object.m5 2',
      'JSON.MERGE k $.object {"m6":3}',
      'JSON.ARRINSERT k $.array 5 1',
      'JSON.ARRPOP k $.array 0',
    ];
    const logged = async () => Number(await infoField(client, 'aof_current_size', 'persistence'));
    const before = await logged();
    await run(client, 'CONFIG RESETSTAT', ...Array(200).fill(edits).flat());
    const medians = String(await client.send('INFO', 'latencystats')).matchAll(/json\.\w+:p50=([\d.]+)/g);
    return { bytes: (await logged()) - before, medians: [...medians].map(([, us]) => Number(us)) };
  };
  const [small, large] = [await measure(100), await measure(100_000)];
  expect(large.bytes).toBe(small.bytes);
  expect(large.medians).toHaveLength(5);
  for (const [i, us] of large.medians.entries()) expect(us).toBeLessThan(10 * small.medians[i]! + 5);
});
