/** `kvasir import` from a standalone Redis. redis-equality.test.ts covers clusters. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { compareStates } from '../../src/transfer/server/key-state.js';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import {
  addressOf,
  expectEqualData,
  run,
  runImport,
  startFollowing,
  startServer,
} from '../support/moving.js';
import { findRedisServer, startRedis } from '../support/redis.js';
import { KINDS, keyCommands } from '../support/redis-dataset.js';
import { infoField } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import type { RunningValkey } from '../support/valkey.js';

const EVERY_KIND = KINDS.flatMap((_, n) => keyCommands(n));
const library = (result: number) => [
  'FUNCTION',
  'LOAD',
  'REPLACE',
  `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`,
];

describe.skipIf(findRedisServer() === undefined)('kvasir import', () => {
  let redis: RunningValkey;
  let kvasir: RunningKvasir;
  let source: RespClient;
  let target: RespClient;
  let from: string;
  let to: string;
  let file: string;

  beforeAll(async () => {
    const options = ['--repl-diskless-sync-delay', '0', '--rdbcompression', 'no'];
    [redis, kvasir] = await Promise.all([startRedis(options), startKvasir(options)]);
    [source, target] = await Promise.all([redis.connect(), kvasir.connect()]);
    [from, to, file] = [addressOf(redis), addressOf(kvasir), join(redis.directory, 'dump.rdb')];
  });
  afterAll(() => Promise.all([redis.stop(), kvasir.kill()]));
  beforeEach(async () => {
    for (const client of [source, target]) await run(client, 'SELECT 0', 'FLUSHALL', 'FUNCTION FLUSH');
  });

  test('a file overwrites and skips nothing unless told to', async () => {
    await run(
      source,
      ...EVERY_KIND,
      library(1),
      'SET far 1 PXAT 9007199254740993',
      'ARSET array 0 x',
      'SAVE',
      'DEL array',
    );
    await run(target, 'SET key:1 mine', library(2));
    const output = await runImport(1, file, to);
    for (const text of [
      "'array' in database 0 holds an array",
      "'key:1' in database 0 exists",
      "library 'lib' exists",
    ])
      expect(output).toContain(text);
    expect(await run(target, 'DBSIZE', 'GET key:1', 'FCALL f 0')).toEqual([1, 'mine', 2]);
    expect(await runImport(0, file, to, '--replace', '--skip-unsupported')).toContain("Skipped: Key 'array'");
    await expectEqualData([source], [target]);
    expect(await target.send('FCALL', 'f', 0)).toBe(1);
  });

  test('a damaged file and a target that is the source are refused before anything is written', async () => {
    await run(source, ...EVERY_KIND, 'SAVE');
    writeFileSync(file, readFileSync(file).subarray(0, -20));
    expect(await runImport(1, file, to)).toContain('RDB ERROR');
    expect(await runImport(1, from, from, '--flush')).toContain('the target is the source');
    expect([await source.send('DBSIZE'), await target.send('DBSIZE')]).toEqual([KINDS.length, 0]);
  });

  test('--check lists keys, commands, users and settings', async () => {
    const config = join(redis.directory, 'redis.conf');
    writeFileSync(
      config,
      '# comment\ndir /nowhere\nloadmodule redisgears.so\nmaxmemory 1gb\nlookahead 8\nhz fast\n',
    );
    await run(source, 'SET a 1', 'ARSET array 0 x', 'ACL SETUSER app');
    const output = await runImport(1, '--check', '--config', config, from, to);
    expect(output.match(/conf:\d+: \w+/g)).toEqual(['conf:3: loadmodule', 'conf:5: lookahead', 'conf:6: hz']);
    for (const text of [/'array'.*an array/, /lacks: .*ARSET/, /not copied: app/])
      expect(output).toMatch(text);
    expect(await target.send('DBSIZE')).toBe(0);
  });

  test('--check reads UTF-16, and finds includes and the ACL file in dir', async () => {
    const config = join(redis.directory, 'saved.conf');
    writeFileSync(config, `\ufeffdir "${redis.directory}"\r\ninclude more.conf\r\n`, 'utf16le');
    writeFileSync(join(redis.directory, 'more.conf'), '\ufeffaclfile users.acl\n');
    writeFileSync(join(redis.directory, 'users.acl'), 'user a on +get\nuser b on +arset\n');
    const output = await runImport(1, '--check', config);
    expect(output.match(/\[ERR\].*/g)).toEqual([expect.stringMatching(/users.acl:2.*arset/)]);
  });

  test('--flush deletes nothing for an AOF base, a stale replica or a library that cannot load', async () => {
    await run(source, 'SET a 1', 'SAVE');
    await run(target, 'SET b 1', ['FUNCTION', 'LOAD', "#!js name=j\nserver.registerFunction('j', () => 1)"]);
    const base = join(redis.directory, 'appendonly.aof.1.base.rdb');
    writeFileSync(base, readFileSync(file));
    expect(await runImport(1, base, to, '--flush')).toContain('only one part of an AOF');
    expect(await runImport(1, to, from, '--flush')).toContain("no engine for function library 'j'");
    // Make the source a replica of itself, so that it is never in sync.
    await run(source, `REPLICAOF 127.0.0.1 ${redis.port}`);
    const output = await runImport(1, from, to, '--flush').finally(() => run(source, 'REPLICAOF NO ONE'));
    expect(output).toContain('not in sync');
    expect([await source.send('KEYS', '*'), await target.send('KEYS', '*')]).toEqual([['a'], ['b']]);
  });

  test('fails if the connection to the target ends while the source is idle', async () => {
    const tool = await startFollowing(from, to);
    await run(target, 'CLIENT KILL TYPE normal');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining('may no longer equal') });
    expect(await target.send('CONFIG', 'GET', 'import-mode')).toEqual(['import-mode', 'no']);
  });

  test('ends with what the target holds if the source dies', async () => {
    const dying = await startServer('Redis');
    await run(dying.client, 'MSET a 1 b 2');
    const tool = await startFollowing(dying.address, to);
    await run(dying.client, 'SET c 3');
    await expect.poll(() => target.send('EXISTS', 'c')).toBe(1);
    await dying.client.send('SHUTDOWN', 'NOSAVE', 'NOW').catch(() => {});
    const { code, output } = await tool.ended;
    expect([code, output.trimEnd().split('\n').at(-1)]).toEqual([
      1,
      'The target holds a verified copy of 2 keys, and 1 later change. It lacks any further write to the source.',
    ]);
  });

  test('copies by SCAN as a read-only user without PSYNC', async () => {
    await run(
      source,
      ...EVERY_KIND,
      library(1),
      'ACL SETUSER hosted on >p@ss ~* +@read +@connection +info +function|list',
    );
    expect(await runImport(0, `redis://hosted:p%40ss@${from}`, to)).toMatch(/refuses PSYNC.*cannot follow/);
    await expectEqualData([source], [target]);
    expect(await target.send('FCALL', 'f', 0)).toBe(1);
  });

  test("follows databases, functions and Redis's syntax across a lost connection", async () => {
    await run(source, ...EVERY_KIND, 'SELECT 3', 'SET a 1');
    const tool = await startFollowing(from, to);
    await run(source, 'INCR a', 'MOVE a 4', 'SWAPDB 4 5', 'SET b 1', 'FLUSHDB', 'CLIENT KILL TYPE replica');
    await run(
      source,
      'SET c 1',
      'SET c 2 IFNE 5 GET EX 9000',
      library(3),
      'XADD s MAXLEN ~ 5 LIMIT 9 * idmp limit',
    );
    await run(source, 'HSETEX h FIELDS 1 a 1 EX 9000', 'HPEXPIREAT h 4000000000000 FIELDS 1 a GT');
    await run(source, ['RESTORE', 'copy', 0, `${await source.send('DUMP', 'h')}`]);
    expect(await tool.finish()).toContain('Clients can switch');
    for (const db of [0, 3, 4, 5]) {
      for (const client of [source, target]) await run(client, `SELECT ${db}`);
      await expectEqualData([source], [target]);
    }
    expect(await run(target, 'FCALL f 0', 'CONFIG GET import-mode')).toEqual([3, ['import-mode', 'no']]);
  });

  test('keeps a key whose deadline was extended while the importer lagged, and stops at an unknown command', async () => {
    const tool = await startFollowing(from, to);
    tool.child.kill('SIGSTOP');
    await run(source, [
      'EVAL',
      "redis.call('SET', 'k', 1, 'PX', 20) redis.call('PERSIST', 'k') redis.call('SET', 'clock', 1, 'PX', 40)",
      0,
    ]);
    await expect.poll(() => source.send('GET', 'clock')).toBeNull();
    tool.child.kill('SIGCONT');
    await run(source, 'SET last 1');
    await expect.poll(() => target.send('GET', 'last')).toBe('1');
    await run(source, 'ARSET array 0 x');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringMatching(/'array'.*ARSET/) });
    expect(await run(target, 'GET k', 'CONFIG GET import-mode')).toEqual(['1', ['import-mode', 'no']]);
  });

  test('--skip-unsupported leaves no partial key', async () => {
    await run(source, 'ARSET a 0 x', 'ARSET b 0 x', 'XADD s * a 1');
    const tool = await startFollowing(from, to, '--skip-unsupported');
    await run(
      source,
      'XADD s IDMP p i * a 2',
      'XADD s * a 3',
      'RENAME a c',
      'RPUSH a 1',
      'SET b 1',
      'ARSET v 0 x',
    );
    expect((await tool.finish()).match(/(?<=Skipped: Key ')\w/g)?.sort()).toEqual(['a', 'b', 'c', 'v']);
    await run(source, 'DEL c v');
    expect(await expectEqualData([source], [target])).toBe(3);
  });

  test('--skip-unsupported follows a key that COPY has replaced from another database', async () => {
    await run(source, 'SELECT 1', 'ARSET copy 0 x', 'SELECT 0', 'SET n 1');
    const tool = await startFollowing(from, to, '--skip-unsupported');
    await run(source, 'COPY n copy DB 1 REPLACE', 'SELECT 1', 'INCR copy', 'SELECT 0');
    await tool.finish();
    expect(await run(target, 'SELECT 1', 'GET copy', 'SELECT 0')).toEqual(['OK', '2', 'OK']);
  });

  test('copies back into Redis, with a value that exceeds one request', async () => {
    await run(target, ...EVERY_KIND, 'SETRANGE big 34000000 end', 'EXPIRE big 9000');
    await run(source, 'CONFIG SET client-query-buffer-limit 20mb');
    const changes = await infoField(target, 'rdb_changes_since_last_save');
    await runImport(0, to, from, '--no-follow');
    expect(await infoField(target, 'rdb_changes_since_last_save')).toBe(changes);
    const probe = ['GETRANGE big 34000000 -1', 'PEXPIRETIME big', 'DEL big'];
    expect(await run(source, ...probe)).toEqual(await run(target, ...probe));
    await expectEqualData([target], [source]);
  });

  test.each([
    [0, 'INCR key:0'],
    [0, 'PERSIST key:0'],
    [13, 'HPEXPIRE key:13 9000000 FIELDS 1 a'],
    [16, 'XACK key:16 g 2-1'],
    [16, 'XGROUP SETID key:16 h 0'],
  ])('verification of key:%d notices %s', async (n, change) => {
    const state = async (client: RespClient) => {
      const [dump, deadline] = await run(client, `DUMP key:${n}`, `PEXPIRETIME key:${n}`);
      return { data: Buffer.from(`${dump}`, 'latin1'), deadline: `${deadline}` };
    };
    for (const client of [source, target]) await run(client, ...keyCommands(n));
    expect(compareStates(await state(source), await state(target), Date.now())).toBeNull();
    await run(target, change);
    expect(compareStates(await state(source), await state(target), Date.now())).toMatch('has another');
  });
});
