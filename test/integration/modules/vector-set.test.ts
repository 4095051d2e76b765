/** The vector set commands, where they go beyond Redis or need no peer. test/interop/vector-sets.test.ts compares the rest. */
import { createClient } from 'redis';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import type { RespClient } from '../../support/resp-client.js';
import { fillVectors, recallOf } from '../../support/vectors.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir();
  client = await server.connect();
});
beforeEach(() => run(client, 'FLUSHALL'));
afterAll(() => server.kill());

test.each([2, 3] as const)('node-redis with RESP%i', async (RESP) => {
  const redis = await createClient({ socket: { host: '127.0.0.1', port: server.port }, RESP }).connect();
  onTestFinished(() => redis.destroy());
  const options = { QUANT: 'NOQUANT', M: 8, EF: 50, CAS: true } as const;
  expect(await redis.vAdd('k', [2, 0], 'a', { ...options, SETATTR: { n: 1 } })).toBe(true);
  expect(await redis.vAdd('k', [1, 1], 'b', options)).toBe(true);
  expect(await redis.vAdd('k', [0, 4], 'b', options)).toBe(false);
  expect(await redis.vSetAttr('k', 'b', { n: 2 })).toBe(true);
  expect(await redis.vGetAttr('k', 'b')).toEqual({ n: 2 });
  expect([await redis.vCard('k'), await redis.vDim('k')]).toEqual([2, 2]);
  expect(await redis.vEmb('k', 'b')).toEqual([0, 4]);
  expect(await redis.vEmbRaw('k', 'b')).toMatchObject({ quantization: 'f32', l2Norm: 4 });
  expect(await redis.vInfo('k')).toMatchObject({ 'quant-type': 'f32', 'hnsw-m': 8, size: 2 });
  expect(await redis.vSim('k', [1, 5], { EF: 10, NOTHREAD: true })).toEqual(['b', 'a']);
  expect(await redis.vSim('k', 'a', { FILTER: '.n > 1', 'FILTER-EF': 1, TRUTH: true })).toEqual(['b']);
  expect(await redis.vSim('k', 'a', { EPSILON: 0.4 })).toEqual(['a']);
  expect({ ...(await redis.vSimWithScores('k', 'a')) }).toEqual({ a: 1, b: 0.5 });
  expect((await redis.vLinks('k', 'a')).at(-1)).toEqual(['b']);
  expect({ ...(await redis.vLinksWithScores('k', 'a')).at(-1) }).toEqual({ b: 0.5 });
  expect(await redis.vRange('k', '(a', '+', 5)).toEqual(['b']);
  expect(await redis.vRem('k', 'a')).toBe(true);
  expect(await redis.vRandMember('k', -2)).toEqual(['b', 'b']);
  expect(await redis.vAdd('reduced', [1, 2, 3, 4], 'a', { REDUCE: 2 })).toBe(true);
  expect(await redis.vDim('reduced')).toBe(2);
});

test.each(['Q8', 'NOQUANT', 'BIN'])(
  '%s keeps its recall under filters and removals',
  async (quantization) => {
    await run(client, ...fillVectors('k', 2000, quantization));
    for (const options of [[], ['FILTER', '.n % 2 == 0'], ['FILTER', '.n % 400 == 0']])
      expect(await recallOf(client, 'k', ...options), `${options}`).toBeGreaterThan(0.95);
    const full = Number(await client.send('MEMORY', 'USAGE', 'k'));
    await run(client, ...Array.from({ length: 1500 }, (_, i) => ['VREM', 'k', i]));
    expect(await recallOf(client, 'k')).toBeGreaterThan(0.95);
    expect(await client.send('MEMORY', 'USAGE', 'k')).toBeLessThan(full * 0.35);
  },
);

test('filters have booleans, negation, exponents, escapes and limits', async () => {
  await run(client, ['VADD', 'k', 'VALUES', 1, 1, 'a', 'SETATTR', '{"t":true,"n":0.01,"s":"a\\"\\n"}']);
  const filter = (text: string) => client.send('VSIM', 'k', 'ELE', 'a', 'FILTER', text);
  const nested = (depth: number) => `${'1 ** '.repeat(depth)}1`;
  for (const text of [
    '.t == true',
    '.t in [true]',
    '-.n == -1e-2',
    'not not .t',
    '.s == "a\\"\\n"',
    nested(128),
  ])
    expect(await filter(text), text).toEqual(['a']);
  for (const text of [nested(129), '('.repeat(60_000), '!'.repeat(60_000), '.t not in [1]', '.', '"\\'])
    expect(await filter(text)).toMatchObject({
      message: expect.stringMatching(/^ERR syntax error in FILTER/),
    });
  expect(await filter(`1${' '.repeat(65_536)}`)).toMatchObject({
    message: expect.stringContaining('longer'),
  });
});

test('a refused vector creates no key', async () => {
  const zeros = (count: number) => Buffer.alloc(4 * count);
  for (const vector of [
    ['VALUES', 2, 'inf', 1],
    ['VALUES', 2, '1e39', 1],
    ['VALUES', 2, '3e38', '3e38'],
    ['FP32', Buffer.from([0, 0, 0xc0, 0x7f])],
    ['FP32', zeros(65_537)],
    ['REDUCE', 4097, 'FP32', zeros(4097)],
  ])
    expect(await client.send('VADD', 'k', ...vector, 'a')).toMatchObject({ message: expect.any(String) });
  expect(await client.send('EXISTS', 'k')).toBe(0);
  await run(client, 'VADD k VALUES 2 3e30 4e30 long', 'VADD k VALUES 2 -3e-30 4e-30 short');
  expect(await client.send('VSIM', 'k', 'VALUES', 2, -1, 1)).toEqual(['short', 'long']);
});

test('VLOAD checks its arguments', async () => {
  const factors = Buffer.from(Float32Array.of(1, 1).buffer);
  const valid = [1, 0, 16, 1, '', 'a', '\x7f', factors, '', 1, 'missing'];
  for (const [at, value] of [
    [0, 0],
    [2, 3],
    [3, 3],
    [4, 'x'],
    [6, ''],
    [7, ''],
    [9, 2],
  ] as const)
    expect(await client.send('VLOAD', 'k', ...valid.with(at, value))).toMatchObject({
      message: expect.any(String),
    });
  expect(await client.send('VLOAD', 'k', ...valid, ...Array(17).fill(0))).toEqual({
    message: 'ERR too many layers',
  });
  expect(await client.send('VLOAD', 'k', ...valid)).toBe('OK');
  expect(await client.send('VLOAD', 'k', ...valid)).toEqual({ message: 'ERR element already exists' });
  await run(client, ['VLOAD', 'k', ...valid.slice(0, 9).with(5, 'b'), 3, 'a', 'a', 'b', 1, 'a']);
  expect(await run(client, 'VLINKS k a', 'VLINKS k b')).toEqual([[['b']], [[], ['a']]]);
});

test('VRANDMEMBER reaches every element, also after most are removed', async () => {
  await run(client, ...fillVectors('k', 200));
  for (const count of [3, 100, 200]) {
    const names = (await client.send('VRANDMEMBER', 'k', count)) as string[];
    expect([names.length, new Set(names).size]).toEqual([count, count]);
  }
  expect(new Set((await client.send('VRANDMEMBER', 'k', -10_000)) as string[]).size).toBe(200);
  await run(client, ...Array.from({ length: 197 }, (_, i) => ['VREM', 'k', i]));
  expect(new Set((await client.send('VRANDMEMBER', 'k', -200)) as string[]).size).toBe(3);
});
