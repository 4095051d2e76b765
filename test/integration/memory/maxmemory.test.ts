/** maxmemory and maxmemory-clients: eviction, refused commands, and how both are reported. */

import { afterEach, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

const OOM = "OOM command not allowed when used memory > 'maxmemory'.";

let server: RunningKvasir;
let client: RespClient;

beforeEach(async () => {
  server = await startKvasir(['--save', '', '--enable-debug-command', 'yes']);
  client = await server.connect();
});
afterEach(() => server.stop());

async function info(field: string): Promise<number> {
  const text = String(await client.send('INFO', 'everything'));
  return Number(new RegExp(`^${field}:(.*?)\\r?$`, 'm').exec(text)![1]);
}

/** Writes numbered keys, optionally with deadlines. */
async function fill(count: number, bytes: number, deadline: boolean): Promise<void> {
  const value = 'x'.repeat(bytes);
  for (let i = 0; i < count; i++) {
    await client.send('SET', `key:${i}`, value, ...(deadline ? ['EX', '1000'] : []));
  }
}

test.each([
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'volatile-lru',
  'volatile-lfu',
  'volatile-ttl',
  'volatile-random',
])('%s keeps the limit', async (policy) => {
  const limit = (await info('used_memory')) + 400_000;
  await client.send('CONFIG', 'SET', 'maxmemory', String(limit), 'maxmemory-policy', policy);
  await fill(1000, 1000, true);
  expect(await info('used_memory')).toBeLessThan(limit + 16_384);
  expect(await info('evicted_keys')).toBeGreaterThan(300);
  // Remove the limit first, because the queries below could evict more keys.
  await client.send('CONFIG', 'SET', 'maxmemory', '0');
  expect(await client.send('DBSIZE')).toBe(1000 - (await info('evicted_keys')));
});

test.each(['noeviction', 'volatile-lru', 'volatile-ttl', 'volatile-random'])(
  '%s refuses commands that need memory when nothing can be evicted',
  async (policy) => {
    await client.send('CONFIG', 'SET', 'maxmemory-policy', policy);
    await fill(10, 10, false);
    await client.send('CONFIG', 'SET', 'maxmemory', '1');
    expect(await client.send('SET', 'k', 'v')).toEqual(new RespError(OOM));
    expect(await client.send('GET', 'key:1')).toBe('xxxxxxxxxx');
    expect(await client.send('DEL', 'key:1')).toBe(1);
    expect(await info('evicted_keys')).toBe(0);
    expect(await info('errorstat_OOM')).toBeNaN();
    expect(String(await client.send('INFO', 'errorstats'))).toContain('errorstat_OOM:count=1');
    await client.send('CONFIG', 'SET', 'maxmemory', '0');
    expect(await client.send('SET', 'k', 'v')).toBe('OK');
  },
);

test('the commands of a transaction are checked against the limit when queued and at EXEC', async () => {
  await client.send('MULTI');
  await client.send('SET', 'k', 'v');
  const other = await server.connect();
  await other.send('CONFIG', 'SET', 'maxmemory', '1');
  expect(await client.send('EXEC')).toEqual(
    new RespError(`EXECABORT Transaction discarded because of: ${OOM}`),
  );
  await client.send('MULTI');
  expect(await client.send('SET', 'k', 'v')).toEqual(new RespError(OOM));
  expect(await client.send('EXEC')).toEqual(
    new RespError('EXECABORT Transaction discarded because of previous errors.'),
  );
  await other.send('CONFIG', 'SET', 'maxmemory', '0');
  await client.send('MULTI');
  await client.send('SET', 'k', 'v');
  await other.send('CONFIG', 'SET', 'maxmemory', '1');
  expect(await client.send('DISCARD')).toBe('OK');
  await client.send('MULTI');
  await client.send('GET', 'k');
  expect(await client.send('EXEC')).toEqual([null]);
});

test('a lower limit takes effect without a further command, and is logged', async () => {
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru', 'maxmemory-eviction-tenacity', '1');
  await fill(2000, 1000, false);
  const limit = (await info('used_memory')) - 1_500_000;
  await client.send('CONFIG', 'SET', 'maxmemory', String(limit));
  await expect.poll(() => info('used_memory'), { interval: 5 }).toBeLessThanOrEqual(limit + 16_384);
  await expect.poll(() => info('current_eviction_exceeded_time'), { interval: 5 }).toBe(0);
  await expect.poll(() => server.log).toContain('is smaller than the current memory usage');
});

test('notifying clients of evicted keys does not evict more keys', async () => {
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru', 'maxmemory-eviction-tenacity', '100');
  const trackers = await Promise.all(Array.from({ length: 10 }, () => server.connect()));
  const keys = Array.from({ length: 300 }, (_, i) => `${i}:${'x'.repeat(1000)}`);
  await client.pipeline(keys.map((key) => ['SET', key, 'x']));
  for (const tracker of trackers) {
    await tracker.send('HELLO', '3');
    await tracker.send('CLIENT', 'TRACKING', 'ON');
    await tracker.pipeline(keys.map((key) => ['GET', key]));
  }
  // The cron shrinks the clients' buffers, which can free the 100 KB before the limit is set.
  await expect
    .poll(async () => {
      await client.send('CONFIG', 'SET', 'maxmemory', String((await info('used_memory')) - 100_000));
      return info('evicted_keys');
    })
    .toBeGreaterThan(0);
  expect(await client.send('DBSIZE')).toBeGreaterThan(150);
  expect(await trackers[0]!.readPush()).toEqual(['invalidate', [expect.stringContaining('xxx')]]);
});

test('the most recently used keys stay', async () => {
  await client.send(
    'CONFIG',
    'SET',
    'maxmemory-policy',
    'allkeys-lfu',
    'lfu-log-factor',
    '0',
    'maxmemory-samples',
    '10',
  );
  await fill(1000, 1000, false);
  for (let i = 0; i < 100; i++) {
    for (let n = 0; n < 20; n++) await client.send('GET', `key:${i}`);
  }
  await client.send('CONFIG', 'SET', 'maxmemory', String((await info('used_memory')) - 500_000));
  await expect.poll(() => info('evicted_keys')).toBeGreaterThan(300);
  let left = 0;
  for (let i = 0; i < 100; i++) left += Number(await client.send('EXISTS', `key:${i}`));
  expect(left).toBeGreaterThan(95);
});

test('the largest clients are disconnected, but not those that are protected', async () => {
  await client.send('CLIENT', 'NO-EVICT', 'ON');
  const sizes = [100_000, 400_000, 1_600_000];
  const clients = await Promise.all(sizes.map(() => server.connect()));
  const names = async () =>
    [...String(await client.send('CLIENT', 'LIST')).matchAll(/name=(size\d)/g)].map((m) => m[1]);
  const memory = async (name: string) =>
    Number(
      new RegExp(`name=${name} .* tot-mem=(\\d+)`).exec(String(await client.send('CLIENT', 'LIST')))?.[1],
    );
  for (const [i, size] of sizes.entries()) {
    await clients[i]!.send('CLIENT', 'SETNAME', `size${i}`);
    clients[i]!.write(`*2\r\n$${size}\r\n${'x'.repeat(size - 10)}`);
    await expect.poll(() => memory(`size${i}`)).toBeGreaterThan(size - 11);
  }
  await client.send('CONFIG', 'SET', 'maxmemory-clients', '1500000');
  expect(await names()).toEqual(['size0', 'size1']);
  // 20 % of 2 MB is less than the second client uses.
  await client.send('CONFIG', 'SET', 'maxmemory', '2000000', 'maxmemory-clients', '20%');
  expect(await names()).toEqual(['size0']);
  expect(await info('evicted_clients')).toBe(2);
  await expect.poll(() => server.log).toContain('Evicting client: id=');
});

test('a protected client may exceed maxmemory-clients, and its memory counts until it has gone', async () => {
  await client.send('CLIENT', 'NO-EVICT', 'ON');
  await client.send('CONFIG', 'SET', 'maxmemory-clients', '3000000');
  const large = await server.connect();
  await large.send('CLIENT', 'NO-EVICT', 'ON');
  large.write(`*1\r\n$3000001\r\n${'v'.repeat(3_000_001)}`);
  await expect.poll(() => client.send('CLIENT', 'LIST')).toContain('qbuf=3000001 ');
  expect(await info('evicted_clients')).toBe(0);
  await server.connect();
  await expect.poll(() => info('evicted_clients')).toBe(1);
  large.close();
  await expect.poll(() => client.send('CLIENT', 'LIST')).not.toContain('qbuf=3000001 ');
  expect(await (await server.connect()).send('PING')).toBe('PONG');
  expect(await info('evicted_clients')).toBe(1);
});

test('oversized clients are evicted before keys, also within one loop iteration', async () => {
  const value = 100_000;
  await client.send('CONFIG', 'SET', 'min-string-size-avoid-copy-reply', '0');
  await client.send('CLIENT', 'NO-EVICT', 'ON');
  await fill(50, value, false);
  const others = await Promise.all(Array.from({ length: 40 }, () => server.connect()));
  const limit = String((await info('used_memory')) + 5_000_000);
  await client.send('CONFIG', 'SET', 'maxmemory-clients', '3000000');
  await client.send('CONFIG', 'SET', 'maxmemory', limit, 'maxmemory-policy', 'allkeys-lru');
  // The server reads all these clients in the loop iteration after the sleep. They request more than the
  // sockets and the memory limit can hold.
  const slept = client.send('DEBUG', 'SLEEP', '0.3');
  for (const other of others) other.write('GET key:1\r\n'.repeat(100));
  expect(await slept).toBe('OK');
  expect(await info('evicted_clients')).toBeGreaterThan(0);
  expect([await info('evicted_keys'), await client.send('DBSIZE')]).toEqual([0, 50]);
});

test('random eviction takes the same share of a small database as of a large one', async () => {
  await client.pipeline([
    ['DEBUG', 'POPULATE', 20_000, 'key', 200],
    ['SELECT', 1],
    ['DEBUG', 'POPULATE', 500, 'key', 200],
  ]);
  const limit = (await info('used_memory')) - 1e6;
  await client.send(
    'CONFIG',
    'SET',
    'maxmemory-policy',
    'allkeys-random',
    'maxmemory-eviction-tenacity',
    100,
    'maxmemory',
    limit,
  );
  const expected = 500 * (1 - (await info('evicted_keys')) / 20_500);
  expect(expected).toBeLessThan(430);
  expect(Math.abs(Number(await client.send('DBSIZE')) - expected)).toBeLessThan(60);
});

test('of a postponed client, only the input that used_memory counts is exempt', async () => {
  const writer = await server.connect();
  await client.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  void writer.send('SET', 'large', 'x'.repeat(1e6)).catch(() => {});
  await expect.poll(() => info('postponed_for_pause')).toBe(1);
  writer.write('PING\r\n'.repeat(500_000));
  await expect.poll(() => client.send('CLIENT', 'LIST')).toContain('qbuf=3000000 ');
  expect((await info('mem_not_counted_for_evict')) / 1e6).toBeCloseTo(1, 1);
  writer.close();
  await expect.poll(() => info('mem_not_counted_for_evict')).toBe(0);
  await client.send('CLIENT', 'UNPAUSE');
});
