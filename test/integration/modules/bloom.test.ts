/** The BF commands: both hash schemes, their formats, bad input, and real clients. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { createClient, RESP_TYPES } from 'redis';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { bitmapWith, fromHex, REDIS_HEADER, VALKEY_BITMAP, VALKEY_BLOB } from '../../support/bloom.js';
import { REDIS_FILTERS } from '../../support/bloom-recorded.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { commandText, type RespClient, RespError } from '../../support/resp-client.js';

const OPTIONS = ['--enable-debug-command', 'yes', '--rdbcompression', 'no'];
const FOOTER_BYTES = 10;
const TOO_LARGE = new RespError('ERR operation exceeds bloom object memory limit');

let server: RunningKvasir;
let client: RespClient;

const ask = (line: string) => client.send(...line.split(' '));
const withoutFooter = (payload: unknown) => String(payload).slice(0, -FOOTER_BYTES);
const patched = (bytes: string, at: number, hex: string) =>
  bytes.slice(0, at) + fromHex(hex) + bytes.slice(at + hex.length / 2);
const restore = (body: string) =>
  client.send('RESTORE', 'r', 0, body + fromHex('5000 0000000000000000'), 'REPLACE');

beforeAll(async () => {
  server = await startKvasir([...OPTIONS, '--bf.bloom-use-random-seed', 'no']);
  client = await server.connect();
  await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
});
beforeEach(async () => void (await run(client, 'FLUSHALL')));
afterAll(() => server.kill());

test("Valkey's scheme gives the known bits, in each of its forms", async () => {
  const chain = fromHex('07 816e5a2899f96dac01 0201 0202 047b14ae47e17a843f 04000000000000e03f 0200');
  const numbers = fromHex('024064 0201');
  const bitmap = fromHex('0540a5') + VALKEY_BITMAP;
  const body = `${chain}${numbers}${bitmap}\0`;
  await run(client, 'BF.ADD added item', ['BF.LOAD', 'loaded', VALKEY_BLOB]);
  expect(await restore(`${chain}${bitmap}${numbers}\0`)).toBe('OK');
  for (const key of ['added', 'loaded', 'r']) expect(withoutFooter(await ask(`DUMP ${key}`))).toBe(body);
  expect(await restore(body)).toBe('OK');
  expect(await run(client, 'TYPE r', 'BF.MEXISTS r item other')).toEqual(['bloomfltr', [1, 0]]);
  expect(await ask('BF.INFO r')).toEqual([
    ...['Capacity', 100, 'Size', expect.any(Number), 'Number of filters', 1, 'Number of items inserted', 1],
    ...[
      'Error rate',
      '0.01',
      'Expansion rate',
      2,
      'Tightening ratio',
      '0.5',
      'Max scaled capacity',
      26214300,
    ],
  ]);
});

test("Redis's scheme gives the known bits", async () => {
  await run(client, ['BF.LOADCHUNK', 'k', 1, REDIS_HEADER], 'BF.ADD k item');
  expect(await run(client, 'TYPE k', 'BF.SCANDUMP k 1')).toEqual([
    'MBbloom--',
    [145, bitmapWith(144, [99, 231, 395, 527, 659, 823, 955, 1087])],
  ]);
});

test("replies and dumps are RedisBloom's", async () => {
  const resp3 = await server.connect();
  await resp3.send('HELLO', 3);
  for (const { create, header, steps, dump } of REDIS_FILTERS) {
    const key = create[1]!;
    await run(client, ['BF.LOADCHUNK', key, 1, header], ['RESTORE', 'r', 0, dump, 'REPLACE']);
    for (const [args, reply] of steps)
      expect((await resp3.raw(...args)).toString('latin1'), args.join(' ')).toBe(reply);
    for (const name of [key, 'r']) expect(withoutFooter(await ask(`DUMP ${name}`))).toBe(withoutFooter(dump));
  }
});

test('the commands that Redis propagates rebuild its filters, whatever the local defaults', async () => {
  const own = await startKvasir([...OPTIONS, '--appendonly', 'yes', '--bf-initial-size', '7']);
  onTestFinished(() => own.kill());
  const log = REDIS_FILTERS.flatMap(({ create, steps }) => [create, ...steps.map(([args]) => args)])
    .filter(([name]) => !/EXISTS|CARD|INFO|DEBUG|SCANDUMP/.test(name!))
    .map((args) => commandText(...args));
  appendFileSync(join(own.directory, 'appendonlydir/appendonly.aof.1.incr.aof'), log.join(''), 'latin1');
  const loader = await own.connect();
  await run(loader, 'DEBUG LOADAOF');
  expect(own.log).not.toContain('filter is full');
  for (const { create, dump } of REDIS_FILTERS)
    expect(withoutFooter(await loader.send('DUMP', create[1]!))).toBe(withoutFooter(dump));
});

test('a growing chain finds every item and keeps its error rate', async () => {
  const items = (prefix: string) => Array.from({ length: 5000 }, (_, i) => `${prefix}${i}`);
  const [, present, absent] = await run(
    client,
    ['BF.MADD', 'k', ...items('in')],
    ['BF.MEXISTS', 'k', ...items('in')],
    ['BF.MEXISTS', 'k', ...items('out')],
  );
  expect(present).not.toContain(0);
  expect((absent as number[]).filter(Boolean).length).toBeLessThan(5000 * 0.03);
  expect(await run(client, 'BF.INFO k FILTERS', 'BF.INFO k CAPACITY')).toEqual([6, 6300]);
});

test.each([
  ['BF.RESERVE k x 1', /bad error rate/],
  ['BF.RESERVE k 1 1', /error rate range/],
  ['BF.RESERVE k 0.1 0', /larger than 0/],
  ['BF.RESERVE k 0.1 -1', /bad capacity/],
  ['BF.RESERVE k 1e-300 9223372036854775807', /memory limit/],
  ['BF.RESERVE k 0.01 120000000', /memory limit/],
  ['BF.RESERVE k 0.1 1 EXPANSION', /no expansion/],
  ['BF.RESERVE k 0.1 1 EXPANSION 4294967296', /bad expansion/],
  ['BF.RESERVE k 0.1 1 EXPANSION 2 NONSCALING', /cannot expand/],
  ['BF.RESERVE k 0.1 1 x', /unknown argument/],
  ['BF.INSERT k CAP 1', /unknown argument/],
  ['BF.INSERT k ITEMS', /wrong number/],
  ['BF.INSERT k ERROR', /wrong number/],
  ['BF.INSERT k SEED short', /invalid seed/],
  ['BF.INSERT k TIGHTENING 1', /tightening ratio range/],
  ['BF.INSERT k NOCREATE ITEMS a', /not found/],
  ['BF.INSERT k VALIDATESCALETO 26214301', /exceed memory limit/],
  ['BF.INSERT k VALIDATESCALETO 1000000 EXPANSION 1', /degrade to 0/],
  ['BF.INSERT k VALIDATESCALETO 1000000 EXPANSION 1 TIGHTENING 0.999', /max number of filters/],
  ['BF.INSERT k VALIDATESCALETO 1 NONSCALING', /together/],
  ['BF.INFO k', /not found/],
  ['BF.LOADCHUNK k 2 x', /not found/],
  ['CONFIG SET bf.bloom-fp-rate 1', /above 0 and below 1/],
])('%s is refused', async (line, error) => {
  expect(await ask(line)).toMatchObject({ message: expect.stringMatching(error) });
  expect(await ask('DBSIZE')).toBe(0);
});

test('a chain that cannot grow refuses the item, and every command refuses another type', async () => {
  await run(client, 'BF.RESERVE k 1e-9 1 EXPANSION 4294967295', 'SET plain 1');
  expect(await ask('BF.MADD k a b c')).toEqual([1, TOO_LARGE]);
  expect(await run(client, 'BF.CARD k', 'BF.INFO k FILTERS')).toEqual([1, 1]);
  const lines =
    'ADD a,MADD a,EXISTS a,MEXISTS a,CARD,INFO,DEBUG,INSERT,RESERVE 0.1 1,LOAD a,SCANDUMP 0,LOADCHUNK 1 a';
  for (const [name, ...rest] of lines.split(',').map((line) => line.split(' ')))
    expect(await client.send(`BF.${name}`, 'plain', ...rest)).toMatchObject({
      message: expect.stringMatching(/^WRONGTYPE/),
    });
});

test('damaged payloads are refused', async () => {
  const prefixes = (bytes: string) => Array.from(bytes, (_, size) => bytes.slice(0, size));
  const blobs = [
    ...prefixes(VALKEY_BLOB),
    `${VALKEY_BLOB}\0`,
    patched(VALKEY_BLOB, 0, '02'), // version
    patched(VALKEY_BLOB, 11, 'f87f'), // error rate
    patched(VALKEY_BLOB, 22, 'ffffffffffffffff'), // filter count
    patched(VALKEY_BLOB, 39, '79'), // byte count
    patched(VALKEY_BLOB, 47, '00'), // hash count
    patched(VALKEY_BLOB, 47, 'ffffffff'),
    patched(VALKEY_BLOB, 203, '65'), // more items than the capacity
  ];
  const headers = [
    ...prefixes(REDIS_HEADER),
    patched(REDIS_HEADER, 0, '01'), // total of items
    patched(REDIS_HEADER, 12, '15'), // options
    patched(REDIS_HEADER, 28, '00'), // bit count
    patched(REDIS_HEADER, 72, '0b'), // exponent
  ];
  const replies = await client.pipeline([
    ...blobs.map((blob) => ['BF.LOAD', 'k', blob]),
    ...headers.map((header) => ['BF.LOADCHUNK', 'k', 1, header]),
  ]);
  expect(replies).toEqual(replies.map(() => new RespError('ERR bloom object decoding failed')));
  const gigabyte = patched(REDIS_HEADER, 20, '00000040000000000000000002000000');
  expect(await client.send('BF.LOADCHUNK', 'k', 1, gigabyte)).toEqual(TOO_LARGE);

  const [, dump] = await run(client, 'BF.ADD whole item', 'DUMP whole');
  for (const body of [dump, REDIS_FILTERS[0]!.dump].map(withoutFooter)) {
    const cut = await Promise.all(prefixes(body).slice(1, 250).map(restore));
    expect(cut.filter((reply) => !(reply instanceof RespError))).toEqual([]);
  }
  expect(await ask('KEYS *')).toEqual(['whole']);
});

test.each([2, 3] as const)('node-redis with RESP%i', async (RESP) => {
  const redis = await createClient({ socket: { host: '127.0.0.1', port: server.port }, RESP }).connect();
  onTestFinished(() => redis.destroy());
  const { bf } = redis;
  expect(await bf.reserve('k', 1e-6, 2, { EXPANSION: 3 })).toBe('OK');
  expect(await bf.add('k', 'a')).toBe(true);
  expect(await bf.mAdd('k', ['a', 'b'])).toEqual([false, true]);
  expect(await bf.insert('k', ['c'], { NOCREATE: true })).toEqual([true]);
  expect(await bf.exists('missing', 'a')).toBe(false);
  expect(await bf.card('k')).toBe(3);
  expect(await bf.info('k')).toMatchObject({ Capacity: 8, 'Number of filters': 2, 'Expansion rate': 3 });
  const binary = redis.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  let piece = await binary.bf.scanDump('k', 0);
  for (; piece.iterator !== 0; piece = await binary.bf.scanDump('k', piece.iterator))
    expect(await bf.loadChunk('copy', piece.iterator, piece.chunk)).toBe('OK');
  expect(await bf.mExists('copy', ['a', 'c', 'd'])).toEqual([true, true, false]);
  expect(await ask('DUMP copy')).toBe(await ask('DUMP k'));
});

test.each([2, 3] as const)('ioredis with RESP%i', async (protocol) => {
  const redis = new Redis({ host: '127.0.0.1', port: server.port, protocol });
  onTestFinished(() => redis.disconnect());
  expect(await redis.call('BF.MADD', 'k', 'a', 'a')).toEqual([1, 0]);
  expect(await redis.call('BF.INFO', 'k', 'ITEMS')).toBe(1);
});
