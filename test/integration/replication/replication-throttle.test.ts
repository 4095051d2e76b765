/** Tests `repl-throttling-enabled`. */
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

const MB = 1024 * 1024;
const VALUE = 'x'.repeat(32 * 1024);
/** More than the output limit and the socket buffers hold together. */
const WRITES = (40 * MB) / VALUE.length;

let primary: RunningKvasir;
let admin: RespClient;
/** A fake replica that reads only while the test lets it. */
let replica: Socket;

beforeEach(async () => {
  primary = await startKvasir([
    ...['--repl-throttling-enabled', 'yes', '--client-output-buffer-limit', 'replica 24mb 2mb 0'],
    ...['--repl-diskless-sync', 'no', '--repl-backlog-size', '1mb'],
  ]);
  admin = await primary.connect();
  replica = connect(primary.port, '127.0.0.1').on('error', () => {});
  replica.resume().write('SYNC\r\n');
  await expect.poll(() => infoField(admin, 'slave0')).toContain('state=online');
  replica.pause();
});
afterEach(async () => {
  replica.destroy();
  await primary.kill();
});

/** Returns once the writes are throttled. `done` resolves when all have been answered. */
async function flood(): Promise<{ done: Promise<unknown> }> {
  const writer = await primary.connect();
  const writes = writer.pipeline(Array.from({ length: WRITES }, () => ['SET', 'k', VALUE]));
  await expect.poll(() => infoField(admin, 'repl_throttle_active')).toBe('1');
  return { done: expect(writes).resolves.toEqual(Array(WRITES).fill('OK')) };
}

/** Starts the throttle, and leaves no writer waiting. */
async function throttle(): Promise<void> {
  while ((await infoField(admin, 'repl_throttle_active')) !== '1') await admin.send('SET', 'k', VALUE);
}

test('a replica that stalls keeps its link, while reads and a few writes are served', async () => {
  const { done } = await flood();
  const offset = async () => Number(await infoField(admin, 'master_repl_offset'));
  const before = await offset();
  expect(await admin.send('STRLEN', 'k')).toBe(VALUE.length);
  expect(await admin.send('SET', 'other', 1)).toBe('OK');
  await expect.poll(offset).toBeGreaterThan(before + 3 * VALUE.length);
  expect(await offset()).toBeLessThan(24 * MB);
  replica.resume();
  await done;
  await expect.poll(() => infoField(admin, 'repl_throttle_active')).toBe('0');
  expect(await infoField(admin, 'connected_slaves')).toBe('1');
  expect(await infoField(admin, 'client_output_buffer_limit_disconnections')).toBe('0');
});

test('throttled writers take turns', async () => {
  await throttle();
  const writers = await Promise.all([0, 1, 2, 3].map(() => primary.connect()));
  // The pause lines all writers up before one of them runs.
  await admin.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  const writes = writers.map((writer, i) =>
    writer.pipeline(Array(3).fill(['RPUSH', 'turns', `${i}${VALUE}`])),
  );
  await expect.poll(() => infoField(admin, 'blocked_clients', 'clients')).toBe('4');
  await admin.send('CLIENT', 'UNPAUSE');
  await Promise.all(writes);
  const turns = ((await admin.send('LRANGE', 'turns', 0, -1)) as string[]).map((value) => value[0]);
  // Each writer has had its first turn before any has had its last.
  const first = ['0', '1', '2', '3'].map((writer) => turns.indexOf(writer));
  const last = ['0', '1', '2', '3'].map((writer) => turns.lastIndexOf(writer));
  expect(Math.max(...first), turns.join('')).toBeLessThan(Math.min(...last));
});

test('a blocked client is served before the next command runs', async () => {
  const waited = (await primary.connect()).send('BLPOP', 'jobs', 0);
  await expect.poll(() => infoField(admin, 'blocked_clients', 'clients')).toBe('1');
  await throttle();
  // The element is larger than any unused allowance, so the throttle holds the writes after it.
  const element = 'x'.repeat(2 * MB);
  expect(
    await admin.pipeline([
      ['RPUSH', 'jobs', element],
      ['LLEN', 'jobs'],
    ]),
  ).toEqual([1, 0]);
  expect(await waited).toEqual(['jobs', element]);
});

test("Sentinel's hello and the PING after it do not queue behind the writers", async () => {
  const count = 200;
  await throttle();
  const writers = await Promise.all(Array.from({ length: count }, () => primary.connect()));
  await admin.send('CLIENT', 'PAUSE', 600_000, 'WRITE');
  for (const writer of writers) writer.write(`RPUSH log ${VALUE}\r\n`);
  await expect.poll(() => infoField(admin, 'blocked_clients', 'clients')).toBe(`${count}`);
  await admin.send('CLIENT', 'UNPAUSE');
  expect(await admin.pipeline([['PUBLISH', '__sentinel__:hello', 'hello'], ['PING']])).toEqual([0, 'PONG']);
  expect(await admin.send('LLEN', 'log')).toBeLessThan(count / 2);
});

test('switching it off releases the writers, and the limit applies again', async () => {
  const { done } = await flood();
  await admin.send('CONFIG', 'SET', 'repl-throttling-enabled', 'no');
  await done;
  expect(await infoField(admin, 'client_output_buffer_limit_disconnections')).toBe('1');
});

test('the loss of the replica releases the writers', async () => {
  const { done } = await flood();
  replica.destroy();
  await done;
  expect(await infoField(admin, 'repl_throttle_active')).toBe('0');
});
