/** The writes that the AOF acknowledges and keeps when the disk fails or the power is lost. */

import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { DiskServer } from '../../support/disk-servers.js';
import { CLOSED } from '../../support/errors.js';
import { linked } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';

const AOF = ['--appendonly', 'yes'];
const ALWAYS = [...AOF, '--appendfsync', 'always'];
const INCREMENT = { path: '*.incr.aof' };
/** The temporary file of a background rewrite. */
const NEW_BASE = { path: 'temp-rewriteaof*' };
const MISCONF = { message: expect.stringMatching(/^MISCONF Errors writing to the AOF file/) };

const manifestOf = ({ disk }: DiskServer) =>
  readFileSync(join(disk.directory, 'appendonlydir/appendonly.aof.manifest'), 'latin1')
    .trim()
    .split('\n')
    .map((line) => line.split(' ')[1]!.replace('appendonly.aof.', ''));

async function replicaOf(primary: DiskServer, replica: DiskServer): Promise<void> {
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.process.port);
  await linked(replica.client);
}

/** Increments `counter` until a full disk stops the writes, and returns the value of `counter`. */
async function countUntilFull({ client, disk }: DiskServer, path = '*'): Promise<string> {
  await client.send('INCR', 'counter');
  await client.send('WAITAOF', 1, 0, 0);
  disk.fill(10, { path });
  await expect.poll(() => client.send('INCR', 'counter')).toMatchObject(MISCONF);
  return (await client.send('GET', 'counter')) as string;
}

describe('WAITAOF', () => {
  test('waits for the first rewrite, also one that a save has postponed', async () => {
    const server = await DiskServer.start('--appendfsync', 'always');
    const { client, disk } = server;
    const save = disk.hold('sync', { path: 'temp-*.rdb' });
    const base = disk.hold('sync', NEW_BASE);
    await client.pipeline([['BGSAVE'], ['CONFIG', 'SET', 'appendonly', 'yes'], ['SET', 'early', 1]]);
    expect(await server.info('aof_rewrite_scheduled')).toBe('1');
    expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
    expect(readdirSync(join(disk.directory, 'appendonlydir'))).toEqual([]);
    save.end();
    await expect.poll(() => server.info('aof_rewrite_in_progress')).toBe('1');
    await client.send('INCR', 'late');
    expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
    base.end();
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
    await server.losePower();
    expect(await server.client.send('MGET', 'early', 'late')).toEqual(['1', '1']);
  });

  test('waits for the fsync of the increment that a rewrite has closed', async () => {
    const server = await DiskServer.start(...AOF);
    const { client, disk } = server;
    const sync = disk.hold('sync', INCREMENT);
    disk.hold('sync', NEW_BASE);
    await client.pipeline([['SET', 'k', 1], ['BGREWRITEAOF']]);
    expect(await client.send('WAITAOF', 1, 0, 300)).toEqual([0, 0]);
    sync.end();
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
    await server.losePower();
    expect(await server.client.send('GET', 'k')).toBe('1');
  });

  test('covers a write that a script sends to the AOF only', async () => {
    const { client } = await DiskServer.start(...AOF, '--appendfsync', 'no');
    await client.send('EVAL', "redis.set_repl(redis.REPL_AOF); redis.call('SET', 'k', 1)", 0);
    expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
    await client.send('CONFIG', 'SET', 'appendfsync', 'always');
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
  });

  test('counts a replica only when its AOF has the full sync', async () => {
    const [primary, replica] = await Promise.all([
      DiskServer.start(),
      DiskServer.start(...ALWAYS, '--repl-diskless-load', 'swapdb'),
    ]);
    await replica.client.send('SET', 'old', 'x'.repeat(1000));
    await primary.client.send('SET', 'before', 1);
    const base = replica.disk.hold('sync', NEW_BASE);
    await replicaOf(primary, replica);
    for (const key of [null, 'after']) {
      if (key !== null) await primary.client.send('SET', key, 1);
      expect(await primary.client.send('WAIT', 1, 0)).toBe(1);
      expect(await primary.client.send('WAITAOF', 0, 1, 300)).toEqual([0, 0]);
    }
    base.end();
    expect(await primary.client.send('WAITAOF', 0, 1, 0)).toEqual([0, 1]);
    await replica.losePower();
    expect(await replica.client.send('MGET', 'old', 'before', 'after')).toEqual([null, '1', '1']);
  });
});

test("a replica's AOF keeps writes in their databases", async () => {
  const [primary, replica] = await Promise.all([
    DiskServer.start(),
    DiskServer.start(...ALWAYS, '--replica-read-only', 'no'),
  ]);
  const write = async (...commands: (string | number)[][]) => {
    await primary.client.pipeline(commands);
    expect(await primary.client.send('WAITAOF', 0, 1, 0)).toEqual([0, 1]);
  };
  await replicaOf(primary, replica);
  await write(['SELECT', 3], ['SET', 'a', 3]);
  await replica.rewrite();
  await write(['SET', 'b', 3]);
  await replica.client.send('SET', 'local', 0);
  await write(['SET', 'c', 3]);
  // The transaction changes no key, but selects another database.
  await write(['MULTI'], ['SELECT', 5], ['PUBLISH', 'news', 1], ['PUBLISH', 'news', 2], ['EXEC']);
  await write(['SET', 'd', 5], ['MULTI'], ['SET', 'e', 5], ['SELECT', 6], ['SET', 'f', 6], ['EXEC']);
  await write(['SET', 'g', 6]);
  await replica.losePower();
  const keys = async (db: number) =>
    (
      (
        await replica.client.pipeline([
          ['SELECT', db],
          ['KEYS', '*'],
        ])
      )[1] as string[]
    )
      .sort()
      .join();
  expect([await keys(0), await keys(3), await keys(5), await keys(6)]).toEqual([
    'local',
    'a,b,c',
    'd,e',
    'f,g',
  ]);
});

describe('a failed fsync', () => {
  test('confirms nothing and refuses writes until a rewrite has replaced the file', async () => {
    const server = await DiskServer.start(...AOF);
    const { client, disk } = server;
    disk.fail('sync', { ...INCREMENT, once: true });
    const base = disk.fail('sync', NEW_BASE);
    await client.send('INCR', 'counter');
    await expect
      .poll(async () => Number(await server.info('aof_rewrites_consecutive_failures')))
      .toBeGreaterThan(2);
    expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
    expect(await client.send('INCR', 'counter')).toMatchObject(MISCONF);
    base.end();
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
    expect(
      await client.pipeline([
        ['INCR', 'counter'],
        ['WAITAOF', 1, 0, 0],
      ]),
    ).toEqual([2, [1, 0]]);
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe('2');
  });

  test('ends the server with appendfsync always, and leaves no gap for the next one', async () => {
    const server = await DiskServer.start(...ALWAYS);
    await server.client.send('SET', 'first', 1);
    server.disk.fail('sync', { ...INCREMENT, once: true });
    await expect(server.client.send('SET', 'unacknowledged', 1)).rejects.toThrow(CLOSED);
    expect(await server.process.exited).toBe(1);
    await server.launch();
    await server.client.send('SET', 'second', 1);
    await server.losePower();
    expect(await server.client.send('MGET', 'first', 'second')).toEqual(['1', '1']);
  });

  test('at shutdown is repaired by a rewrite', async () => {
    const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
    await server.client.send('INCR', 'counter');
    server.disk.fail('sync', { ...INCREMENT, once: true });
    await server.process.kill('SIGTERM');
    expect(await server.process.exited).toBe(0);
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe('1');
  });

  test('of the directory keeps writes in the increment that the synced manifest names', async () => {
    const server = await DiskServer.start(...ALWAYS);
    const { client, disk } = server;
    // One directory sync precedes the rename of the new manifest, and another follows it. Hold the rename, so
    // that only the second sync fails.
    const rename = disk.hold('rename', { path: '*.manifest' });
    const reply = client.send('BGREWRITEAOF');
    await expect.poll(() => disk.calls().at(-1)?.outcome).toBe('held');
    disk.fail('directory-sync');
    rename.end();
    expect(await reply).toBeInstanceOf(RespError);
    expect(await server.info('aof_last_bgrewrite_status')).toBe('err');
    expect(await client.send('SET', 'k', 1)).toBe('OK');
    await server.losePower();
    expect(await server.client.send('GET', 'k')).toBe('1');
  });

  test('of the directory fails the first rewrite', async () => {
    const server = await DiskServer.start('--appendfsync', 'always');
    const { client, disk } = server;
    const rename = disk.hold('rename', { path: '*.manifest' });
    await client.pipeline([
      ['CONFIG', 'SET', 'appendonly', 'yes'],
      ['INCR', 'counter'],
    ]);
    await expect.poll(() => disk.calls().at(-1)?.outcome).toBe('held');
    const base = disk.hold('sync', NEW_BASE);
    disk.fail('directory-sync', { once: true });
    rename.end();
    expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
    expect(await server.info('aof_last_bgrewrite_status')).toBe('err');
    base.end();
    expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe('1');
  });
});

describe('a full disk', () => {
  test('and a rewrite that succeeds apply each write once', async () => {
    const server = await DiskServer.start(...AOF);
    const count = await countUntilFull(server, '*.1.incr.aof');
    await server.rewrite();
    expect(
      await server.client.pipeline([
        ['INCR', 'other'],
        ['WAITAOF', 1, 0, 0],
      ]),
    ).toEqual([1, [1, 0]]);
    await server.losePower();
    expect(await server.client.send('MGET', 'counter', 'other')).toEqual([count, '1']);
  });

  test.each([true, false])(
    'and a rewrite that fails lose no write (truncate works: %s)',
    async (truncates) => {
      const server = await DiskServer.start(...AOF);
      if (!truncates) server.disk.fail('truncate', { path: '*.1.incr.aof' });
      const count = await countUntilFull(server, '*.1.incr.aof');
      server.disk.fail('sync', NEW_BASE);
      await server.rewrite();
      expect(await server.client.send('INCR', 'counter')).toMatchObject(MISCONF);
      server.disk.heal();
      expect(await server.client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
      await server.losePower();
      expect(await server.client.send('GET', 'counter')).toBe(count);
    },
  );

  test('refuses SIGTERM and SHUTDOWN until the writes are on disk', async () => {
    const server = await DiskServer.start(...AOF);
    const count = await countUntilFull(server);
    void server.process.kill('SIGTERM');
    await server.process.logged(/Error trying to write the AOF, can't exit/);
    expect(await server.client.send('SHUTDOWN')).toBeInstanceOf(RespError);
    server.disk.heal();
    await server.process.kill('SIGTERM');
    expect(await server.process.exited).toBe(0);
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe(count);
  });

  test.each(['NOSAVE', 'FORCE'])('does not stop SHUTDOWN %s', async (flag) => {
    const server = await DiskServer.start(...AOF);
    await countUntilFull(server);
    await expect(server.client.send('SHUTDOWN', flag)).rejects.toThrow(CLOSED);
    expect(await server.process.exited).toBe(0);
    expect(server.process.log).toMatch(/The AOF is incomplete/);
  });
});

describe('failed rewrites', () => {
  test('each leave an increment, and are delayed after the third', async () => {
    const server = await DiskServer.start(...ALWAYS);
    const { client, disk } = server;
    disk.fail('sync', NEW_BASE);
    for (let i = 0; i < 3; i++) {
      await client.send('INCR', 'counter');
      await server.rewrite();
    }
    await client.send('CONFIG', 'SET', 'auto-aof-rewrite-min-size', 1);
    await server.process.logged(/triggered the limit, will retry in 1 minutes/);
    expect(manifestOf(server)).toEqual([
      '1.base.rdb',
      '1.incr.aof',
      '2.incr.aof',
      '3.incr.aof',
      '4.incr.aof',
    ]);
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe('3');
    await server.rewrite();
    expect(manifestOf(server)).toEqual(['2.base.rdb', '5.incr.aof']);
  });

  test('of a new AOF leave no files, and a shutdown writes it', async () => {
    const server = await DiskServer.start();
    const { client, disk } = server;
    disk.fail('sync', NEW_BASE);
    await client.pipeline([
      ['CONFIG', 'SET', 'appendonly', 'yes'],
      ['INCR', 'counter'],
    ]);
    await server.process.logged(/triggered the limit/);
    expect(readdirSync(disk.directory, { recursive: true })).toEqual(['appendonlydir']);
    expect(await client.send('SHUTDOWN')).toBeInstanceOf(RespError);
    disk.heal();
    await server.process.kill('SIGTERM');
    await server.losePower();
    expect(await server.client.send('GET', 'counter')).toBe('1');
  });
});

test.each(['everysec', 'no'])(
  'appendfsync %s: a power loss as a rewrite begins leaves a prefix',
  async (policy) => {
    const server = await DiskServer.start(...AOF, '--appendfsync', policy);
    const { client, disk } = server;
    disk.hold('sync', INCREMENT);
    disk.hold('sync', NEW_BASE);
    await client.pipeline([['RPUSH', 'list', 'a'], ['RPUSH', 'list', 'b'.repeat(1000)], ['BGREWRITEAOF']]);
    await expect.poll(() => disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
    // The reply may have to wait for the held fsync.
    await Promise.race([client.send('RPUSH', 'list', ...'cdefghijklm').catch(() => {}), sleep(300)]);
    await server.losePower({ tail: 0.5 });
    expect(await server.client.send('LRANGE', 'list', 0, -1)).toEqual(['a']);
  },
);

test('after CONFIG SET dir, a rewrite creates the AOF in the new directory', async () => {
  const server = await DiskServer.start(...ALWAYS, '--enable-protected-configs', 'yes');
  const { client, disk } = server;
  const moved = join(disk.directory, 'moved');
  mkdirSync(moved);
  const base = disk.hold('sync', { path: 'moved/temp-rewriteaof*' });
  await client.pipeline([
    ['INCR', 'counter'],
    ['CONFIG', 'SET', 'dir', moved],
    ['BGREWRITEAOF'],
    ['INCR', 'counter'],
  ]);
  expect(await client.send('WAITAOF', 1, 0, 100)).toEqual([0, 0]);
  base.end();
  expect(await client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
  await server.process.kill();
  await server.launch('--dir', moved);
  expect(await server.client.send('GET', 'counter')).toBe('2');
});

test.each([
  ['BGSAVE', 'rdb_last_bgsave_status', []],
  ['BGREWRITEAOF', 'aof_last_bgrewrite_status', ALWAYS],
])('a write-back error fails %s and keeps the previous file', async (command, status, options) => {
  const server = await DiskServer.start('--rdbcompression', 'no', ...options);
  const { client, disk } = server;
  for (let i = 0; i < 10; i++) await client.send('SET', i, randomBytes(1 << 20));
  await client.send('SAVE');
  disk.fail('write-back', { once: true });
  await client.send(command);
  await expect.poll(() => server.info(status)).toBe('err');
  await server.process.kill();
  disk.losePower();
  await server.launch();
  expect(await server.client.send('DBSIZE')).toBe(10);
});

test('a write-back error in a spill file fails the save', async () => {
  const server = await DiskServer.start('--snapshot-memory-limit', '1mb');
  const { client, disk } = server;
  const fill = () => client.pipeline(Array.from({ length: 800 }, (_, i) => ['SET', i, randomBytes(10_000)]));
  await fill();
  const output = disk.hold('write', { path: 'temp-*.rdb' });
  await client.send('BGSAVE');
  await fill();
  await expect.poll(() => server.info('snapshot_spilled_bytes')).not.toBe('0');
  const fault = disk.fail('write-back', { path: '#*', once: true });
  output.end();
  await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
  expect(fault.armed).toBe(false);
  expect(await server.info('rdb_last_bgsave_status')).toBe('err');
});

test.each(['write', 'sync'] as const)(
  'turning the AOF off does not acknowledge a failed %s under appendfsync always',
  async (operation) => {
    const { client, disk, process } = await DiskServer.start(...ALWAYS);
    disk.fail(operation, INCREMENT);
    const replies = client.pipeline([
      ['INCR', 'counter'],
      ['CONFIG', 'SET', 'appendonly', 'no'],
    ]);
    await expect(replies).rejects.toThrow(CLOSED);
    expect(await process.exited).toBe(1);
  },
);

test('turning the AOF on does not wait for a stalled fsync', async () => {
  const server = await DiskServer.start();
  const stall = server.disk.hold('sync');
  expect(await server.client.send('CONFIG', 'SET', 'appendonly', 'yes')).toBe('OK');
  expect(await server.client.send('SET', 'key', 1)).toBe('OK');
  stall.end();
  await server.rewritten();
  expect(await server.client.send('WAITAOF', 1, 0, 0)).toEqual([1, 0]);
  await server.losePower();
  expect(await server.client.send('GET', 'key')).toBe('1');
});

test.each(['SAVE', 'BGSAVE'])('a power loss after %s keeps the saved writes in the AOF', async (command) => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  for (const values of [['first', 'second'], ['third']]) {
    for (const value of values) {
      await server.client.pipeline([['SET', 'k', value], [command]]);
      await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
    }
    await expect.poll(() => server.info('aof_pending_bio_fsync')).toBe('0');
    await server.losePower();
    expect(await server.client.send('GET', 'k')).toBe(values.at(-1));
  }
});

test('BGSAVE installs its file only once the AOF has its writes, and clients are served meanwhile', async () => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  const fault = server.disk.hold('sync', { ...INCREMENT, once: true });
  await server.client.pipeline([['SET', 'k', 'saved'], ['BGSAVE']]);
  const isSnapshotSynced = () =>
    server.disk.calls().some(({ call, path }) => call === 'fsync' && /^temp-\d+.rdb/.test(path));
  await expect.poll(isSnapshotSynced).toBe(true);
  expect(await server.client.send('SET', 'later', 1)).toBe('OK');
  expect(await server.info('rdb_bgsave_in_progress')).toBe('1');
  fault.end();
  await server.process.logged(/Background saving terminated with success/);
  await server.losePower();
  expect(await server.client.send('GET', 'k')).toBe('saved');
});

test.each(['write', 'sync'] as const)('a save outranks an AOF whose %s has failed', async (operation) => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  server.disk.fail('create', { path: 'temp-rewriteaof*' });
  server.disk.fail(operation, INCREMENT);
  expect(await server.client.pipeline([['SET', 'k', 'saved'], ['SAVE']])).toEqual(['OK', 'OK']);
  await server.losePower();
  expect(await server.client.send('GET', 'k')).toBe('saved');
});

test('an AOF whose write succeeds after a save outranks that again', async () => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  const fault = server.disk.fail('write', INCREMENT);
  await server.client.pipeline([['SET', 'k', 'saved'], ['SAVE']]);
  fault.end();
  await expect.poll(() => server.client.send('APPEND', 'k', '!')).toBe(6);
  await server.losePower({ tail: 1 });
  expect(await server.client.send('GET', 'k')).toBe('saved!');
});

test('a save succeeds while the whole directory of the AOF is full', async () => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  await server.client.send('SET', 'k', 'logged');
  server.disk.fill(0, { path: 'appendonlydir/*' });
  expect(await server.client.pipeline([['SET', 'k', 'saved'], ['SAVE']])).toEqual(['OK', 'OK']);
  await server.losePower();
  expect(await server.client.send('GET', 'k')).toBe('saved');
});

test('a server starts after a power loss that follows its first writes and a save', async () => {
  const server = await DiskServer.start(...AOF, '--appendfsync', 'no');
  await server.client.pipeline([['SET', 'k', 'v'], ['SAVE']]);
  await server.losePower();
  expect(await server.client.send('GET', 'k')).toBe('v');
});

test('an AOF that has filled the disk with deleted keys is rewritten, below the minimum size', async () => {
  const server = await DiskServer.start('--appendonly', 'yes');
  await server.client.pipeline([
    ['SET', 'kept', 1],
    ['SET', 'large', 'x'.repeat(4 * 2 ** 20)],
    ['WAITAOF', 1, 0, 0],
  ]);
  server.disk.fail('write', { path: '*.1.incr.aof', error: 'ENOSPC' });
  await server.client.send('DEL', 'large');
  await server.process.logged(/Background AOF rewrite finished successfully/);
  await expect.poll(() => server.client.send('INCR', 'kept')).toBe(2);
  expect(Number(await server.info('aof_current_size'))).toBeLessThan(1000);
});
