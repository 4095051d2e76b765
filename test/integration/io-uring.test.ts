/**
 * io-uring: a connection whose requests come one after the other is received by the ring, and its replies leave with the
 * wait for the next. Everything else that such a client may do has to work as if there was no ring.
 */

import { readdirSync, readlinkSync } from 'node:fs';
import { afterEach, describe, expect, test } from 'vitest';
import { createServer } from '../../src/index.js';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { RespClient, RespError } from '../support/resp-client.js';
import { work } from '../support/work.js';

let server: RunningKvasir;

afterEach(() => server?.kill());

/** Descriptors of io_uring that the process has open. */
const rings = (pid: number): number =>
  readdirSync(`/proc/${pid}/fd`).filter((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`).includes('io_uring');
    } catch {
      return false; // closed meanwhile
    }
  }).length;

test('all get their answers with it, without it and while it changes', async () => {
  server = await startKvasir(['--io-uring', 'no']);
  const admin = await server.connect();
  const before = rings(server.pid);
  const clients = await Promise.all(Array.from({ length: 40 }, () => server.connect()));
  let working = true;
  const all = Promise.all(clients.map((client, who) => work(client, who, 25))).finally(() => {
    working = false;
  });
  for (let i = 0; working; i++) {
    expect(await admin.send('CONFIG', 'SET', 'io-uring', i % 2 === 0 ? 'yes' : 'no')).toBe('OK');
    for (let n = 0; n < 20; n++) expect(await admin.send('PING')).toBe('PONG');
  }
  await all;
  await admin.send('CONFIG', 'SET', 'io-uring', 'no');
  await admin.send('PING');
  expect(rings(server.pid)).toBe(before);
});

/** A client that the ring receives for, where there is one. */
async function steady(port: number): Promise<RespClient> {
  const client = await RespClient.connect({ port });
  for (let i = 0; i < 40; i++) expect(await client.send('ECHO', String(i))).toBe(String(i));
  return client;
}

describe('a client that was steady', () => {
  test('waits for a key, and goes on', async () => {
    server = await startKvasir();
    const [waiting, other] = await Promise.all([steady(server.port), steady(server.port)]);
    for (let round = 0; round < 30; round++) {
      const popped = waiting.pipeline([
        ['BLPOP', 'queue', 0],
        ['ECHO', `behind ${round}`],
      ]);
      await expect
        .poll(async () => /^blocked_clients:(\d+)/m.exec(String(await other.send('INFO', 'clients')))?.[1])
        .toBe('1');
      expect(await other.send('RPUSH', 'queue', round)).toBe(1);
      expect(await popped).toEqual([['queue', String(round)], `behind ${round}`]);
      // Now and then it is steady again in between.
      for (let i = 0; i < round; i++) expect(await waiting.send('PING')).toBe('PONG');
    }
  });

  test('sends long values and long pipelines, in any pieces', async () => {
    server = await startKvasir();
    const client = await steady(server.port);
    for (const size of [100, 16_384, 20_000, 1 << 20, 100, 5 << 20, 3]) {
      const value = 'v'.repeat(size);
      expect(await client.send('SET', 'long', value)).toBe('OK');
      expect((await client.send('GET', 'long')) === value).toBe(true);
      for (let i = 0; i < 20; i++) await client.send('PING');
      const replies = await client.pipeline(
        Array.from({ length: 20_000 }, (_, i) => ['ECHO', `${size}:${i}`]),
      );
      expect(replies.every((reply, i) => reply === `${size}:${i}`)).toBe(true);
    }
    for (const byte of '*2\r\n$4\r\nECHO\r\n$5\r\nbytes\r\n') client.write(byte);
    expect(await client.readReply()).toBe('bytes');
  });

  // A turn for each buffer that the ring had filled meanwhile kept it waiting behind everybody else's.
  test('sends a long value to a busy server, which takes what there is at once', async () => {
    server = await startKvasir(['--enable-debug-command', 'yes']);
    const [client, other] = await Promise.all([steady(server.port), steady(server.port)]);
    const turns = async () =>
      Number(/^eventloop_cycles:(\d+)/m.exec(String(await other.send('INFO', 'stats')))?.[1]);
    const before = await turns();
    const busy = other.send('DEBUG', 'SLEEP', 0.2);
    expect(await client.send('SET', 'long', 'v'.repeat(1 << 20))).toBe('OK');
    expect(await busy).toBe('OK');
    expect((await turns()) - before).toBeLessThan(20);
  });

  test('reads its replies late', async () => {
    server = await startKvasir();
    const [late, other] = await Promise.all([steady(server.port), steady(server.port)]);
    const value = 'x'.repeat(300_000);
    await other.send('SET', 'key', value);
    late.socket.pause();
    const replies = late.pipeline(Array.from({ length: 100 }, () => ['GET', 'key']));
    for (let i = 0; i < 200; i++) expect(await other.send('PING')).toBe('PONG');
    await other.send('SET', 'key', 'another');
    late.socket.resume();
    expect((await replies).every((reply) => reply === value)).toBe(true);
    expect(await late.send('GET', 'key')).toBe('another');
  });

  test('hears what others do', async () => {
    server = await startKvasir();
    const [listening, tracking, other] = await Promise.all([
      steady(server.port),
      steady(server.port),
      steady(server.port),
    ]);
    await tracking.send('HELLO', 3);
    await tracking.send('CLIENT', 'TRACKING', 'ON');
    expect(await tracking.send('GET', 'followed')).toBeNull();
    expect(await listening.send('SUBSCRIBE', 'news')).toEqual(['subscribe', 'news', 1]);
    for (let i = 0; i < 20; i++) expect(await other.send('PUBLISH', 'news', i)).toBe(1);
    for (let i = 0; i < 20; i++) expect(await listening.readReply()).toEqual(['message', 'news', String(i)]);
    await other.send('SET', 'followed', 1);
    expect(await tracking.readPush()).toEqual(['invalidate', ['followed']]);
  });

  test('is told that a script keeps the server busy', async () => {
    server = await startKvasir(['--busy-reply-threshold', '50']);
    const [running, other] = await Promise.all([steady(server.port), steady(server.port)]);
    const script = running.send('EVAL', 'while true do end', 0);
    await expect
      .poll(async () => {
        const reply = await other.send('GET', 'key');
        return reply instanceof RespError ? reply.message : reply;
      })
      .toMatch(/^BUSY /);
    for (let i = 0; i < 100; i++) expect(await other.send('PING')).toMatchObject({ message: /^BUSY / });
    expect(await other.send('SCRIPT', 'KILL')).toBe('OK');
    expect(await script).toBeInstanceOf(RespError);
    expect(await other.send('PING')).toBe('PONG');
    expect(await running.send('PING')).toBe('PONG');
  });

  test('leaves in any way there is', async () => {
    server = await startKvasir();
    const admin = await steady(server.port);
    const clients = async () =>
      String(await admin.send('CLIENT', 'LIST'))
        .trim()
        .split('\n').length;
    const [quits, killed, closes, breaks] = await Promise.all([
      steady(server.port),
      steady(server.port),
      steady(server.port),
      steady(server.port),
    ]);
    expect(await clients()).toBe(5);
    expect(await quits.send('QUIT')).toBe('OK');
    await quits.closed();
    const id = await killed.send('CLIENT', 'ID');
    expect(await admin.send('CLIENT', 'KILL', 'ID', String(id))).toBe(1);
    await killed.closed();
    closes.write('*2\r\n$4\r\nINCR\r\n$4\r\nlast\r\n');
    closes.close();
    breaks.write('*2\r\n$4\r\nINCR\r\n$4\r\nha');
    breaks.socket.resetAndDestroy();
    await expect.poll(clients).toBe(1);
    expect(await admin.send('GET', 'last')).toBe('1');
  });
});

test('servers in one process wait together', async () => {
  const first = createServer();
  const second = createServer();
  await first.listen();
  const client = await steady(first.address?.port ?? 0);
  await second.listen();
  const other = await steady(second.address?.port ?? 0);
  for (let i = 0; i < 40; i++) {
    expect(await client.send('INCR', 'n')).toBe(i + 1);
    expect(await other.send('INCR', 'n')).toBe(i + 1);
  }
  await second.close();
  for (let i = 0; i < 40; i++) expect(await client.send('INCR', 'n')).toBe(i + 41);
  await first.close();
  await client.closed();
});
