/** value-compression: what is stored compressed, and that clients cannot tell. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { CAN_COMPRESS, startCompressing, storeRecords } from '../../support/compression.js';
import { startKvasir } from '../../support/kvasir.js';
import { generatedRecord } from '../../support/records.js';
import { RespError } from '../../support/resp-client.js';
import { figure, MB, SMALL_TIER } from '../../support/tier.js';

const VALUE = generatedRecord(1);
const REFUSED = expect.any(RespError);

describe.skipIf(!CAN_COMPRESS)('value-compression', () => {
  test('only eligible strings that are stored whole are compressed', async () => {
    const { client } = await startCompressing('yes');
    for (const [value, count] of [
      ['a'.repeat(127), 0],
      ['a'.repeat(128), 1],
      ['a'.repeat(192 * 1024), 1],
      ['a'.repeat(192 * 1024 + 1), 0],
      [`HYLL${VALUE}`, 0],
      [randomBytes(500), 0],
      // It replaces a plain value of the same length.
      ['a'.repeat(500), 1],
    ] as const) {
      await client.send('SET', 'k', value);
      expect([value.length, await figure(client, 'compressed_strings')]).toEqual([
        await client.send('STRLEN', 'k'),
        count,
      ]);
    }
    await client.send('EVAL', "server.call('RESTORE', 'copy', 0, server.call('DUMP', 'k'))", 0);
    expect(await figure(client, 'compressed_strings')).toBe(2);
  });

  test('reads, copies and saves leave a value compressed, and an edit expands it once', async () => {
    const { client } = await startCompressing('yes');
    await client.pipeline([
      ['MSET', 'k1', VALUE, 'k2', generatedRecord(2)],
      ['RPUSH', 'ids', 2, 1],
    ]);
    const stored = await figure(client, 'compressed_stored_bytes');
    for (const [command, reply] of [
      [['GETEX', 'k1', 'EX', 99], VALUE],
      [
        ['MGET', 'k1', 'k1'],
        [VALUE, VALUE],
      ],
      [['GETRANGE', 'k1', 5, -1], VALUE.slice(5)],
      [
        ['SORT', 'ids', 'BY', 'k*', 'ALPHA', 'GET', 'k*'],
        [VALUE, generatedRecord(2)],
      ],
      [['EVAL', "return server.call('GET', 'k1')", 0], VALUE],
      [['OBJECT', 'ENCODING', 'k1'], 'raw'],
      [['SET', 'k1', 1, 'IFEQ', 'other'], null],
      [['INCR', 'k1'], REFUSED],
      [['INCRBYFLOAT', 'k1', 1], REFUSED],
      [['PFCOUNT', 'k1'], REFUSED],
      [['LCS', 'k1', 'k1', 'LEN'], VALUE.length],
      [['COPY', 'k1', 'copy'], 1],
      [['DELIFEQ', 'copy', VALUE], 1],
      [['DEBUG', 'RELOAD'], 'OK'],
    ] as const)
      expect(await client.send(...command)).toEqual(reply);
    // The reload frees the old values in the background.
    await expect.poll(() => figure(client, 'compressed_stored_bytes')).toBe(stored);
    expect(await figure(client, 'compression_expansions')).toBe(0);
    await client.pipeline([
      ['APPEND', 'k1', 'a'],
      ['APPEND', 'k1', 'b'],
    ]);
    expect([await client.send('GET', 'k1'), await figure(client, 'compression_expansions')]).toEqual([
      `${VALUE}ab`,
      1,
    ]);
  });

  test('a dictionary follows its keys, and goes with the last of them', async () => {
    const { client } = await startCompressing('dictionary');
    await storeRecords(client, 3000);
    await expect.poll(() => figure(client, 'compression_dictionary_bytes')).toBeGreaterThan(0);
    const usageOfNew = async (db: number) =>
      Number(
        (
          await client.pipeline([
            ['SELECT', db],
            ['SET', 'new', generatedRecord(9999)],
            ['MEMORY', 'USAGE', 'new'],
          ])
        )[2],
      );
    await client.send('SWAPDB', 0, 1);
    expect(0.6 * (await usageOfNew(0))).toBeGreaterThan(await usageOfNew(1));
    const replies = await client.pipeline([
      ['MOVE', 'new', 2],
      ['FLUSHDB', 'SYNC'],
      ['SELECT', 2],
      ['GET', 'new'],
      ['FLUSHALL', 'ASYNC'],
    ]);
    expect(replies[3]).toBe(generatedRecord(9999));
    for (const name of [
      'compressed_strings',
      'compressed_plain_bytes',
      'compressed_stored_bytes',
      'compression_dictionary_bytes',
    ])
      await expect.poll(() => figure(client, name)).toBe(0);
  });

  test.each([
    ['noeviction', ['BITCOUNT'], 60_000],
    ['allkeys-lru', ['GETRANGE', 7, 8], '\x01\x01'],
  ])(
    'with %s, ranged reads leave values plain only while there is room',
    async (policy, [name, ...args], reply) => {
      const { client } = await startCompressing('yes', '--maxmemory', '8mb', '--maxmemory-policy', policy);
      const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
      for (const key of keys) await client.send('SET', key, '\x01'.repeat(60_000));
      expect(await client.pipeline(keys.map((key) => [name, key, ...args]))).toEqual(keys.map(() => reply));
      expect(await figure(client, 'compression_expansions')).toBe(4);
      // The room that they took comes back when writes need it.
      for (let i = 0; i < 200; i++)
        expect(await client.send('SET', `more${i}`, randomBytes(20_000))).toBe('OK');
      expect(await figure(client, 'evicted_keys')).toBe(0);
      expect(await client.send('GET', 'k0')).toBe('\x01'.repeat(60_000));
    },
  );

  test('dictionaries leave half of maxmemory to the keys, and go when their keys are evicted', async () => {
    const { client } = await startCompressing(
      'dictionary',
      '--maxmemory',
      '12mb',
      '--maxmemory-policy',
      'allkeys-lru',
    );
    for (let db = 0; db < 7; db++) {
      await client.send('SELECT', db);
      await storeRecords(client, 3000, db);
      expect(await figure(client, 'compression_dictionary_bytes')).toBeLessThan(6 * MB);
    }
    expect(await client.send('DBSIZE')).toBeGreaterThan(1000);
    await client.send('CONFIG', 'SET', 'maxmemory', 1);
    await expect.poll(() => figure(client, 'compression_dictionary_bytes')).toBe(0);
  });

  test.each([0, 1])('deferred values make room, also behind many small keys in database %i', async (db) => {
    const limit = ['--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru'];
    const { client } = await startCompressing('yes', ...limit);
    await client.pipeline([
      ['SELECT', db],
      ['DEBUG', 'POPULATE', 1_000_000],
      ['SELECT', 1],
    ]);
    await client.pipeline(
      Array.from({ length: 5600 }, (_, i) => ['SET', i, `page ${i} of 5600;`.repeat(250)]),
    );
    await client.pipeline(Array.from({ length: 64 }, (_, i) => ['SET', `image${i}`, randomBytes(500_000)]));
    expect(await figure(client, 'evicted_keys')).toBe(0);
  });

  test('it cannot be combined with a tier', async () => {
    await expect(startKvasir([...SMALL_TIER, '--value-compression', 'yes'])).rejects.toThrow(
      /Turn one of them off/,
    );
  });
});
