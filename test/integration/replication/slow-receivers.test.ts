/** A receiver of a snapshot is charged only for what it will be sent, and costs the primary no key. */
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';

const MB = 2 ** 20;

async function start(...options: string[]) {
  const server = await startKvasir([
    ...['--enable-debug-command', 'yes', '--save', '', '--repl-diskless-sync-delay', '0'],
    ...options,
  ]);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  const number = async (field: string) => Number(await infoField(client, field));
  /** A connection that asks for a sync, and reads nothing until it is resumed. */
  const receiver = async (...options: string[]) => {
    const link = await server.connect();
    onTestFinished(() => link.close());
    await link.send('REPLCONF', 'version', '9.2.0', ...options);
    link.socket.removeAllListeners('data').pause().write('PSYNC ? -1\r\n');
    return link.socket;
  };
  return { server, client, number, receiver };
}

test.each(['yes', 'no'])('writes do not end a backup, with repl-diskless-sync %s', async (diskless) => {
  const { server, client, number, receiver } = await start(
    ...['--repl-diskless-sync', diskless, '--repl-backlog-size', '1mb'],
    ...['--client-output-buffer-limit', 'replica 2mb 0 0'],
  );
  await client.pipeline(Array.from({ length: 24 }, (_, i) => ['SET', i, randomBytes(MB)]));
  const backup = await receiver('capa', 'eof', 'rdb-only', '1');
  await server.logged(/Starting BGSAVE for SYNC/);
  for (let i = 0; i < 8; i++) await client.send('SET', 'hot', Buffer.alloc(MB));
  expect(await number('client_output_buffer_limit_disconnections')).toBe(0);
  await new Promise((resolve) => backup.on('close', resolve).resume());
  expect(backup.bytesRead).toBeGreaterThan(24 * MB);
});

test('a backup that joins the save of another is told the same offset', async () => {
  const { server, client, receiver } = await start(
    '--repl-diskless-sync',
    'no',
    '--rdb-key-save-delay',
    '1000000',
  );
  await client.send('DEBUG', 'POPULATE', 1000);
  (await receiver()).destroySoon();
  await server.logged(/cancelling the save/);
  await client.send('SET', 'advances', 'the offset');
  const headers = [];
  for (let i = 0; i < 2; i++) {
    const backup = await receiver('rdb-only', '1');
    let received = '';
    backup.resume().on('data', (bytes) => {
      received += bytes;
    });
    await expect.poll(() => received).toMatch(/FULLRESYNC \w+ [1-9]\d*\r\n/);
    headers.push(received.trim());
  }
  expect(headers[1]).toBe(headers[0]);
});

test.each([
  ['compress well', () => Buffer.concat([randomBytes(400), Buffer.alloc(3600)]), 16_000],
  ['do not compress', () => randomBytes(4000), 4000],
])('a stalled diskless sync of values that %s evicts no key', async (_name, value, keys) => {
  const { client, number, receiver } = await start(
    '--maxmemory-policy',
    'allkeys-lru',
    '--repl-backlog-size',
    '16kb',
  );
  await client.send('EVAL', "for i = 1, ARGV[2] do redis.call('SET', i, ARGV[1]) end", 0, value(), keys);
  await client.send('CONFIG', 'SET', 'maxmemory', (await number('used_memory')) + MB / 2);
  await receiver('capa', 'eof');
  const unsent = async () =>
    Number(/ tot-mem=(\d+)/.exec(`${await client.send('CLIENT', 'LIST', 'TYPE', 'replica')}`)?.[1]);
  await expect.poll(unsent).toBeGreaterThan(MB);
  expect(await client.send('DBSIZE')).toBe(keys);
});
