/** Disturbances by eviction, expiry and freeing. */
import { ok } from 'node:assert';
import { numbered } from '../../load/dataset.js';
import { until } from '../../servers/nodes.js';
import { encode } from '../../servers/resp.js';
import type { Disturbance } from './context.js';

const EXPIRING_KEYS = 300_000;
const HASHES = 20_000;

export const MEMORY_DISTURBANCES: readonly Disturbance[] = [
  {
    name: 'large-writes',
    title: 'Three values of 16 MB reach a full cache of 1.5 M small keys',
    prepare: (c) => c.call('DEBUG', 'POPULATE', 1_500_000),
    async run(c) {
      await c.limitMemory(1);
      const client = c.client();
      for (let i = 0; i < 3; i++)
        ok(await client.attempt(encode(['SET', `report:${i}`, 'x'.repeat(16 << 20)])), 'a write was refused');
      await c.untilZero('current_eviction_exceeded_time');
      await c.expectAtLeast('evicted_keys', 1);
    },
  },
  {
    name: 'cache-churn',
    title: '20,000 new values of 1 KB a second reach a full cache',
    prepare: (c) => c.call('DEBUG', 'POPULATE', 300_000, 'old', 200),
    async run(c) {
      await c.limitMemory(1);
      await c.writeSteadily(1e9, 1000);
      await c.expectAtLeast('evicted_keys', 1);
    },
  },
  {
    name: 'lowered-maxmemory',
    title: '`maxmemory` falls to half of what 600,000 keys take',
    prepare: (c) => c.call('DEBUG', 'POPULATE', 600_000, 'key', 100),
    async run(c) {
      const limit = await c.limitMemory(0.5);
      await until('the eviction', async () => (await c.figure('used_memory')) < 1.05 * limit);
      await c.expectAtLeast('evicted_keys', 1);
    },
  },
  {
    name: 'mass-expiry',
    title: '300,000 keys expire at once',
    async prepare(c) {
      await c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
      await c.fill(EXPIRING_KEYS, "redis.call('SET', 'key:' .. i, 'value', 'PX', 100)");
    },
    async run(c) {
      await c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 1);
      await until('the expiry', async () => (await c.figure('expired_keys')) >= 0.99 * EXPIRING_KEYS);
    },
  },
  {
    name: 'field-expiry',
    title: 'A tenth of the fields of 20,000 similar hashes expire, at two thirds of `maxmemory`',
    async prepare(c) {
      await c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
      const fields = numbered(40, (number) => [`clicks_last_7_days_in_${number}`, '7']);
      await c.fill(HASHES, "redis.call('HSET', 'user:' .. i, unpack(ARGV))", fields);
      // Each decimal digit of i selects one of ten fields, so that few hashes lose the same ones.
      const names = [0, 1, 2, 3].map(
        (digit) => `ARGV[${20 * digit + 1} + math.floor(i / ${10 ** digit}) % 10 * 2]`,
      );
      await c.fill(HASHES, `redis.call('HPEXPIRE', 'user:' .. i, 100, 'FIELDS', 4, ${names.join()})`, fields);
    },
    async run(c) {
      await c.limitMemory(1.5);
      await c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 1);
      await until('the expiry', async () => (await c.info('db0')).includes('volatile_items=0'));
      await c.expectAtLeast('expired_fields', 1);
    },
  },
  {
    name: 'flush',
    title: 'FLUSHALL ASYNC frees 1 M keys',
    prepare: (c) => c.call('DEBUG', 'POPULATE', 1_000_000),
    async run(c) {
      await c.call('FLUSHALL', 'ASYNC');
      await c.untilZero('lazyfree_pending_objects');
      await c.expectAtLeast('lazyfreed_objects', 1_000_000);
    },
  },
];
