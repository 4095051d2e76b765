/** The data that a restart loads after the files, the settings or the primary have changed. */

import { mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { memberOptions } from '../../support/cluster.js';
import { DiskServer } from '../../support/disk-servers.js';
import { NO_START } from '../../support/errors.js';
import { freePort, KvasirProcess } from '../../support/kvasir-process.js';
import { linked } from '../../support/replication.js';

const AOF = ['--appendonly', 'yes'];
const SAVE = ['--save', '3600 1', '--appendonly', 'no'];

const aofFile = ({ disk }: DiskServer, suffix: string) =>
  join(disk.directory, `appendonlydir/appendonly.aof.${suffix}`);

/** Starts a server on the files of one that has ended, and returns the log of its refusal. */
async function refusal({ disk }: DiskServer, ...options: string[]): Promise<string> {
  const server = await KvasirProcess.launch(disk.directory, [...AOF, ...options]);
  onTestFinished(() => server.kill());
  await expect(server.ready()).rejects.toThrow(NO_START);
  expect(await server.exited).toBe(1);
  return server.log;
}

const following = ({ process }: DiskServer) => ['--replicaof', '127.0.0.1', `${process.port}`];

describe('the server refuses an AOF, and leaves it unchanged,', () => {
  test.each([
    ['aof', 30, /truncated file is not the last/],
    ['rdb', 0, /base file .* is empty/],
  ])('whose %s base is cut to %d bytes', async (format, size, message) => {
    const server = await DiskServer.start(...AOF, '--aof-use-rdb-preamble', format === 'rdb' ? 'yes' : 'no');
    await server.client.send('SET', 'key', 'value');
    await server.rewrite();
    await server.process.kill('SIGTERM');
    const base = aofFile(server, `2.base.${format}`);
    truncateSync(base, size);
    expect(await refusal(server)).toMatch(message);
    expect(statSync(base).size).toBe(size);
  });

  test('whose manifest is missing after a rewrite', async () => {
    const server = await DiskServer.start(...AOF);
    await server.process.kill();
    rmSync(aofFile(server, 'manifest'));
    await server.launch();
    await server.rewrite();
    await server.client.send('SET', 'key', 'value');
    await server.process.kill('SIGTERM');
    rmSync(aofFile(server, 'manifest'));
    expect(await refusal(server)).toMatch(/no manifest lists it/);
    expect(readFileSync(aofFile(server, '2.incr.aof'), 'latin1')).toContain('value');
  });

  test.each([
    ['SELECT', 9],
    ['SWAPDB', 0, 9],
    ['MOVE', 'key', 9],
    ['COPY', 'key', 'copy', 'DB', 9],
  ])('whose %s needs more databases', async (...command) => {
    const server = await DiskServer.start(...AOF);
    await server.client.pipeline([['SET', 'key', 'old'], command, ['SET', 'key', 'new']]);
    await server.process.kill('SIGTERM');
    expect(await refusal(server, '--databases', '9')).toMatch(/uses database 9/);
  });
});

test('a shutdown after CONFIG SET dir leaves the data in both directories', async () => {
  const server = await DiskServer.start(...AOF, '--enable-protected-configs', 'yes');
  const moved = join(server.disk.directory, 'moved');
  mkdirSync(moved);
  await server.client.pipeline([
    ['INCR', 'counter'],
    ['CONFIG', 'SET', 'dir', moved],
    ['INCR', 'counter'],
  ]);
  for (const directory of [moved, server.disk.directory]) {
    await server.process.kill('SIGTERM');
    await server.launch('--dir', directory);
    expect(await server.client.send('GET', 'counter')).toBe('2');
  }
});

test('the save after FLUSHALL holds the whole transaction', async () => {
  const server = await DiskServer.start(...SAVE);
  await server.client.pipeline([['MULTI'], ['FLUSHALL'], ['SET', 'key', 'new'], ['EXEC']]);
  await server.process.logged(/DB saved on disk/);
  await server.process.kill();
  await server.launch();
  expect(await server.client.send('GET', 'key')).toBe('new');
});

test('a replica that missed FLUSHALL is emptied after its primary has crashed', async () => {
  const primary = await DiskServer.start(...SAVE, '--repl-ping-replica-period', '3600');
  const replica = await DiskServer.start(...SAVE, ...following(primary));
  await linked(replica.client);
  await primary.client.send('SET', 'key', 'value');
  await expect.poll(() => replica.client.send('DBSIZE')).toBe(1);
  await replica.process.kill('SIGTERM');
  await primary.client.send('FLUSHALL');
  await primary.process.kill();
  await primary.launch();
  await replica.launch(...following(primary));
  await linked(replica.client);
  expect(await replica.client.send('DBSIZE')).toBe(0);
});

test('a cluster replica keeps a key that its primary made persistent meanwhile', async () => {
  const bus = await freePort();
  const primary = await DiskServer.start(...memberOptions(bus), '--cluster-node-timeout', '60000');
  const replica = await DiskServer.start(...memberOptions(await freePort()), ...SAVE);
  await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await replica.client.send('CLUSTER', 'MEET', '127.0.0.1', primary.process.port, bus);
  const id = String(await primary.client.send('CLUSTER', 'MYID'));
  await expect.poll(() => replica.client.send('CLUSTER', 'REPLICATE', id)).toBe('OK');
  await linked(replica.client);
  await expect.poll(() => primary.client.send('SET', 'key', 'value', 'EX', 4)).toBe('OK');
  const deadline = Number(await primary.client.send('PEXPIRETIME', 'key'));
  await primary.client.send('WAIT', 1, 0);
  await replica.process.kill('SIGTERM');
  expect(await primary.client.send('PERSIST', 'key')).toBe(1);
  await expect.poll(() => Date.now()).toBeGreaterThan(deadline);
  await replica.launch();
  await linked(replica.client);
  await expect.poll(() => replica.client.send('DBSIZE')).toBe(1);
  expect(await primary.info('sync_partial_ok')).toBe('1');
});

test("a replica whose save has failed survives its primary's PING", async () => {
  const primary = await DiskServer.start('--repl-ping-replica-period', '1');
  const replica = await DiskServer.start(...SAVE, ...following(primary));
  await linked(replica.client);
  replica.disk.fail('sync', { path: 'temp-*.rdb', once: true });
  await replica.client.send('BGSAVE');
  await expect.poll(() => replica.info('rdb_last_bgsave_status')).toBe('err');
  const offset = await replica.info('master_repl_offset');
  await expect.poll(() => replica.info('master_repl_offset')).not.toBe(offset);
  expect(await replica.client.send('SAVE')).toBe('OK');
  await primary.client.send('SET', 'key', 'value');
  await expect.poll(() => replica.client.send('GET', 'key')).toBe('value');
});

test('no-appendfsync-on-rewrite postpones the fsync until BGSAVE has ended', async () => {
  const server = await DiskServer.start(
    ...AOF,
    '--appendfsync',
    'always',
    '--no-appendfsync-on-rewrite',
    'yes',
  );
  const { client, disk } = server;
  const save = disk.hold('sync', { path: 'temp-*.rdb' });
  await client.pipeline([['BGSAVE'], ['SET', 'key', 'value']]);
  expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
  save.end();
  expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
});

test('a cluster node serves nothing while it resolves the address of its bus', async () => {
  const server = await DiskServer.start();
  await server.process.kill();
  const { directory } = server.disk;
  const preload = join(directory, 'slow-lookup.cjs');
  writeFileSync(preload, "require('node:dns').lookup = () => console.log('resolving');");
  const node = await KvasirProcess.launch(directory, memberOptions(await freePort()), {
    nodeFlags: ['--require', preload],
  });
  onTestFinished(() => node.kill());
  await node.logged(/resolving/);
  const client = await node.connect();
  expect(await client.send('SAVE')).toMatchObject({ message: expect.stringMatching(/^LOADING/) });
});
