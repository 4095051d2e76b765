/** A restore changes only what was asked. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { backedUp, startServer, TestStore } from '../../support/backup.js';
import { infoField } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const library = (name: string, reply: number): string =>
  `#!lua name=${name}\nserver.register_function('${name}', function() return ${reply} end)`;

test('--dry-run writes nothing, --keep-existing only what is missing, and undoing a flush no library', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await backedUp(client);
  await client.pipeline([
    ['FUNCTION', 'LOAD', library('fixed', 1)],
    ['FUNCTION', 'LOAD', library('deleted', 1)],
    ['MSET', 'a', 'old', 'b', 'old'],
    ['FLUSHALL'],
    ['FUNCTION', 'LOAD', 'REPLACE', library('fixed', 2)],
    ['FUNCTION', 'DELETE', 'deleted'],
    ['SET', 'b', 'new'],
  ]);
  await backedUp(client);
  const flush = { beforeFlush: true, at: (await store.list())[0]!.flushes[0]!.time };
  const dir = join(temporaryDirectory(), 'new');
  expect(await store.restore(undefined, { ...flush, dir, dryRun: true })).toContain('2 keys can be restored');
  expect(await store.restore(address, { ...flush, replace: true, dryRun: true, undoDir: dir })).toContain(
    'overwritten: 1 key',
  );
  expect([existsSync(dir), await client.send('MGET', 'a', 'b')]).toEqual([false, [null, 'new']]);
  await expect(store.restore(address, { keepExisting: true, flush: true })).rejects.toThrow('contradicts');
  expect(await store.restore(address, { ...flush, keepExisting: true })).toMatch(
    /kept: 1 key\s+'b'.*Not restored/s,
  );
  expect(await client.send('MGET', 'a', 'b')).toEqual(['old', 'new']);
  expect(await store.restore(address, { ...flush, replace: true })).toContain("'fixed' has changed since");
  expect(
    await client.pipeline([
      ['GET', 'b'],
      ['FCALL', 'fixed', 0],
      ['FUNCTION', 'LIST', 'LIBRARYNAME', 'deleted'],
    ]),
  ).toEqual(['old', 2, []]);
});

test("a client's write during a restore stays, and is no failure", async () => {
  const store = new TestStore();
  const { client, server, address } = await startServer(store.options);
  await client.send('RPUSH', 'jobs', 'first', 'second');
  const at = await backedUp(client);
  await client.send('FLUSHALL');
  const moved = (await server.connect()).send('BLMOVE', 'jobs', 'taken', 'LEFT', 'LEFT', 0);
  await expect.poll(() => infoField(client, 'blocked_clients')).toBe('1');
  const output = await store.restore(address, { at });
  expect(output).toContain('clients have made 1 write');
  expect(output).not.toContain('--flush');
  expect([await moved, await client.send('DBSIZE')]).toEqual(['first', 2]);
});

test('a full cache takes its own backup, unless it could evict keys of its own', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await client.pipeline(Array.from({ length: 2000 }, (_, i) => ['SETRANGE', i, 4000, 'x']));
  const at = await backedUp(client);
  const used =
    Number(await infoField(client, 'used_memory')) -
    Number(await infoField(client, 'mem_not_counted_for_evict'));
  await client.pipeline([
    ['FLUSHALL', 'SYNC'],
    ['CONFIG', 'SET', 'maxmemory', used - 200_000, 'maxmemory-policy', 'allkeys-lru'],
    ['SET', 'own', 1],
  ]);
  await expect(store.restore(address, { at })).rejects.toThrow(/maxmemory.*Nothing was written/s);
  await client.send('DEL', 'own');
  await store.restore(address, { at });
  expect(await client.send('DBSIZE')).toBeGreaterThan(1000);
});

test('--flush needs the right to rename a large value, and waits for the memory that it frees', async () => {
  const store = new TestStore();
  const { client } = await startServer(store.options);
  await client.send('RPUSH', 'k', randomBytes(400_000), randomBytes(400_000));
  const options = { at: await backedUp(client), flush: true, undo: false };
  const target = await startServer(['--enable-debug-command', 'yes', '--proto-max-bulk-len', '1mb']);
  await target.client.pipeline([
    ['DEBUG', 'POPULATE', 200_000, 'old', 100],
    ['CONFIG', 'SET', 'maxmemory', '10mb'],
    ['ACL', 'SETUSER', 'default', '-renamenx'],
  ]);
  await expect(store.restore(target.address, options)).rejects.toThrow("'renamenx' command");
  expect(await target.client.send('DBSIZE')).toBe(200_000);
  await target.client.send('ACL', 'SETUSER', 'default', '+renamenx');
  expect(await store.restore(target.address, options)).toContain('complete and verified');
});
