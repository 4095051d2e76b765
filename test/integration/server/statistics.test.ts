/** The values of statistics. test/interop/moving-statistics.test.ts checks that none is constant. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { encodeCommand, type RespArgument, type RespClient } from '../../support/resp-client.js';
import { infoNumbers, memoryStatsNumbers, numbersOf } from '../../support/statistics.js';

const MB = 1 << 20;
let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    '--jemalloc-bg-thread',
    'yes',
  ]);
  client = await server.connect();
});
beforeEach(async () => void (await client.send('FLUSHALL', 'SYNC')));
afterAll(() => server.stop());

const info = async () => infoNumbers(await client.send('INFO', 'everything'));
const field = (name: string) => expect.poll(async () => (await info())[name]);

async function clientThatSent(...commands: RespArgument[][]): Promise<RespClient> {
  const other = await server.connect();
  onTestFinished(() => other.close());
  for (const command of commands) other.write(encodeCommand(command));
  return other;
}

test('used_memory_peak catches a spike within one transaction', async () => {
  const { used_memory_peak: before } = await info();
  await client.pipeline([['MULTI'], ['SETRANGE', 'key', before! + 20 * MB, 'x'], ['DEL', 'key'], ['EXEC']]);
  expect((await info()).used_memory_peak).toBeGreaterThan(before! + 20 * MB);
});

test('DEBUG OBJECT gives the serialized length, unless it is FAST', async () => {
  await client.pipeline([
    ['SET', 'string', 'abc'],
    ['RPUSH', 'list', ...Array<string>(500).fill('x'.repeat(100))],
  ]);
  expect(await client.send('DEBUG', 'OBJECT', 'string')).toContain(' serializedlength:4 ');
  expect(await client.send('DEBUG', 'OBJECT', 'string', 'FAST')).not.toContain('serializedlength');
  // DUMP adds the type, the version and a checksum.
  expect(numbersOf(await client.send('DEBUG', 'OBJECT', 'list')).serializedlength).toBe(
    await client.send('EVAL', "return #redis.call('DUMP', 'list') - 11", 0),
  );
});

test('a parameter without effect logs a notice, at start-up and in CONFIG SET', async () => {
  expect(server.log.match(/'\S+' has no effect/g)).toEqual(["'jemalloc-bg-thread' has no effect"]);
  await client.send('CONFIG', 'SET', 'use-exit-on-panic', 'yes', 'timeout', 'invalid');
  await client.send('CONFIG', 'SET', 'timeout', 0, 'CRASH-memcheck-enabled', 'no');
  await server.logged(/'crash-memcheck-enabled' has no effect/);
  expect(server.log.match(/has no effect/g)).toHaveLength(2);
});

test('multiplexing_api is epoll, and io-uring is still accepted', async () => {
  expect(await client.send('CONFIG', 'SET', 'io-uring', 'yes')).toBe('OK');
  expect(await infoField(client, 'multiplexing_api')).toBe('epoll');
});

test('the thresholds for zero-copy replies follow io-threads', async () => {
  await client.send('SET', 'key', Buffer.alloc(40_000));
  const copies = async (...settings: RespArgument[]) => {
    expect(await client.send('CONFIG', 'SET', ...settings)).toBe('OK');
    const gets = Array(500).fill(['GET', 'key']);
    const memory = ['INFO', 'memory'];
    const replies = (await client.pipeline([['MULTI'], memory, ...gets, memory, ['EXEC']])).at(-1);
    const [before, after] = [replies[0], replies.at(-1)].map((text) => /used_memory:(\d+)/.exec(text)[1]);
    return after - before > 10_000_000;
  };
  expect(await copies('io-threads', 2)).toBe(true);
  expect(await copies('min-string-size-avoid-copy-reply-threaded', 30_000)).toBe(false);
  expect(await copies('min-string-size-avoid-copy-reply-threaded', 0)).toBe(true);
  expect(await copies('min-io-threads-avoid-copy-reply', 2)).toBe(false);
  expect(await copies('io-threads', 1)).toBe(false);
});

test('the counts of clients rise and return to zero', async () => {
  await client.send('XGROUP', 'CREATE', 'stream', 'g', '$', 'MKSTREAM');
  const read = ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 'stream', '>'];
  const others = await Promise.all([
    clientThatSent(read),
    clientThatSent(read),
    clientThatSent(['CLIENT', 'TRACKING', 'on'], ['WAIT', 5, 1e6]),
    clientThatSent(['SUBSCRIBE', 'a', 'a', 'b'], ['PSUBSCRIBE', 'c'], ['UNSUBSCRIBE']),
    clientThatSent(['SUBSCRIBE', 'a'], ['RESET'], ['SSUBSCRIBE', 'a'], ['SUNSUBSCRIBE']),
  ]);
  const counts = (n: number) => ({
    blocked_clients: 3 * n,
    total_blocking_keys_on_nokey: n,
    clients_in_timeout_table: n,
    tracking_clients: n,
    pubsub_clients: n,
  });
  await expect.poll(info).toMatchObject(counts(1));
  for (const other of others) other.close();
  await expect.poll(info).toMatchObject(counts(0));
});

test('an AOF rewrite shows its progress, and turning the AOF off cancels it', async () => {
  await client.send('DEBUG', 'POPULATE', 1000);
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 1e6);
  await client.send('CONFIG', 'SET', 'appendonly', 'yes');
  await expect
    .poll(info)
    .toMatchObject({ aof_rewrite_in_progress: 1, aof_rewrites: 1, current_save_keys_total: 1000 });
  await client.send('CONFIG', 'SET', 'appendonly', 'no', 'rdb-key-save-delay', 0);
  await server.logged(/Cancelling the running AOF rewrite/);
  await client.send('CONFIG', 'RESETSTAT');
  expect(await info()).toMatchObject({
    aof_rewrite_in_progress: 0,
    aof_rewrites: 0,
    current_save_keys_total: 0,
    latest_fork_usec: 0,
  });
});

test('a stalled replica shows in CLIENT LIST, INFO, MEMORY STATS and MEMORY DOCTOR', async () => {
  const replica = await startKvasir(['--replicaof', '127.0.0.1', `${server.port}`]);
  onTestFinished(() => replica.kill());
  await client.send('SCRIPT', 'LOAD', 'return 1');
  await client.send(
    'FUNCTION',
    'LOAD',
    "#!lua name=l\nserver.register_function('f', function() return 1 end)",
  );
  await client.send('WAIT', 1, 0);
  process.kill(replica.pid, 'SIGSTOP');
  await client.pipeline(Array(60).fill(['SET', 'key', Buffer.alloc(MB)]));

  const row = numbersOf(await client.send('CLIENT', 'LIST', 'TYPE', 'replica'));
  expect(row.omem).toSatisfy((bytes: number) => bytes > 30 * MB && bytes < 61 * MB);
  expect(row['tot-mem']).toBeGreaterThan(row.omem!);
  await field('client_recent_max_output_buffer').toBeGreaterThan(30 * MB);
  await field('mem_clients_slaves').toBeGreaterThan(20 * MB);
  expect(await client.send('MEMORY', 'DOCTOR')).toContain('replica buffers');

  const { used_memory_scripts_eval, used_memory_functions, mem_replication_backlog } = await info();
  const expected = {
    'replication.backlog': mem_replication_backlog,
    'lua.caches': used_memory_scripts_eval,
    'functions.caches': used_memory_functions,
  };
  expect(Object.values(expected)).not.toContain(0);
  expect(memoryStatsNumbers(await client.send('MEMORY', 'STATS'))).toMatchObject(expected);
  expect(server.log).not.toMatch(/by pid|child/);
});
