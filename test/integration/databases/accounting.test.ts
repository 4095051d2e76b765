/** INFO dbstats: the size and the counters of each database. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { CAN_COMPRESS } from '../../support/compression.js';
import { clientInDatabase, dbstats, expectRecountToAgree } from '../../support/dbstats.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';
import { figure, fill } from '../../support/tier.js';

let server: RunningKvasir;
/** It uses database 1. */
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir(['--save', '', '--enable-debug-command', 'yes']);
  client = await clientInDatabase(server, 1);
});
beforeEach(() =>
  client
    .pipeline([
      ['FLUSHALL', 'SYNC'],
      ['CONFIG', 'RESETSTAT'],
    ])
    .then(() => {}),
);
afterAll(() => server.stop());

const text = (i: number) => `${i}:`.padEnd(100, 'x');
const words = (line: string): string[] => line.split(' ');
const times = (count: number, command: (i: number) => RespArgument[]) =>
  Array.from({ length: count }, (_, i) => command(i));

async function run(commands: readonly RespArgument[][]): Promise<void> {
  expect((await client.pipeline(commands)).filter((reply) => reply instanceof RespError)).toEqual([]);
}

/** Each grows the key `k` beyond its compact encoding, and then edits it. */
const TYPES: Record<string, [grow: (i: number) => RespArgument[], edits: string[]]> = {
  string: [
    (i) => ['APPEND', 'k', text(i)],
    ['SETRANGE k 300000 x', 'SET k 12', 'INCR k', 'APPEND k 1', 'SET k text', 'SET k longer'],
  ],
  hash: [
    (i) => ['HSET', 'k', i, text(i)],
    ['HSET k 1 short', 'HDEL k 2 3', 'HEXPIRE k 100 FIELDS 1 4', 'HINCRBY k n 5', 'HGETDEL k FIELDS 1 5'],
  ],
  set: [
    (i) => ['SADD', 'k', text(i)],
    ['SPOP k', 'SPOP k 500', `SREM k ${text(1)}`, 'SUNIONSTORE other k', 'SPOP k 1490'],
  ],
  zset: [
    (i) => ['ZADD', 'k', i, text(i)],
    ['ZPOPMIN k 5', `ZREM k ${text(9)}`, 'ZUNIONSTORE other 1 k', 'ZREMRANGEBYRANK k 0 1500'],
  ],
  list: [
    (i) => ['RPUSH', 'k', text(i)],
    [
      'LSET k 700 y',
      `LINSERT k BEFORE y ${'z'.repeat(5000)}`,
      `LSET k 300 ${'z'.repeat(20_000)}`,
      'LREM k 0 y',
      'LPOP k 99',
      'LTRIM k 5 9',
    ],
  ],
  stream: [
    (i) => ['XADD', 'k', `${i + 1}-0`, 'field', text(i)],
    [
      'XGROUP CREATE k g 0',
      'XGROUP CREATE k h 0',
      'XREADGROUP GROUP g c COUNT 50 STREAMS k >',
      'XREADGROUP GROUP h c COUNT 50 STREAMS k >',
      'XACK k g 1-0',
      'XACKDEL k g DELREF IDS 2 2-0 3-0',
      'XAUTOCLAIM k g d 0 0 COUNT 9',
      'XGROUP DELCONSUMER k g c',
      'XDEL k 700-0',
      'XTRIM k MAXLEN 150',
      'XGROUP DESTROY k h',
    ],
  ],
  'path hash': [
    (i) => ['PHSET', 'k', `/a/${i}`, 'FIELDS', 1, 'field', text(i)],
    ['PHDEL k /a/1 field', 'PHPATHDEL k /a/2 WITHSUBPATHS'],
  ],
  json: [
    (i) => (i === 0 ? words('JSON.SET k $ []') : ['JSON.ARRAPPEND', 'k', '$', `"${text(i)}"`]),
    ['JSON.SET k $[3] {"a":1}', 'JSON.ARRTRIM k $ 0 5'],
  ],
  'time series': [(i) => ['TS.ADD', 'k', i + 1, Math.sin(i)], ['TS.ALTER k LABELS a b', 'TS.DEL k 5 1500']],
  'vector set': [
    (i) => ['VADD', 'k', 'VALUES', 2, Math.sin(i), Math.cos(i), text(i), 'EF', 8],
    [`VSETATTR k ${text(1)} {"a":1}`, `VREM k ${text(1)}`],
  ],
  'Bloom filter': [(i) => ['BF.ADD', 'k', i], []],
  'cuckoo filter': [(i) => ['CF.ADD', 'k', i], ['CF.DEL k 1']],
};

test.each(Object.entries(TYPES))(
  'the bytes of a %s follow its edits, and are near its memory',
  async (_, [grow, edits]) => {
    await run(times(2000, grow));
    const [, bytes] = await expectRecountToAgree(client);
    const memory = Number(await client.send('MEMORY', 'USAGE', 'k', 'SAMPLES', 0));
    expect(memory / bytes!).toBeGreaterThan(0.5);
    expect(memory / bytes!).toBeLessThan(2.5);
    for (const edit of [
      ...edits,
      'EXPIRE k 100',
      'COPY k copy DB 2',
      'RENAME k longer-name',
      'MOVE longer-name 3',
      'SWAPDB 1 3',
    ]) {
      await run([words(edit)]);
      await expectRecountToAgree(client);
    }
    await run(['DEL longer-name', 'SELECT 2', 'UNLINK copy', 'SELECT 3', 'DEL other', 'SELECT 1'].map(words));
    expect(Math.max(...(await expectRecountToAgree(client)))).toBe(0);
  },
);

test('expired keys and fields, and commands that run in slices, are booked', async () => {
  await run(times(30_000, (i) => ['ZADD', 'big', i, i]));
  await run(
    [
      'COPY big copy DB 2',
      'ZREMRANGEBYRANK big 0 -2',
      'HSET h a 1 b 2',
      'HPEXPIRE h 1 FIELDS 1 a',
      'SET s v PX 1',
    ].map(words),
  );
  await expect
    .poll(async () => [await figure(client, 'expired_fields'), await figure(client, 'expired_keys')])
    .toEqual([1, 1]);
  const [, small, copied] = await expectRecountToAgree(client);
  expect(small).toBeLessThan(1000);
  expect(copied).toBeGreaterThan(1_000_000);
});

test('a search index counts for its database', async () => {
  await run(times(500, (i) => ['HSET', `doc:${i}`, 'body', `word${i} other${i}`]));
  const { bytes } = await dbstats(client, 1);
  await run([words('FT.CREATE idx SCHEMA body TEXT'), words('FT.SEARCH idx word1')]);
  expect((await dbstats(client, 1)).bytes).toBeGreaterThan(bytes + 10_000);
  await run([words('FT.DROPINDEX idx')]);
  expect((await dbstats(client, 1)).bytes).toBe(bytes);
});

test.skipIf(!CAN_COMPRESS)('compression does not change the bytes', async () => {
  const compressing = await startKvasir(['--save', '', '--value-compression', 'yes']);
  onTestFinished(() => compressing.stop());
  const other = await clientInDatabase(compressing, 1);
  for (const one of [client, other]) await one.pipeline(times(50, (i) => ['SET', i, text(i).repeat(40)]));
  expect(await other.send('MEMORY', 'USAGE', 1)).toBeLessThan(1000);
  expect((await dbstats(other, 1)).bytes).toBe((await dbstats(client, 1)).bytes);
});

test('commands, hits and misses count for the database in which they ran', async () => {
  const [second, third] = [await clientInDatabase(server, 2), await clientInDatabase(server, 3)];
  await Promise.all([
    second.pipeline([['SET', 'k', 1], ...times(300, () => ['GET', 'k'])]),
    third.pipeline(times(200, () => ['GET', 'k'])),
  ]);
  await second.send('EVAL', "redis.call('SELECT', 4) return redis.call('GET', 'k')", 0);
  await third.pipeline(['MULTI', 'SELECT 5', 'GET k', 'SELECT 3', 'EXEC'].map(words));
  await third.send('BLPOP', 'list', 0.001);
  await client.send('SWAPDB', 2, 3);
  expect(await dbstats(client, 2)).toMatchObject({ keys: 0, commands: 303, hits: 300, misses: 0 });
  expect(await dbstats(client, 3)).toMatchObject({ keys: 1, commands: 204, hits: 0, misses: 200 });
  expect(await dbstats(client, 4)).toMatchObject({ commands: 1, misses: 1 });
  expect(await dbstats(client, 5)).toMatchObject({ commands: 2, misses: 1 });
  await third.send('DEBUG', 'SLEEP', 0.02);
  expect((await dbstats(client, 3)).usec).toBeGreaterThan(19_000);
  await client.send('CONFIG', 'RESETSTAT');
  expect(await client.send('INFO', 'dbstats')).toMatch(
    /^# Dbstats\r\ndbstats_1:.*\r\ndbstats_3:keys=1,bytes=\d+,maxmemory=0,commands=0,usec=0,hits=0,misses=0,evictions=0,refusals=0\r\n$/,
  );
});

test('in a cluster, a small database is cheap, and the slots add up to the databases', async () => {
  const [{ server: node, client: admin }] = await startCluster(1, 0, ['--cluster-databases', '200']);
  onTestFinished(() => node.kill());
  const before = await figure(admin, 'used_memory');
  for (let db = 0; db < 200; db++)
    await admin.pipeline([
      ['SELECT', db],
      ['SET', 'k', 'v'],
    ]);
  expect((await figure(admin, 'used_memory')) - before).toBeLessThan(200 * 8192);

  await fill(admin, 'spread', 3000, 10);
  await admin.send('SET', '{b}large', 'x'.repeat(100_000));
  const slots = (await admin.send('CLUSTER', 'SLOT-STATS', 'ORDERBY', 'memory-bytes')) as [
    number,
    [string, number, string, number],
  ][];
  expect(slots[0]).toEqual([3300, ['key-count', expect.any(Number), 'memory-bytes', expect.any(Number)]]);
  const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b);
  expect(sum(slots.map(([, metrics]) => metrics[3]))).toBe(sum(await expectRecountToAgree(admin)));
});
