/** Eviction takes no keys in place of memory that the background thread is about to free. */
import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readSync, watch } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir();
  client = await server.connect();
});
afterAll(() => server.stop());
beforeEach(async () => {
  await client.send('CONFIG', 'SET', 'maxmemory', 0, 'maxmemory-policy', 'allkeys-random');
  await client.send('FLUSHALL', 'SYNC');
  await client.send('CONFIG', 'RESETSTAT');
});

const memory = async (field: string) => Number(await infoField(client, field, 'memory'));

/** Writes the sets `set:0` and so on, and returns the bytes that each takes. */
async function writeSets(count: number, members: number): Promise<number> {
  await client.send('SADD', 'set:0', ...Array.from({ length: members }, (_, i) => `${i}`.padEnd(200, 'x')));
  for (let i = 1; i < count; i++) await client.send('COPY', 'set:0', `set:${i}`);
  return Number(await client.send('MEMORY', 'USAGE', 'set:0'));
}

async function expectWithin(limit: number): Promise<void> {
  await expect.poll(() => memory('used_memory')).toBeLessThan(limit);
  await expect.poll(() => memory('lazyfree_pending_objects')).toBe(0);
}

test.each([
  { members: 1000, tenacity: 10, inBackground: 0 },
  { members: 10_000, tenacity: 0, inBackground: 3 },
  { members: 10_000, tenacity: 10, inBackground: 3 },
  { members: 10_000, tenacity: 100, inBackground: 3 },
])(
  'sets of $members are evicted one by one at tenacity $tenacity',
  async ({ members, tenacity, inBackground }) => {
    const each = await writeSets(20, members);
    const limit = Math.round((await memory('used_memory')) - 2.5 * each);
    await client.send('CONFIG', 'SET', 'maxmemory-eviction-tenacity', tenacity, 'maxmemory', limit);
    await expectWithin(limit);
    expect(await client.send('DBSIZE')).toBe(17);
    expect(await memory('lazyfreed_objects')).toBe(inBackground);
  },
);

test.each([
  ['UNLINK', 'set:0', 'set:1', 'set:2', 'set:3'],
  ['FLUSHDB', 'ASYNC'],
])('the memory that %s frees spares the other keys', async (...deletion) => {
  const each = await writeSets(4, 50_000);
  const limit = Math.round((await memory('used_memory')) - 3 * each);
  for (const command of [
    ['MULTI'],
    ['CONFIG', 'SET', 'maxmemory-eviction-tenacity', 10, 'maxmemory', limit],
    deletion,
    ['MSET', 'a', 1, 'b', 2],
    ['EXEC'],
  ])
    await client.send(...command);
  await expectWithin(limit);
  expect(await client.send('MGET', 'a', 'b')).toEqual(['1', '2']);
});

test('writes of many large sets do not outrun eviction', async () => {
  const each = await writeSets(1, 20_000);
  const limit = (await memory('used_memory')) + 10 * each;
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-random', 'maxmemory', limit);
  await client.send('CONFIG', 'SET', 'maxmemory-eviction-tenacity', 0);
  const copyEight = `
    for i = 1, 8 do
      server.call('COPY', 'set:0', ARGV[1] .. i)
      server.call('EXPIRE', ARGV[1] .. i, 1000)
    end
    return server.call('DBSIZE')`;
  const sizes = await client.pipeline(Array.from({ length: 20 }, (_, i) => ['EVAL', copyEight, 0, `${i}:`]));
  expect(Math.max(...(sizes as number[]))).toBeLessThan(11 + 3 * 8);
  expect(sizes.at(-1)).toBeGreaterThan(10);
  const freedInForeground = async () =>
    Number(await infoField(client, 'evicted_keys', 'stats')) - (await memory('lazyfreed_objects'));
  await expect.poll(freedInForeground).toBe(0);
});

test('a write beyond the margin evicts nothing for a large value that is being freed', async () => {
  await writeSets(1, 100_000);
  await client.send('SET', 'cached', 1, 'EX', 1000);
  const limit = (await memory('used_memory')) + 8e6;
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru', 'maxmemory', limit);
  await client.send('CONFIG', 'SET', 'maxmemory-eviction-tenacity', 10);
  const copies = ['a', 'b', 'c', 'd', 'e', 'f'];
  await client.pipeline([
    ['MULTI'],
    ...copies.map((key) => ['COPY', 'set:0', key]),
    ['UNLINK', ...copies],
    ['EXEC'],
    ['SETRANGE', 'new', 3e6, 'x'],
    ['PING'],
  ]);
  await expectWithin(limit);
  expect(await client.send('EXISTS', 'cached', 'new')).toBe(2);
});

/** Starts a save whose temporary file is a FIFO, and returns once it writes more than the FIFO can hold. */
async function startStalledSave(): Promise<void> {
  let temporary = '';
  const watcher = watch(server.directory, (_event, name) => {
    if (/^temp-.*rdb$/.test(`${name}`)) temporary = join(server.directory, `${name}`);
  });
  onTestFinished(() => watcher.close());
  await client.send('CONFIG', 'SET', 'rdbcompression', 'no');
  await client.send('BGSAVE');
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress', 'persistence')).toBe('0');
  await expect.poll(() => temporary).not.toBe('');
  execFileSync('mkfifo', [temporary]);
  const fifo = openSync(temporary, constants.O_RDONLY | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(fifo));
  await client.send('BGSAVE');
  await expect.poll(() => readSync(fifo, Buffer.alloc(1))).toBe(1);
}

test('values are freed while a cancelled save waits for the disk', async () => {
  await writeSets(1, 20_000);
  await startStalledSave();
  expect(await client.send('BGSAVE', 'CANCEL')).toBe('Background saving cancelled');
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress', 'persistence')).toBe('0');
  await client.send('UNLINK', 'set:0');
  await expect.poll(() => memory('lazyfreed_objects')).toBe(1);
});
