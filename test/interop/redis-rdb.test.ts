/** Tests loading RDB versions 12 to 14 by every route, and the refusal of data that Kvasir cannot store. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import { expectEqualData, run, startTool } from '../support/moving.js';
import { findRedisServer, startRedis } from '../support/redis.js';
import { KINDS, keyCommands, keyName, SMALL_LIMITS } from '../support/redis-dataset.js';
import { infoField, linked } from '../support/replication.js';
import { type RespClient, RespError } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const valkeyServer = findValkeyServer();
const OPTIONS = ['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes'];
const EVERY_KIND = KINDS.flatMap((_, n) => keyCommands(n));
const UNSUPPORTED = [['array', 'an array', 'ARINSERT array a-longer-string 12 1.5 ab']] as const;

/** A DUMP payload whose checksum is zero. */
const payload = (version: number, hex: string) =>
  Buffer.concat([Buffer.from(hex.replaceAll(' ', ''), 'hex'), Buffer.of(version), Buffer.alloc(9)]);

describe.skipIf(findRedisServer() === undefined)("Redis's RDB", () => {
  let redis: RunningValkey;
  let kvasir: RunningKvasir;
  let source: RespClient;
  let target: RespClient;

  beforeAll(async () => {
    [redis, kvasir] = await Promise.all([
      startRedis([...OPTIONS, ...SMALL_LIMITS, '--databases', '32', '--sanitize-dump-payload', 'yes']),
      startKvasir(OPTIONS),
    ]);
    [source, target] = await Promise.all([redis.connect(), kvasir.connect()]);
  });
  afterAll(() => Promise.all([redis.stop(), kvasir.kill()]));
  beforeEach(async () => {
    for (const client of [target, source])
      await run(
        client,
        'REPLICAOF NO ONE',
        'FLUSHALL',
        'FUNCTION FLUSH',
        'DEBUG SET-SKIP-CHECKSUM-VALIDATION 0',
      );
  });

  const dump = async (key: string) => (await source.send('DUMP', key)) as string;
  const checkRdb = () => startTool(['check-rdb', join(redis.directory, 'dump.rdb')]).ended;

  test.skipIf(valkeyServer === undefined)(
    'RESTORE and FUNCTION RESTORE reach a Valkey replica in its own format',
    async () => {
      const valkey = await startValkey(valkeyServer!, ['--replicaof', '127.0.0.1', `${kvasir.port}`]);
      onTestFinished(() => valkey.stop());
      const replica = await valkey.connect();
      await linked(replica);
      await run(source, ...EVERY_KIND, [
        'FUNCTION',
        'LOAD',
        "#!lua name=l\nredis.register_function('f', function() end)",
      ]);
      for (const key of KINDS.map((_, n) => keyName(n))) {
        const deadline = Math.max(0, Number(await source.send('PEXPIRETIME', key)));
        await run(target, ['RESTORE', key, deadline, await dump(key), 'ABSTTL']);
      }
      await run(target, ['FUNCTION', 'RESTORE', `${await source.send('FUNCTION', 'DUMP')}`], 'WAIT 1 0');
      expect(await expectEqualData([source], [replica])).toBe(KINDS.length);
      expect(await replica.send('FUNCTION', 'LIST')).toHaveLength(1);
    },
  );

  test.each([
    ['type 22', 12, '16 02 81000003a352944000 0161 0178 00 0162 0179'],
    ['type 23', 12, '17 1d 1d000000 0600 816102 0101 f400409452a303000009 816202 0201 0001 ff'],
    ['type 26', 13, '1a 00 00 0501 0000 0000 03 01 0167 0501 03 00 00 4064 4064 00 00 00'],
    ['optional key metadata', 13, 'f3 01 01414243 0207 050178 00 00 0176'],
  ])('%s loads as in Redis, and every truncation is refused', async (_, version, hex) => {
    for (const client of [source, target])
      await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1', ['RESTORE', 'k', 0, payload(version, hex)]);
    expect(await expectEqualData([source], [target])).toBe(1);
    for (let cut = hex.replaceAll(' ', '').slice(0, -2); cut !== ''; cut = cut.slice(0, -2))
      expect(await target.send('RESTORE', 'cut', 0, payload(version, cut))).toEqual(
        new RespError('ERR Bad data format'),
      );
  });

  test.each([
    ['required key metadata', 13, 'f3 01 00414243 00 00 0176', 'holds module metadata'],
    ['a repeated field', 12, '16 02 00 0161 0178 00 0161 0179', 'Bad data format'],
    ['a deadline out of range', 12, '16 01 81ff00000000000000 0161 0178', 'Bad data format'],
    ["a type of Redis in Valkey's version", 80, '18 00409452a3030000 01 01 0161 0178', 'Bad data format'],
    ['version 18', 18, '00 0176', 'version or checksum'],
  ])('%s is refused, as in Redis', async (_, version, hex, message) => {
    for (const client of [source, target]) await run(client, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
    expect(await source.send('RESTORE', 'k', 0, payload(version, hex))).toBeInstanceOf(RespError);
    expect(await target.send('RESTORE', 'k', 0, payload(version, hex))).toMatchObject({
      message: expect.stringContaining(message),
    });
  });

  test('a stream whose first node has only deleted entries', async () => {
    await run(source, ...[1, 2, 3, 4, 5].map((n) => `XADD s ${n}-1 a ${n}`), 'XTRIM s MAXLEN 2 DELREF');
    await run(target, ['RESTORE', 's', 0, await dump('s')]);
    await expectEqualData([source], [target]);
    const commands = ['XREVRANGE s + -', 'XDEL s 4-1 5-1', 'XRANGE s - +', 'XADD s MINID 6 7-1 a 7'];
    expect(await run(target, ...commands)).toEqual(await run(source, ...commands));
    await expectEqualData([source], [target]);
  });

  test('an AOF base loads, and check-rdb accepts the file', async () => {
    await run(source, ...EVERY_KIND, 'SAVE', 'CONFIG SET appendonly yes');
    expect(await checkRdb()).toEqual({ code: 0, output: expect.stringContaining('RDB looks OK!') });
    await expect.poll(() => infoField(source, 'aof_rewrite_in_progress')).toBe('0');
    await run(source, 'SET tail 1', 'CONFIG SET appendonly no');
    const server = await startKvasir(['--dir', redis.directory, '--appendonly', 'yes']);
    onTestFinished(() => server.kill());
    expect(await expectEqualData([source], [await server.connect()])).toBe(KINDS.length + 1);
  });

  test('RESTORE, check-rdb and start-up name an unsupported key, its type and the remedy', async () => {
    await run(source, ...UNSUPPORTED.flatMap((one) => one.slice(2)), 'SAVE');
    const checked = await checkRdb();
    expect(checked).toEqual({ code: 1, output: expect.stringContaining('Checksum OK') });
    for (const [key, type] of UNSUPPORTED) {
      const message = new RegExp(`Key '${key}' in database 0 holds ${type}.*on the source`);
      expect(checked.output).toMatch(message);
      expect(await target.send('RESTORE', key, 0, await dump(key))).toMatchObject({
        message: expect.stringMatching(message),
      });
    }
    await expect(startKvasir(['--dir', redis.directory])).rejects.toThrow(/Key '\w+' in database 0 holds/);
  });

  test.each(['disabled', 'swapdb', 'flush-before-load'])(
    'a replica survives a refused sync with repl-diskless-load %s',
    async (mode) => {
      await run(source, ...EVERY_KIND, 'ARSET secret 0 x');
      await run(target, `CONFIG SET repl-diskless-load ${mode}`, 'SET own 1', 'SAVE');
      const file = readFileSync(join(kvasir.directory, 'dump.rdb'));
      await run(target, ['REPLICAOF', '127.0.0.1', redis.port]);
      await expect
        .poll(() => infoField(target, 'replica_sync_error'))
        .toMatch("Key 'secret' in database 0 holds an array");
      await expect.poll(() => target.send('KEYS', '*')).toEqual(mode === 'flush-before-load' ? [] : ['own']);
      expect(readFileSync(join(kvasir.directory, 'dump.rdb'))).toEqual(file);
      expect(kvasir.log).not.toContain('secret');
      if (mode !== 'disabled') return;
      await run(source, 'DEL secret');
      await linked(target);
      expect(await infoField(target, 'replica_sync_error')).toBeUndefined();
      await expectEqualData([source], [target]);
    },
  );

  test('a replica survives a database that it lacks, and shows failed commands until the next full sync', async () => {
    await run(source, 'SELECT 20', 'SET a 1', 'SELECT 0');
    const server = await startKvasir(['--replicaof', '127.0.0.1', `${redis.port}`]);
    onTestFinished(() => server.kill());
    let replica = await server.connect();
    await expect.poll(() => infoField(replica, 'replica_sync_error')).toMatch('database 20');
    await run(source, 'FLUSHALL');
    await server.restart();
    replica = await server.connect();
    await linked(replica);
    await run(source, 'ARSET array 0 x', 'DEL array');
    await expect.poll(() => infoField(replica, 'replica_failed_commands')).toBe('1');
    await run(replica, 'CONFIG RESETSTAT', 'SAVE');
    expect(await infoField(replica, 'replica_failed_commands')).toBe('1');
    await run(source, 'CONFIG RESETSTAT');
    await server.restart();
    await linked(await server.connect());
    expect(await infoField(source, 'sync_full')).toBe('1');
  });
});
