/** Under maxmemory, compression waits until memory is short. No key and no write may be lost by that. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { CAN_COMPRESS, startCompressing, storeRecords } from '../../support/compression.js';
import { generatedRecord } from '../../support/records.js';
import { RespError } from '../../support/resp-client.js';
import { figure, MB } from '../../support/tier.js';
import { createCluster } from '../../support/tool-cluster.js';

const LIMIT = 32 * MB;

/** Fills 70 to 75 % of LIMIT with plain records, and returns their number. */
async function fillPlain(client) {
  let count = 0;
  while ((await figure(client, 'used_memory')) < 0.7 * LIMIT) {
    await client.pipeline(
      Array.from({ length: 500 }, () => ['SET', `{b}${count}`, generatedRecord(count++)]),
    );
  }
  expect(await figure(client, 'compressed_strings')).toBe(0);
  return count;
}

async function startFilled(setting, policy = 'noeviction') {
  const { client } = await startCompressing(setting, '--maxmemory', `${LIMIT}`, '--maxmemory-policy', policy);
  return { client, count: await fillPlain(client) };
}

describe.skipIf(!CAN_COMPRESS).each(['yes', 'dictionary'])('value-compression %s', (setting) => {
  test('catches up above 80 %, and then stores plain again', async () => {
    const { client, count } = await startFilled(setting);
    await client.send('SET', 'noise', randomBytes(0.12 * LIMIT));
    await expect.poll(() => figure(client, 'compressed_strings')).toBe(count);
    expect((await figure(client, 'compression_dictionary_bytes')) > 0).toBe(setting === 'dictionary');
    await client.send('DEL', 'noise');
    await expect
      .poll(async () => {
        await storeRecords(client, 100);
        return figure(client, 'compressed_strings');
      })
      .toBe(count - 100);
  });

  test.each(['noeviction', 'allkeys-lru'])(
    'loses nothing to a burst of other data under %s',
    async (policy) => {
      const { client, count } = await startFilled(setting, policy);
      const writes = Array.from({ length: 90 }, (_, i) => ['SETBIT', `bits${i}`, 2 ** 20, 1]);
      expect(await client.pipeline(writes)).toEqual(writes.map(() => 0));
      expect(await client.send('DBSIZE')).toBe(count + writes.length);
      expect(await client.send('GET', '{b}7')).toBe(generatedRecord(7));
    },
  );

  test('lets a command build a value that fits only after it has caught up', async () => {
    const { client, count } = await startFilled(setting);
    expect(await client.send('BF.RESERVE', 'filter', 0.001, 6_000_000)).toBe('OK');
    await expect.poll(() => figure(client, 'used_memory')).toBeLessThan(LIMIT);
    expect(await client.send('DBSIZE')).toBe(count + 1);
  });

  test('loses nothing to a lower maxmemory, and refuses writes once it has caught up', async () => {
    const { client, count } = await startFilled(setting, 'allkeys-lru');
    await client.send('CONFIG', 'SET', 'maxmemory', 0.625 * LIMIT);
    await expect.poll(() => figure(client, 'used_memory')).toBeLessThan(0.625 * LIMIT);
    expect(await client.send('DBSIZE')).toBe(count);
    await client.send('CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'maxmemory', MB);
    await expect.poll(() => client.send('SET', 'k', 'v')).toEqual(expect.any(RespError));
  });

  test('compresses the strings that move while it catches up', async () => {
    const { client, count } = await startFilled(setting);
    await client.send('CONFIG', 'SET', 'maxmemory', 0.8125 * LIMIT);
    const moves = Array.from({ length: count }, (_, i) =>
      i % 2 ? ['MOVE', `{b}${i}`, 1] : ['RENAME', `{b}${i}`, i],
    );
    await client.pipeline(moves);
    await expect.poll(() => figure(client, 'compressed_strings')).toBe(count);
  });

  test('loads plain what fits, and compresses once maxmemory is gone', async () => {
    const { client, count } = await startFilled(setting);
    await client.send('DEBUG', 'RELOAD');
    expect(await figure(client, 'compressed_strings')).toBe(0);
    await client.send('CONFIG', 'SET', 'maxmemory', 0);
    await expect.poll(() => figure(client, 'compressed_strings')).toBe(count);
  });
});

test.skipIf(!CAN_COMPRESS)('eviction does not wait for a pass that frees nothing', async () => {
  const { client } = await startCompressing('yes', '--maxmemory', '1gb', '--maxmemory-policy', 'allkeys-lru');
  for (let batch = 0; batch < 200; batch++) {
    const tokens = Array.from({ length: 1000 }, (_, i) => [
      `${batch}:${i}`,
      randomBytes(120).toString('base64'),
    ]);
    await client.send('MSET', ...tokens.flat());
  }
  // The pass reaches database 1 last.
  await client.pipeline([
    ['SELECT', 1],
    ...Array.from({ length: 100 }, (_, i) => ['SET', i, generatedRecord(i)]),
  ]);
  await client.send('CONFIG', 'SET', 'maxmemory', (await figure(client, 'used_memory')) - MB);
  const compressedAtFirstEviction = async () => {
    for (;;) {
      const info = String(await client.send('INFO', 'stats', 'compression'));
      if (!info.includes('evicted_keys:0')) return Number(/compressed_strings:(\d+)/.exec(info)[1]);
    }
  };
  expect(await compressedAtFirstEviction()).toBe(0);
});

test.skipIf(!CAN_COMPRESS)(
  'a slot moves to a node that has room for it only when both are compressed',
  async () => {
    const [source, target] = await createCluster(
      2,
      0,
      '--value-compression',
      'dictionary',
      '--maxmemory',
      `${LIMIT}`,
    );
    const count = await fillPlain(source.client);
    // In the other half of the slots.
    const own = Array.from({ length: count / 2 }, (_, i) => ['SET', `{a}${i}`, generatedRecord(i)]);
    await target.client.pipeline(own);
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 3300, 3300, 'NODE', target.id);
    await expect.poll(() => target.client.send('DBSIZE')).toBe(count + own.length);
  },
);
