/** The memory that ranged reads of compressed values may take. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { CAN_COMPRESS, compressedAtOnce, startCompressing } from '../../support/compression.js';
import { figure, MB } from '../../support/tier.js';

const KEYS = Array.from({ length: 300 }, (_, i) => `k${i}`);

async function startAfterReads() {
  const { client } = await startCompressing('yes', '--maxmemory', '16mb');
  await compressedAtOnce(client, () => client.pipeline(KEYS.map((key) => ['SET', key, 'a'.repeat(60_000)])));
  await client.pipeline(KEYS.map((key) => ['GETRANGE', key, 0, 9]));
  return client;
}

describe.skipIf(!CAN_COMPRESS)('after a ranged read of every key', () => {
  test('a command can build a large value', async () => {
    const client = await startAfterReads();
    expect(await client.send('BF.RESERVE', 'filter', 0.001, 5_000_000)).toBe('OK');
  });

  test('a burst of writes finds room', async () => {
    const client = await startAfterReads();
    expect(await figure(client, 'used_memory')).toBeLessThan(4 * MB);
    const writes = KEYS.slice(0, 8).map((key) => ['SET', `large-${key}`, randomBytes(MB)]);
    expect(await client.pipeline(writes)).toEqual(writes.map(() => 'OK'));
  });

  test('a value that is read often takes the place of the others', async () => {
    const client = await startAfterReads();
    const reads = Array.from({ length: 200 }, () => ['GETRANGE', 'k299', 0, 9]);
    await expect
      .poll(async () => {
        await client.pipeline(reads);
        return client.send('MEMORY', 'USAGE', 'k299');
      })
      .toBeGreaterThan(60_000);
  });
});
