/** Connections whose last bytes and EOF reach the server together. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

describe.each(['1', '3'])('with io-threads %s', (threads) => {
  async function start(options) {
    const server = await startKvasir([
      ...options,
      '--io-threads',
      threads,
      '--io-threads-always-active',
      'yes',
    ]);
    onTestFinished(() => server.kill());
    return server;
  }

  test('a TLS client that ends inside a record is closed', async () => {
    const certificates = new Certificates();
    onTestFinished(() => certificates.remove());
    const port = await freePort();
    const server = await start(certificates.serverOptions(port));
    const raw = connect(port, '127.0.0.1').on('error', () => {});
    const proxy = createServer((socket) =>
      socket
        .on('error', () => {})
        .pipe(raw)
        .pipe(socket),
    ).listen(0, '127.0.0.1');
    onTestFinished(() => void proxy.close());
    await once(proxy, 'listening');
    const client = await server.connect({ port: proxy.address().port, tls: certificates.client('client') });
    expect(await client.send('PING')).toBe('PONG');
    process.kill(server.pid, 'SIGSTOP');
    await once(raw.end('\x17\x03\x03\x01\x00abc'), 'finish');
    process.kill(server.pid, 'SIGCONT');
    await expect.poll(() => raw.destroyed, { timeout: 20_000 }).toBe(true);
  });

  test.each([
    ['busy', 'idle'],
    ['idle', 'busy'],
    ['busy', 'busy'],
  ])('a write abandoned on a %s connection runs before a newer one on a %s connection', async (...kinds) => {
    const server = await start([]);
    const admin = await server.connect();
    for (let round = 0; round < 10; round++) {
      const clients = [await server.connect(), await server.connect()];
      for (const [i, client] of clients.entries()) if (kinds[i] === 'busy') await client.send('PING');
      await admin.send('PING');
      await admin.send('PING');
      process.kill(server.pid, 'SIGSTOP');
      await once(clients[0].socket.end('SET k old\r\n'), 'finish');
      const newer = clients[1].send('SET', 'k', 'new');
      process.kill(server.pid, 'SIGCONT');
      await Promise.all([newer, clients[0].closed()]);
      expect(await admin.send('GET', 'k')).toBe('new');
    }
  });

  test('a write abandoned during a slow command runs before a newer one that could share its fsync', async () => {
    const server = await start([
      '--appendonly',
      'yes',
      '--appendfsync',
      'always',
      '--enable-debug-command',
      'yes',
    ]);
    const [slow, old, newer] = await Promise.all([1, 2, 3].map(() => server.connect()));
    await old.send('PING');
    await newer.send('SET', 'k', 'first');
    const slept = slow.pipeline([
      ['INCR', 'n'],
      ['DEBUG', 'LOG', 'sleeping'],
      ['DEBUG', 'SLEEP', 0.5],
    ]);
    await server.logged(/sleeping/);
    await once(old.socket.end('SET k old\r\n'), 'finish');
    await Promise.all([newer.send('SET', 'k', 'new'), old.closed(), slept]);
    expect(await slow.send('GET', 'k')).toBe('new');
  });

  test('an abandoned write that takes several reads runs before a newer one', async () => {
    const server = await start([]);
    const [old, newer, admin] = await Promise.all([1, 2, 3].map(() => server.connect()));
    for (const client of [old, newer, admin]) await client.send('PING');
    process.kill(server.pid, 'SIGSTOP');
    await once(old.socket.end(`SET k ${'x'.repeat(40_000)}\r\n`), 'finish');
    const written = newer.send('SET', 'k', 'new');
    process.kill(server.pid, 'SIGCONT');
    await Promise.all([written, old.closed()]);
    expect(await admin.send('STRLEN', 'k')).toBe(3);
  });

  test('a client gets its replies while a script is busy', async () => {
    const server = await start(['--busy-reply-threshold', '1']);
    const [busy, client] = await Promise.all([server.connect(), server.connect()]);
    await Promise.all([busy.send('PING'), client.send('PING')]);
    process.kill(server.pid, 'SIGSTOP');
    busy.write('EVAL "while true do end" 0\r\n');
    const replies = client.pipeline(Array.from({ length: 50 }, () => ['PING']));
    await once(client.socket.end(), 'finish');
    process.kill(server.pid, 'SIGCONT');
    expect(await replies).toHaveLength(50);
  });
});
