/** Writes that versions of Valkey accept or compute differently. Every copy must equal its source, whichever version that is. */
import { describe, expect, test } from 'vitest';
import { expectEqualData, run, startFollowing, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { linked, same } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer } from '../support/valkey.js';

const LARGE = Array.from({ length: 200 }, (_, i) => `${i - 3} m${i}`).join(' ');
/** Some are refused by some versions. Two spaces enclose an empty argument. */
const WRITES = [
  ...['a', 'b', 'c', 'd', 'large'].map((key) => `ZADD ${key} ${LARGE}`),
  'ZREMRANGEBYSCORE a  5',
  'ZREMRANGEBYSCORE b ( 5',
  'ZREMRANGEBYSCORE c (0x2 0x10',
  'ZREMRANGEBYSCORE d \t3 1e999',
  'ZRANGESTORE empty-bound large  5 BYSCORE',
  'ZRANGESTORE hex-bound large 0x1 0x9 BYSCORE',
  'ZRANGESTORE negative large -inf +inf BYSCORE LIMIT -5 3',
  'ZADD hex NX CH 1 a 0x10 b -0x1.8p1 c',
  'ZINCRBY hex 0xA a',
  'GEOADD places 0x10 0x20 here',
  'ZADD three 3 m',
  'ZADD top inf m 1 n',
  ...['SUM', 'MIN', 'MAX'].map((how) => `ZINTERSTORE ${how} 2 three top WEIGHTS 1 0 AGGREGATE ${how}`),
  'ZUNIONSTORE weighted 1 three WEIGHTS 0x2',
  'XADD trimmed LIMIT 5 MAXLEN ~ 0 LIMIT 200 1-1 limit 1',
  'ZADD mixed 1 a 2 b 0 c',
  'ZREMRANGEBYLEX mixed - [b',
  'ZRANGESTORE from-mixed mixed + (a BYLEX REV LIMIT 0 2',
  'RPUSH numbers 0x10 3',
  'SORT numbers STORE sorted',
  'HSETEX fields EXAT 4000000000 FIELDS 2 a 1 b 2',
  'HSETEX fields KEEPTTL FIELDS 2 a 3 c 4',
  'HSETEX fields FIELDS 1 b 5',
  'HSETEX FIELDS 1 old spelling',
];

const write = (client: RespClient) => client.pipeline(WRITES.map((line) => line.split(' ')));
const deadlines = (client: RespClient) => client.send('HEXPIRETIME', 'fields', 'FIELDS', 3, 'a', 'b', 'c');

describe.skipIf(findValkeyServer() === undefined)('writes that have changed', () => {
  test.each([
    ['Kvasir', 'Valkey'],
    ['Valkey', 'Kvasir'],
  ] as const)('go from %s to a %s replica, its replica and its AOF', async (from, to) => {
    const primary = await startServer(from);
    const replica = await startServer(to, '--replicaof', `127.0.0.1 ${primary.port}`, '--appendonly', 'yes');
    await linked(replica.client);
    const chained = await startServer('Kvasir', '--replicaof', `127.0.0.1 ${replica.port}`);
    await linked(chained.client);
    // The AOF then has a base of its own.
    await expect.poll(() => replica.client.send('BGREWRITEAOF')).toMatch(/started/);
    await expect.poll(() => replica.client.send('INFO')).toMatch(/aof_rewrite_in_progress:0/);
    await write(primary.client);
    for (const { client } of [replica, chained]) await same(primary.client, client);
    await run(replica.client, 'REPLICAOF NO ONE', 'DEBUG LOADAOF');
    expect(await replica.client.send('DEBUG', 'DIGEST')).toBe(await primary.client.send('DEBUG', 'DIGEST'));
    expect(await deadlines(replica.client)).toEqual(await deadlines(primary.client));
  });

  test("are replayed from Valkey's AOF", async () => {
    const source = await startServer('Valkey', '--appendonly', 'yes', '--appendfsync', 'always');
    await write(source.client);
    const digest = await source.client.send('DEBUG', 'DIGEST');
    const [, directory] = (await source.client.send('CONFIG', 'GET', 'dir')) as string[];
    await run(source.client, 'CONFIG SET appendonly no');
    const { client } = await startServer('Kvasir', '--dir', directory!, '--appendonly', 'yes');
    expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
  });

  test('are followed by an import', async () => {
    const [source, target] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    const tool = await startFollowing(source.address, target.address);
    await write(source.client);
    await tool.finish();
    await expectEqualData([source.client], [target.client]);
  });
});

describe.skipIf(findRedisServer() === undefined)("Redis's writes to sorted sets", () => {
  const writes = WRITES.filter((line) => /^Z/.test(line)).map((line) => line.split(' '));

  test('go to a replica, its replica and its AOF', async () => {
    const primary = await startServer('Redis');
    const replica = await startServer(
      'Kvasir',
      '--replicaof',
      `127.0.0.1 ${primary.port}`,
      '--appendonly',
      'yes',
    );
    await linked(replica.client);
    const chained = await startServer('Kvasir', '--replicaof', `127.0.0.1 ${replica.port}`);
    await linked(chained.client);
    await expect.poll(() => replica.client.send('BGREWRITEAOF')).toMatch(/started/);
    await expect.poll(() => replica.client.send('INFO')).toMatch(/aof_rewrite_in_progress:0/);
    await primary.client.pipeline([...writes, ['SET', 'done', 1]]);
    await expect.poll(() => chained.client.send('EXISTS', 'done')).toBe(1);
    await run(replica.client, 'DEBUG LOADAOF');
    for (const { client } of [replica, chained]) await expectEqualData([primary.client], [client]);
  });

  test('are replayed from its AOF, and followed by an import', async () => {
    const source = await startServer('Redis', '--appendonly', 'yes', '--appendfsync', 'always');
    const target = await startServer('Kvasir');
    const tool = await startFollowing(source.address, target.address);
    await source.client.pipeline(writes);
    await tool.finish();
    const [, directory] = (await source.client.send('CONFIG', 'GET', 'dir')) as string[];
    await run(source.client, 'CONFIG SET appendonly no');
    const loaded = await startServer('Kvasir', '--dir', directory!, '--appendonly', 'yes');
    for (const { client } of [target, loaded]) await expectEqualData([source.client], [client]);
  });
});
