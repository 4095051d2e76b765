/** database-maxmemory on one server and its replica. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { clientInDatabase, dbstats } from '../../support/dbstats.js';
import { type RunningKvasir, runKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { fill, MB } from '../../support/tier.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const FULL = { message: expect.stringMatching(/OOM .*'database-maxmemory'/) };
const OPTIONS = [
  '--save',
  '',
  '--enable-debug-command',
  'yes',
  '--repl-diskless-sync-delay',
  '0',
  '--maxmemory',
  '64mb',
];
const POLICIES = ['lru', 'lfu', 'random', 'adaptive']
  .flatMap((order) => [`allkeys-${order}`, `volatile-${order}`])
  .concat('volatile-ttl');

let server: RunningKvasir;
/** They use the databases 0, which has no limit, and 1 and 2, which have 1 MB each. */
let admin: RespClient;
let noisy: RespClient;
let quiet: RespClient;

const set = (...pairs: (string | number)[]) => admin.send('CONFIG', 'SET', ...pairs);
const words = (line: string): string[] => line.split(' ');
const flood = (prefix = 'page') => fill(noisy, prefix, 600, 5000, 'EX', 9999);

/** Brings database 1 to three times its limit. */
async function overfill(): Promise<void> {
  await noisy.send('CLIENT', 'NO-LIMIT', 'ON');
  expect(await flood('old')).toEqual([]);
  await noisy.send('CLIENT', 'NO-LIMIT', 'OFF');
}

beforeAll(async () => {
  server = await startKvasir(OPTIONS);
  [admin, noisy, quiet] = await Promise.all([0, 1, 2].map((db) => clientInDatabase(server, db)));
});
beforeEach(async () => {
  await admin.pipeline([
    ['FLUSHALL', 'SYNC'],
    ['CONFIG', 'RESETSTAT'],
  ]);
  await set(
    'database-maxmemory',
    '',
    'maxmemory',
    '64mb',
    'maxmemory-policy',
    'allkeys-lru',
    'noeviction-databases',
    '',
    'maxmemory-eviction-tenacity',
    100,
  );
  await set('database-maxmemory', '* 1mb 0 none');
});
afterAll(() => server.stop());

test.each(POLICIES)('under %s a database at its limit loses only its own keys', async (policy) => {
  await set('maxmemory-policy', policy);
  await fill(quiet, 'session', 1000, 100, 'EX', 600);
  expect(await flood()).toEqual([]);
  const stats = await dbstats(admin, 1);
  expect(stats).toMatchObject({ maxmemory: MB, evictions: 600 - stats.keys, refusals: 0 });
  expect(stats.bytes).toBeGreaterThan(MB - 6000);
  expect(stats.bytes).toBeLessThanOrEqual(MB);
  expect(await dbstats(admin, 2)).toMatchObject({ keys: 1000, evictions: 0 });
});

test('an adaptive policy tells the hot keys of a small database from the others', async () => {
  await set('maxmemory-policy', 'allkeys-adaptive', 'maxmemory', '512mb');
  await fill(noisy, 'hot', 20, 1000);
  const hot = Array.from({ length: 20 }, (_, i) => `hot${i}`);
  for (let round = 0; round < 60; round++) {
    await fill(noisy, `cold${round}:`, 50, 1000);
    await noisy.send('MGET', ...hot);
  }
  expect(await noisy.send('EXISTS', ...hot)).toBeGreaterThan(17);
});

test.each([
  ['maxmemory-policy', 'noeviction'],
  ['maxmemory-policy', 'volatile-lru'],
  ['noeviction-databases', '1'],
])('with %s %s, a full database refuses growth and nothing else', async (name, value) => {
  await set(name, value);
  await noisy.pipeline([words('RPUSH queue a b c d'), words('SADD set a')]);
  const refused = await fill(noisy, 'job', 300, 5000);
  expect(refused).toContainEqual(FULL.message);
  expect(await dbstats(admin, 1)).toMatchObject({
    keys: 302 - refused.length,
    evictions: 0,
    refusals: refused.length,
  });
  expect(await quiet.send('SET', 'k', 1)).toBe('OK');
  const moves = [
    'LMOVE queue active LEFT LEFT',
    'RPOPLPUSH queue active',
    'BLMOVE queue active LEFT LEFT 0',
    'BRPOPLPUSH queue active 0',
    'SMOVE set other a',
  ];
  expect(await noisy.pipeline(moves.map(words))).toEqual(['a', 'd', 'b', 'c', 1]);
  expect(
    await noisy.send(
      'FUNCTION',
      'LOAD',
      'REPLACE',
      "#!lua name=l\nserver.register_function('f', function() end)",
    ),
  ).toBe('l');
  expect(await noisy.pipeline([words('DEL job0 job1'), words('SET k 1')])).toEqual([2, 'OK']);
});

test('a lock in a full database can be renewed, but not taken', async () => {
  await set('maxmemory-policy', 'noeviction');
  await noisy.send('SET', 'lock', 'token', 'EX', 100);
  await noisy.send('SET', 'numbered', 123456, 'EX', 100);
  await noisy.send('SET', 'long', 'x'.repeat(2000), 'EX', 100);
  await overfill();
  expect(await noisy.send('SET', 'numbered', 123456, 'EX', 200)).toBe('OK');
  expect(await noisy.send('SET', 'long', 'x'.repeat(2000), 'EX', 200)).toBe('OK');
  const commands = ['SET lock token EX 200', 'SET lock other EX 200', 'SET new token EX 200'];
  expect(await noisy.pipeline(commands.map(words))).toMatchObject(['OK', FULL, FULL]);
});

test('a script is refused after a write that has changed nothing', async () => {
  await set('maxmemory-policy', 'noeviction');
  await overfill();
  const slide =
    "redis.call('ZREMRANGEBYSCORE', 'window', 0, 1) return redis.call('ZADD', 'window', 2, 'now')";
  expect(await noisy.send('EVAL', slide, 0)).toMatchObject(FULL);
});

test('scripts that delete first cannot displace the keys of a neighbour', async () => {
  await fill(quiet, 'page', 100, 5000);
  const used = Number(await infoField(admin, 'used_memory'));
  await set('noeviction-databases', '1');
  await set('maxmemory', `${used + 8 * MB}`);
  const grow = "redis.call('DEL', 'last') redis.call('MSET', 'last', 1, ARGV[1], string.rep('x', 20000))";
  const replies = await noisy.pipeline(Array.from({ length: 1000 }, (_, i) => ['EVAL', grow, 0, i]));
  expect(replies.at(-1)).toMatchObject(FULL);
  expect((await dbstats(admin, 1)).bytes).toBeGreaterThan(2 * MB);
  expect([await quiet.send('DBSIZE'), await noisy.send('DEL', 0)]).toEqual([100, 1]);
});

test('a full database gets no new index', async () => {
  await set('maxmemory-policy', 'noeviction');
  await overfill();
  expect(await noisy.send(...words('FT.CREATE books SCHEMA title TEXT'))).toMatchObject(FULL);
});

test('the limit is that of the database which grows', async () => {
  await set('maxmemory-policy', 'noeviction');
  await overfill();
  await quiet.send('SET', 'k', 1);
  expect(await quiet.send('MOVE', 'k', 1)).toMatchObject(FULL);
  expect(await quiet.send('COPY', 'k', 'k', 'DB', 1)).toMatchObject(FULL);
  expect(
    await quiet.send('EVAL', "redis.call('SELECT', 1) return redis.call('SET', 'k', 1)", 0),
  ).toMatchObject(FULL);
  expect((await quiet.pipeline(['MULTI', 'SELECT 1', 'SET k 1', 'EXEC'].map(words)))[2]).toMatchObject(FULL);
  expect(await noisy.pipeline([words('COPY old0 old0 DB 2'), words('MOVE old1 2')])).toEqual([1, 1]);
  expect(await dbstats(admin, 1)).toMatchObject({ refusals: 4 });
});

test.each([
  ['MOVE', ['MOVE', 'k', 1]],
  ['COPY', ['COPY', 'k', 'k', 'DB', 1]],
  [
    'a script',
    ['EVAL', "local v = redis.call('GET', 'k') redis.call('SELECT', 1) redis.call('SET', 'k', v)", 0],
  ],
])('%s into a full database evicts there', async (_, command) => {
  await flood();
  await quiet.send('SET', 'k', 'x'.repeat(300_000));
  await quiet.send(...command);
  expect((await dbstats(admin, 1)).bytes).toBeLessThanOrEqual(MB);
  expect(await dbstats(admin, 2)).toMatchObject({ evictions: 0 });
});

test('a copy that runs in slices evicts too', async () => {
  await flood();
  await admin.send('EVAL', "for i = 1, 15000 do redis.call('SADD', 'big', 'm' .. i) end", 0);
  expect(await admin.send('COPY', 'big', 'big', 'DB', 1)).toBe(1);
  await expect.poll(async () => (await dbstats(admin, 1)).bytes).toBeLessThanOrEqual(MB);
});

test('a script or transaction is admitted whole', async () => {
  await set('maxmemory-policy', 'noeviction');
  const script =
    "for i = 1, 300 do redis.call('SET', i, string.rep('x', 5000)) end return redis.call('DBSIZE')";
  await quiet.pipeline([['MULTI'], words('SELECT 1'), words('SET late 1')]);
  expect(await noisy.send('EVAL', script, 0)).toBe(300);
  expect(await quiet.send('EXEC')).toMatchObject(FULL);
  expect(await noisy.send('EVAL', script, 0)).toMatchObject(FULL);
  expect(await noisy.send('EVAL', `#!lua\n${script}`, 0)).toMatchObject(FULL);
  expect(await noisy.send('EVAL', `#!lua flags=allow-oom\n${script}`, 0)).toBe(300);
  const replies = await quiet.pipeline([
    ['MULTI'],
    ['EVAL', script, 0],
    ['EVAL', script, 0],
    words('SET k 1'),
    ['EXEC'],
  ]);
  expect(replies.at(-1)).toEqual([300, 300, 'OK']);

  await set('maxmemory-policy', 'allkeys-lru');
  await noisy.send('FLUSHDB');
  expect(await noisy.send('EVAL', script, 0)).toBe(300);
  expect((await dbstats(admin, 1)).bytes).toBeLessThanOrEqual(MB);
});

test('a value above the limit is refused, and evicts nothing', async () => {
  await fill(noisy, 'page', 100, 5000);
  await admin.send('SETRANGE', 'large', 2 * MB, 'x');
  const payload = await admin.raw('DUMP', 'large');
  const dumped = payload.subarray(payload.indexOf('\n') + 1, -2);
  for (const command of [
    ['SET', 'k', 'x'.repeat(2 * MB)],
    ['SETRANGE', 'k', 2 * MB, 'x'],
    ['SETBIT', 'k', 16 * MB, 1],
    ['BITFIELD', 'k', 'SET', 'u8', 16 * MB, 1],
    ['BF.RESERVE', 'k', 0.01, 5_000_000],
    ['CMS.INITBYDIM', 'k', 100_000, 10],
    ['RESTORE', 'k', 0, dumped],
  ])
    expect(await noisy.send(...command), `${command[0]}`).toMatchObject(FULL);
  expect(await admin.send('MOVE', 'large', 1)).toMatchObject(FULL);
  expect(await dbstats(admin, 1)).toMatchObject({ keys: 100, refusals: 8 });
});

test('an excess stays until clients add data, and then loses twice that', async () => {
  await overfill();
  await noisy.pipeline([
    words('GET old1'),
    words('RENAME old1 new1'),
    words('EXPIRE old2 999'),
    words('SWAPDB 1 2'),
    words('SWAPDB 1 2'),
  ]);
  await admin.send('DEBUG', 'RELOAD');
  expect(await dbstats(admin, 1)).toMatchObject({ keys: 600, evictions: 0 });
  expect(await fill(noisy, 'new:', 10, 4900)).toEqual([]);
  expect(await dbstats(admin, 1)).toMatchObject({ keys: 590, evictions: 20 });
});

test('RESET ends CLIENT NO-LIMIT', async () => {
  await set('maxmemory-policy', 'noeviction');
  await overfill();
  const replies = await noisy.pipeline(
    ['CLIENT NO-LIMIT ON', 'SET k 1', 'RESET', 'SELECT 1', 'SET k 1'].map(words),
  );
  expect([replies[1], replies[4]]).toMatchObject(['OK', FULL]);
});

test('a lowered limit evicts without a write, and refuses none meanwhile', async () => {
  await set('maxmemory-eviction-tenacity', 0);
  await fill(admin, 'page', 5000, 500);
  expect(
    await admin.pipeline([['CONFIG', 'SET', 'database-maxmemory', '0 100kb'], words('SET k 1')]),
  ).toEqual(['OK', 'OK']);
  await expect.poll(async () => (await dbstats(admin, 0)).bytes).toBeLessThanOrEqual(100 * 1024);
  expect((await dbstats(admin, 0)).bytes).toBeGreaterThan(99 * 1024);
});

test('writes that outrun eviction are refused until it has caught up', async () => {
  await fill(noisy, 'small', 18_000, 10);
  await set('maxmemory-eviction-tenacity', 0);
  const replies = await noisy.pipeline([words('SETRANGE a 500000 x'), words('SET b 1')]);
  expect(replies).toMatchObject([500_001, FULL]);
  await expect.poll(() => noisy.send('SET', 'b', 1)).toBe('OK');
});

test('at maxmemory, the fullest database loses keys first, and one without a limit counts as full', async () => {
  await fill(quiet, 'session', 100, 5000);
  await overfill();
  await set('maxmemory', '8mb');
  await fill(admin, 'page', 3000, 5000);
  expect(await dbstats(admin, 2)).toMatchObject({ keys: 100 });
  const { bytes } = await dbstats(admin, 1);
  expect(bytes).toBeLessThanOrEqual(MB);
  expect(bytes).toBeGreaterThan(MB - 6000);

  await admin.send('FLUSHDB', 'SYNC');
  await set('database-maxmemory', '1 20mb 2 40mb');
  await fill(noisy, 'page', 3000, 5000);
  expect(await dbstats(admin, 2)).toMatchObject({ keys: 100 });
});

test('among thousands of databases, the fullest ones lose keys alike, and the small ones none', async () => {
  const many = await startKvasir([...OPTIONS, '--databases', '3000', '--maxmemory-policy', 'allkeys-lru']);
  onTestFinished(() => many.kill());
  const client = await many.connect();
  await client.pipeline(
    Array.from({ length: 3000 }, (_, db) => [['SELECT', db], words('SET small 1')]).flat(),
  );
  expect(await client.send('CONFIG', 'SET', 'database-maxmemory', '1-2999 20mb')).toBe('OK');
  await client.pipeline([words('SELECT 0'), ['FLUSHDB']]);
  const large = [5, 1500, 2999];
  for (const db of large) {
    await client.send('SELECT', db);
    await fill(client, 'old', 2000, 2000);
  }
  await client.send('CONFIG', 'SET', 'maxmemory', await infoField(client, 'used_memory'));
  await client.send('SELECT', 700);
  await fill(client, 'new', 1200, 2000);
  for (const db of large)
    expect((await dbstats(client, db)).keys).toSatisfy((keys: number) => keys > 1300 && keys < 1800);
  expect(await dbstats(client, 700)).toMatchObject({ keys: 1201 });
  expect(`${await client.send('INFO', 'keyspace')}`.match(/^db/gm)).toHaveLength(2999);
});

test('a sync, a failover and an AOF keep all keys, whatever the limit', async () => {
  await overfill();
  const other = await startKvasir([
    ...OPTIONS,
    '--appendonly',
    'yes',
    '--maxmemory-policy',
    'allkeys-lru',
    '--database-maxmemory',
    '* 100kb',
    '--replica-ignore-maxmemory',
    'no',
  ]);
  onTestFinished(() => other.kill());
  let replica = await clientInDatabase(other, 1);
  await replica.send('REPLICAOF', '127.0.0.1', server.port);
  await linked(replica);
  await replica.send('CONFIG', 'SET', 'database-maxmemory', '* 50kb');
  await fill(noisy, 'new', 50, 5000);
  await same(admin, replica);
  const keys = await noisy.send('DBSIZE');
  await replica.send('REPLICAOF', 'NO', 'ONE');
  await expect
    .poll(() => replica.send('INFO', 'persistence'))
    .toMatch(/aof_rewrite_in_progress:0.*aof_rewrite_scheduled:0/s);
  await other.restart();
  replica = await clientInDatabase(other, 1);
  expect(await dbstats(replica, 1)).toMatchObject({ keys, evictions: 0 });
});

test('pairs are merged, checked, and reported in one form', async () => {
  const get = async () => ((await admin.send('CONFIG', 'GET', 'database-maxmemory')) as string[])[1];
  expect(await set('database-maxmemory', '3-9 2kb  5 NONE 10 2048 8 default')).toBe('OK');
  const merged = '* 1048576 0 none 3-4 2048 5 none 6-7 2048 9-10 2048';
  expect(await get()).toBe(merged);
  for (const [value, error] of [
    ['16 1mb', /the highest is 15/],
    ['10-99 1mb', /the highest is 15/],
    ['1mb', /pairs of databases and a size/],
    ['1,2 1mb', /pairs/],
    ['1 -5', /pairs/],
    ['1 1.5gb', /pairs/],
    ['* default', /pairs/],
    ['1 2 3 64mb', /to 2 bytes.*as in "1-3 64mb/],
    ['4 64', /to 64 bytes.*with its unit/],
    ['* 1000', /at least 1kb/],
    ['9-3 1mb', /ends before it begins/],
  ] as const)
    expect(await set('database-maxmemory', value), value).toMatchObject({
      message: expect.stringMatching(error),
    });
  expect(await set('maxmemory', 0)).toMatchObject({ message: expect.stringMatching(/needs 'maxmemory'/) });
  expect(await get()).toBe(merged);
  expect(await set('maxmemory', 0, 'database-maxmemory', '')).toBe('OK');
  expect(await get()).toBe('');
  expect((await runKvasir(['--port', '0', '--database-maxmemory', '*', '1mb'])).stderr).toMatch(
    /needs 'maxmemory'/,
  );
});

test('CONFIG REWRITE keeps the limits, and does not revive those of an included file', async () => {
  const directory = temporaryDirectory();
  const [main, included] = [join(directory, 'main.conf'), join(directory, 'included.conf')];
  writeFileSync(included, 'database-maxmemory 1 1mb\ndatabase-maxmemory "2 2mb"\n');
  writeFileSync(main, `maxmemory 64mb\ninclude ${included}\n`);
  const configured = await startKvasir([], { config: main });
  onTestFinished(() => configured.kill());
  await (await configured.connect()).pipeline([
    ['CONFIG', 'SET', 'database-maxmemory', '1 default * 3mb'],
    ['CONFIG', 'REWRITE'],
  ]);
  expect(readFileSync(main, 'utf8')).toContain('database-maxmemory * 3mb 2 2mb\n');
  await configured.restart();
  expect(await (await configured.connect()).send('CONFIG', 'GET', 'database-maxmemory')).toEqual([
    'database-maxmemory',
    '* 3145728 2 2097152',
  ]);
});
