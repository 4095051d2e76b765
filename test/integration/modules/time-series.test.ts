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
const SAVED = RECORDINGS.flatMap(({ saved }) => (saved === undefined ? [] : [fromHex(saved)]));
const FOOTER = `\x0b${'\0'.repeat(9)}`;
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
      const reply = (await own.raw(...command.split(' '))).toString('latin1');
      expect(comparable(reply), command).toBe(comparable(protocol === 2 ? resp2 : resp3));
    }
  }
  if (saved === undefined) return;
  await run(client, ['RESTORE', 'copy', 0, fromHex(saved) + FOOTER]);
  expect(await ask('DEBUG DIGEST-VALUE copy')).toEqual(await ask('DEBUG DIGEST-VALUE a'));
  // The state of a rule has unused fields, which differ.
  if (name !== 'rules') expect(String(await ask('DUMP a')).slice(0, -8)).toBe(`${fromHex(saved)}\x0b\0`);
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
