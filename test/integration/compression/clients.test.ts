/** Which clients a server with compression or a tier closes. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CAN_COMPRESS, compressedAtOnce, startCompressing } from '../../support/compression.js';
import { shard, shows } from '../../support/durable-shard.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { encodeCommand } from '../../support/resp-client.js';
import { figure, fill, MB, startTiered, valueFor } from '../../support/tier.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const LIMIT = ['--maxmemory', '16mb', '--maxmemory-policy', 'allkeys-lru'];
const times = <T>(count: number, make: (i: number) => T) => Array.from({ length: count }, (_, i) => make(i));

/** Sends the commands on a connection that reads nothing. */
async function sendWithoutReading(server: RunningKvasir, commands: (string | number)[][]) {
  const client = await server.connect();
  client.socket.on('error', () => {});
  client.socket.pause();
  client.write(Buffer.concat(commands.map((command) => Buffer.from(encodeCommand(command)))));
  return client;
}

describe.skipIf(!CAN_COMPRESS).each([
  ['compression', (...options: string[]) => startCompressing('yes', ...LIMIT, ...options)],
  ['a tier', (...options: string[]) => startTiered([...LIMIT, '--tier-size', '256mb', ...options])],
])('with %s', (_, start) => {
  test('readers of one plain value keep their connections', async () => {
    const { server, client } = await start();
    await client.send('SET', 'model', randomBytes(6 * MB));
    for (let i = 0; i < 10; i++)
      await sendWithoutReading(
        server,
        times(3, () => ['GET', 'model']),
      );
    await expect.poll(() => figure(client, 'keyspace_hits')).toBe(30);
    expect([await figure(client, 'evicted_clients'), await figure(client, 'connected_clients')]).toEqual([
      0, 11,
    ]);
  });

  test.each([
    [2000, '1'],
    [50_000, '1'],
    [50_000, '2'],
  ])(
    'a client that leaves copies of %i bytes unread is closed, with io-threads %s',
    async (size, threads) => {
      const { server, client } = await start('--io-threads', threads, '--io-threads-always-active', 'yes');
      const keys = (60 * MB) / size;
      await fill(client, 'k', keys, size);
      await sendWithoutReading(
        server,
        times(keys, (i) => ['GET', `k${i}`]),
      );
      await server.logged(/Set maxmemory-clients to replace that bound/);
      expect(await figure(client, 'evicted_clients')).toBe(1);
      expect(await figure(client, 'evicted_keys')).toBe(0);
      expect(await figure(client, 'used_memory_peak')).toBeLessThan(25 * MB);
    },
  );

  test.each([
    ['GETDEL', (key: string) => [['GETDEL', key]]],
    ['SET with GET', (key: string) => [['SET', key, 'done', 'GET']]],
    [
      'GET and DEL',
      (key: string) => [
        ['GET', key],
        ['DEL', key],
      ],
    ],
  ])('a client that leaves the replies of %s unread is closed before keys are evicted', async (_, take) => {
    const { server, client } = await start();
    await fill(client, 'job', 1000, 50_000);
    await fill(client, 'page', 400, 50_000);
    await sendWithoutReading(server, times(1000, (i) => take(`job${i}`)).flat());
    await expect.poll(() => figure(client, 'evicted_clients')).toBe(1);
    expect(await figure(client, 'evicted_keys')).toBe(0);
  });

  test.each(['GET', 'GETDEL'])(
    'many clients that %s in one turn, and read, keep their connections',
    async (command) => {
      const { server, client } = await start();
      await fill(client, 'k', 2000, 30_000);
      const readers = await Promise.all(times(400, () => server.connect()));
      await Promise.all(readers.map((reader) => reader.send('PING')));
      const pid = await figure(client, 'process_id');
      process.kill(pid, 'SIGSTOP');
      const replies = readers.map((reader, i) =>
        reader.pipeline(times(3, (j) => [command, `k${3 * i + j}`])),
      );
      await new Promise(setImmediate);
      process.kill(pid, 'SIGCONT');
      expect((await Promise.all(replies)).flat()).toEqual(times(1200, (i) => valueFor(`k${i}`, 30_000)));
      expect([await figure(client, 'evicted_clients'), await figure(client, 'evicted_keys')]).toEqual([0, 0]);
    },
  );

  test('an explicit limit of 0 lifts the bound', async () => {
    const { server, client } = await start();
    await client.send('CONFIG', 'SET', 'maxmemory-clients', 0, 'maxmemory-policy', 'noeviction');
    await fill(client, 'k', 800, 50_000);
    await sendWithoutReading(
      server,
      times(800, (i) => ['GET', `k${i}`]),
    );
    await expect.poll(() => figure(client, 'keyspace_hits')).toBe(800);
    expect(await figure(client, 'evicted_clients')).toBe(0);
  });
});

describe.skipIf(!CAN_COMPRESS)('with compression', () => {
  test.each([
    ['the default bound', 30_000, []],
    ['an explicit limit', 1500, ['--maxmemory-clients', '25%']],
  ])('replies that were sent do not count against %s', async (_, size, options) => {
    const { server, client } = await startCompressing('yes', ...LIMIT, ...options);
    const keys = times(90_000 / size, (i) => `k${i}`);
    await fill(client, 'k', keys.length, size);
    const readers = await Promise.all(times(100, () => server.connect()));
    await Promise.all(readers.map((reader) => reader.send('PING')));
    // The requests arrive together.
    const pid = await figure(client, 'process_id');
    process.kill(pid, 'SIGSTOP');
    const replies = readers.map((reader) => reader.send('MGET', ...keys));
    await new Promise(setImmediate);
    process.kill(pid, 'SIGCONT');
    for (const reply of await Promise.all(replies))
      expect(reply).toEqual(keys.map((key) => valueFor(key, size)));
    expect(await figure(client, 'evicted_clients')).toBe(0);
  });

  test.each([
    ['MGET', ['MGET', ...times(2000, () => 'k0')]],
    ['SORT', ['SORT', 'ids', 'BY', 'nosort', 'GET', 'k*']],
  ])('one %s cannot copy without end', async (_, command) => {
    const { server, client } = await startCompressing('yes', ...LIMIT);
    await compressedAtOnce(client, () => fill(client, 'k', 1, 50_000));
    await client.send('RPUSH', 'ids', ...times(2000, () => 0));
    await sendWithoutReading(server, [command]);
    await server.logged(/Evicting client/);
    expect(await figure(client, 'used_memory_peak')).toBeLessThan(16 * MB);
  });

  test.each([
    ['a shared value', ['GET', 'plain']],
    ['a list', ['LRANGE', 'list', 0, -1]],
  ])('a client that is always behind is not closed for %s between its copies', async (_, other) => {
    const { server, client } = await startCompressing('yes', ...LIMIT, '--maxmemory-policy', 'noeviction');
    await client.send('SET', 'plain', randomBytes(MB));
    await client.send('RPUSH', 'list', randomBytes(MB));
    await compressedAtOnce(client, () => fill(client, 'k', 1, 150_000));
    const reader = await sendWithoutReading(server, []);
    const pair = Buffer.concat([other, ['GET', 'k0']].map((command) => Buffer.from(encodeCommand(command))));
    // It keeps about 20 MB of replies unread, of which under 3 MB are copies.
    reader.write(Buffer.concat(times(17, () => pair)));
    reader.socket.removeAllListeners('data');
    for (let pairs = 0, bytes = 0; pairs < 120 && !reader.socket.readableEnded;) {
      bytes += reader.socket.read()?.length ?? 0;
      for (; bytes >= MB + 150_000; bytes -= MB + 150_000, pairs++) reader.write(pair);
      expect(await figure(client, 'evicted_clients')).toBe(0);
    }
  });

  test('CONFIG REWRITE writes a limit of 0 only if it was given', async () => {
    const file = join(temporaryDirectory(), 'kvasir.conf');
    writeFileSync(file, 'value-compression yes\n');
    const server = await startKvasir([], { config: file });
    onTestFinished(() => server.stop());
    const client = await server.connect();
    await client.send('CONFIG', 'REWRITE');
    expect(readFileSync(file, 'latin1')).not.toContain('maxmemory-clients');
    await client.send('CONFIG', 'SET', 'maxmemory-clients', 0);
    await client.send('CONFIG', 'REWRITE');
    expect(readFileSync(file, 'latin1')).toContain('maxmemory-clients 0');
  });
});

describe.skipIf(!CAN_COMPRESS)('copies that wait for a stalled replica', () => {
  const SIZE = 50_000;
  const writeAndRead = (pages: number) => [
    ['INCR', 'views'],
    ['MGET', ...times(pages, () => 'k0')],
  ];
  async function startStalled(...options: string[]) {
    const started = await shard(1, '--value-compression', 'yes', ...LIMIT, ...options);
    await compressedAtOnce(started.admin, () => fill(started.admin, 'k', 1, SIZE));
    started.stall();
    return started;
  }

  test('close no client that reads them afterwards', async () => {
    const { server, admin, resume } = await startStalled();
    const readers = await Promise.all(times(150, () => server.connect()));
    const replies = Promise.all(readers.map((reader) => reader.pipeline(writeAndRead(1))));
    replies.catch(() => {});
    await shows(admin, 'keyspace_hits', readers.length);
    expect(await figure(admin, 'evicted_clients')).toBe(0);
    resume();
    for (const [, pages] of await replies) expect(pages).toEqual([valueFor('k0', SIZE)]);
  });

  test('count once they are committed', async () => {
    const { server, admin, resume } = await startStalled();
    await sendWithoutReading(server, writeAndRead(230));
    await shows(admin, 'durable_held_clients', 1);
    expect(await figure(admin, 'evicted_clients')).toBe(0);
    resume();
    await shows(admin, 'durable_held_clients', 0);
    expect([await figure(admin, 'evicted_clients'), await admin.send('DBSIZE')]).toEqual([1, 2]);
  });

  test('count beyond durable-replication-buffer-limit', async () => {
    const { server, admin } = await startStalled('--durable-replication-buffer-limit', '1mb');
    await sendWithoutReading(server, writeAndRead(150));
    await shows(admin, 'evicted_clients', 1);
  });
});

describe.skipIf(!CAN_COMPRESS)('a compressed cache', () => {
  const KEYS = 800;
  async function startFilled(...options: string[]) {
    const started = await startCompressing('yes', ...LIMIT, ...options);
    for (let i = 0; i < KEYS; i++) await started.client.send('SET', `k${i}`, 'a'.repeat(60_000));
    return started;
  }

  test('outlasts a client that leaves DUMP payloads unread', async () => {
    const { server, client } = await startFilled('--rdbcompression', 'no');
    await sendWithoutReading(
      server,
      times(KEYS, (i) => ['DUMP', `k${i}`]),
    );
    await expect.poll(() => figure(client, 'evicted_clients')).toBe(1);
  });

  test('outlasts a client whose unread replies keep values that were compressed again', async () => {
    const { server, client } = await startFilled('--hz', '100');
    const stalled = await sendWithoutReading(server, []);
    for (let i = 0; i < KEYS && (await figure(client, 'evicted_clients')) === 0; i += 5) {
      await client.pipeline(times(5, (j) => ['GETRANGE', `k${i + j}`, 0, 9]));
      for (let j = 0; j < 5; j++) stalled.write(Buffer.from(encodeCommand(['GET', `k${i + j}`])));
      // A lower limit has the expanded values compressed again.
      await client.send('CONFIG', 'SET', 'maxmemory', 15 * MB);
      await expect.poll(() => figure(client, 'compressed_strings'), { interval: 5 }).toBe(KEYS);
      await client.send('CONFIG', 'SET', 'maxmemory', 16 * MB);
    }
    expect([await figure(client, 'evicted_clients'), await client.send('DBSIZE')]).toEqual([1, KEYS]);
  });
});
