// A transaction or script is one execution: it has one clock, and its effects reach the AOF and replicas whole or not at all.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const cleanups = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(...options) {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    ...options,
  ]);
  cleanups.push(() => server.kill());
  return { server, client: await server.connect() };
}

const AOF = ['--appendonly', 'yes', '--appendfsync', 'always'];

async function startPair(...replicaOptions) {
  const [primary, replica] = await Promise.all([start(), start(...replicaOptions)]);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await linked(replica.client);
  for (const field of ['aof_rewrite_scheduled', 'aof_rewrite_in_progress']) {
    await expect.poll(() => infoField(replica.client, field)).toBe('0');
  }
  return { primary: primary.client, replica: replica.client, replicaServer: replica.server };
}

/** Loads a copy of the server's AOF, which must not end inside a transaction. */
async function loadAof(server) {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-copy-'));
  cleanups.push(() => rmSync(directory, { recursive: true }));
  cpSync(join(server.directory, 'appendonlydir'), join(directory, 'appendonlydir'), { recursive: true });
  return (await start('--dir', directory, '--appendonly', 'yes', '--aof-load-truncated', 'no')).client;
}

const transaction = async (client, ...commands) =>
  (await client.pipeline([['MULTI'], ...commands, ['EXEC']])).at(-1);

test.each([1, 3])(
  'a busy script that is shut down after %i writes leaves none in the AOF',
  async (writes) => {
    const { server, client } = await start(...AOF, '--busy-reply-threshold', '10');
    await client.send('SET', 'balance', 100);
    const script = `for i = 1, ${writes} do redis.call('DECRBY', KEYS[1], 10) end while true do end`;
    (await server.connect()).send('EVAL', script, 1, 'balance').catch(() => {});
    await expect.poll(() => client.send('PING')).toBeInstanceOf(RespError);
    expect((await client.send('SCRIPT', 'KILL')).message).toMatch(/^UNKILLABLE/);
    expect(await client.pipeline([['MULTI'], ['DISCARD']])).toEqual(['OK', 'OK']);
    client.send('SHUTDOWN', 'NOSAVE').catch(() => {});
    await server.exit();
    expect(await (await loadAof(server)).send('GET', 'balance')).toBe('100');
  },
);

test('a shutdown that could save is refused during a busy script', async () => {
  const { server, client } = await start('--save', '3600 1', '--busy-reply-threshold', '10');
  (await server.connect())
    .send('EVAL', "redis.call('INCR', KEYS[1]) while true do end", 1, 'half')
    .catch(() => {});
  await expect.poll(() => client.send('PING')).toBeInstanceOf(RespError);
  const busy = await client.send('PING');
  for (const flags of [[], ['SAVE'], ['NOW', 'FORCE']])
    expect(await client.send('SHUTDOWN', ...flags)).toEqual(busy);
});

test('turning the AOF off inside a transaction leaves no half of it in the file', async () => {
  const { server, client } = await start(...AOF);
  await transaction(
    client,
    ['INCR', 'a'],
    ['INCR', 'b'],
    ['CONFIG', 'SET', 'appendonly', 'no'],
    ['INCR', 'c'],
  );
  expect(await (await loadAof(server)).send('MGET', 'a', 'b', 'c')).toEqual([null, null, null]);
});

test('no key or field expires during a transaction', async () => {
  const { client } = await start();
  const replies = await transaction(
    client,
    ['SET', 'limit', 0, 'PX', 1, 'NX'],
    ['HSETEX', 'hash', 'PX', 1, 'FIELDS', 1, 'field', 'value'],
    ['DEBUG', 'SLEEP', '0.02'],
    ['CONFIG', 'SET', 'hz', 100],
    ['INCR', 'limit'],
    ['PTTL', 'limit'],
    ['HGET', 'hash', 'field'],
    ['EVAL', "return redis.call('PTTL', KEYS[1])", 1, 'limit'],
  );
  expect(replies.slice(4)).toEqual([1, 1, 'value', 1]);
  expect(await client.send('EXISTS', 'limit')).toBe(0);
});

test('a key that expires in a script is deleted on the replica whatever set_repl says', async () => {
  const { primary, replica } = await startPair();
  await primary.pipeline([
    ['DEBUG', 'SET-ACTIVE-EXPIRE', 0],
    ['SET', 'key', 'value', 'PX', 1],
    ['DEBUG', 'SLEEP', '0.01'],
  ]);
  const script = "redis.set_repl(redis.REPL_NONE) return redis.call('GET', KEYS[1])";
  expect(await transaction(primary, ['EVAL', script, 1, 'key'], ['SET', 'after', 1])).toEqual([null, 'OK']);
  await same(primary, replica);
  expect(await replica.send('DBSIZE')).toBe(1);
});

test('FLUSHALL reaches the AOF of a replica that has save points', async () => {
  const { primary, replica, replicaServer } = await startPair(...AOF, '--save', '3600 1');
  await primary.send('MSET', 'old', 1, 'balance', 500);
  await primary.pipeline([['FLUSHALL'], ['INCRBY', 'balance', 7], ['SET', 'other', 1]]);
  await transaction(primary, ['FLUSHALL'], ['INCRBY', 'balance', 8]);
  await same(primary, replica);
  const loaded = await loadAof(replicaServer);
  expect(await loaded.pipeline([['DBSIZE'], ['GET', 'balance']])).toEqual([1, '8']);
});

test("a writable replica's AOF has the primary's push before the pop that it served", async () => {
  const { primary, replica, replicaServer } = await startPair(...AOF, '--replica-read-only', 'no');
  const popped = (await replicaServer.connect()).send('BLPOP', 'jobs', 0);
  await expect.poll(() => infoField(replica, 'blocked_clients')).toBe('1');
  await primary.send('RPUSH', 'jobs', 'first', 'second');
  expect(await popped).toEqual(['jobs', 'first']);
  expect(await (await loadAof(replicaServer)).send('LRANGE', 'jobs', 0, -1)).toEqual(['second']);
});

test.skipIf(SANITIZED)('a replica gives back the memory of a large transaction', async () => {
  const { primary, replica } = await startPair();
  const resident = async () => {
    await replica.send('MEMORY', 'PURGE');
    return Number(await infoField(replica, 'used_memory_rss')) / 2 ** 20;
  };
  const idle = await resident();
  const value = 'v'.repeat(20_000);
  await transaction(primary, ...Array.from({ length: 4000 }, (_, i) => ['SET', `key:${i}`, value]));
  await primary.send('FLUSHALL', 'SYNC');
  await same(primary, replica);
  await expect.poll(resident, { interval: 200 }).toBeLessThan(idle + 60);
});

test('a replica reads HSETEX on a key named FIELDS as its primary did', async () => {
  const { primary, replica } = await startPair();
  expect(await primary.send('HSETEX', 'FIELDS', 'FIELDS', 2, 'fields', 1, 'other', 2)).toBe(1);
  await same(primary, replica);
  expect(await replica.send('HGET', 'FIELDS', 'fields')).toBe('1');
});

test('acl_check_cmd answers for every command without arguments', async () => {
  const { client } = await start();
  const names = (await client.send('COMMAND', 'LIST')).map((name) => name.split('|'));
  await client.send('ACL', 'SETUSER', 'app', 'on', '>secret', '~app:*', '&app:*', '+@all', '-sort');
  await client.send('AUTH', 'app', 'secret');
  const script = 'return server.acl_check_cmd(unpack(ARGV)) and 1 or 0';
  const verdicts = await client.pipeline(names.map((words) => ['EVAL', script, 0, ...words]));
  expect(names.filter((_, i) => verdicts[i] !== 1)).toEqual([['sort']]);
});
