/** Cuckoo filters, count-min sketches, top-k lists and t-digests: Redis's replies and formats, limits and bad input. */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { fromHex } from '../../support/bloom.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { commandText, type RespClient, RespError } from '../../support/resp-client.js';

interface Recording {
  readonly name: string;
  /** The RESP3 reply is left out if it is the same. */
  readonly steps: [command: string, resp2: string, resp3?: string][];
  /** The final DUMP of the key `name`, uncompressed, in hexadecimal. */
  readonly dump?: string;
}

/** The replies of Redis 8.8 with RedisBloom 8.8.0 to our own inputs. Its top-k lists decay always or never. */
const RECORDINGS: readonly Recording[] = readFileSync(
  new URL('../../support/sketches-recorded.jsonl', import.meta.url),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));
const OPTIONS = ['--enable-debug-command', 'yes', '--rdbcompression', 'no'];
const FOOTER_BYTES = 10;

let server: RunningKvasir;
let client: RespClient;

const ask = (line: string) => client.send(...line.split(' '));
const refusal = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

/** Leaves out sizes in bytes, and the last digits of fractions. */
const comparable = (reply: string): string =>
  reply
    .replace(/(Size|Memory usage)\r\n:\d+/, '$1')
    .replace(/(?:(\$)\d+\r\n)?(-?\d+\.\d+)(?=\r)/g, (_, bulk = '', text) => bulk + Math.fround(Number(text)));

beforeAll(async () => {
  server = await startKvasir(OPTIONS);
  client = await server.connect();
});
afterAll(() => server.kill());
beforeEach(() => run(client, 'FLUSHALL', 'CONFIG SET maxmemory 0'));

test.each(RECORDINGS)("$name: Redis's replies and payload", async ({ name, steps, dump }) => {
  const own = await server.connect();
  for (const protocol of [2, 3]) {
    await run(own, 'FLUSHALL', `HELLO ${protocol}`);
    for (const [command, resp2, resp3 = resp2] of steps) {
      const reply = (await own.raw(...command.split(' '))).toString('latin1');
      expect(comparable(reply), command).toBe(comparable(protocol === 2 ? resp2 : resp3));
    }
  }
  if (dump === undefined) return;
  await run(client, ['RESTORE', 'copy', 0, fromHex(dump)]);
  const read = (key: string) =>
    ask(name.endsWith('td') ? `TDIGEST.QUANTILE ${key} 0 0.1 0.5 0.9 1` : `DEBUG DIGEST-VALUE ${key}`);
  expect(await read('copy')).toEqual(await read(name));
  // The recordings have zeros where Redis left addresses. The version is one that Redis accepts.
  expect(String(await ask('DUMP copy')).slice(0, -8)).toBe(`${fromHex(dump).slice(0, -FOOTER_BYTES)}\x0b\0`);
});

test('the commands that Redis propagates are replayed without an error, whatever the parameters', async () => {
  const own = await startKvasir([
    ...OPTIONS,
    '--appendonly',
    'yes',
    '--cf-bucket-size',
    '9',
    '--cf-max-expansions',
    '1',
  ]);
  onTestFinished(() => own.kill());
  const log = [
    'CF.INSERT f c 16 i a',
    'CF.ADD f b',
    'CF.RESERVE full 4 BUCKETSIZE 2 EXPANSION 0 ignored 1',
    ...Array<string>(3).fill('CF.ADD full a'),
    'TOPK.RESERVE t 2',
    'TOPK.INCRBY t a 2 b x c 1',
    'TDIGEST.CREATE d',
    'TDIGEST.MERGE e 1 d OVERRIDE ignored',
  ];
  appendFileSync(
    join(own.directory, 'appendonlydir/appendonly.aof.1.incr.aof'),
    log.map((line) => commandText(...line.split(' '))).join(''),
  );
  expect(
    await run(await own.connect(), 'DEBUG LOADAOF', 'CF.DEBUG f', 'TOPK.LIST t', 'DBSIZE', 'INFO errorstats'),
  ).toEqual([
    'OK',
    expect.stringContaining('bktsize:9 buckets:2 items:2'),
    ['a'],
    5,
    expect.not.stringContaining('errorstat_'),
  ]);
});

test.each([
  ['CF.RESERVE k 8 BUCKETS 2', /Unknown argument/],
  ['CMS.MERGE k x a', /invalid numkeys/],
  ['CF.RESERVE k 1073741824', /usage-limit/],
  ['CF.INSERT k CAPACITY 60000000 ITEMS a', /^OOM/],
  ['CMS.INITBYDIM k 4294967296 4294967296', /size limit/],
  ['CMS.INITBYPROB k 1e-7 0.1', /usage-limit/],
  ['CMS.INITBYDIM k 10000000 2', /^OOM/],
  ['TOPK.RESERVE k 4294967295 4294967295 4294967295 1', /size limit/],
  ['TOPK.RESERVE k 3000000', /^OOM/],
  ['TDIGEST.CREATE k COMPRESSION 9223372036854775807', /size limit/],
  ['TDIGEST.CREATE k COMPRESSION 2000000', /usage-limit/],
])('%s is refused and creates nothing', async (command, error) => {
  await run(client, 'CONFIG SET maxmemory 30mb');
  expect(await ask(command)).toMatchObject(refusal(error));
  expect(await ask('DBSIZE')).toBe(0);
});

test('a payload with any one byte changed is refused, or gives a value that works and reloads', async () => {
  await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
  for (const [create, write] of [
    ['CF.RESERVE k 4', 'CF.INSERT k ITEMS a a a b'],
    ['CMS.INITBYDIM k 2 2', 'CMS.INCRBY k a 1'],
    ['TOPK.RESERVE k 2 2 1 0.9', 'TOPK.ADD k a b c'],
    ['TDIGEST.CREATE k', 'TDIGEST.ADD k 1 2'],
  ] as const) {
    const payload = String((await run(client, 'DEL k', create, write, 'DUMP k'))[3]);
    const outcomes = new Set<unknown>();
    for (let at = 10; at < payload.length - FOOTER_BYTES; at++) {
      for (const byte of '\0\x3f\xff') {
        const damaged = payload.slice(0, at) + byte + payload.slice(at + 1);
        const [outcome, , dump] = await client.pipeline([
          ['RESTORE', 'k', 0, damaged, 'REPLACE'],
          write.split(' '),
          ['DUMP', 'k'],
        ]);
        outcomes.add(outcome instanceof RespError ? outcome.message : outcome);
        await run(client, ['RESTORE', 'k', 0, String(dump), 'REPLACE']);
      }
    }
    expect(outcomes).toEqual(new Set(['OK', 'ERR Bad data format']));
  }
});

test('a top-k list keeps empty and binary names, and completes its reply after a bad increment', async () => {
  await run(client, 'TOPK.RESERVE k 3');
  expect(await client.send('TOPK.INCRBY', 'k', 'a\0b', 9, '', 2, 'c', -1, 'd', 1)).toMatchObject([
    null,
    null,
    refusal(/increment/),
  ]);
  expect(await run(client, 'DEBUG RELOAD', 'TOPK.LIST k')).toEqual(['OK', ['a\0b', '']]);
});

test('a t-digest keeps the single value that Redis saves without a centroid, and refuses more than it can count', async () => {
  const payload =
    '07814c3212f9360f1000040000000000005940040000000000001c40040000000000001c4002426202000201020004000000000000000004000000000000f03f000e00133c0d31bf898f6d';
  await run(client, ['RESTORE', 'k', 0, fromHex(payload)]);
  expect(await run(client, 'TDIGEST.QUANTILE k 0.5', 'TDIGEST.RANK k 6 7 8')).toEqual([['7'], [-1, 0, 1]]);
  await run(client, ...Array<string>(52).fill('TDIGEST.MERGE k 1 k COMPRESSION 1'), 'DEBUG RELOAD');
  expect(await ask('TDIGEST.MERGE k 1 k')).toMatchObject(refusal(/overflow/));
  expect(await ask('TDIGEST.RANK k 8')).toEqual([2 ** 52]);
});

test('a t-digest loads without the weightless centroid that a restart leaves in Redis', async () => {
  const real = (value: number) => `\x04${Buffer.from(Float64Array.of(value).buffer).toString('latin1')}`;
  await run(client, 'TDIGEST.CREATE t', 'TDIGEST.ADD t 12 15 240');
  const payload = String(await ask('DUMP t')).replace(
    [12, 15, 240, 1].map(real).join(''),
    [0, 15, 240, 0].map(real).join(''),
  );
  await run(
    client,
    'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1',
    ['RESTORE', 'r', 0, payload],
    'DEBUG SET-SKIP-CHECKSUM-VALIDATION 0',
  );
  expect(await run(client, 'TDIGEST.MIN r', 'TDIGEST.MAX r', 'TDIGEST.RANK r 999')).toEqual([
    '12',
    '240',
    [2],
  ]);
});
