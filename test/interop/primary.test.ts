/** Kvasir as the primary of Valkey replicas, which must end up with the same data. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, describe, expect, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { infoField, linked, same, until } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

const running: { stop(): Promise<unknown> }[] = [];

afterEach(async () => {
  for (const server of running.splice(0).reverse()) await server.stop();
});

async function primary(...options: string[]): Promise<{ server: RunningKvasir; client: RespClient }> {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    ...options,
  ]);
  running.push(server);
  return { server, client: await server.connect() };
}

async function replica(
  of: number,
  ...options: string[]
): Promise<{ server: RunningValkey; client: RespClient }> {
  const server = await startValkey(binary!, [
    '--enable-debug-command',
    'yes',
    '--replicaof',
    '127.0.0.1',
    `${of}`,
    ...options,
  ]);
  running.push(server);
  return { server, client: await server.connect() };
}

async function fill(client: RespClient, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i++) {
    await client.send('SET', `string:${i}`, `value:${i}`.repeat(1 + (i % 50)));
    if (i % 3 === 0) await client.send('RPUSH', `list:${i % 100}`, `${i}`, 'x'.repeat(i % 300));
    if (i % 3 === 1) await client.send('HSET', `hash:${i % 100}`, `f${i}`, `${i}`);
    if (i % 5 === 0) await client.send('ZADD', `zset:${i % 50}`, `${i / 7}`, `m${i}`);
    if (i % 5 === 1) await client.send('SADD', `set:${i % 50}`, `${i}`, `m${i}`);
    if (i % 7 === 0) await client.send('XADD', `stream:${i % 20}`, '*', 'f', `${i}`);
    if (i % 11 === 0) await client.send('SPOP', `set:${i % 50}`);
    if (i % 13 === 0) await client.send('HPEXPIRE', `hash:${i % 100}`, '1000000', 'FIELDS', '1', `f${i}`);
    if (i % 17 === 0) await client.send('SELECT', `${i % 3}`);
  }
}

describe.skipIf(binary === undefined)('a Valkey replica of Kvasir', () => {
  for (const diskless of ['yes', 'no']) {
    test(`gets the data set (repl-diskless-sync ${diskless}) and what changes meanwhile and afterwards`, async () => {
      const { server, client } = await primary(
        '--repl-diskless-sync',
        diskless,
        '--rdb-key-save-delay',
        '200',
      );
      await fill(client, 0, 2000);
      const { client: follower } = await replica(server.port);
      await fill(client, 2000, 4000);
      await linked(follower);
      await fill(client, 4000, 5000);
      await same(client, follower);
      expect(await infoField(client, 'sync_full')).toBe('1');
      const row = await infoField(client, 'slave0');
      expect(row).toMatch(/^ip=127\.0\.0\.1,port=\d+,state=online,offset=\d+,lag=\d+,type=replica$/);
      expect(await client.send('ROLE')).toEqual([
        'master',
        expect.any(Number),
        [['127.0.0.1', expect.any(String), expect.any(String)]],
      ]);
    });
  }

  test('does a partial resync after a lost connection', async () => {
    const { server, client } = await primary();
    await fill(client, 0, 200);
    const { client: follower } = await replica(server.port);
    await linked(follower);
    await fill(client, 200, 400);
    expect(await client.send('CLIENT', 'KILL', 'TYPE', 'replica')).toBe(1);
    await fill(client, 400, 600);
    await until(
      'sync_partial_ok',
      () => infoField(client, 'sync_partial_ok'),
      (n) => n === '1',
    );
    await same(client, follower);
    expect(await infoField(client, 'sync_full')).toBe('1');
  });

  test('does a full sync when the backlog no longer covers its offset', async () => {
    const { server, client } = await primary('--repl-backlog-size', '16kb');
    const { client: follower } = await replica(server.port);
    await linked(follower);
    await follower.send('REPLICAOF', '127.0.0.1', '1');
    await client.send('SET', 'big', 'x'.repeat(100_000));
    await follower.send('REPLICAOF', '127.0.0.1', `${server.port}`);
    await until(
      'sync_full',
      () => infoField(client, 'sync_full'),
      (n) => n === '2',
    );
    await linked(follower);
    await same(client, follower);
    expect(await infoField(client, 'sync_partial_err')).toBe('1');
  });

  test('is waited for by WAIT', async () => {
    const { server, client } = await primary();
    const { client: follower } = await replica(server.port);
    await linked(follower);
    await client.send('SET', 'a', '1');
    expect(await client.send('WAIT', '1', '5000')).toBe(1);
    expect(await client.send('WAIT', '2', '100')).toBe(1);
    expect(await follower.send('GET', 'a')).toBe('1');
  });

  test('several at once share one save, and chains follow', async () => {
    const { server, client } = await primary('--repl-diskless-sync-delay', '1');
    await fill(client, 0, 1000);
    const first = await replica(server.port);
    const second = await replica(server.port);
    const third = await replica(first.server.port);
    for (const { client: follower } of [first, second, third]) await linked(follower);
    await fill(client, 1000, 1500);
    for (const { client: follower } of [first, second, third]) await same(client, follower);
  });
});

describe.skipIf(binary === undefined)('a Valkey replica of data with a path hash', () => {
  const PATH_HASH = ['PHSET', 'paths', '/', 'FIELDS', 1, 'f', 'v'];
  const REFUSED = /Full sync refused to replica .* cannot load RDB version 81/;

  test.each([
    ['diskless', '--repl-diskless-sync', 'yes'],
    ['disk-based', '--repl-diskless-sync', 'no'],
    ['dual-channel', '--dual-channel-replication-enabled', 'yes'],
  ])('is refused a %s sync, and can still start from its file', async (_, ...options) => {
    const source = await primary(...options);
    await source.client.send('SET', 'k', 'v');
    const copy = await replica(source.server.port, ...options);
    await linked(copy.client);
    await copy.client.send('SAVE');
    await source.client.pipeline([
      PATH_HASH,
      ['DEBUG', 'CHANGE-REPL-ID'],
      ['CLIENT', 'KILL', 'TYPE', 'replica'],
    ]);
    await source.server.logged(REFUSED);
    await copy.server.restart('kill');
    const restarted = await copy.server.connect();
    expect(await restarted.send('GET', 'k')).toBe('v');
    expect(await infoField(source.client, 'sync_full')).toBe('1');

    await source.client.send('DEL', 'paths');
    await linked(restarted);
    await same(source.client, restarted);
  });

  test('is refused if the path hash is created while it waits for the snapshot', async () => {
    const source = await primary('--repl-diskless-sync-delay', '1000');
    await replica(source.server.port);
    await source.server.logged(/Delay next BGSAVE/);
    await source.client.pipeline([PATH_HASH, ['CONFIG', 'SET', 'repl-diskless-sync-delay', 0]]);
    await source.server.logged(REFUSED);
    expect(source.server.log).not.toContain('Background RDB transfer started');
  });

  test('is not promoted by FAILOVER, which picks a newer replica', async () => {
    const source = await primary();
    const old = await replica(source.server.port);
    await linked(old.client);
    await source.client.send(...PATH_HASH);
    await source.server.logged(/was sent a write that needs 'valkey-9.2'/);
    for (const target of [[], ['TO', '127.0.0.1', old.server.port]]) {
      expect(await source.client.send('FAILOVER', ...target)).toMatchObject({
        message: expect.stringContaining('would lose writes'),
      });
    }
    const current = await primary('--replicaof', '127.0.0.1', `${source.server.port}`);
    await linked(current.client);
    expect(await source.client.send('FAILOVER')).toBe('OK');
    await linked(source.client);
    expect(await infoField(source.client, 'master_port')).toBe(`${current.server.port}`);
    expect(await current.client.send('EXISTS', 'paths')).toBe(1);
  });

  test.each(['yes', 'no'])('valkey-cli --rdb gets a backup with repl-diskless-sync %s', async (diskless) => {
    const { server, client } = await primary('--repl-diskless-sync', diskless);
    await client.send(...PATH_HASH);
    const path = join(server.directory, 'backup.rdb');
    await promisify(execFile)(join(dirname(binary!), 'valkey-cli'), ['-p', `${server.port}`, '--rdb', path]);
    expect(readFileSync(path, 'latin1')).toMatch(/^VALKEY081.*paths/s);
  });

  test('valkey-cli --rdb gets the old RDB version until a field has a TTL', async () => {
    const { server, client } = await primary();
    const path = join(server.directory, 'backup.rdb');
    const download = async () => {
      await promisify(execFile)(join(dirname(binary!), 'valkey-cli'), [
        '-p',
        `${server.port}`,
        '--rdb',
        path,
      ]);
      return readFileSync(path, 'latin1');
    };
    await client.send('HSET', 'session', 'token', 't');
    expect(await download()).toMatch(/^REDIS0011.*token/s);
    await client.send('CONFIG', 'SET', 'repl-diskless-sync', 'yes', 'repl-diskless-sync-delay', 1000);
    const waiting = download();
    await expect.poll(() => infoField(client, 'sync_full')).toBe('2');
    await client.send('HEXPIRE', 'session', 9000, 'FIELDS', 1, 'token');
    await client.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    expect(await waiting).toMatch(/^VALKEY080.*token/s);
    expect(await download()).toMatch(/^VALKEY080.*token/s);
  });

  test('cannot join a save that holds a deleted path hash, while a backup is served', async () => {
    const source = await primary('--repl-diskless-sync', 'no', '--rdb-key-save-delay', '1000000000');
    await source.client.pipeline([PATH_HASH, ['SET', 'k', 'v']]);
    const backup = await source.server.connect();
    await backup.send('REPLCONF', 'capa', 'eof', 'rdb-only', 1, 'version', '9.1.2');
    // A waiting replica receives keep-alive newlines, which the client would reject as invalid RESP.
    backup.socket.removeAllListeners('data');
    backup.write('PSYNC ? -1\r\n');
    expect(String(await once(backup.socket, 'data'))).toMatch(/^\+FULLRESYNC/);
    await source.client.send('DEL', 'paths');
    await replica(source.server.port);
    await source.server.logged(REFUSED);
  });
});
