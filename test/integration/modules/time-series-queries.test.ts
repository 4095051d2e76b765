/** Ranges, groups and open buckets, compared with simpler ways to the same result. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

type Rows = [time: number, value: string][];

let server: RunningKvasir;
let client: RespClient;

const ask = async <T = Rows>(line: string) => (await run(client, line))[0] as T;
const repeat = (count: number, body: string) =>
  run(client, ['EVAL', `for i = 1, ${count} do ${body} end`, 0]);

beforeAll(async () => {
  server = await startKvasir(['--enable-debug-command', 'yes']);
  client = await server.connect();
});
afterAll(() => server.kill());
beforeEach(() => run(client, 'FLUSHALL', 'CONFIG SET command-slice-threshold 1'));

test.each([
  ['- +', 'first,last', '0,1,2 10,NaN,2 20,NaN,2 30,3,4'],
  ['10 +', 'last', '10,2 20,2 30,4'],
  ['0 25', 'sum', '0,3 10,0 20,0'],
  ['12 25', 'last,count', '10,2,0 20,2,0'],
  ['30 90', 'max', '30,4'],
  ['40 90', 'last', ''],
  ['10 + FILTER_BY_TS 0 35', 'last', '10,1 20,1 30,4'],
  ['10 + FILTER_BY_VALUE 3 4', 'last', '30,4'],
  ['10 + FILTER_BY_VALUE 1 2', 'last', ''],
])('EMPTY over %s with %s, in both directions', async (span, aggregators, rows) => {
  await run(client, 'TS.CREATE k ENCODING UNCOMPRESSED CHUNK_SIZE 48', 'TS.MADD k 0 1 k 5 2 k 30 3 k 35 4');
  const query = `k ${span} AGGREGATION ${aggregators} 10 EMPTY`;
  expect((await ask(`TS.RANGE ${query}`)).join(' ')).toBe(rows);
  expect((await ask(`TS.REVRANGE ${query}`)).reverse().join(' ')).toBe(rows);
});

test('EXCLUDEEMPTY leaves out the series without rows', async () => {
  await run(client, 'TS.ADD a 1 1 LABELS x y', 'TS.ADD b 9 1 LABELS x y');
  for (const rest of ['SELECTED_LABELS x EXCLUDEEMPTY FILTER x=y', 'WITHLABELS FILTER x=y EXCLUDEEMPTY'])
    expect(await ask(`TS.MREVRANGE 5 + ${rest}`)).toEqual([['b', [['x', 'y']], [[9, '1']]]]);
  const grouped = 'TS.MRANGE - + EXCLUDEEMPTY FILTER x=y GROUPBY x REDUCE sum'.split(' ');
  expect(await client.send(...grouped)).toMatchObject({ message: expect.stringContaining('not allowed') });
});

test('a group reduces each time as an aggregation reduces a bucket', async () => {
  const random = new Random(3);
  for (let series = 0; series < 20; series++) {
    const times = new Set(Array.from({ length: 200 }, () => random.int(0, 2000)));
    const commands = [...times].flatMap((time) => {
      const value = random.int(-999, 999) / 7;
      return [
        `TS.ADD s${10 + series} ${time} ${value} LABELS x y`,
        `TS.ADD all ${time * 100 + series} ${value}`,
      ];
    });
    await run(client, ...commands);
  }
  for (const reducer of ['sum', 'avg', 'range', 'count', 'std.s']) {
    const rows = (await ask(`TS.RANGE all - + AGGREGATION ${reducer} 100`)).map(([time, value]) => [
      time / 100,
      value,
    ]);
    for (const count of [9999, 50]) {
      const query = `- + COUNT ${count} FILTER x=y GROUPBY x REDUCE ${reducer}`;
      expect(await ask(`TS.MRANGE ${query}`)).toEqual([['x=y', [], rows.slice(0, count)]]);
      expect(await ask(`TS.MREVRANGE ${query}`)).toEqual([['x=y', [], rows.slice(-count).reverse()]]);
    }
  }
});

test('a group holds its rows, and not those of every series', async () => {
  await repeat(200, "for t = 1, 500 do redis.call('TS.ADD', i, t, 1, 'LABELS', 'x', 'y') end");
  await run(client, ['CONFIG', 'SET', 'client-output-buffer-limit', 'normal 256kb 0 0']);
  const [group] = await ask<[string, [], Rows][]>('TS.MRANGE - + FILTER x=y GROUPBY x REDUCE sum');
  await run(client, ['CONFIG', 'SET', 'client-output-buffer-limit', 'normal 0 0 0']);
  expect(group![2].at(-1)).toEqual([500, '200']);
});

test.each([
  'TS.QUERYINDEX x=y z=',
  'TS.MGET LATEST WITHLABELS FILTER x=y z=',
  'TS.MRANGE - + LATEST FILTER x=y z=',
  'TS.MRANGE - + LATEST WITHLABELS FILTER x=y z= GROUPBY x REDUCE sum',
])('%s serves other clients meanwhile, and sees one moment', async (query) => {
  await repeat(3000, "redis.call('TS.ADD', i, 1, i, 'LABELS', 'x', 'y')");
  await run(
    client,
    'TS.CREATE raw',
    'TS.CREATERULE raw 999 AGGREGATION sum 10',
    'TS.ADD raw 10 1',
    'TS.ALTER 990 LABELS x y z 1',
  );
  const expected = await ask(query);
  const [reader, writer] = [await server.connect(), await server.connect()];
  const writes = run(
    writer,
    'BLPOP go 0',
    'CLIENT LIST',
    'TS.ADD raw 11 1',
    'TS.ADD 998 2 1',
    'DEL 997',
    'SET 996 text',
    'RENAME 995 994',
    'TS.ALTER 993 LABELS',
    'TS.ALTER 990 LABELS x y',
    'PEXPIRE 992 1',
    'MOVE 991 1',
    'TS.ADD new 1 1 LABELS x y',
    'FLUSHALL',
  );
  await expect.poll(() => infoField(client, 'blocked_clients', 'clients')).toBe('1');
  expect(await run(reader, 'LPUSH go 1', query)).toEqual([1, expected]);
  expect((await writes)[1]).toMatch(/flags=b .*cmd=ts\./);
});

test.each(['avg', 'twa', 'first', 'range'])(
  'an open bucket of %s is the same with and without its checkpoint',
  async (kind) => {
    const random = new Random(4);
    const commands = [
      'TS.CREATE k CHUNK_SIZE 48 DUPLICATE_POLICY LAST',
      'TS.CREATE d',
      `TS.CREATERULE k d AGGREGATION ${kind} 100`,
    ];
    for (let time = 50; time < 600; time++) {
      commands.push(`TS.ADD k ${time} ${random.int(1, 999) / 7}`);
      if (random.chance(0.1)) commands.push(`TS.ADD k ${time - random.int(0, 40)} ${time}`);
      if (random.chance(0.03)) commands.push(`TS.DEL k ${time - 30} ${time - 25}`);
      if (random.chance(0.05)) commands.push(`TS.ALTER k RETENTION ${random.pick([0, 20, 70])}`);
      commands.push(`TS.INCRBY k 1 TIMESTAMP ${time}`, 'TS.GET d LATEST');
    }
    const requests = commands.map((line) => line.split(' '));
    const replies = await client.pipeline(requests);
    await run(client, 'FLUSHALL');
    const reload = ['EVAL', "redis.call('RESTORE', 'k', 0, redis.call('DUMP', 'k'), 'REPLACE')", '0'];
    expect(
      (await client.pipeline(requests.flatMap((one) => [one, reload]))).filter((_, i) => i % 2 === 0),
    ).toEqual(replies);
  },
);

test('a filter has at most 500 matchers', async () => {
  await run(client, 'TS.CREATE k LABELS a 1');
  const query = (count: number) => client.send('TS.QUERYINDEX', ...Array(count).fill('a=1'));
  expect(await query(500)).toEqual(['k']);
  expect(await query(501)).toMatchObject({ message: expect.stringContaining('at most 500 matchers') });
});
