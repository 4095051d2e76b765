/** Every event that makes the main thread take a connection back ("recall") from its I/O thread. */

import { afterEach, describe, expect, test } from 'vitest';
import { createServer } from '../../../src/index.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { RespClient, RespError } from '../../support/resp-client.js';

let server: RunningKvasir;

afterEach(() => server?.kill());

const start = (options = []) =>
  startKvasir(['--io-threads', '3', '--io-threads-always-active', 'yes', ...options]);

/** A client that has sent enough requests to be handed ("lent") to an I/O thread. */
async function steady(port: number): Promise<RespClient> {
  const client = await RespClient.connect({ port });
  for (let i = 0; i < 40; i++) expect(await client.send('ECHO', String(i))).toBe(String(i));
  return client;
}

describe('a client of an I/O thread', () => {
  test('blocks on a key, and continues afterwards', async () => {
    server = await start();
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
      // In some rounds these are enough requests to lend the client to a thread again.
      for (let i = 0; i < round; i++) expect(await waiting.send('PING')).toBe('PONG');
    }
  });

  test('sends long values and long pipelines, in any pieces', async () => {
    server = await start();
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

  test('reads its replies late', async () => {
    server = await start();
    const [late, other] = await Promise.all([steady(server.port), steady(server.port)]);
    const value = 'x'.repeat(300_000);
    await other.send('SET', 'key', value);
    late.socket.pause();
    const replies = late.pipeline(Array.from({ length: 100 }, () => ['GET', 'key']));
    await expect.poll(() => other.send('INFO', 'commandstats')).toContain('cmdstat_get:calls=100,');
    await other.send('SET', 'key', 'another');
    late.socket.resume();
    expect((await replies).every((reply) => reply === value)).toBe(true);
    expect(await late.send('GET', 'key')).toBe('another');
  });

  test('receives messages and invalidations', async () => {
    server = await start();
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

  test('gets BUSY during a long script', async () => {
    server = await start(['--busy-reply-threshold', '50']);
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

  test('gets every reply after a half-close', async () => {
    server = await start();
    for (let round = 0; round < 20; round++) {
      const client = await steady(server.port);
      const replies = client.pipeline(Array.from({ length: 5000 }, () => ['INCR', `n${round}`]));
      client.socket.end();
      expect((await replies).at(-1)).toBe(5000);
    }
  });

  test('gets the replies before a protocol error, then the error', async () => {
    server = await start();
    const client = await steady(server.port);
    client.write('*1\r\n$4\r\nPING\r\nECHO inline\r\n*1\r\n:1\r\n');
    expect(await client.readReply()).toBe('PONG');
    expect(await client.readReply()).toBe('inline');
    expect((await client.readReply()).message).toBe("ERR Protocol error: expected '$', got ':'");
    await client.closed();
  });

  test('is held to limits that were lowered meanwhile', async () => {
    server = await start();
    const [admin, bulk, query, subscriber] = await Promise.all([1, 2, 3, 4].map(() => steady(server.port)));
    await admin.send('CONFIG', 'SET', 'proto-max-bulk-len', '4mb', 'client-query-buffer-limit', '1mb');
    await admin.send('CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 1mb 0 0');
    bulk.write('*2\r\n$4\r\nECHO\r\n$5000000\r\n');
    expect((await bulk.readReply()).message).toBe('ERR Protocol error: invalid bulk length');
    query.write(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2000000\r\n${'v'.repeat(2_000_000)}\r\n`);
    await query.closed();
    expect(await admin.send('EXISTS', 'k')).toBe(0);
    await subscriber.send('SUBSCRIBE', 'news');
    subscriber.socket.pause();
    let published = 0;
    while (published < 500 && (await admin.send('PUBLISH', 'news', 'm'.repeat(100_000))) === 1) published++;
    expect(published).toBeLessThan(500);
  });

  test('has the limits of an unauthenticated client after RESET', async () => {
    server = await start();
    const client = await steady(server.port);
    await client.send('CONFIG', 'SET', 'requirepass', 'secret');
    expect(await client.send('RESET')).toBe('RESET');
    client.write('*100\r\n');
    expect((await client.readReply()).message).toBe('ERR Protocol error: unauthenticated multibulk length');
  });

  test('has no query buffer while its requests arrive whole', async () => {
    server = await start();
    const client = await steady(server.port);
    expect(await client.send('CLIENT', 'INFO')).toContain(' qbuf-free=0 ');
  });

  test('runs the right command when the main thread parses again', async () => {
    server = await startKvasir();
    const [client, admin] = await Promise.all([steady(server.port), steady(server.port)]);
    await admin.send('CONFIG', 'SET', 'io-threads', 2, 'io-threads-always-active', 'yes');
    await client.send('ECHO', 'counter');
    expect(await client.send('INCR', 'counter')).toBe(1);
    await admin.send('CONFIG', 'SET', 'io-threads', 1);
    await admin.send('PING');
    expect(await client.send('INCR', 'counter')).toBe(2);
  });

  test('can quit, be killed, close or break its connection', async () => {
    server = await start();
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

test('two servers in one process both serve their clients', async () => {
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
