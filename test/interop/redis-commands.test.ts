/**
 * Tests the aspects of the Redis 8 commands that random testing does not reach: metadata, sizes, blocking,
 * cluster mode and replicated forms.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../support/kvasir.js';
import { findRedisServer, startRedis } from '../support/redis.js';
import { infoField, linked } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { Random } from './differential/random.js';
import { REDIS_ONLY_COMMANDS } from './valkey-commands.js';

async function launch(start: typeof startKvasir | typeof startRedis, options: string[] = []) {
  const server = await start(['--repl-diskless-sync-delay', '0', ...options]);
  onTestFinished(() => server.stop());
  return { server, client: await server.connect() };
}

const run = (client: RespClient, ...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

describe.skipIf(findRedisServer() === undefined)('beside Redis', () => {
  test('metadata, permissions, digests of every length and long bitmaps agree', async () => {
    const [ours, theirs] = await Promise.all([launch(startKvasir), launch(startRedis)]);
    const commands = [
      ['COMMAND', 'INFO', ...REDIS_ONLY_COMMANDS],
      'ACL SETUSER writer +@all %W~k'.split(' '),
    ];
    for (const line of [
      'DELEX k',
      'DELEX k IFDNE x',
      'SET k v IFNE a',
      'SET k v IFDEQ a GET',
      'INCREX k',
      'DIGEST k',
      'XDELEX other IDS 1 1',
    ]) {
      commands.push(`COMMAND GETKEYSANDFLAGS ${line}`.split(' '), `ACL DRYRUN writer ${line}`.split(' '));
    }
    const random = new Random(1);
    for (const length of [...Array(330).keys(), 1023, 1024, 1025, 1088, 2048, 2049, 100_000]) {
      commands.push(['SET', 'k', random.bytes(length)], ['DIGEST', 'k']);
    }
    commands.push(['MSET', 'a', random.bytes(30_000), 'b', random.bytes(8192), 'c', random.bytes(17_001)]);
    for (const operation of ['DIFF', 'DIFF1', 'ANDOR', 'ONE']) {
      for (const sources of ['abc', 'bca', 'cb', 'xa', 'ax', 'aab'])
        commands.push(['BITOP', operation, 'k', ...sources], ['DIGEST', 'k']);
    }
    expect(await ours.client.pipeline(commands)).toEqual(await theirs.client.pipeline(commands));
  });

  test('a replica and its AOF apply the forms that only Redis sends, and report the rest', async () => {
    const [ours, theirs] = await Promise.all([
      launch(startKvasir, ['--appendonly', 'yes', '--rdb-version-check', 'relaxed']),
      launch(startRedis),
    ]);
    await ours.client.send('REPLICAOF', '127.0.0.1', theirs.server.port);
    await linked(ours.client);
    await run(
      theirs.client,
      'HSETEX fields FIELDS 3 a 1 b 2 fields 3 FNX EX 5000',
      'HEXPIRE fields 9000 FIELDS 2 a missing GT',
      'HSETEX fields FXX FIELDS 1 b 5 KEEPTTL',
      'HINCRBYFLOAT fields b 0.5',
      'HGETEX fields FIELDS 2 fields missing EX 7000',
      'MSETEX 2 k a other b EX 5000 NX',
      'SET k b IFEQ x IFEQ a XX KEEPTTL',
      'ZADD z 0x10 a 1 b',
      'ZREMRANGEBYSCORE z 0x1 (0x10',
      'WAIT 1 0',
    );
    expect(await infoField(ours.client, 'unexpected_error_replies')).toBe('0');
    await run(
      theirs.client,
      'XADD s IDMP producer one * f 1',
      'XADD s IDMP producer one * f 1',
      'XADD s IDMPAUTO producer * f 2',
    );
    await run(theirs.client, 'ARSET array 0 x');
    await expect.poll(() => infoField(ours.client, 'unexpected_error_replies')).toBe('1');
    expect(await theirs.client.send('WAIT', 1, 100)).toBe(0);

    const reads = [
      'HMGET fields a b fields',
      'HPEXPIRETIME fields FIELDS 3 a b fields',
      'MGET k other',
      'PEXPIRETIME k',
      'XRANGE s - +',
      'ZRANGE z 0 -1 WITHSCORES',
    ];
    const expected = await run(theirs.client, ...reads);
    expect(await run(ours.client, ...reads)).toEqual(expected);
    await expect
      .poll(() => ours.client.send('INFO', 'persistence'))
      .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
    await ours.server.restart();
    expect(await run(await ours.server.connect(), ...reads)).toEqual(expected);
  });
});

test('a blocked XREADGROUP CLAIM takes an entry once it is idle', async () => {
  const { server, client } = await launch(startKvasir);
  const waiter = await server.connect();
  const claim = (idle: number, block = 0) =>
    run(waiter, `XREADGROUP GROUP g b CLAIM ${idle} BLOCK ${block} STREAMS empty s > >`);
  const claimed = (idle: number, deliveries: number) => [
    [['s', [['1-0', ['f', 'v'], { asymmetricMatch: (ms: number) => ms >= idle }, deliveries]]]],
  ];
  const blocked = () => expect.poll(() => infoField(client, 'blocked_clients')).toBe('1');
  await run(
    client,
    'XGROUP CREATE empty g 0 MKSTREAM',
    'XADD s 1 f v',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g a STREAMS s >',
  );
  expect(await claim(100)).toEqual(claimed(100, 1));
  expect(await claim(1e9, 20)).toEqual([null]);

  await run(client, 'XACK s g 1');
  const later = claim(1e9);
  await blocked();
  await run(client, `XCLAIM s g a 0 1 FORCE IDLE ${1e9 - 50} RETRYCOUNT 7`);
  expect(await later).toEqual(claimed(1e9, 7));

  await run(client, 'XDEL s 1');
  const never = claim(0);
  await blocked();
  await run(client, 'DELEX s');
  expect(await never).toMatchObject([error(/^NOGROUP/)]);
});

test('cluster mode checks slots, and a refused command changes nothing', async () => {
  const { client } = await launch(startKvasir, [
    '--cluster-enabled',
    'yes',
    '--cluster-port',
    `${await freePort()}`,
  ]);
  const lines = [
    'DELEX k',
    'DIGEST k',
    'INCREX k',
    'XDELEX k IDS 1 1',
    'XACKDEL k g IDS 1 1',
    'XREADGROUP GROUP g c CLAIM 1 STREAMS k >',
  ];
  expect(await run(client, ...lines)).toMatchObject(lines.map(() => error(/^CLUSTERDOWN/)));
  await run(client, 'CLUSTER ADDSLOTSRANGE 0 16383');
  await expect.poll(() => client.send('SET', 'k', 'old')).toBe('OK');
  expect(
    await run(
      client,
      'BITOP ONE k a b',
      'XREADGROUP GROUP g c CLAIM 1 STREAMS a b > >',
      'SET k new IFDNE short GET',
      'XADD s IDMP p i 1 f v',
      'GET k',
      'DBSIZE',
    ),
  ).toMatchObject([
    error(/^CROSSSLOT/),
    error(/^CROSSSLOT/),
    error(/16 hexadecimal/),
    error(/auto-generated IDs/),
    'old',
    1,
  ]);
});
