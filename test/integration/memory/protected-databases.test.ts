/** noeviction-databases: a cache beside keys that must stay. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { CAN_COMPRESS, compressedAtOnce, startCompressing, storeRecords } from '../../support/compression.js';
import { type RunningKvasir, runKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { figure, fill, MB, startTiered, TIER_DIR, wrongKeys } from '../../support/tier.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const OOM = expect.stringMatching(/^OOM /);
const POLICIES = ['lru', 'lfu', 'random', 'adaptive']
  .flatMap((order) => [`allkeys-${order}`, `volatile-${order}`])
  .concat('volatile-ttl');

let server: RunningKvasir;
/** They use the databases 0 and 1. */
let jobs: RespClient;
let cache: RespClient;

async function clientOf(running: RunningKvasir, db: number) {
  const client = await running.connect();
  await client.send('SELECT', db);
  return client;
}

const protect = (numbers: string) => jobs.send('CONFIG', 'SET', 'noeviction-databases', numbers);
const flood = (client = cache) => fill(client, 'page', 1200, 5000, 'EX', 9999);

beforeAll(async () => {
  server = await startKvasir(['--save', '', '--maxmemory', '5mb']);
  [jobs, cache] = [await clientOf(server, 0), await clientOf(server, 1)];
});
beforeEach(async () => {
  await jobs.send('FLUSHALL', 'SYNC');
  await jobs.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru', 'noeviction-databases', '0 2');
});
afterAll(() => server.stop());

test.each(POLICIES)('%s evicts the others, and refuses writes only when none is left', async (policy) => {
  await jobs.send('CONFIG', 'SET', 'maxmemory-policy', policy);
  await fill(jobs, 'lock', 500, 100, 'EX', 600);
  expect(await flood()).toEqual([]);
  expect(await cache.send('DBSIZE')).toBeLessThan(1200);
  expect(await fill(jobs, 'job', 300, 5000)).toEqual([]);
  const refused = await fill(jobs, 'more', 1000, 5000, 'EX', 600);
  expect(refused).toContainEqual(OOM);
  expect([await cache.send('DBSIZE'), await jobs.send('DBSIZE')]).toEqual([0, 1800 - refused.length]);
  expect(await infoField(jobs, 'maxmemory_policy')).toBe(policy);
});

test('protected keys still expire', async () => {
  await jobs.send('SET', 'lock', 1, 'PX', 1);
  await expect.poll(() => jobs.send('DBSIZE')).toBe(0);
});

test('a change applies at once, also to keys that were already sampled', async () => {
  await protect('');
  await flood(jobs);
  await jobs.send('DEL', ...Array.from({ length: 300 }, (_, i) => `page${900 + i}`));
  await protect('0');
  const kept = await jobs.send('DBSIZE');
  expect(await flood()).toEqual([]);
  expect(await jobs.send('DBSIZE')).toBe(kept);
  await protect('1');
  await flood();
  expect(await jobs.send('DBSIZE')).toBe(0);
});

test('protection goes by the number, through SWAPDB and MOVE', async () => {
  await fill(jobs, 'was-kept', 100, 5000);
  await fill(cache, 'is-kept', 100, 5000);
  await jobs.send('SWAPDB', 0, 1);
  await cache.send('MOVE', 'was-kept0', 0);
  await jobs.send('CONFIG', 'SET', 'maxmemory', 1);
  await expect.poll(() => cache.send('DBSIZE')).toBe(0);
  await jobs.send('CONFIG', 'SET', 'maxmemory', '5mb');
  expect(await jobs.send('DBSIZE')).toBe(101);
});

test('a command that builds a large value does not count on their room', async () => {
  await fill(jobs, 'job', 600, 5000);
  await cache.send('SET', 'page', 1);
  expect(await cache.send('BF.RESERVE', 'filter', 0.01, 2_500_000)).toMatchObject({ message: OOM });
  await protect('');
  expect(await cache.send('BF.RESERVE', 'filter', 0.01, 2_500_000)).toBe('OK');
});

test('a command that builds a large value counts on a cache of mixed sizes', async () => {
  await cache.pipeline(Array.from({ length: 10_000 }, (_, i) => ['SET', `small${i}`, 1]));
  await fill(cache, 'large', 3, 1_000_000);
  // The estimate is renewed once a second.
  await expect.poll(() => jobs.send('BF.RESERVE', 'filter', 0.01, 2_200_000), { timeout: 5000 }).toBe('OK');
});

test('it does so under a volatile policy too', async () => {
  await jobs.send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru', 'maxmemory', '32mb');
  onTestFinished(async () => void (await jobs.send('CONFIG', 'SET', 'maxmemory', '5mb')));
  await cache.pipeline(Array.from({ length: 20_000 }, (_, i) => ['SET', `small${i}`, 1, 'EX', 9999]));
  for (let i = 0; i < 3; i++) await cache.send('SET', `large${i}`, 'x'.repeat(9 * MB), 'EX', 9999);
  await expect.poll(() => jobs.send('BF.RESERVE', 'filter', 0.01, 9_000_000), { timeout: 5000 }).toBe('OK');
});

test('the value is checked, and reported in one form', async () => {
  expect(await protect('15 2  2 00')).toBe('OK');
  for (const [value, error] of [
    ['16', /the highest is 15/],
    ['0,2', /separated by spaces/],
    ['-1', /numbers of databases/],
  ] as const)
    expect(await protect(value)).toMatchObject({ message: expect.stringMatching(error) });
  expect(await jobs.send('CONFIG', 'GET', 'noeviction-databases')).toEqual([
    'noeviction-databases',
    '0 2 15',
  ]);
  expect(await infoField(jobs, 'noeviction_databases')).toBe('0,2,15');
  await protect('');
  expect(await jobs.send('INFO', 'memory')).not.toContain('noeviction_databases');
});

test('a cluster node does not start with a database that it lacks', async () => {
  const { code, stderr, stdout } = await runKvasir([
    '--cluster-enabled',
    'yes',
    '--noeviction-databases',
    '1',
  ]);
  expect([code, stderr + stdout]).toEqual([1, expect.stringContaining("a higher 'cluster-databases'")]);
});

test('the lines of a file add up, and CONFIG REWRITE keeps a change', async () => {
  const file = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(file, 'noeviction-databases 3\nnoeviction-databases 0 2\n');
  const running = await startKvasir([], { config: file });
  onTestFinished(() => running.stop());
  const client = await running.connect();
  expect(await infoField(client, 'noeviction_databases')).toBe('0,2,3');
  await client.pipeline([
    ['CONFIG', 'SET', 'noeviction-databases', '4 5'],
    ['CONFIG', 'REWRITE'],
  ]);
  expect(readFileSync(file, 'latin1').match(/^noeviction.*/gm)).toEqual(['noeviction-databases 4 5']);
});

test('included files and the command line add up, and CONFIG REWRITE can still drop a number', async () => {
  const directory = temporaryDirectory();
  const [file, included] = [join(directory, 'kvasir.conf'), join(directory, 'included.conf')];
  writeFileSync(included, 'noeviction-databases 2\n');
  writeFileSync(file, `noeviction-databases 0\ninclude ${included}\n`);
  for (const [options, expected, change] of [
    [['--noeviction-databases', '3'], '0,2,3', '0 4'],
    [[], '0,4', null],
    [[], '0,4', null],
  ] as const) {
    const running = await startKvasir([...options], { config: file });
    onTestFinished(() => running.stop());
    const client = await running.connect();
    expect(await infoField(client, 'noeviction_databases')).toBe(expected);
    if (change !== null) await client.send('CONFIG', 'SET', 'noeviction-databases', change);
    expect(await client.send('CONFIG', 'REWRITE')).toBe('OK');
  }
});

test.each([
  ['a number that the included file gets later', '2', [], '2 3', '2 5', '2,3,5'],
  ['a number of the command line, if the included file empties the list', '""', ['3'], null, '""', '3'],
  ['an empty list of the command line', '2', [''], null, '2', undefined],
])('CONFIG REWRITE keeps %s', async (_, before, given, change, after, expected) => {
  const directory = temporaryDirectory();
  const [file, included] = [join(directory, 'kvasir.conf'), join(directory, 'included.conf')];
  writeFileSync(included, `noeviction-databases ${before}\n`);
  writeFileSync(file, `noeviction-databases 2\ninclude ${included}\n`);
  const options = given.flatMap((numbers) => ['--noeviction-databases', numbers]);
  const first = await startKvasir(options, { config: file });
  onTestFinished(() => first.stop());
  const client = await first.connect();
  if (change !== null) await client.send('CONFIG', 'SET', 'noeviction-databases', change);
  expect(await client.send('CONFIG', 'REWRITE')).toBe('OK');
  writeFileSync(included, `noeviction-databases ${after}\n`);
  const second = await startKvasir([], { config: file });
  onTestFinished(() => second.stop());
  expect(await infoField(await second.connect(), 'noeviction_databases')).toBe(expected);
});

test('the number of databases and the limit of a tier may follow an include', async () => {
  const directory = temporaryDirectory();
  const [file, included] = [join(directory, 'kvasir.conf'), join(directory, 'included.conf')];
  writeFileSync(included, 'noeviction-databases 20\n');
  const tier = `maxmemory 8mb\ntier-dir ${TIER_DIR}\ntier-size 64mb`;
  writeFileSync(file, `${tier}\ninclude ${included}\ndatabases 32\n`);
  // The first rewrite moves maxmemory below the include.
  for (const limit of [8 * MB, 10 * MB]) {
    const running = await startKvasir([], { config: file });
    onTestFinished(() => running.stop());
    const client = await running.connect();
    expect(await infoField(client, 'noeviction_databases')).toBe('20');
    expect(await figure(client, 'maxmemory')).toBe(limit);
    await client.send('CONFIG', 'SET', 'maxmemory', 10 * MB);
    expect(await client.send('CONFIG', 'REWRITE')).toBe('OK');
  }
});

test.skipIf(!CAN_COMPRESS)(
  'the dictionary of an emptied cache makes way before a write is refused',
  async () => {
    const { server: running, client } = await startCompressing(
      'dictionary',
      ...['--maxmemory', '8mb', '--maxmemory-policy', 'allkeys-lru', '--noeviction-databases', '0'],
      // Otherwise the cron could drop the dictionary in time.
      ...['--hz', '1', '--maxmemory-eviction-tenacity', '100'],
    );
    const pages = await clientOf(running, 1);
    await compressedAtOnce(client, () =>
      expect
        .poll(async () => {
          await storeRecords(pages, 2000);
          return figure(client, 'compression_dictionary_bytes');
        })
        .toBeGreaterThan(MB),
    );
    const push = ['RPUSH', 'jobs', 'x'.repeat(10_000)];
    const replies = await client.pipeline(Array.from({ length: 800 }, () => push));
    expect(replies.filter((reply) => typeof reply === 'number').length).toBeGreaterThan(600);
  },
);

test.each(['allkeys-lru', 'allkeys-adaptive'])(
  'with %s, a tier moves their strings and evicts none',
  async (policy) => {
    const tiered = await startTiered(['--maxmemory-policy', policy, '--noeviction-databases', '0']);
    const [kept, pages] = [tiered.client, await clientOf(tiered.server, 1)];
    expect(await fill(kept, 'short', 12_000, 200)).toEqual([]);
    expect(await fill(kept, 'long', 800, 20_000)).toEqual([]);
    expect(await figure(kept, 'tier_cold_keys')).toBeGreaterThan(500);
    // First the file is full, and then the memory.
    expect(await fill(pages, 'page', 2000, 20_000)).toEqual([]);
    expect(await fill(pages, 'short', 40_000, 200)).toEqual([]);
    expect(await figure(kept, 'evicted_keys')).toBeGreaterThan(1000);
    expect(await wrongKeys(kept, 'long', 800, 20_000)).toEqual([]);
    expect(await kept.send('DBSIZE')).toBe(12_800);
  },
);
