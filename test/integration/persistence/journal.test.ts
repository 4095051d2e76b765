/** The journal of a server with save points, through crashes and on a failing disk. operator-histories.test.ts has the habits. */
import { randomBytes } from 'node:crypto';
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { createServer } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DiskServer } from '../../support/disk-servers.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const SAVES = ['--save', '3600 1', '--enable-debug-command', 'yes', '--enable-protected-configs', 'yes'];
const SEGMENTS = { path: '*.journal' };

const start = (...options: string[]) => DiskServer.start(...SAVES, ...options);
const namesIn = ({ disk }: DiskServer) => readdirSync(disk.directory).sort();
const segmentsOf = (server: DiskServer) =>
  namesIn(server)
    .filter((name) => name.endsWith('.journal'))
    .map((name) => join(server.disk.directory, name));
const status = (server: DiskServer) => expect.poll(() => server.info('journal_status'));

async function crash(server: DiskServer, ...options: string[]): Promise<void> {
  await server.process.kill();
  server.disk.heal();
  await server.launch(...options);
}

function unloadedIn({ disk }: DiskServer): string {
  return join(disk.directory, 'unloaded', readdirSync(join(disk.directory, 'unloaded'))[0]!);
}

describe('a crash', () => {
  test('loses no write of any kind, and a clean stop leaves only the snapshot', async () => {
    const server = await start();
    expect(namesIn(server)).toEqual(['dump.rdb']);
    for (let round = 0; round < 3; round++) {
      await server.client.pipeline([
        ['INCR', 'count'],
        ['SELECT', 3],
        ['MULTI'],
        ['RPUSH', 'list', round, randomBytes(300_000)],
        ['SET', 'brief', 1, 'EX', 1000],
        ['EXEC'],
        ['EVAL', "server.set_repl(server.REPL_NONE) server.call('INCR', 'unreplicated')", 0],
        ['JSON.SET', 'document', '$', `{"round":${round}}`],
      ]);
      const digest = await server.client.send('DEBUG', 'DIGEST');
      await crash(server);
      expect(await server.client.send('DEBUG', 'DIGEST')).toBe(digest);
      expect(server.process.log).toContain(`The journal has added ${5 * (round + 1)} writes`);
    }
    expect(segmentsOf(server)).toHaveLength(3);
    await server.process.kill('SIGTERM');
    expect(namesIn(server)).toEqual(['dump.rdb']);
  });

  test('does not expire a key before the write that extends its life is replayed', async () => {
    const server = await start();
    await server.client.pipeline([
      ['SET', 'k', 'kept', 'PX', 400],
      ['SAVE'],
      ['PERSIST', 'k'],
      ['DEBUG', 'SLEEP', 0.4],
    ]);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('kept');
  });

  test('does not bring back a key that had expired at the previous start', async () => {
    const server = await start();
    await server.client.pipeline([['RPUSH', 'k', 'old'], ['PEXPIRE', 'k', 50], ['SAVE']]);
    await crash(server);
    await expect.poll(() => server.client.send('EXISTS', 'k')).toBe(0);
    await server.client.send('SADD', 'k', 'new');
    await crash(server);
    expect(await server.client.send('SMEMBERS', 'k')).toEqual(['new']);
  });

  test('during BGSAVE, or after a failed one, keeps the writes on both sides of its start', async () => {
    const server = await start('--stop-writes-on-bgsave-error', 'no');
    const fault = server.disk.fail('rename', { path: 'dump.rdb' });
    await server.client.pipeline([['INCR', 'k'], ['BGSAVE'], ['INCR', 'k']]);
    await server.process.logged(/Background saving error/);
    fault.end();
    server.disk.hold('sync', { path: 'temp-*' });
    await server.client.pipeline([['INCR', 'k'], ['BGSAVE'], ['INCR', 'k']]);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('4');
  });

  test('keeps a FLUSHALL whose save has failed', async () => {
    const server = await start();
    await server.client.pipeline([['SET', 'old', 1], ['SAVE']]);
    server.disk.fail('write', { path: 'temp-*' });
    await server.client.pipeline([['FLUSHALL'], ['SET', 'new', 1]]);
    await crash(server);
    expect(await server.client.send('KEYS', '*')).toEqual(['new']);
  });

  test('of either side lets replication resume without a full sync', async () => {
    const primary = await startKvasir([
      ...SAVES,
      '--repl-diskless-sync-delay',
      '0',
      '--repl-ping-replica-period',
      '1',
    ]);
    onTestFinished(() => primary.kill());
    const replica = await start('--replicaof', '127.0.0.1', `${primary.port}`);
    await linked(replica.client);
    let client = await primary.connect();
    await client.pipeline([
      ['SELECT', 5],
      ['INCR', 'k'],
      ['WAIT', 1, 0],
    ]);
    await crash(replica);
    await client.pipeline([
      ['INCR', 'k'],
      ['WAIT', 1, 0],
    ]);
    // Only a PING advances the offset.
    const offset = await infoField(client, 'master_repl_offset');
    await expect
      .poll(() => replica.info('master_repl_offset'))
      .toSatisfy((now) => Number(now) > Number(offset));
    expect(await infoField(client, 'sync_full')).toBe('1');
    await primary.restart({ crash: true });
    client = await primary.connect();
    await expect.poll(() => infoField(client, 'sync_partial_ok')).toBe('1');
    await same(client, replica.client);
    expect(await infoField(client, 'sync_full')).toBe('0');
    expect(
      await replica.client.pipeline([
        ['SELECT', 5],
        ['GET', 'k'],
      ]),
    ).toEqual(['OK', '2']);
  });

  test('of an embedded server loses no synchronous call', async () => {
    const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
    const server = createServer({ dir, 'rdb-key-save-delay': 1_000_000 });
    onTestFinished(() => server.close({ save: false }));
    await server.listen();
    server.callSync('MSET', 'a', '1', 'b', '2', 'c', '3');
    server.callSync('BGSAVE');
    for (let i = 0; i < 200; i++) server.callSync('INCR', 'count');
    cpSync(dir, copy, { recursive: true });
    const restarted = createServer({ dir: copy });
    onTestFinished(() => restarted.close());
    await restarted.listen();
    expect(await restarted.call('GET', 'count')).toBe('200');
  });
});

describe('a slow disk', () => {
  test('delays only the replies to writes, which wait for their batch', async () => {
    const server = await start();
    const reader = await server.process.connect();
    server.disk.hold('sync', SEGMENTS);
    await server.client.send('SET', 'k', 'first');
    await expect.poll(() => server.disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
    const write = server.disk.hold('write', { ...SEGMENTS, once: true });
    const order: unknown[] = [];
    const written = server.client.send('SET', 'k', 'second').then((reply) => order.push(reply));
    await expect.poll(() => reader.send('GET', 'k')).toBe('second');
    order.push(await infoField(reader, 'journal_status'));
    write.end();
    await written;
    // A test that was held up for a second has paused the journal, which releases the reply.
    if (order.includes('paused')) return;
    expect(order).toEqual(['live', 'OK']);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('second');
  });

  test('pauses the journal when a write stalls, and releases the replies', async () => {
    const server = await start();
    server.disk.hold('sync');
    await server.client.send('BGSAVE');
    server.disk.hold('write', SEGMENTS);
    expect(await server.client.send('SET', 'k', 1)).toBe('OK');
    expect(await server.info('journal_pause_cause')).toBe('slow-write');
    server.disk.heal();
    await status(server).toBe('live');
  });
});

describe('a pause', () => {
  test.each([
    ['write', 'write-failed'],
    ['create', 'write-failed'],
    ['sync', 'sync-failed'],
  ] as const)('follows a failed %s, stops no writes, and ends by itself', async (operation, cause) => {
    const server = await start();
    const fault = server.disk.fail(operation);
    await server.client.send('INCR', 'k');
    await expect.poll(() => server.info('journal_pause_cause')).toBe(cause);
    await server.process.logged(/The journal is paused.*needs a new snapshot.*Input\/output error/s);
    expect(
      await server.client.pipeline([
        ['INCR', 'k'],
        ['WAITAOF', 1, 0, 50],
      ]),
    ).toEqual([2, [0, 0]]);
    expect(await server.info('rdb_last_bgsave_status')).toBe('ok');
    fault.end();
    expect(
      await server.client.pipeline([
        ['WAITAOF', 1, 0, 0],
        ['INCR', 'k'],
        ['WAITAOF', 1, 0, 0],
      ]),
    ).toEqual([[1, 0], 3, [1, 0]]);
    await server.losePower();
    expect(await server.client.send('GET', 'k')).toBe('3');
  });

  test.each([
    ['DEBUG', 'POPULATE', '100'],
    ['DEBUG', 'RELOAD'],
    ['CONFIG', 'SET', 'journal', 'no'],
  ])('after %s %s ends with a snapshot of the changed data', async (...command) => {
    const server = await start();
    await server.client.pipeline([
      ['INCR', 'k'],
      command,
      ['INCR', 'k'],
      ['CONFIG', 'SET', 'journal', 'yes'],
    ]);
    await status(server).toBe('live');
    const [, digest] = await server.client.pipeline([
      ['INCR', 'k'],
      ['DEBUG', 'DIGEST'],
    ]);
    await crash(server);
    expect(await server.client.send('DEBUG', 'DIGEST')).toBe(digest);
  });

  test('after a diskless sync ends with a snapshot of the new data', async () => {
    const primary = await start();
    await primary.client.send('SET', 'theirs', 1);
    const replica = await start('--repl-diskless-load', 'swapdb');
    await replica.client.pipeline([
      ['SET', 'ours', 1],
      ['REPLICAOF', '127.0.0.1', primary.process.port],
    ]);
    await linked(replica.client);
    await status(replica).toBe('live');
    await primary.client.pipeline([
      ['INCR', 'theirs'],
      ['WAITAOF', 0, 1, 0],
    ]);
    await replica.losePower();
    expect(await replica.client.send('MGET', 'ours', 'theirs')).toEqual([null, '2']);
  });

  test("after the snapshot was replaced leaves the operator's file alone", async () => {
    const server = await start();
    const snapshot = join(server.disk.directory, 'dump.rdb');
    await server.client.pipeline([['SET', 'k', 'backup'], ['SAVE']]);
    const backup = readFileSync(snapshot);
    await server.client.pipeline([['SET', 'k', 'later'], ['SAVE']]);
    writeFileSync(snapshot, backup);
    await server.client.send('SET', 'k', 'latest');
    await server.process.logged(/the snapshot has been deleted or replaced.*Send BGSAVE/);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('backup');
    expect(namesIn(server)).toEqual(['dump.rdb']);
  });

  test('after a segment was deleted ends with a new snapshot', async () => {
    const server = await start();
    await server.client.send('INCR', 'k');
    rmSync(segmentsOf(server)[0]!);
    await server.client.send('INCR', 'k');
    await server.process.logged(/one of its files has been deleted.*The journal has resumed/s);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('2');
  });

  test('begins also if the segment of an idle server is deleted', async () => {
    const server = await start();
    await server.client.send('INCR', 'k');
    await setTimeout(2500);
    rmSync(segmentsOf(server)[0]!);
    await server.process.logged(/one of its files has been deleted.*The journal has resumed/s);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('1');
  });

  async function breakSync(load: string): Promise<DiskServer> {
    const primary = await start('--rdb-key-save-delay', '100000', '--rdbcompression', 'no');
    await primary.client.send('CONFIG', 'SET', 'journal', 'no');
    await primary.client.send('DEBUG', 'POPULATE', 1000, 'key', 100_000);
    const replica = await start('--repl-diskless-load', load);
    await replica.client.pipeline([
      ['SET', 'ours', 1],
      ['REPLICAOF', '127.0.0.1', primary.process.port],
    ]);
    await replica.process.logged(/Loading RDB produced by/);
    await primary.process.kill();
    await expect.poll(() => replica.client.send('REPLICAOF', 'NO', 'ONE')).toBe('OK');
    return replica;
  }

  test('for a full sync warns, and spares the snapshot, if the replica is promoted without data', async () => {
    const replica = await breakSync('flush-before-load');
    await replica.process.logged(/may be the only copy of the data.*Send BGSAVE/);
    await crash(replica);
    expect(await replica.client.send('GET', 'ours')).toBe('1');
  });

  test('for a full sync ends if the replica is promoted with its old data', async () => {
    const replica = await breakSync('swapdb');
    expect(
      await replica.client.pipeline([
        ['INCR', 'ours'],
        ['WAITAOF', 1, 0, 0],
      ]),
    ).toEqual([2, [1, 0]]);
    await crash(replica);
    expect(await replica.client.send('GET', 'ours')).toBe('2');
  });

  test('for a full sync does not end on another file that dbfilename names meanwhile', async () => {
    const primary = await start();
    await primary.client.send('DEBUG', 'POPULATE', 300, 'key', 100);
    const replica = await start(
      '--key-load-delay',
      '5000',
      '--loading-process-events-interval-bytes',
      '1024',
    );
    copyFileSync(join(replica.disk.directory, 'dump.rdb'), join(replica.disk.directory, 'other.rdb'));
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.process.port);
    await replica.process.logged(/Loading DB in memory/);
    await replica.client.send('CONFIG', 'SET', 'dbfilename', 'other.rdb');
    await linked(replica.client);
    await primary.client.pipeline([
      ['SET', 'new', 1],
      ['WAIT', 1, 0],
    ]);
    expect(await replica.info('journal_pause_cause')).toBe('names-changed');
    expect(namesIn(replica).filter((name) => name.startsWith('other'))).toEqual(['other.rdb']);
  });

  test("follows a primary's transaction that fails in part, which a replay would reject", async () => {
    const primary = await start();
    const replica = await start(
      '--replicaof',
      `127.0.0.1 ${primary.process.port}`,
      '--replica-read-only',
      'no',
    );
    await linked(replica.client);
    await replica.client.send('SET', 'k', 'local');
    const held = replica.disk.hold('sync', { path: 'temp-*' });
    await primary.client.pipeline([['MULTI'], ['SET', 'x', 1], ['LPUSH', 'k', 1], ['EXEC']]);
    await replica.process.logged(/unlogged-change/);
    const copy = temporaryDirectory();
    cpSync(replica.disk.directory, copy, { recursive: true });
    const early = await start('--dir', copy);
    expect(await early.client.send('MGET', 'k', 'x')).toEqual(['local', null]);
    held.end();
    await replica.process.logged(/The journal has resumed.*unlogged-change.*The journal has resumed/s);
    await primary.process.kill();
    await crash(replica);
    expect(await replica.client.send('MGET', 'k', 'x')).toEqual(['local', '1']);
  });

  test("does not keep BGSAVE from replacing the journal's own save", async () => {
    const server = await start();
    const held = server.disk.hold('sync', { path: 'temp-*', once: true });
    await server.client.send('DEBUG', 'POPULATE', 10);
    await expect.poll(() => held.armed).toBe(false);
    const replies = server.client.pipeline([['SET', 'k', 1], ['BGSAVE']]);
    await server.process.logged(/BGSAVE replaces it/);
    held.end();
    expect(await replies).toEqual(['OK', 'Background saving started']);
    await status(server).toBe('live');
    expect(readFileSync(join(server.disk.directory, 'dump.rdb'), 'latin1')).toContain('\x01k');
  });
});

describe('a start', () => {
  test('keeps the writes before a changed byte, and the damaged files', async () => {
    const server = await start();
    for (const value of ['first', 'account-1000', 'last']) await server.client.send('RPUSH', 'k', value);
    await server.process.kill();
    const [path] = segmentsOf(server) as [string];
    writeFileSync(path, readFileSync(path, 'latin1').replace('-1000', '-9000'), 'latin1');
    await server.launch();
    expect(server.process.log).toContain('The journal is damaged');
    expect(await server.client.send('LRANGE', 'k', 0, -1)).toEqual(['first']);
    expect(readdirSync(unloadedIn(server)).sort()).toEqual(['dump.rdb', basename(path)]);
    await server.client.send('RPUSH', 'k', 'next');
    await crash(server);
    expect(await server.client.send('LRANGE', 'k', 0, -1)).toEqual(['first', 'next']);
    expect(server.process.log).not.toContain('damaged');
  });

  test('does not panic at a command of the journal', async () => {
    const server = await start();
    await server.client.pipeline([['SET', 'k', 'saved'], ['SAVE'], ['SELECT', 9], ['SET', 'k', 1]]);
    await crash(server, '--databases', '4', '--propagation-error-behavior', 'panic');
    expect(server.process.log).toContain('The journal cannot be replayed');
    expect(await server.client.send('GET', 'k')).toBe('saved');
  });

  test('keeps the segments after one that is missing', async () => {
    const server = await start();
    const paths: string[] = [];
    for (let run = 0; run < 3; run++) {
      if (run > 0) await crash(server);
      await server.client.send('INCR', 'k');
      paths.push(segmentsOf(server).find((path) => !paths.includes(path))!);
    }
    await server.process.kill();
    rmSync(paths[1]!);
    await server.launch();
    expect(server.process.log).toContain(`damaged or missing in ${basename(paths[1]!)}`);
    expect(await server.client.send('GET', 'k')).toBe('1');
    expect(readdirSync(unloadedIn(server))).toContain(basename(paths[2]!));
  });

  test('that cannot load a snapshot leaves the journal of the previous one', async () => {
    const server = await start();
    await server.client.send('INCR', 'k');
    await server.process.kill();
    const snapshot = join(server.disk.directory, 'dump.rdb');
    const original = readFileSync(snapshot);
    writeFileSync(snapshot, 'VALKEY099 of a later release');
    await expect(server.launch()).rejects.toThrow();
    writeFileSync(snapshot, original);
    await server.launch();
    expect(await server.client.send('GET', 'k')).toBe('1');
  });

  test("of a replica keeps its primary's database until the link is up", async () => {
    const primary = await start('--repl-ping-replica-period', '1000');
    const replica = await start(
      '--replicaof',
      `127.0.0.1 ${primary.process.port}`,
      '--replica-read-only',
      'no',
    );
    await linked(replica.client);
    await primary.client.pipeline([
      ['SELECT', 5],
      ['SET', 'before', 1],
      ['WAIT', 1, 0],
    ]);
    await replica.process.kill('SIGTERM');
    await primary.client.send('ACL', 'SETUSER', 'default', '-psync', '-sync');
    await replica.launch();
    await replica.client.send('SET', 'local', 1);
    await replica.process.kill();
    await primary.client.pipeline([
      ['ACL', 'SETUSER', 'default', '+@all'],
      ['SET', 'after', 1],
    ]);
    await replica.launch();
    await replica.client.send('SELECT', 5);
    await expect.poll(() => replica.client.send('GET', 'after')).toBe('1');
    expect(await primary.info('sync_full')).toBe('1');
  });

  test('continues after a batch that a power loss has torn, without a warning', async () => {
    const server = await start();
    await server.client.pipeline([
      ['INCR', 'k'],
      ['WAITAOF', 1, 0, 0],
    ]);
    server.disk.hold('sync');
    await server.client.pipeline([['MULTI'], ['INCR', 'k'], ['INCR', 'k'], ['EXEC']]);
    await server.process.kill();
    server.disk.heal();
    server.disk.losePower({ tail: 0.8, zeros: true });
    await server.launch();
    expect(await server.client.send('INCR', 'k')).toBe(2);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('2');
    expect(namesIn(server)).not.toContain('unloaded');
  });

  test('loads the snapshot alone if a command is rejected, and keeps a directory that has everything', async () => {
    const server = await start();
    await server.client.pipeline([
      ['SET', 'k', 'saved'],
      ['SAVE'],
      ['SET', 'k', 'later'],
      ['SELECT', 9],
      ['SET', 'far', 1],
    ]);
    await crash(server, '--databases', '4');
    expect(server.process.log).toMatch(/cannot be replayed.*Restart with more databases/);
    expect(await server.client.send('GET', 'k')).toBe('saved');
    await status(server).toBe('live');
    const dir = unloadedIn(server);
    const kept = createServer({ dir });
    onTestFinished(() => kept.close());
    await kept.listen();
    expect(await kept.call('GET', 'k')).toBe('later');
  });

  test('without save points replays the journal, and changes no file until it saves', async () => {
    const server = await start();
    await server.client.send('SET', 'k', 1);
    const before = namesIn(server);
    await crash(server, '--save', '');
    expect(
      await server.client.pipeline([
        ['INCR', 'k'],
        ['WAITAOF', 1, 0, 0],
      ]),
    ).toEqual([2, expect.any(RespError)]);
    expect(namesIn(server)).toEqual(before);
    await server.client.send('SAVE');
    expect(namesIn(server)).toEqual(['dump.rdb']);
  });

  test('on a disk that takes no writes serves, with a paused journal', async () => {
    const server = await start();
    await server.process.kill();
    rmSync(join(server.disk.directory, 'dump.rdb'));
    const fault = server.disk.fail('create', { error: 'EROFS' });
    await server.launch();
    expect(await server.client.send('SET', 'k', 1)).toBe('OK');
    expect(await server.info('journal_status')).toBe('paused');
    expect(server.process.log).toContain('The journal is paused, because the first save has failed');
    fault.end();
    await status(server).toBe('live');
  });
});

describe('SHUTDOWN NOSAVE', () => {
  async function shutDown(server: DiskServer, client = server.client): Promise<unknown> {
    await client.send('SHUTDOWN', 'NOSAVE').catch(() => {});
    await server.process.exited;
    server.disk.heal();
    await server.launch();
    return server.client.send('GET', 'k');
  }

  test('drops only the writes of this process', async () => {
    const server = await start();
    await server.client.send('INCR', 'k');
    await crash(server);
    await server.client.send('INCR', 'k');
    expect(await shutDown(server)).toBe('1');
  });

  test('drops nothing after a failed save', async () => {
    const server = await start();
    server.disk.fail('write', { path: 'temp-*' });
    expect(await server.client.pipeline([['INCR', 'k'], ['SHUTDOWN']])).toEqual([1, expect.any(RespError)]);
    expect(await shutDown(server)).toBe('1');
  });

  test('drops nothing if the save points were turned off after a failed save', async () => {
    const server = await start();
    server.disk.fail('write', { path: 'temp-*' });
    await server.client.pipeline([['INCR', 'k'], ['SAVE'], ['CONFIG', 'SET', 'save', '']]);
    expect(await shutDown(server)).toBe('1');
  });

  test('drops only the writes of a busy script', async () => {
    const server = await start('--busy-reply-threshold', '10');
    const other = await server.process.connect();
    await server.client.send('INCR', 'k');
    server.client.send('EVAL', "server.call('INCR', 'k') while true do end", 0).catch(() => {});
    await expect.poll(() => other.send('PING')).toEqual(expect.any(RespError));
    expect(await shutDown(server, other)).toBe('1');
  });
});

describe('the AOF', () => {
  test.each([
    ['appendonly', 'yes'],
    ['appendfsync', 'always'],
    ['durable-replication', 'yes'],
    ['backup-to', 'backups'],
  ])('takes over after CONFIG SET %s %s, and its first base deletes the journal', async (name, value) => {
    const server = await start();
    const held = server.disk.hold('sync', { path: 'temp-rewriteaof-*' });
    expect(
      await server.client.pipeline([
        ['INCR', 'k'],
        ['CONFIG', 'SET', name, value],
      ]),
    ).toEqual([1, 'OK']);
    expect(await server.info('aof_enabled')).toBe('1');
    expect(segmentsOf(server)).toHaveLength(1);
    held.end();
    await server.rewritten();
    expect([await server.info('journal_status'), segmentsOf(server)]).toEqual(['off', []]);
    await server.client.send('INCR', 'k');
    await server.client.send('WAITAOF', 1, 0, 0);
    await crash(server);
    expect(await server.client.send('INCR', 'k')).toBe(3);
    expect(existsSync(join(server.disk.directory, 'appendonlydir/appendonly.aof.manifest'))).toBe(
      name === 'appendonly',
    );
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('3');
  });

  test('leaves the journal on until it has a base, also if the save points are turned off meanwhile', async () => {
    const server = await start();
    server.disk.hold('sync', { path: 'temp-rewriteaof-*' });
    await server.client.pipeline([
      ['CONFIG', 'SET', 'appendonly', 'yes'],
      ['CONFIG', 'SET', 'save', ''],
      ['SET', 'k', 'v'],
    ]);
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('v');
  });

  test.each([
    ['appendonly', 'yes', 'hold'],
    ['appendonly', 'yes', 'fail'],
    ['appendfsync', 'always', 'hold'],
    ['backup-to', 'backups', 'hold'],
  ] as const)(
    'of CONFIG SET %s %s leaves the journal on until it has a base (%s)',
    async (name, value, fault) => {
      const server = await start();
      for (const [round, options] of [[], [`--${name}`, value]].entries()) {
        server.disk[fault]('sync', { path: 'temp-rewriteaof-*' });
        await server.client.pipeline([
          ['INCR', 'k'],
          ['CONFIG', 'SET', name, value],
          ['INCR', 'k'],
        ]);
        if (fault === 'fail') await expect.poll(() => server.info('aof_last_bgrewrite_status')).toBe('err');
        await server.client.send('INCR', 'k');
        expect([await server.info('aof_enabled'), await server.info('journal_status')]).toEqual([
          '1',
          'live',
        ]);
        await crash(server, ...options);
        expect(await server.client.send('GET', 'k')).toBe(String(3 * (round + 1)));
      }
    },
  );

  test('of BGREWRITEAOF hides no later write, and is loaded only by a server that keeps one', async () => {
    const server = await start();
    await server.client.send('INCR', 'k');
    await server.rewrite();
    await server.client.send('INCR', 'k');
    await crash(server);
    expect(await server.client.send('GET', 'k')).toBe('2');
    await server.client.send('CONFIG', 'SET', 'save', '');
    await server.client.pipeline([['SAVE'], ['INCR', 'k']]);
    await server.rewrite();
    await crash(server, '--save', '');
    expect(await server.client.send('GET', 'k')).toBe('2');
    await crash(server, '--appendonly', 'yes');
    expect(await server.client.send('GET', 'k')).toBe('3');
  });
});

test('the tools warn of a journal beside their file', async () => {
  const server = await start();
  const [snapshot, copy] = [join(server.disk.directory, 'dump.rdb'), join(temporaryDirectory(), 'dump.rdb')];
  await server.client.send('SET', 'k', 1);
  copyFileSync(snapshot, copy);
  for (const [path, warns] of [
    [snapshot, true],
    [copy, false],
  ] as const) {
    for (const args of [
      ['check-rdb', path],
      ['import', path, '--check'],
    ]) {
      const { stdout, stderr } = await new ToolProcess([...KVASIR, ...args]).finish();
      expect(`${stdout}${stderr}`.includes('has later writes'), args[0]).toBe(warns);
    }
  }
});
