/** HOTKEYS. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir(['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0']);
  client = await server.connect();
});
afterAll(() => server.kill());

const times = (count: number, ...command: string[]) => Array.from({ length: count }, () => command);
const configure = (topK: number, percent: number) =>
  ['CONFIG', 'SET', 'hotkeys-top-k', `${topK}`, 'hotkeys-sampling-percentage', `${percent}`] as string[];
const END_WINDOW = [
  ['DEBUG', 'SLEEP', '1'],
  ['HOTKEYS', 'GET'],
];

/** Runs the commands in one transaction, so that time cannot end a sampling window between them. */
async function transaction(commands: string[][]): Promise<unknown[]> {
  return (await client.pipeline([['MULTI'], ...commands, ['EXEC']])).at(-1) as unknown[];
}

/** By `db:key`, the accesses in the window, from the replies of HOTKEYS GET and INFO hotkeys. */
function accesses(entries: unknown, info: unknown): Record<string, number> {
  const seconds = Number(/duration_ms:(\d+)/.exec(info as string)![1]) / 1000;
  return Object.fromEntries(
    (entries as [string, string, string, number, string, number][]).map(([, key, , db, , qps]) => [
      `${db}:${key}`,
      qps * seconds,
    ]),
  );
}

test('is off by default', async () => {
  expect(await client.send('HOTKEYS', 'GET')).toEqual([]);
  expect(await client.send('HOTKEYS', 'RESET')).toBe('OK');
  expect(await client.send('INFO', 'hotkeys')).toContain('hotkeys_last_window_duration_ms:0\r\n');
  expect(await client.send('INFO')).not.toContain('hotkeys');
});

test('counts the keys that commands access, by database', async () => {
  const long = 'x'.repeat(1024);
  const replies = await transaction([
    configure(16, 100),
    ...times(600, 'GET', 'missing'),
    ...times(250, 'MSET', 'pair', '1', 'pair', '2'),
    ...times(400, 'EVAL', "return server.call('EXISTS', 'scripted')", '1', 'declared'),
    ...times(300, 'GET', `${long}a`),
    ...times(200, 'GET', `${long}bb`),
    ...times(10, 'OBJECT', 'ENCODING', 'inspected'),
    ...times(10, 'MEMORY', 'USAGE', 'inspected'),
    ...times(10, 'SPUBLISH', 'channel', 'message'),
    ['SELECT', '1'],
    ...times(100, 'DEL', 'missing'),
    ['SELECT', '0'],
    ...END_WINDOW,
    ['INFO', 'hotkeys'],
    // A configuration change keeps the last complete window, and a flush removes its database's keys.
    configure(2, 50),
    ['HOTKEYS', 'GET'],
    ['FLUSHDB'],
    ['HOTKEYS', 'GET'],
    ['HOTKEYS', 'RESET'],
    ['HOTKEYS', 'GET'],
  ]);
  const [entries, info, , shortened, , flushed, , reset] = replies.slice(-8) as unknown[][];
  const counted = accesses(entries, info);
  expect(Object.keys(counted)).toEqual([
    '0:missing',
    '0:pair',
    '0:scripted',
    `0:${long}... (1 more bytes)`,
    `0:${long}... (2 more bytes)`,
    '1:missing',
  ]);
  expect(Object.values(counted).map((count) => Math.round(count / 100))).toEqual([6, 5, 4, 3, 2, 1]);
  expect(info).toContain('hotkeys_last_window_samples:2100\r\n');
  expect([shortened, flushed, reset]).toEqual([entries!.slice(0, 2), entries!.slice(-1), []]);
});

test('a sample finds the hot keys of a periodic workload among many cold ones', async () => {
  const rounds = Array.from({ length: 4000 }, (_, i) => [
    ['GET', 'first'],
    ['GET', 'second'],
    ['GET', `cold:${i}`],
    ['PING'],
  ]);
  const replies = await transaction([
    configure(8, 25),
    ...rounds.flat(),
    ...END_WINDOW,
    ['INFO', 'hotkeys'],
    configure(0, 1),
    configure(8, 1),
    ['HOTKEYS', 'GET'],
  ]);
  const [entries, info, , , afterOff] = replies.slice(-5);
  expect(entries).toHaveLength(8);
  const counted = accesses(entries, info);
  // The tolerance is seven standard deviations.
  for (const key of ['0:first', '0:second']) expect(Math.abs(counted[key]! - 4000)).toBeLessThan(800);
  expect(afterOff).toEqual([]);
});

test("a replica does not count its primary's writes, and MONITOR works meanwhile", async () => {
  const replica = await startKvasir(['--replicaof', '127.0.0.1', `${server.port}`]);
  try {
    const [reader, monitor] = [await replica.connect(), await replica.connect()];
    await linked(reader);
    await reader.send(...configure(8, 100));
    await monitor.send('MONITOR');
    await reader.send('GET', 'read');
    const nextReport = async () => {
      await client.pipeline([...times(10, 'INCR', 'written'), ['WAIT', '1', '0']]);
      await reader.send('GET', 'read');
      return reader.send('HOTKEYS', 'GET');
    };
    await expect.poll(nextReport).not.toEqual([]);
    expect(await nextReport()).not.toContainEqual(expect.arrayContaining(['written']));
    await expect.poll(() => monitor.readReply()).toContain('"GET" "read"');
  } finally {
    await replica.kill();
  }
});

test('needs administrative permissions', async () => {
  await client.send('ACL', 'SETUSER', 'app', '~*', '+@all', '-@dangerous');
  expect(await client.send('ACL', 'DRYRUN', 'app', 'HOTKEYS', 'GET')).toContain('no permissions');
});
