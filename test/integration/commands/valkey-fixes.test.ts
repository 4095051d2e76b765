/** Replies that Valkey has corrected since 9.1.2. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir();
  client = await server.connect();
});
afterAll(() => server.stop());
beforeEach(() => client.send('FLUSHALL'));

/** Two spaces enclose an empty argument. */
const run = (...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

test.each<[string, unknown]>([
  ['HSETEX fields EX 100 FIELDS 1 f v', 1],
  ['HGETEX fields PERSIST FIELDS 1 f', [null]],
  ['HSETEX fields 1 f v x', error(/numfields/)],
  ['ZRANGEBYSCORE large -inf +inf LIMIT -1 3', []],
  ['ZRANGEBYSCORE large 0x1 (0x3', ['m1', 'm2']],
  ['ZCOUNT large  5', error(/not a float/)],
  ['ZREMRANGEBYSCORE large ( 5', error(/not a float/)],
  ['ZINCRBY z 0x10 m', '16'],
  ['ZADD z 0x1p9999 m', error(/not a valid float/)],
  ['ZADD z \t1 m', error(/not a valid float/)],
  ['ZINTER 2 three top WEIGHTS 1 0 WITHSCORES', ['m', '3']],
  ['INCREX n NX NX', error(/syntax/)],
  ['DELEX top IFEQ v', error(/^WRONGTYPE/)],
  ['ZLEXCOUNT large [m5 +', 0],
  ['ZRANGEBYLEX large [m10 [m3 LIMIT 0 5', ['m2', 'm3']],
  ['WAIT -1 0', error(/out of range/)],
  ['RESTORE k 9223372036854775807 payload', error(/invalid expire time/)],
])('%j', async (line, reply) => {
  await run(`ZADD large ${Array.from({ length: 200 }, (_, i) => `${i} m${i}`).join(' ')}`);
  await run('ZADD top inf m', 'ZADD three 3 m');
  expect(await run(line)).toMatchObject([reply]);
});

test('the lag of a group leaves out trimmed messages', async () => {
  await run('XADD s 1-1 n 1', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >');
  await run(...Array<string>(50).fill('XADD s MAXLEN 10 * n 1'));
  const lag = async () => ((await run('XINFO GROUPS s')) as unknown[][][])[0]![0]!.at(-1);
  expect(await lag()).toBe(10);
  await run('XTRIM s MAXLEN 0');
  expect(await lag()).toBe(0);
});

test.each([
  ['XREADGROUP GROUP g c STREAMS s >', true],
  ['XREADGROUP GROUP g c STREAMS s 0', true],
  ['XREADGROUP GROUP g c STREAMS s 9', false],
  ['XCLAIM s g d 0 1-1', true],
  ['XAUTOCLAIM s g c 0 0', true],
  ['XACK s g 1-1', true],
  ['XACK s g 9-9', false],
  ['XGROUP CREATE s h 0', true],
  ['XGROUP CREATECONSUMER s g c', false],
  ['XSETID s 5-5', true],
])('whether WATCH sees %s', async (change, isSeen) => {
  await run('XADD s 1-1 n 1', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >', 'XADD s 1-2 n 2');
  expect((await run('WATCH s', change, 'MULTI', 'EXEC')).at(-1)).toEqual(isSeen ? null : []);
});

test('ACKED reports a missing message as missing, although a group has not read that far', async () => {
  await run('XADD s 1-1 n 1', 'XGROUP CREATE s g 0');
  expect(await run('XDELEX s ACKED IDS 2 1-1 9-9')).toEqual([[2, -1]]);
});

test('only a replayed XCLAIM creates the pending entry of a deleted message', async () => {
  const claim = 'XCLAIM s g c 0 1-1 JUSTID FORCE';
  await run('XADD s 1-2 n 1', 'XGROUP CREATE s g $');
  expect(await run(claim)).toEqual([[]]);
  await run('CONFIG SET import-mode yes', 'CLIENT IMPORT-SOURCE ON');
  expect(await run(claim, claim)).toEqual([['1-1'], []]);
  await run('CLIENT IMPORT-SOURCE OFF', 'CONFIG SET import-mode no');
});

test('the command log has EXEC, but not the password of a rejected MIGRATE', async () => {
  await run('CONFIG SET slowlog-log-slower-than 0', 'MULTI', 'MIGRATE h 1 k 0 1 wrong AUTH secret', 'EXEC');
  const entries = (await client.send('SLOWLOG', 'GET', 2)) as string[][][];
  expect(entries.map((entry) => entry[3]!.at(-1))).toEqual(['EXEC', '(redacted)']);
});

test('a subscriber is charged for the names of its channels', async () => {
  const subscriber = await server.connect();
  const id = await subscriber.send('CLIENT', 'ID');
  await subscriber.send('SUBSCRIBE', 'x'.repeat(20_000));
  const line = `${await client.send('CLIENT', 'LIST', 'ID', id as number)}`;
  expect(Number(/tot-mem=(\d+)/.exec(line)![1])).toBeGreaterThan(20_000);
  subscriber.close();
});

test('a tracked key does not collect the clients that have left', async () => {
  await run('CLIENT TRACKING ON', 'GET k');
  for (let i = 0; i < 40; i++) {
    const other = await server.connect();
    await other.pipeline([['CLIENT', 'TRACKING', 'ON'], ['GET', 'k'], ['QUIT']]);
    other.close();
  }
  const [info] = await run('INFO stats', 'CLIENT TRACKING OFF');
  expect(Number(/tracking_total_items:(\d+)/.exec(`${info}`)![1])).toBeLessThan(10);
});

test('GEOSEARCH finds the members of a polygon whose vertices average to a pole', async () => {
  const [, found] = await run(
    'GEOADD points 0 45 a 10 -20 b 0 -60 c',
    'GEOSEARCH points BYPOLYGON 4 -90 -30 90 -30 90 85 -90 85',
  );
  expect((found as string[]).sort()).toEqual(['a', 'b']);
});
