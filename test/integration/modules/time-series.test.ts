/** Time series: Redis's replies and formats, limits and bad input. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { fromHex } from '../../support/bloom.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

interface Recording {
  readonly name: string;
  /** The RESP3 reply is left out if it is the same. */
  readonly steps: [command: string, resp2: string, resp3?: string][];
  /** The final value of the key `a` in an RDB file, which unlike Redis's DUMP has the rules. In hexadecimal. */
  readonly saved?: string;
}

/** The replies of Redis 8.8 with RedisTimeSeries 8.8.0 to our own inputs. */
const RECORDINGS: readonly Recording[] = readFileSync(
  new URL('../../support/time-series-recorded.jsonl', import.meta.url),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));
/** The rows instead of the recorded ones, where Redis 8.8 swaps `first` and `last` or omits a gap at an edge. */
const CORRECTED: Readonly<Record<string, string>> = {
  'TS.RANGE a 25 65 AGGREGATION sum 10 EMPTY': '20,0 30,0 40,7 50,0 60,0',
  'TS.RANGE a 25 65 AGGREGATION last 10 EMPTY': '20,3 30,3 40,7 50,7 60,7',
  'TS.RANGE a 25 65 AGGREGATION first 10 EMPTY': '20,NaN 30,NaN 40,7 50,NaN 60,NaN',
  'TS.REVRANGE a 25 65 AGGREGATION sum 10 EMPTY': '60,0 50,0 40,7 30,0 20,0',
  'TS.REVRANGE a 25 65 AGGREGATION last 10 EMPTY': '60,7 50,7 40,7 30,3 20,3',
  'TS.REVRANGE a 25 65 AGGREGATION first 10 EMPTY': '60,NaN 50,NaN 40,7 30,NaN 20,NaN',
  'TS.REVRANGE a 0 100 AGGREGATION last 10 EMPTY': '70,4 60,7 50,7 40,7 30,3 20,3 10,3',
  'TS.REVRANGE a 0 100 AGGREGATION first 10 EMPTY': '70,2 60,NaN 50,NaN 40,7 30,NaN 20,NaN 10,1',
};
const SAVED = RECORDINGS.flatMap(({ saved }) => (saved === undefined ? [] : [fromHex(saved)]));
const FOOTER = `\x0b${'\0'.repeat(9)}`;
const VERSION_AT = 9;
/** The two parts of IGNORE 0 0, which version 7 lacks. */
const NO_IGNORE = `\x02\0\x04${'\0'.repeat(8)}`;
const LAST_TIME = 2n ** 63n - 1n;

let server: RunningKvasir;
let client: RespClient;

const ask = (line: string) => client.send(...line.split(' '));

/** Leaves out sizes, and the last digits of long fractions. */
const comparable = (reply: string): string =>
  reply
    .replace(/(memoryUsage|chunkCount)\r\n:\d+/g, '$1')
    .replace(/\d+\.\d{9,}/g, (text) => String(Number(Number(text).toPrecision(9))));

beforeAll(async () => {
  server = await startKvasir(['--enable-debug-command', 'yes', '--rdbcompression', 'no']);
  client = await server.connect();
  await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
});
afterAll(() => server.kill());
beforeEach(() => run(client, 'FLUSHALL'));

test.each(RECORDINGS)("$name: Redis's replies and saved value", async ({ name, steps, saved }) => {
  const own = await server.connect();
  for (const protocol of [2, 3]) {
    await run(own, 'FLUSHALL', `HELLO ${protocol}`, `CONFIG SET command-slice-threshold ${3 - protocol}`);
    for (const [command, resp2, resp3 = resp2] of steps) {
      if (command in CORRECTED) {
        expect(((await ask(command)) as unknown[]).join(' '), command).toBe(CORRECTED[command]);
        continue;
      }
      const reply = (await own.raw(...command.split(' '))).toString('latin1');
      expect(comparable(reply), command).toBe(comparable(protocol === 2 ? resp2 : resp3));
    }
  }
  if (saved === undefined) return;
  await run(client, ['RESTORE', 'copy', 0, fromHex(saved) + FOOTER]);
  expect(await ask('DEBUG DIGEST-VALUE copy')).toEqual(await ask('DEBUG DIGEST-VALUE a'));
  // The state of a rule has unused fields, which differ.
  if (name === 'rules') return;
  const dump = String(await ask('DUMP a'));
  const parts = fromHex(saved).slice(VERSION_AT + 1);
  // The last time and value have the same form, and come first.
  const ignoreAt = dump.charCodeAt(VERSION_AT) === 7 ? parts.lastIndexOf(NO_IGNORE) : parts.length;
  expect(dump.slice(VERSION_AT + 1, -8)).toBe(
    `${parts.slice(0, ignoreAt)}${parts.slice(ignoreAt + NO_IGNORE.length)}\x0b\0`,
  );
});

test.each(['COMPRESSED', 'UNCOMPRESSED'])(
  '%s chunks agree with a map under late samples and deletions',
  async (encoding) => {
    const random = new Random(1);
    const model = new Map<number, number>();
    const commands = [`TS.CREATE k CHUNK_SIZE 128 DUPLICATE_POLICY LAST ENCODING ${encoding}`];
    for (let i = 0; i < 2000; i++) {
      const time = random.int(0, 300) * random.pick([1, 100, 1e6, 1e12]);
      if (random.chance(0.02)) {
        commands.push(`TS.DEL k ${time} ${2 * time}`);
        for (const one of model.keys()) if (one >= time && one <= 2 * time) model.delete(one);
      } else {
        model.set(time, random.pick([1, i, -i / 7 - 1, i * 1e300, 1 + i * Number.EPSILON]));
        commands.push(`TS.ADD k ${time} ${model.get(time)}`);
      }
    }
    await run(client, ...commands, 'DEBUG RELOAD');
    const rows = (await ask('TS.RANGE k - +')) as unknown[][];
    expect(rows.map((row) => row.map(Number))).toEqual([...model].sort(([a], [b]) => a - b));
  },
);

test('the ends of time, and the limit on empty buckets', async () => {
  await run(
    client,
    'TS.CREATE k',
    'TS.CREATE d',
    `TS.CREATERULE k d AGGREGATION twa ${LAST_TIME} 5`,
    `TS.MADD k 0 2 k ${LAST_TIME} 2 k 9 2`,
  );
  expect(await ask('TS.RANGE d - + LATEST')).toEqual([
    [0, '2'],
    [5, '2'],
  ]);
  expect(await ask('TS.RANGE k - + AGGREGATION sum 1 EMPTY')).toMatchObject({
    message: expect.stringContaining('use COUNT'),
  });
  expect(await ask('TS.REVRANGE k - + COUNT 3 AGGREGATION twa 1 EMPTY BUCKETTIMESTAMP +')).toHaveLength(3);
  expect(await run(client, 'TS.DEL k - +', 'TS.GET d LATEST')).toEqual([3, []]);
});

test('a damaged value is refused, or gives a series that works and can be loaded again', async () => {
  const random = new Random(2);
  let refused = 0;
  for (let i = 0; i < 600; i++) {
    const bytes = Buffer.from(random.pick(SAVED), 'latin1');
    bytes[random.int(10, bytes.length - 1)] = random.pick([0, 0x7f, 0xff, random.int(0, 255)]);
    if ((await client.send('RESTORE', `k${i}`, 0, bytes.toString('latin1') + FOOTER)) instanceof RespError)
      refused++;
    else
      await run(
        client,
        `TS.RANGE k${i} - + AGGREGATION twa 9`,
        `TS.DEL k${i} 2 30`,
        `TS.ADD k${i} ${LAST_TIME} 1`,
      );
  }
  expect(refused).toBeGreaterThan(50);
  const [before, , after] = await run(client, 'DEBUG DIGEST', 'DEBUG RELOAD', 'DEBUG DIGEST');
  expect(after).toBe(before);
});

test('samples that Redis has saved out of order are sorted, within a chunk and across chunks', async () => {
  const bytesOf = (time: number) => Buffer.from(BigInt64Array.of(BigInt(time)).buffer).toString('latin1');
  await run(client, 'TS.CREATE k ENCODING UNCOMPRESSED CHUNK_SIZE 48');
  for (let i = 1; i <= 9; i++) await run(client, `TS.ADD k ${100 + i} ${i}`);
  const payload = String(await ask('DUMP k'))
    .replace(bytesOf(104), bytesOf(102))
    .replace(bytesOf(109), bytesOf(50));
  await run(client, ['RESTORE', 'sorted', 0, payload]);
  expect(((await ask('TS.RANGE sorted - +')) as unknown[]).join(' ')).toBe(
    '50,9 101,1 102,4 103,3 105,5 106,6 107,7 108,8',
  );
});

test('values with few decimals are printed in their shortest form', async () => {
  const values = [
    '1',
    '-1.001',
    '10.01',
    '99.9',
    '1.0005',
    '999999999.999',
    '1000000000.5',
    '2.0000000000000004',
  ];
  await run(client, ...values.map((value, i) => `TS.ADD k ${i} ${value}`));
  expect(await ask('TS.RANGE k - +')).toEqual([...values.entries()]);
});

test('a series is saved in the lowest version that holds it', async () => {
  await run(client, 'TS.CREATE k DUPLICATE_POLICY LAST', 'TS.CREATE d', 'TS.MADD k 1 1 k 9 1');
  for (const [command, version] of [
    ['TS.CREATERULE k d AGGREGATION avg 10', 7],
    ['TS.ADD k 5 nan', 9],
    ['TS.ADD k 5 2', 7],
    ['TS.ALTER k IGNORE 1 0', 8],
    ['TS.ADD k 20 nan', 9],
    ['TS.DEL k 20 20', 8],
    ['TS.DELETERULE k d', 8],
    ['TS.CREATERULE k d AGGREGATION countall 10', 9],
  ] as const) {
    const [, ...before] = await run(client, command, 'DUMP k', 'DEBUG DIGEST');
    expect(String(before[0]).charCodeAt(VERSION_AT), command).toBe(version);
    expect(await run(client, 'DEBUG RELOAD', 'DUMP k', 'DEBUG DIGEST')).toEqual(['OK', ...before]);
  }
});

test('a user who may only write adds samples, but cannot read them through a rule', async () => {
  await run(client, 'ACL SETUSER sensor on nopass %W~k ~own +@all');
  const sensor = await server.connect();
  await run(
    sensor,
    'AUTH sensor x',
    'TS.CREATE k',
    'TS.CREATE own',
    'TS.ADD k 1 1',
    'TS.MADD k 2 1',
    'TS.INCRBY k 1',
  );
  for (const command of ['TS.GET k', 'TS.CREATERULE k own AGGREGATION last 1'])
    expect(await sensor.send(...command.split(' '))).toMatchObject({
      message: expect.stringContaining('NOPERM'),
    });
});
