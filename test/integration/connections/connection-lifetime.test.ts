/** Connections that close while a queue, an index or their own command still refers to them. */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespArgument } from '../../support/resp-client.js';

async function start(...options: string[]) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.stop());
  const admin = await server.connect();
  const connectMany = (count: number) => Promise.all(Array.from({ length: count }, () => server.connect()));
  const untilInfo = (field: string, value: number) =>
    expect.poll(() => admin.send('INFO')).toContain(`\n${field}:${value}\r\n`);
  return { server, admin, connectMany, untilInfo };
}

test('a request of a client that was reset does not run for a new client', async () => {
  const { server, admin, connectMany, untilInfo } = await start(
    ...['--maxmemory-policy', 'allkeys-random', '--maxmemory-eviction-tenacity', '0'],
  );
  const readers = await connectMany(100);
  for (const [i, reader] of readers.entries()) {
    await admin.send('XGROUP', 'CREATE', `s${i}`, 'g', '$', 'MKSTREAM');
    reader.write(`XREADGROUP GROUP g c BLOCK 0 STREAMS s${i} >\r\nECHO for-reader-${i}\r\n`);
  }
  await untilInfo('blocked_clients', readers.length);
  // The readers reset their connections while the server sleeps. Then eviction in the background wakes them.
  const replies = admin.pipeline([
    ['DEBUG', 'LOG', 'sleeping'],
    ['DEBUG', 'SLEEP', 0.5],
    ['CONFIG', 'SET', 'maxmemory', 1],
  ]);
  await server.logged(/sleeping/);
  for (const reader of readers) reader.socket.resetAndDestroy();
  const newcomers = await connectMany(50);
  await replies;
  for (const client of newcomers) expect(await client.send('PING')).toBe('PONG');
  await untilInfo('blocked_clients', 0);
});

test.each<[string, RespArgument[]]>([
  ['pubsub_clients', ['SUBSCRIBE', 'channel']],
  ['tracking_clients', ['CLIENT', 'TRACKING', 'ON', 'BCAST']],
])('a client that is closed inside its transaction is not left among %s', async (field, command) => {
  const { server, admin, untilInfo } = await start('--client-output-buffer-limit', 'normal 100kb 0 0');
  await admin.send('SADD', 'set', 'x'.repeat(1000));
  const client = await server.connect();
  await client.send('HELLO', 3);
  client.write(
    Buffer.concat([['MULTI'], ['SRANDMEMBER', 'set', -1000], command, ['EXEC']].map(encodeCommand)),
  );
  await client.closed();
  await untilInfo(field, 0);
  expect(await admin.send('PUBLISH', 'channel', 'message')).toBe(0);
  expect(await admin.send('SET', 'key', 'value')).toBe('OK');
});

test('a killed client leaves the list at once, and its queued requests do not run', async () => {
  const { server, admin, untilInfo } = await start();
  await admin.send('ACL', 'SETUSER', 'worker', 'on', 'nopass', '+@all', '~*');
  const worker = await server.connect();
  await worker.send('AUTH', 'worker', 'any');
  worker.write('BLPOP jobs 0\r\nSET after 1\r\n');
  await untilInfo('blocked_clients', 1);
  // The push unblocks the worker and queues its SET. Its user and connection are deleted before the SET runs.
  const replies = await admin.pipeline([
    ['RPUSH', 'jobs', 'job'],
    ['ACL', 'DELUSER', 'worker'],
    ['CLIENT', 'LIST'],
  ]);
  expect(String(replies[2]).trim().split('\n')).toHaveLength(1);
  await worker.closed();
  expect(await admin.send('EXISTS', 'after')).toBe(0);
  await untilInfo('blocked_clients', 0);
});

test('a replica that is repointed twice in one iteration keeps one link', async () => {
  const [first, second, replica] = await Promise.all([
    start('--repl-diskless-sync-delay', '0'),
    start('--repl-diskless-sync-delay', '0'),
    start(),
  ]);
  const follow = (primary: typeof first) => ['REPLICAOF', '127.0.0.1', primary.server.port];
  const linkUp = () => expect.poll(() => replica.admin.send('INFO')).toContain('master_link_status:up');
  await replica.admin.send(...follow(first));
  await linkUp();
  await replica.admin.pipeline([
    ['CLIENT', 'KILL', 'TYPE', 'primary'],
    follow(second),
    follow(first),
    follow(second),
  ]);
  await second.admin.send('SET', 'from', 'second');
  await expect.poll(() => replica.admin.send('GET', 'from')).toBe('second');
  await first.untilInfo('connected_slaves', 0);
  await second.untilInfo('connected_slaves', 1);
  await second.untilInfo('sync_full', 1);
  const links = await replica.admin.send('CLIENT', 'LIST', 'TYPE', 'primary');
  expect(String(links).trim().split('\n')).toHaveLength(1);
});
