/** A target that refuses a part of a restore, and the advice on how to continue. */
import { expect, test } from 'vitest';
import { restore } from '../../../src/cli/backup/restore.js';
import { backedUp, outputOf, startServer, TestStore } from '../../support/backup.js';
import { infoField } from '../../support/replication.js';

const library = (name: string, functionName: string, reply: number): string =>
  `#!lua name=${name}\nserver.register_function('${functionName}', function() return ${reply} end)`;

async function start(...options: string[]) {
  const store = new TestStore();
  const { client, address } = await startServer([...store.options, '--save', '', ...options]);
  const permit = (rule: string) => client.send('ACL', 'SETUSER', 'default', rule);
  return { store, client, address, permit };
}

test('a function that has moved to another library costs no key', async () => {
  const { store, client, address } = await start();
  await client.pipeline([
    ['SET', 'k', 'v'],
    ['FUNCTION', 'LOAD', library('a', 'f', 1)],
    ['FUNCTION', 'LOAD', library('b', 'g', 1)],
  ]);
  const options = { at: await backedUp(client), flush: true, replace: true, undo: false };
  const move = (name: string, functionName: string) =>
    client.pipeline([
      ['FUNCTION', 'FLUSH'],
      ['FUNCTION', 'LOAD', library(name, functionName, 2)],
    ]);
  await move('renamed', 'f');
  const error = await store.restore(address, options).catch(String);
  expect(await client.send('GET', 'k')).toBe('v');
  expect(error).toMatch(/library 'a'.*already exists.*Everything else is on the target/s);
  for (const [name, functionName] of ['ag', 'bf']) {
    await move(name!, functionName!);
    await store.restore(address, options);
    expect(await client.send('FCALL', functionName!, 0)).toBe(1);
  }
});

test('a user who may not list libraries overwrites none unasked', async () => {
  const { store, client, address, permit } = await start();
  await client.send('FUNCTION', 'LOAD', library('a', 'f', 1));
  const at = await backedUp(client);
  await client.send('FUNCTION', 'LOAD', 'REPLACE', library('a', 'f', 2));
  await permit('-function|list');
  await store.restore(address, { at, keepExisting: true });
  expect(await client.send('FCALL', 'f', 0)).toBe(2);
  await expect(store.restore(address, { at })).rejects.toThrow('already exists');
});

test('the advice does not lead to a backup of the unfinished restore', async () => {
  const { store, client, address, permit } = await start();
  await client.send('SET', 'k', 'v');
  await backedUp(client);
  await permit('-restore');
  const error = await store.restore(address, { flush: true, undo: false }).catch(String);
  await permit('+restore');
  await backedUp(client);
  expect(await store.restore(address, { at: /--at (\S+Z)/.exec(error)?.[1] })).toContain('verified');
  expect(await client.send('GET', 'k')).toBe('v');
});

test('the advice after --before-flush --flush brings back every database', async () => {
  const { store, client, address, permit } = await start();
  await backedUp(client);
  await client.pipeline([['SET', 'k', 'v'], ['COPY', 'k', 'k', 'DB', 1], ['FLUSHDB']]);
  await backedUp(client);
  const options = { beforeFlush: true, at: (await store.list())[0]!.flushes[0]!.time, undo: false };
  await permit('-restore');
  const error = await store.restore(address, { ...options, flush: true }).catch(String);
  await permit('+restore');
  await store.restore(address, { ...options, flush: !error.includes('without --flush') });
  expect(await client.send('INFO', 'keyspace')).toMatch(/db0:keys=1.*db1:keys=1/s);
});

test('a value above proto-max-bulk-len is restored', async () => {
  const { store, client, address } = await start('--proto-max-bulk-len', '1mb');
  await client.send('RPUSH', 'list', ...Array(3).fill('x'.repeat(500_000)));
  const at = await backedUp(client);
  await store.restore(address, { at, flush: true, undo: false });
  expect(await client.send('LLEN', 'list')).toBe(3);
  expect(await store.query({ at, match: ['*'] }, 'LLEN list')).toEqual([3]);
});

test('a failed --replace keeps the old value, and any later run removes the temporary key', async () => {
  const { store, client, address, permit } = await start('--proto-max-bulk-len', '1mb');
  await client.send('SETRANGE', 'large', 600_000, 'x');
  await client.send('EXPIREAT', 'large', 9_000_000_000);
  const at = await backedUp(client);
  await client.send('SET', 'large', 'own', 'KEEPTTL');
  await permit('-pexpireat');
  await expect(store.restore(address, { at, replace: true, undo: false })).rejects.toThrow('NOPERM');
  expect(await client.send('GET', 'large')).toBe('own');
  await client.send('DEL', 'large');
  await expect(store.restore(address, { at })).rejects.toThrow('NOPERM');
  await client.send('SET', 'large', 'own');
  await store.restore(address, { at, keepExisting: true });
  expect(await client.send('KEYS', '*')).toEqual(['large']);
});

test.each([
  [
    'lacks RENAME',
    ['--proto-max-bulk-len', '1mb', '--rename-command', 'RENAME', 'other'],
    "unknown command 'RENAME'",
  ],
  ['closes the connection', ['--maxmemory-clients', '1800kb'], 'The restore is incomplete'],
])('--replace fails and keeps the old value if the target %s', async (_, options, error) => {
  const { store, client, address } = await start('--rdbcompression', 'no', ...options);
  for (let i = 0; i < 60; i++) await client.send('RPUSH', 'large', 'x'.repeat(30_700));
  const at = await backedUp(client);
  await client.send('SET', 'large', 'own');
  await expect(store.restore(address, { at, replace: true, undo: false })).rejects.toThrow(error);
  expect(await client.send('GET', 'large')).toBe('own');
});

test('--replace needs no room for both values', async () => {
  const { store, client, address } = await start('--proto-max-bulk-len', '1mb', '--rdbcompression', 'no');
  for (let i = 0; i < 2000; i++) await client.send('HSET', 'large', i, 'x'.repeat(10_000));
  const at = await backedUp(client);
  await client.send('HDEL', 'large', 0);
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await client.send('CONFIG', 'SET', 'maxmemory', used + 12_000_000);
  await store.restore(address, { at, replace: true, undo: false });
  expect(await client.send('HLEN', 'large')).toBe(2000);
});

test('a restore fails if its target has become a replica', async () => {
  const { store, client, address } = await start();
  const successor = await startServer(['--repl-diskless-sync-delay', '1000']);
  await client.send('SET', 'k', 'v');
  const at = await backedUp(client);
  await client.send('FLUSHALL');
  const output = outputOf((report) => {
    report.step = (title) => {
      if (title === 'Verifying') void client.send('REPLICAOF', '127.0.0.1', successor.server.port);
    };
    return restore(store.path, address, { at, timeout: 60_000 }, report);
  });
  await expect(output).rejects.toThrow('has become a replica');
});
