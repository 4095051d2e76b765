/** The event loop never waits for a spill file. Each read of such a file ends with a `write-back` check, which can be held. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { DiskServer } from '../../support/disk-servers.js';
import { SANITIZED } from '../../support/sanitized.js';

const script = (call: string) => ['EVAL', `for i = 1, 150 do server.call(${call}) end`, 0];
const value = (size: number) => `i .. string.rep('x', ${size})`;

test.each([
  ['short strings', `'SET', i, ${value(15_000)}`, `'DEL', i`],
  ['long strings', `'SET', i, ${value(20_000)}`, `'DEL', i`],
  ['list nodes', `'RPUSH', 'k', ${value(7000)}`, `'LSET', 'k', -i, 'new'`],
  ['stream nodes', `'XADD', 'k', i, 'f', ${value(7000)}`, `'XDEL', 'k', i`],
])('readers are served while spilled %s wait for the disk', async (_, add, change) => {
  const server = await DiskServer.start('--snapshot-memory-limit', '1mb', '--enable-debug-command', 'yes');
  const { client, disk } = server;
  const held = (call: string) =>
    expect
      .poll(() =>
        disk.calls().some((one) => one.call === call && one.outcome === 'held' && one.path.startsWith('#')),
      )
      .toBe(true);
  await client.send(...script(add));
  // This string fills the save's queue, so the scan does not reach the other keys.
  await client.pipeline([
    ['SWAPDB', 0, 1],
    ['SETRANGE', 'first', 2_000_000, 'x'],
    ['SELECT', 1],
  ]);
  const digest = await client.send('DEBUG', 'DIGEST');
  const output = disk.hold('write', { path: 'temp-*.rdb' });
  const writes = disk.hold('write', { path: '#*' });
  await client.send('BGSAVE');
  await expect.poll(() => disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
  expect(await client.send(...script(change))).toBe(null);
  await held('write');
  expect(await client.send('GET', 'other')).toBe(null);
  writes.end();
  await expect.poll(async () => Number(await server.info('snapshot_spilled_bytes'))).toBeGreaterThan(100_000);

  const reads = disk.hold('write-back', { path: '#*' });
  output.end();
  await held('sync_file_range');
  expect(await client.send('GET', 'other')).toBe(null);
  reads.end();
  await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
  expect(
    await client.pipeline([
      ['DEBUG', 'RELOAD', 'NOSAVE'],
      ['DEBUG', 'DIGEST'],
    ]),
  ).toEqual(['OK', digest]);
});

const MB = 2 ** 20;
const KEYS = 5000;
const CHUNK_BYTES = 256 * 1024;
const NO_SPARE_MEMORY = 48 * MB;
const OVERWRITES = Array.from({ length: KEYS }, (_, i) => ['SET', `key:${i}`, 'y'.repeat(4000)]);

async function startFilled(systemMemory?: number) {
  const server = await DiskServer.start('--snapshot-memory-limit', '2mb', '--enable-debug-command', 'yes');
  if (systemMemory) {
    const cgroup = cgroupOf(systemMemory);
    server.env = { ...cgroup, LD_PRELOAD: `${cgroup.LD_PRELOAD} ${server.disk.env.LD_PRELOAD}` };
    await server.process.kill();
    // Without a maxmemory, the writes would be refused before a save is at risk.
    await server.launch('--save', '', '--maxmemory', '4gb');
  }
  await server.client.send('DEBUG', 'POPULATE', KEYS, 'key', 4000);
  return { server, client: server.client, figure: async (name: string) => Number(await server.info(name)) };
}

test('writes go on while the disk stalls a save, and evict nothing', async () => {
  const { server, client, figure } = await startFilled();
  const maxmemory = (await figure('used_memory')) + 4 * MB;
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru', 'maxmemory', maxmemory);
  const digest = await client.send('DEBUG', 'DIGEST');
  const stall = server.disk.hold('write');
  await client.send('BGSAVE');
  expect(new Set(await client.pipeline(OVERWRITES))).toEqual(new Set(['OK']));
  expect(await figure('snapshot_queued_bytes')).toBeGreaterThan(10 * MB);
  expect(await figure('evicted_keys')).toBe(0);
  stall.end();
  await expect.poll(() => figure('rdb_bgsave_in_progress')).toBe(0);
  await client.send('DEBUG', 'RELOAD', 'NOSAVE');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

test('keys expire while the disk stalls a save, and make room without a copy', async () => {
  const { server, client, figure } = await startFilled();
  await client.send('CONFIG', 'SET', 'maxmemory', (await figure('used_memory')) + 4 * MB);
  server.disk.hold('write');
  const expire = `for i = 0, ${KEYS - 1} do server.call('PEXPIRE', 'key:' .. i, 1) end`;
  await client.pipeline([['EVAL', expire, 0], ['BGSAVE']]);
  await expect.poll(() => figure('expired_keys')).toBe(KEYS);
  expect(await figure('snapshot_queued_bytes')).toBeLessThan(2 * MB);
  expect(new Set(await client.pipeline(OVERWRITES))).toEqual(new Set(['OK']));
});

test('a save that is given up stops no writes, and is tried again', async () => {
  const { server, client, figure } = await startFilled(NO_SPARE_MEMORY);
  await client.send('CONFIG', 'SET', 'save', '3600 1');
  const stall = server.disk.hold('write');
  await client.pipeline([['BGSAVE'], ...OVERWRITES]);
  stall.end();
  await server.process.logged(/Background saving was given up/);
  expect(await client.send('SET', 'a', 1)).toBe('OK');
  expect(await figure('snapshots_given_up')).toBe(1);
  await server.process.logged(/Background saving terminated with success/);
});

test('the ceiling holds after the last key was delivered', async () => {
  const { server, client } = await startFilled(NO_SPARE_MEMORY);
  await client.pipeline([['FLUSHALL'], ['SETRANGE', 'long', 20 * MB, 'x']]);
  server.disk.hold('write');
  await client.send('BGSAVE');
  await expect.poll(() => server.disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
  await client.pipeline([['DEL', 'long'], ...OVERWRITES]);
  await server.process.logged(/A snapshot was given up/);
});

test.skipIf(SANITIZED)("the ceiling leaves room for the program's code", async () => {
  const limit = 260 * MB;
  const { server, client, figure } = await startFilled(limit);
  server.disk.hold('write');
  await client.pipeline([['BGSAVE'], ['FLUSHDB']]);
  for (let i = 0; (await figure('snapshots_given_up')) === 0; i++)
    await client.send('SET', i, 'x'.repeat(MB / 2));
  const status = readFileSync(`/proc/${await figure('process_id')}/status`, 'latin1');
  expect(1024 * Number(/VmHWM:\s+(\d+)/.exec(status)[1])).toBeLessThan(limit);
});

test("the memory of the cgroup's other processes is not spare", async () => {
  const { server, client } = await startFilled(2000 * MB);
  writeFileSync(join(server.env.FAKE_CGROUP, 'memory.stat'), `anon ${1990 * MB}\nfile 0\n`);
  server.disk.hold('write');
  await client.pipeline([['BGSAVE'], ...OVERWRITES]);
  await server.process.logged(/A snapshot was given up/);
});

test.each([
  ['a pipeline', OVERWRITES],
  ['a transaction', [['MULTI'], ...OVERWRITES.map(([, key]) => ['SETRANGE', key, 0, 'y']), ['EXEC']]],
])("a save fails when %s takes it to the process's ceiling, and the server goes on", async (_, writes) => {
  const { server, client, figure } = await startFilled(NO_SPARE_MEMORY);
  const stall = server.disk.hold('write');
  await client.send('BGSAVE');
  await client.pipeline(writes);
  await server.process.logged(/A snapshot was given up/);
  expect(await figure('current_cow_peak')).toBeLessThan(12 * MB);
  // The stalled writer keeps the one chunk that it has taken, with the pages of its edited strings.
  await expect.poll(() => figure('snapshot_queued_bytes')).toBeLessThan(CHUNK_BYTES);
  stall.end();
  await expect.poll(() => figure('snapshot_queued_bytes')).toBe(0);
  await expect.poll(() => server.info('rdb_last_bgsave_status')).toBe('err');
  expect(await client.pipeline([['GETRANGE', `key:${KEYS - 1}`, 0, 0], ['SAVE']])).toEqual(['y', 'OK']);
});

test('flushed keys that a save still needs count towards the ceiling', async () => {
  const { server, client, figure } = await startFilled(2000 * MB);
  server.disk.hold('write');
  await client.pipeline([['BGSAVE'], ['FLUSHDB']]);
  await expect.poll(() => figure('mem_not_counted_for_evict')).toBeGreaterThan(15 * MB);
  // Only now, because serializing the flushed keys can already reach a ceiling.
  writeFileSync(join(server.env.FAKE_CGROUP, 'memory.stat'), `anon ${1990 * MB}\nfile 0\n`);
  await client.pipeline(OVERWRITES);
  await server.process.logged(/A snapshot was given up/);
  await expect.poll(() => figure('used_memory')).toBeLessThan(30 * MB);
});

test.each([
  ['a Bloom filter', ['BF.RESERVE', 'big', 0.01, 10_000_000], ['BF.ADD', 'big', 'item']],
  ['a count-min sketch', ['CMS.INITBYDIM', 'big', 1_000_000, 3], ['CMS.INCRBY', 'big', 'item', 1]],
  [
    'a JSON document',
    ['JSON.SET', 'big', '$', JSON.stringify(Array(12_000).fill('x'.repeat(1000)))],
    ['JSON.SET', 'big', '$[0]', 1],
  ],
])('the one copy that %s needs is no reason to give up a save', async (_, create, edit) => {
  const { client, figure } = await startFilled(NO_SPARE_MEMORY);
  expect(await client.send(...create)).toBe('OK');
  for (const writes of [[], [edit]]) {
    const digest = await client.send('DEBUG', 'DIGEST');
    await client.pipeline([['BGSAVE'], ...writes]);
    await expect.poll(() => figure('rdb_bgsave_in_progress')).toBe(0);
    expect(await figure('snapshots_given_up')).toBe(0);
    await client.send('DEBUG', 'RELOAD', 'NOSAVE');
    expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
  }
});

test('a first AOF is written although no memory is spare', async () => {
  const { server, client } = await startFilled(NO_SPARE_MEMORY);
  await client.pipeline([...[1, 2, 3].map((key) => ['BF.RESERVE', key, 0.01, 10_000_000]), ['SAVE']]);
  await server.process.kill();
  await server.launch('--appendonly', 'yes');
  await expect.poll(() => server.client.send('DBSIZE')).toBe(KEYS + 3);
});

const eachKey = (body: string) => ['EVAL', `for k = 1, 300 do ${body} end`, 0];
const DENSE = "server.call('PFADD', k, 'seen', k) server.call('PFDEBUG', 'TODENSE', k)";
const PACKED =
  "for f = 1, 240 do server.call('HSET', k, 'f' .. f, string.rep('v', 44)) end server.call('HSET', k, 'n', 9)";
const SERIES =
  "server.call('TS.CREATE', k, 'ENCODING', 'UNCOMPRESSED', 'CHUNK_SIZE', 1024) for t = 1, 750 do server.call('TS.ADD', k, t, k) end";

test.each([
  ['PFADD of a known element', DENSE, "server.call('PFADD', k, 'seen')"],
  ['PFADD of a new element', DENSE, "server.call('PFADD', k, 'new' .. k)"],
  ['HINCRBY', PACKED, "server.call('HINCRBY', k, 'n', 1) server.call('HINCRBY', k, 'new', 1)"],
  [
    'HSET of one field',
    PACKED,
    "server.call('HSET', k, 'f7', k) server.call('HSET', k, 'f7', string.rep('w', 99))",
  ],
  ['PFCOUNT', DENSE, "server.call('PFCOUNT', k)"],
  ['TS.ADD', SERIES, "server.call('TS.ADD', k, 9999, 1) server.call('TS.ADD', k, 5000, 1)"],
  ['TS.DEL after EXPIRE', SERIES, "server.call('EXPIRE', k, 9999) server.call('TS.DEL', k, 740, 745)"],
])('%s makes a save copy only a part of each value of 12 KB', async (_, create, edit) => {
  const server = await DiskServer.start('--enable-debug-command', 'yes');
  const { client } = server;
  expect(await client.send(...eachKey(create))).toBe(null);
  const digest = await client.send('DEBUG', 'DIGEST');
  const held = [...eachKey(edit)];
  held[1] += " return server.call('INFO', 'memory'):match('mem_snapshots:(%d+)')";
  expect(Number((await client.pipeline([['BGSAVE'], held]))[1])).toBeLessThan(300 * 4000);
  await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
  await client.send('DEBUG', 'RELOAD', 'NOSAVE');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

// Only a packed hash has undo records, so this edit serializes the value.
test('a save has the old value of a hash that is edited again after an edit has unpacked it', async () => {
  const server = await DiskServer.start('--enable-debug-command', 'yes');
  const { client } = server;
  await client.send(...eachKey(PACKED));
  const digest = await client.send('DEBUG', 'DIGEST');
  const edits = "server.call('HSET', k, 'f7', string.rep('w', 99)) server.call('HSET', k, 'f7', k)";
  await client.pipeline([['BGSAVE'], eachKey(edits)]);
  await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
  await client.send('DEBUG', 'RELOAD', 'NOSAVE');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

test('series that get a sample and are then deleted make room during a stalled save', async () => {
  const { server, client, figure } = await startFilled();
  await client.send(...eachKey(SERIES));
  const digest = await client.send('DEBUG', 'DIGEST');
  await client.send('CONFIG', 'SET', 'maxmemory', (await figure('used_memory')) + MB);
  const stall = server.disk.hold('write');
  await client.pipeline([['BGSAVE'], eachKey("server.call('TS.ADD', k, 9999, 1) server.call('DEL', k)")]);
  for (let i = 0; i < 300; i++) expect(await client.send('SET', `new${i}`, 'x'.repeat(10_000))).toBe('OK');
  stall.end();
  await expect.poll(() => figure('rdb_bgsave_in_progress')).toBe(0);
  await client.send('DEBUG', 'RELOAD', 'NOSAVE');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});
