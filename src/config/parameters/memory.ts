import { databaseLimits } from '../database-limits.js';
import {
  bool,
  choice,
  DEBUG,
  IMMUTABLE,
  INT_MAX,
  INT64_MAX,
  int,
  MB,
  special,
  UINT64_MAX,
  VOLATILE,
} from '../parameter.js';
import { databaseNumbers } from '../special.js';

const evictionPolicies = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
  'allkeys-adaptive',
  'volatile-adaptive',
] as const;

/** From the weakest to the strongest. */
export const VALUE_COMPRESSIONS = ['no', 'yes', 'dictionary'] as const;
export type ValueCompression = (typeof VALUE_COMPRESSIONS)[number];

export const memory = [
  int('maxmemory', 0, UINT64_MAX, 0, {
    description: 'Memory at which eviction starts or writes fail; 0 for no limit.',
    unit: 'memory',
    unsigned: true,
  }),
  choice('maxmemory-policy', evictionPolicies, 'noeviction', {
    description:
      'Keys to evict. `volatile` policies consider only keys with a TTL. Only Kvasir has the [`adaptive`](../guides/cache.md) ones.',
  }),
  special('noeviction-databases', databaseNumbers, {
    description:
      'Numbers of the databases whose keys are [never evicted](../guides/cache.md#keys-that-must-not-be-evicted).',
    origin: 'kvasir',
  }),
  special('database-maxmemory', databaseLimits, {
    description:
      '[Limits](memory.md#limits-of-databases) on single databases, as in `* 64mb 0 none 100-199 1gb`. Needs `maxmemory`. Each value is merged into the previous one.',
    origin: 'kvasir',
  }),
  choice('value-compression', VALUE_COMPRESSIONS, 'no', {
    description:
      'Keep strings [compressed](../guides/less-memory.md#compress-strings) in memory, at a cost in CPU time.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  bool('debug-force-compression', false, {
    description:
      'For tests: compress every `raw` string of up to 192 KB, and keep changing the dictionaries.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('maxmemory-samples', 1, 64, 5, {
    description: 'Keys compared per eviction; three times as many with an adaptive policy.',
    variable: 'core.settings.maxmemory_samples',
  }),
  int('maxmemory-eviction-tenacity', 0, 100, 10, {
    description: 'How long eviction may delay commands.',
    variable: 'core.settings.maxmemory_eviction_tenacity',
  }),
  int('maxmemory-clients', -100, INT64_MAX, 0, {
    description:
      'Total of client buffers at which the largest clients are closed; 0 for no limit. Any value replaces the [bound on copies](memory.md#unsent-copies) of compression and the tier.',
    // Setting it to the default makes it explicit.
    flags: VOLATILE,
    unit: 'memory-or-percent',
    variable: 'core.settings.maxmemory_clients',
  }),
  int('lfu-log-factor', 0, INT_MAX, 10, {
    description: 'Higher values make LFU counters grow more slowly.',
    variable: 'core.keyspace.lfu_log_factor',
  }),
  int('lfu-decay-time', 0, INT_MAX, 1, {
    description: 'Idle minutes per decrement of an LFU counter.',
    variable: 'core.keyspace.lfu_decay_minutes',
  }),
  int('active-expire-effort', 1, 10, 1, {
    description: 'Higher values spend more CPU time on removing expired keys.',
    variable: 'core.settings.active_expire_effort',
  }),
  bool('activerehashing', true, {
    description: 'Continue resizing hash tables between commands.',
    variable: 'core.settings.activerehashing',
  }),
  bool('activedefrag', true, {
    description: 'Move data out of sparse slabs and return them to the system.',
    flags: DEBUG,
  }),
  int('active-defrag-ignore-bytes', 1, INT64_MAX, 8 * MB, {
    description: 'Fragmented bytes from which defragmentation starts.',
    unit: 'memory',
    unsigned: true,
    variable: 'engine.defrag.settings.ignore_bytes',
  }),
  int('active-defrag-threshold-lower', 0, 1000, 10, {
    description: 'Fragmentation, in percent of `used_memory`, from which it starts.',
    variable: 'engine.defrag.settings.threshold_lower',
  }),
  int('active-defrag-threshold-upper', 0, 1000, 100, {
    description: 'Fragmentation in percent at which it gets the most CPU time.',
    variable: 'engine.defrag.settings.threshold_upper',
  }),
  int('active-defrag-cycle-min', 1, 99, 1, {
    description: 'Percent of CPU time for defragmentation at the lower threshold.',
    variable: 'engine.defrag.settings.cycle_min',
  }),
  int('active-defrag-cycle-max', 1, 99, 25, {
    description: 'Percent of CPU time at the upper threshold.',
    variable: 'engine.defrag.settings.cycle_max',
  }),
  int('active-defrag-cycle-us', 0, 100000, 500, {
    description: 'Microseconds per slice of defragmentation.',
    variable: 'engine.defrag.settings.cycle_us',
  }),
  int('active-defrag-max-scan-fields', 1, INT64_MAX, 1000, {
    description: 'Allocations of one collection that are visited in one step.',
    unsigned: true,
    variable: 'engine.defrag.scan.max_fields',
  }),
  bool('lazyfree-lazy-eviction', true, {
    description: 'Free evicted values in the background.',
    flags: DEBUG,
    variable: 'core.settings.lazyfree_lazy_eviction',
  }),
  bool('lazyfree-lazy-expire', true, {
    description: 'Free expired values in the background.',
    flags: DEBUG,
    variable: 'core.keyspace.lazyfree_expire',
  }),
  bool('lazyfree-lazy-server-del', true, {
    description: 'Free overwritten values in the background.',
    flags: DEBUG,
    variable: 'core.keyspace.lazyfree_server_del',
  }),
  bool('lazyfree-lazy-user-del', true, {
    description: 'Make DEL act as UNLINK.',
    flags: DEBUG,
    variable: 'core.settings.lazyfree_lazy_user_del',
  }),
  bool('lazyfree-lazy-user-flush', true, {
    description: 'Make ASYNC the default for flushing.',
    flags: DEBUG,
    variable: 'core.settings.lazyfree_lazy_user_flush',
  }),
] as const;
