/** Vector sets in a cache. */
import { expect, test } from 'vitest';
import { infoField } from '../../support/replication.js';
import { floats, must, searchServer } from '../../support/search.js';
import { poll } from '../../support/search-cluster.js';

const s = searchServer();
const SETS = 40;

test('evicting vector sets frees their memory at once, so that no more go than needed', async () => {
  const vector = (i: number) => floats(i, ...Array<number>(1023).fill(1));
  await must(
    s.client,
    ...Array.from({ length: 50 }, (_, i) => ['VADD', 0, 'FP32', vector(i), i, 'NOQUANT']),
    ...Array.from({ length: SETS - 1 }, (_, i) => ['COPY', 0, i + 1]),
  );
  const used = Number(await infoField(s.client, 'used_memory', 'memory'));
  await must(s.client, `CONFIG SET maxmemory-policy allkeys-random maxmemory ${Math.floor(used * 0.95)}`);
  await poll(() => infoField(s.client, 'evicted_keys', 'stats')).not.toBe('0');
  await poll(() => infoField(s.client, 'lazyfree_pending_objects', 'memory')).toBe('0');
  expect(await s.client.send('DBSIZE')).toBeGreaterThan(SETS * 0.8);
  expect(await infoField(s.client, 'lazyfreed_objects', 'memory')).toBe('0');
});
