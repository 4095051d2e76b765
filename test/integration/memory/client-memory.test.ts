/** The memory that a client can make the server hold: replies, queued input, and input before AUTH. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespClient } from '../../support/resp-client.js';

const MB = 1024 * 1024;

const statistic = async (client: RespClient, field: string) =>
  Number(new RegExp(`\n${field}:(\\d+)`).exec(String(await client.send('INFO')))?.[1]);

const clientField = async (admin: RespClient, id: unknown, field: string) =>
  Number(
    new RegExp(` ${field}=(\\d+)`).exec(String(await admin.send('CLIENT', 'LIST', 'ID', Number(id))))?.[1],
  );

describe.each(['1', '2'])('with io-threads %s', (threads) => {
  async function start(...options: string[]) {
    const server = await startKvasir([
      ...options,
      '--io-threads',
      threads,
      '--io-threads-always-active',
      'yes',
    ]);
    onTestFinished(() => server.stop());
    return { server, admin: await server.connect(), client: await server.connect() };
  }

  /** Leaves room for `bytes` more, and evicts keys beyond that. */
  async function limitMemory(admin: RespClient, bytes: number): Promise<void> {
    const maxmemory = (await statistic(admin, 'used_memory')) + bytes;
    await admin.send('CONFIG', 'SET', 'maxmemory', maxmemory, 'maxmemory-policy', 'allkeys-lru');
  }

  describe.each([
    ['maxmemory-clients', '3mb', 'evicted_clients'],
    ['client-output-buffer-limit', 'normal 3mb 0 0', 'client_output_buffer_limit_disconnections'],
  ])('%s', (parameter, limit, counter) => {
    test.each([10_000, 100_000, 1_000_000])('closes a stalled reader of %i-byte values', async (size) => {
      const { admin, client } = await start(`--${parameter}`, limit);
      const value = Buffer.alloc(size, 'v');
      await admin.send('SET', 'cached', value);
      await limitMemory(admin, 12 * MB);
      client.socket.pause();
      // Each reply refers to a value that the next SET replaces.
      for (let sent = 0; sent < 24 * MB && !client.socket.destroyed; sent += size) {
        await admin.send('SET', 'latest', value);
        client.write('GET latest\r\n');
      }
      await expect.poll(() => statistic(admin, counter)).toBe(1);
      expect(await statistic(admin, 'evicted_keys')).toBe(0);
    });
  });

  test('a reply with a small part of a value does not keep the value alive', async () => {
    const { admin, client } = await start();
    const id = await client.send('CLIENT', 'ID');
    await admin.send('SETRANGE', 'filler', 16 * MB, 'x');
    client.socket.pause();
    client.write('GET filler\r\n');
    const before = await statistic(admin, 'used_memory');
    for (let i = 0; i < 10; i++) {
      await admin.send('SETRANGE', 'large', 4 * MB, `${i}`);
      client.write('GETRANGE large 0 99999\r\n');
      await expect.poll(() => clientField(admin, id, 'tot-cmds'), { interval: 5 }).toBe(i + 3);
    }
    expect((await statistic(admin, 'used_memory')) - before).toBeLessThan(20 * MB);
  });

  test('a client keeps no reply memory once it has read a large reply', async () => {
    const { admin, client } = await start();
    const id = await client.send('CLIENT', 'ID');
    await admin.send('RPUSH', 'list', ...Array.from({ length: 2000 }, () => 'x'.repeat(8000)));
    client.socket.pause();
    const reply = client.raw('LRANGE', 'list', 0, -1);
    await expect.poll(() => clientField(admin, id, 'tot-mem')).toBeGreaterThan(MB);
    client.socket.resume();
    await reply;
    await expect.poll(() => clientField(admin, id, 'tot-mem')).toBeLessThan(32 * 1024);
    expect(await clientField(admin, id, 'omem')).toBe(0);
  });

  test.each([
    ['MULTI', 100],
    ['MULTI', 100_000],
    ['BLPOP nothing 0', 100],
  ])('client-query-buffer-limit covers what follows %s (%i-byte values)', async (first, size) => {
    const { admin, client } = await start('--client-query-buffer-limit', '1mb');
    const set = encodeCommand(['SET', 'key', 'x'.repeat(size)]);
    client.write(`${first}\r\n`);
    client.write(Buffer.concat(Array.from({ length: (2 * MB) / size }, () => set)));
    await client.closed();
    expect(await statistic(admin, 'client_query_buffer_limit_disconnections')).toBe(1);
    expect(await admin.send('DBSIZE')).toBe(0);
  });

  test('clients without the password hold bounded memory and evict no key', async () => {
    const { server, admin } = await start('--requirepass', 'secret');
    await admin.send('AUTH', 'secret');
    await admin.send('SET', 'cached', 'value');
    await limitMemory(admin, 3 * MB);
    const before = await statistic(admin, 'used_memory');
    const incomplete = `*10\r\n${`$16384\r\n${'x'.repeat(16384)}\r\n`.repeat(9)}`;
    for (let i = 0; i < 300; i++) {
      const peer = await server.connect();
      onTestFinished(() => peer.close());
      peer.write(incomplete);
      expect(await admin.send('SET', 'written', i)).toBe('OK');
    }
    await expect.poll(() => statistic(admin, 'client_query_buffer_limit_disconnections')).toBeGreaterThan(0);
    expect((await statistic(admin, 'used_memory')) - before).toBeLessThan(36 * MB);
    expect(await statistic(admin, 'evicted_keys')).toBe(0);
    expect(await (await server.connect()).send('AUTH', 'secret')).toBe('OK');
  });
});
