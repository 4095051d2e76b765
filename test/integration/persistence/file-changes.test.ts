/** The first manifest, and changes of `dir` and `dbfilename` while files are being written or loaded. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DiskServer } from '../../support/disk-servers.js';
import { linked } from '../../support/replication.js';

const AOF = ['--appendonly', 'yes'];
const UNPROTECTED = ['--enable-protected-configs', 'yes'];

const filesOf = ({ disk }: DiskServer) =>
  readdirSync(disk.directory, { recursive: true, encoding: 'utf8' }).sort();
const temporaryFiles = (server: DiskServer) => filesOf(server).filter((name) => name.includes('temp-'));

test.each(['yes', 'no'])('a crash before the first manifest keeps the base (RDB: %s)', async (preamble) => {
  const server = await DiskServer.start('--aof-use-rdb-preamble', preamble);
  server.disk.hold('sync', { path: '*temp-appendonly.aof.manifest' });
  await server.client.send('INCR', 'counter');
  server.client.send('CONFIG', 'SET', 'appendonly', 'yes').catch(() => {});
  await expect.poll(() => temporaryFiles(server)).toContain('appendonlydir/temp-appendonly.aof.manifest');
  await server.process.kill();
  server.disk.heal();
  for (const expected of [2, 3]) {
    await server.launch(...AOF);
    expect(await server.client.send('INCR', 'counter')).toBe(expected);
    await server.process.kill('SIGTERM');
  }
});

test('a crash before the first manifest in a new dir keeps the base', async () => {
  const server = await DiskServer.start(...AOF, ...UNPROTECTED);
  const moved = join(server.disk.directory, 'moved');
  mkdirSync(moved);
  server.disk.hold('sync', { path: '*temp-appendonly.aof.manifest' });
  await server.client.pipeline([
    ['SET', 'key', 'value'],
    ['CONFIG', 'SET', 'dir', moved],
  ]);
  server.client.send('BGREWRITEAOF').catch(() => {});
  await expect
    .poll(() => temporaryFiles(server))
    .toContain('moved/appendonlydir/temp-appendonly.aof.manifest');
  await server.process.kill();
  server.disk.heal();
  await server.launch('--dir', moved);
  expect(await server.client.send('GET', 'key')).toBe('value');
});

test("a rewrite ends where it began, and leaves another server's AOF in the new dir alone", async () => {
  const [server, other] = await Promise.all([
    DiskServer.start(...AOF, ...UNPROTECTED),
    DiskServer.start(...AOF),
  ]);
  await other.rewrite();
  const before = filesOf(other);
  await server.client.pipeline([['BGREWRITEAOF'], ['CONFIG', 'SET', 'dir', other.disk.directory]]);
  await server.rewritten();
  expect(filesOf(other)).toEqual(before);
  expect(temporaryFiles(server)).toEqual([]);
  expect(await server.info('aof_last_bgrewrite_status')).toBe('ok');
  // SHUTDOWN must fail, because a restart in that directory would load the other server's data.
  expect(await server.client.send('SHUTDOWN')).toMatchObject({
    message: expect.stringMatching(/Errors trying/),
  });
});

test('enabling the AOF in a new dir removes the file of the rewrite that it replaces', async () => {
  const [server, other] = await Promise.all([DiskServer.start(...UNPROTECTED), DiskServer.start()]);
  const base = server.disk.hold('sync', { path: 'temp-rewriteaof-*' });
  await server.client.pipeline([
    ['BGREWRITEAOF'],
    ['CONFIG', 'SET', 'dir', other.disk.directory],
    ['CONFIG', 'SET', 'appendonly', 'yes'],
  ]);
  base.end();
  await server.rewritten();
  expect(temporaryFiles(server)).toEqual([]);
  expect(filesOf(other)).toContain('appendonlydir/appendonly.aof.manifest');
});

test('the received RDB becomes the base although dbfilename changes during its load', async () => {
  const [primary, replica] = await Promise.all([
    DiskServer.start('--repl-diskless-sync', 'no'),
    DiskServer.start(...AOF, ...UNPROTECTED, '--dbfilename', 'old.rdb'),
  ]);
  await primary.client.pipeline(
    Array.from({ length: 100 }, (_, i) => ['SET', i, randomBytes(1000).toString('hex')]),
  );
  await replica.client.pipeline([
    ['SAVE'],
    ['CONFIG', 'SET', 'dbfilename', 'dump.rdb', 'key-load-delay', 100_000],
    ['CONFIG', 'SET', 'loading-process-events-interval-bytes', 1024],
    ['REPLICAOF', '127.0.0.1', primary.process.port],
  ]);
  await expect.poll(() => replica.info('loading')).toBe('1');
  expect(await replica.client.send('CONFIG', 'SET', 'dbfilename', 'old.rdb', 'key-load-delay', 0)).toBe('OK');
  await linked(replica.client);
  await replica.process.kill('SIGTERM');
  await replica.launch();
  expect(await replica.client.send('DBSIZE')).toBe(100);
  expect(existsSync(join(replica.disk.directory, 'old.rdb'))).toBe(true);
});

test('enabling the AOF in a transaction replaces a running rewrite, also after an abandoned attempt', async () => {
  const server = await DiskServer.start();
  await server.client.pipeline([
    ['CONFIG', 'SET', 'appendonly', 'yes'],
    ['INCR', 'counter'],
    ['CONFIG', 'SET', 'appendonly', 'no'],
  ]);
  expect(temporaryFiles(server)).toEqual([]);
  await server.client.pipeline([
    ['BGREWRITEAOF'],
    ['MULTI'],
    ['CONFIG', 'SET', 'appendonly', 'yes'],
    ['EXEC'],
    ['INCR', 'counter'],
  ]);
  expect(await server.client.send('WAITAOF', '1', '0', '0')).toEqual([1, 0]);
  await server.process.kill();
  await server.launch(...AOF);
  expect(await server.client.send('GET', 'counter')).toBe('2');
});
