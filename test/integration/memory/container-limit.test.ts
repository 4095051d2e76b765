/** A server under a cgroup's memory limit, without maxmemory. Nothing enforces the limit here. */
import { readFileSync } from 'node:fs';
import { createServer } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { linked } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const LIMIT = 200 << 20;
const VALUE = 'x'.repeat(100_000);

async function start(dir: string, limit = LIMIT) {
  const server = await KvasirProcess.launch(dir, ['--save', '3600 1'], { env: cgroupOf(limit) });
  onTestFinished(() => server.kill());
  await server.ready();
  return { server, client: await server.connect() };
}

/** Returns the number of keys that were accepted. */
async function fill(client: RespClient): Promise<number> {
  for (let i = 0; i < LIMIT / VALUE.length; i++) {
    const reply = await client.send('SET', i, VALUE);
    if (!(reply instanceof RespError)) continue;
    expect(reply.message).toMatch(/^OOM .* container/);
    return i;
  }
  throw new Error('no write was refused');
}

const resident = ({ pid }: KvasirProcess) =>
  1024 * Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);

test.skipIf(SANITIZED)('refuses growth, and still saves, deletes and restarts', async () => {
  const dir = temporaryDirectory();
  const { server, client } = await start(dir);
  const keys = await fill(client);
  expect(keys * VALUE.length).toBeGreaterThan(LIMIT / 5);
  await server.logged(/Refusing writes that need memory, because the container or cgroup is near its limit/);
  const script = ['EVAL', "return server.call('SET', 'k', ARGV[1])", 0, VALUE.repeat(10)];
  const replies = await client.pipeline([
    script,
    ['SETRANGE', 'huge', 400 << 20, 'x'],
    ['SAVE'],
    ['STRLEN', 0],
  ]);
  expect(replies.map((reply) => (reply instanceof RespError ? reply.message.slice(0, 3) : reply))).toEqual([
    ...['OOM', 'OOM', 'OK', VALUE.length],
  ]);
  expect(resident(server)).toBeLessThan(LIMIT);
  expect(await client.send('DEL', ...Array.from({ length: keys >> 1 }, (_, i) => 2 * i))).toBe(keys >> 1);
  await expect.poll(() => client.send('SET', 0, VALUE)).toBe('OK');
  await server.kill('SIGTERM');
  expect(server.log.match(/Refusing writes/g)!.length).toBeLessThan(5);
  const smaller = await start(dir, LIMIT / 2);
  expect(await smaller.client.send('DBSIZE')).toBe(keys - (keys >> 1) + 1);
});

test.skipIf(SANITIZED)('refuses one command that would build more than the limit', async () => {
  const { server, client } = await start(temporaryDirectory());
  for (const command of [
    ['SETRANGE', 'huge', 400 << 20, 'x'],
    ['SETBIT', 'huge', 3200 * 2 ** 20, 1],
  ])
    expect(await client.send(...command)).toMatchObject({ message: expect.stringMatching(/^OOM/) });
  expect(resident(server)).toBeLessThan(LIMIT);
});

test.skipIf(SANITIZED)('takes some data in a container that leaves nothing to spare', async () => {
  const { client } = await start(temporaryDirectory(), 80 << 20);
  expect(await client.send('SETRANGE', 'padded', 1 << 20, 'x')).toBe((1 << 20) + 1);
  expect((await fill(client)) * VALUE.length).toBeGreaterThan(8 << 20);
});

test.skipIf(SANITIZED)("applies all of a primary's writes", async () => {
  const primary = createServer({ 'repl-diskless-sync-delay': 0 });
  onTestFinished(() => primary.close());
  const { port } = await primary.listen();
  const { client } = await start(temporaryDirectory(), LIMIT / 2);
  await client.send('REPLICAOF', '127.0.0.1', port);
  await linked(client);
  for (let i = 0; i < 600; i++) await primary.call('SET', i, VALUE);
  await expect.poll(() => client.send('DBSIZE')).toBe(600);
});
