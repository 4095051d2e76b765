/** While databases have limits, each gets an equal share of an iteration's input. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { clientInDatabase } from '../../support/dbstats.js';
import { startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespClient } from '../../support/resp-client.js';

const CONNECTIONS = 20;
/** About one read's worth. */
const DEPTH = 1400;
const PIPELINE = Buffer.concat(Array.from({ length: DEPTH }, () => encodeCommand(['INCR', 'n'])));

async function start(...options: string[]) {
  const server = await startKvasir([
    '--save',
    '',
    '--maxmemory',
    '64mb',
    '--database-maxmemory',
    '* 8mb',
    ...options,
  ]);
  onTestFinished(() => server.kill());
  const noisy = await Promise.all(Array.from({ length: CONNECTIONS }, () => clientInDatabase(server, 1)));
  return { server, noisy, quiet: await clientInDatabase(server, 2) };
}

/** The signal takes effect later, and the server could read a part of the input first. */
async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await expect.poll(() => readFileSync(`/proc/${pid}/status`, 'latin1')).toMatch(/State:\s+T/);
}

async function repliesOf(client: RespClient, count: number): Promise<number[]> {
  const replies: number[] = [];
  while (replies.length < count) replies.push((await client.readReply()) as number);
  return replies;
}

/** Returns how many of the flood's commands ran before a request that arrived after all of them. */
async function commandsAheadOfQuietClient(...options: string[]): Promise<number> {
  const { server, noisy, quiet } = await start(...options);
  await freeze(server.pid);
  for (const client of noisy) client.write(PIPELINE);
  const ahead = quiet.pipeline([
    ['SELECT', 1],
    ['GET', 'n'],
  ]);
  await new Promise(setImmediate);
  process.kill(server.pid, 'SIGCONT');
  const count = Number((await ahead)[1]);
  const replies = await Promise.all(noisy.map((client) => repliesOf(client, DEPTH)));
  expect(new Set(replies.flat()).size).toBe(CONNECTIONS * DEPTH);
  return count;
}

test('a request passes the pipelines of another database', async () => {
  expect(await commandsAheadOfQuietClient()).toBeLessThanOrEqual(2 * DEPTH);
});

test("a database does not wait for a neighbour's slow command after each read", async () => {
  const { server, noisy, quiet } = await start();
  const slow = "for i = 1, 5e6 do end redis.call('SELECT', 1) return redis.call('INCR', 'rounds')";
  const read = 'x'.repeat(32 * 1024);
  await freeze(server.pid);
  void quiet.pipeline(Array(CONNECTIONS).fill(['EVAL', slow, 0, read])).catch(() => {});
  const replies = noisy.map((client) =>
    client.pipeline([
      ['GET', 'rounds'],
      ['SET', 'k', read],
    ]),
  );
  await new Promise(setImmediate);
  process.kill(server.pid, 'SIGCONT');
  const rounds = (await Promise.all(replies)).map(([count]) => Number(count));
  expect(Math.max(...rounds)).toBeLessThan(CONNECTIONS / 2);
});

test.each([
  ['without limits', ['--database-maxmemory', '']],
  ['with appendfsync always', ['--appendonly', 'yes', '--appendfsync', 'always']],
])('%s, every connection is read in each iteration', async (_, options) => {
  expect(await commandsAheadOfQuietClient(...options)).toBe(CONNECTIONS * DEPTH);
});

test.each([
  ['the main thread', []],
  ['I/O threads', ['--io-threads', '3', '--io-threads-always-active', 'yes']],
])('the connections of a database take turns, read by %s', async (_, options) => {
  const ROUNDS = 4;
  const { server, noisy } = await start(...options);
  await Promise.all(noisy.map((client) => client.send('PING')));
  await freeze(server.pid);
  for (const client of noisy) client.write(Buffer.concat(Array(ROUNDS).fill(PIPELINE)));
  await new Promise(setImmediate);
  process.kill(server.pid, 'SIGCONT');
  const replies = await Promise.all(noisy.map((client) => repliesOf(client, ROUNDS * DEPTH)));
  expect(new Set(replies.flat()).size).toBe(CONNECTIONS * ROUNDS * DEPTH);
  expect(Math.max(...replies.map(([first]) => first!))).toBeLessThan(
    Math.min(...replies.map((own) => own.at(-1)!)),
  );
});

test.each([
  ['the main thread', []],
  ['I/O threads', ['--io-threads', '3', '--io-threads-always-active', 'yes']],
])('waiting input of %s survives the end of the limits, and of other connections', async (_, options) => {
  const { server, noisy, quiet } = await start(...options);
  const ids = await Promise.all(noisy.map((client) => client.send('CLIENT', 'ID')));
  await freeze(server.pid);
  for (const client of noisy) client.write(PIPELINE);
  const changes = quiet.pipeline([
    ...ids.slice(0, 5).map((id) => ['CLIENT', 'KILL', 'ID', id as number]),
    ['CONFIG', 'SET', 'database-maxmemory', '', 'io-threads', 1],
  ]);
  await new Promise(setImmediate);
  process.kill(server.pid, 'SIGCONT');
  expect((await changes).at(-1)).toBe('OK');
  const replies = await Promise.all(noisy.slice(5).map((client) => repliesOf(client, DEPTH)));
  expect(new Set(replies.flat()).size).toBe((CONNECTIONS - 5) * DEPTH);
});
