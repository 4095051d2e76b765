/** Listpack elements whose trailing length has two spellings (native/core/persist/rdb/back_lengths.h). */
import { describe, expect, test } from 'vitest';
import { findRedisServer } from '../../scripts/peers.js';
import { expectEqualData, run, runImport, startServer } from '../support/moving.js';
import { byte, dumpPayload } from '../support/rdb-bytes.js';
import { linked, same } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer } from '../support/valkey.js';

const VALUE = 'x'.repeat(16_378);
/** Keeps such values in listpacks, and compresses the inner nodes of lists. */
const PACKED = [
  ...['hash', 'set', 'zset'].flatMap((type) => [`--${type}-max-listpack-value`, '20000']),
  ...['--list-max-listpack-size', '-4', '--list-compress-depth', '1'],
];
const KEYS = ['stream', 'long-stream', 'hash', 'set', 'zset', 'list'];

const fill = (client: RespClient) =>
  run(
    client,
    `XADD stream 1-1 a ${VALUE} b ${VALUE}x c ${VALUE.slice(1)} d ${VALUE}`,
    `XADD stream 1-2 a ${'y'.repeat(2_097_146)}`,
    'XGROUP CREATE stream g 0',
    'XREADGROUP GROUP g c COUNT 1 STREAMS stream >',
    ...Array.from({ length: 20 }, (_, i) => `XADD long-stream ${i + 1}-1 f ${VALUE}`),
    `HSET hash ${VALUE} 1 f ${VALUE}`,
    `SADD set ${VALUE} a`,
    `ZADD zset 1 ${VALUE} 2 a`,
    `RPUSH list ${Array(7).fill(VALUE).join(' ')} a`,
  );

const digests = (client: RespClient) => client.send('DEBUG', 'DIGEST-VALUE', ...KEYS);

/** The payload of a set with VALUE and "a". */
function setPayload(backLength: string): Buffer {
  const elements = `\xf0\xfa\x3f\0\0${VALUE}${backLength}\x81a\x02\xff`;
  const size = elements.length + 6;
  const [high, low] = [size >> 8, size & 255];
  return dumpPayload(11, `${byte(20, 0x80, 0, 0, high, low, low, high, 0, 0, 2, 0)}${elements}`);
}

test('RESTORE reads both spellings, DUMP writes the long one, and other bytes are refused', async () => {
  const { client } = await startServer('Kvasir', ...PACKED, '--rdbcompression', 'no');
  for (const spelling of ['\x7f\xff', '\0\xff\xff']) {
    await run(client, ['RESTORE', 's', 0, setPayload(spelling), 'REPLACE']);
    expect(await client.send('SMEMBERS', 's')).toEqual([VALUE, 'a']);
    expect((await client.raw('DUMP', 's')).includes('x\0\xff\xff\x81a', 0, 'latin1')).toBe(true);
  }
  for (const spelling of ['\x7f', '\x7f\xfe', '\x7f\xff\xff', '\0\xff', '\x01\xff\xff', ''])
    expect(await client.send('RESTORE', 'bad', 0, setPayload(spelling))).toMatchObject({
      message: 'ERR Bad data format',
    });
});

for (const kind of ['Valkey', 'Redis'] as const) {
  const isMissing = (kind === 'Valkey' ? findValkeyServer() : findRedisServer()) === undefined;

  describe.skipIf(isMissing)(kind, () => {
    test('is followed as a primary', async () => {
      const [source, target] = await Promise.all([
        startServer(kind, ...PACKED),
        startServer('Kvasir', ...PACKED),
      ]);
      await fill(source.client);
      await run(target.client, `REPLICAOF 127.0.0.1 ${source.port}`);
      await linked(target.client);
      await expectEqualData([source.client], [target.client]);
    });

    test('gets the values by import', async () => {
      const [source, target] = await Promise.all([
        startServer('Kvasir', ...PACKED),
        startServer(kind, ...PACKED),
      ]);
      await fill(source.client);
      await runImport(0, '--no-follow', '--flush', source.address, target.address);
      await expectEqualData([source.client], [target.client]);
    });
  });
}

describe.skipIf(findValkeyServer() === undefined)('a Valkey replica', () => {
  test.each([
    ['diskless', '--repl-diskless-sync', 'yes'],
    ['disk-based', '--repl-diskless-sync', 'no'],
    ['dual-channel', '--dual-channel-replication-enabled', 'yes'],
  ])('gets the values in a %s sync', async (_, ...options) => {
    const primary = await startServer('Kvasir', ...PACKED, ...options);
    const replica = await startServer('Valkey', ...PACKED, ...options);
    await fill(primary.client);
    await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.port}`);
    await linked(replica.client);
    await same(primary.client, replica.client);
  });

  test('gets the values that RESTORE stores, and so does the AOF', async () => {
    const primary = await startServer('Kvasir', ...PACKED, '--appendonly', 'yes');
    const replica = await startServer('Valkey', ...PACKED, '--replicaof', `127.0.0.1 ${primary.port}`);
    await linked(replica.client);
    await fill(primary.client);
    const before = await digests(primary.client);
    for (const key of KEYS) {
      const reply = await primary.client.raw('DUMP', key);
      await run(primary.client, ['RESTORE', key, 0, reply.subarray(reply.indexOf('\n') + 1, -2), 'REPLACE']);
    }
    await run(primary.client, ['RESTORE', 'short', 900_000, setPayload('\x7f\xff')]);
    await same(primary.client, replica.client);
    await run(primary.client, 'DEBUG LOADAOF');
    for (const { client } of [primary, replica]) {
      expect(await digests(client)).toEqual(before);
      expect(await client.send('XPENDING', 'stream', 'g')).toMatchObject({ 0: 1 });
      expect(await client.send('TTL', 'short')).toBeGreaterThan(0);
    }
  });
});

describe.skipIf(findValkeyServer() === undefined)('MIGRATE to Valkey', () => {
  const start = async () => {
    const [source, target] = await Promise.all([
      startServer('Kvasir', ...PACKED),
      startServer('Valkey', ...PACKED),
    ]);
    await fill(source.client);
    await run(source.client, 'SET plain 1');
    const migrate = (options: string) =>
      `MIGRATE 127.0.0.1 ${target.port}  0 60000 ${options}KEYS ${KEYS.join(' ')} plain`;
    return { source: source.client, target: target.client, migrate };
  };

  test('copies and moves the values, also inside MULTI', async () => {
    const { source, target, migrate } = await start();
    await run(source, migrate('COPY '));
    await expectEqualData([source], [target]);
    await run(source, 'EXPIRE stream 900');
    const before = await digests(source);
    expect((await run(source, 'MULTI', migrate('REPLACE '), 'EXEC')).at(-1)).toEqual(['OK']);
    expect([await source.send('DBSIZE'), await digests(target)]).toEqual([0, before]);
    expect(await target.send('TTL', 'stream')).toBeGreaterThan(0);
  });

  test('keeps only a key that the target has already', async () => {
    const { source, target, migrate } = await start();
    await run(target, 'SET hash own');
    expect(await source.send(...migrate('').split(' '))).toMatchObject({
      message: expect.stringContaining('BUSYKEY'),
    });
    expect([await source.send('KEYS', '*'), await target.send('GET', 'hash')]).toEqual([['hash'], 'own']);
  });
});
