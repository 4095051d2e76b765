import {
  bool,
  choice,
  DEBUG,
  flagSet,
  INT_MAX,
  INT_MIN,
  INT64_MAX,
  int,
  MB,
  text,
  UINT_MAX,
} from '../parameter.js';
import { compactionPolicy, fraction, nonNegativeNumber } from '../validate.js';

const moduleDialects = ['valkey', 'redis'] as const;
const aofJsonDialects = ['auto', ...moduleDialects] as const;
const replicaFeatures = [
  'none',
  'json',
  'bloom',
  'search',
  'vector-sets',
  'javascript',
  'field-expiry',
  'msetex',
  'redis-streams',
  'sketches',
  'time-series',
] as const;

export const dataTypes = [
  int('hash-max-listpack-entries', 0, INT64_MAX, 512, {
    description: 'Most fields of a compact hash.',
    alias: 'hash-max-ziplist-entries',
    unsigned: true,
    variable: 'core.settings.encodings.hash_max_listpack_entries',
  }),
  int('hash-max-listpack-value', 0, INT64_MAX, 64, {
    description: 'Longest field or value of a compact hash.',
    alias: 'hash-max-ziplist-value',
    unit: 'memory',
    unsigned: true,
    variable: 'core.settings.encodings.hash_max_listpack_value',
  }),
  bool('hash-share-field-names', true, {
    description:
      'Small hashes with the same field names store them once. Turning it off leaves existing hashes as they are.',
    origin: 'kvasir',
    variable: 'core.settings.encodings.hash_share_field_names',
  }),
  int('set-max-intset-entries', 0, INT64_MAX, 512, {
    description: 'Most members of a compact set of integers.',
    unsigned: true,
    variable: 'core.settings.encodings.set_max_intset_entries',
  }),
  int('set-max-listpack-entries', 0, INT64_MAX, 128, {
    description: 'Most members of another compact set.',
    unsigned: true,
    variable: 'core.settings.encodings.set_max_listpack_entries',
  }),
  int('set-max-listpack-value', 0, INT64_MAX, 64, {
    description: 'Longest member of a compact set.',
    unsigned: true,
    variable: 'core.settings.encodings.set_max_listpack_value',
  }),
  int('zset-max-listpack-entries', 0, INT64_MAX, 128, {
    description: 'Most members of a compact sorted set.',
    alias: 'zset-max-ziplist-entries',
    unsigned: true,
    variable: 'core.settings.encodings.zset_max_listpack_entries',
  }),
  int('zset-max-listpack-value', 0, INT64_MAX, 64, {
    description: 'Longest member of a compact sorted set.',
    alias: 'zset-max-ziplist-value',
    unit: 'memory',
    unsigned: true,
    variable: 'core.settings.encodings.zset_max_listpack_value',
  }),
  int('list-max-listpack-size', INT_MIN, INT_MAX, -2, {
    description: 'Elements per list node, or -1 to -5 for nodes of 4 to 64 KB.',
    alias: 'list-max-ziplist-size',
    variable: 'core.settings.encodings.list_max_listpack_size',
  }),
  int('list-compress-depth', 0, INT_MAX, 0, {
    description: 'Nodes left uncompressed at each end; 0 for no compression.',
    flags: DEBUG,
    variable: 'core.settings.encodings.list_compress_depth',
  }),
  int('json.max-document-size', 0, INT64_MAX, 0, {
    description: 'Longest compact text of a [JSON](json.md) document; 0 for the fixed limit of 512 MB.',
    origin: 'module',
    unit: 'memory',
    variable: 'core.settings.json_max_document_bytes',
  }),
  int('json.max-path-limit', 0, 1000, 128, {
    description: 'Deepest nesting of a JSON document.',
    origin: 'module',
    variable: 'core.settings.json_max_depth',
  }),
  choice('module-dialect', moduleDialects, 'valkey', {
    description: "Whether JSON and Bloom commands follow Valkey's or Redis's [dialect](json.md#dialects).",
    origin: 'kvasir',
  }),
  choice('aof-json-dialect', aofJsonDialects, 'auto', {
    description: 'The dialect of JSON writes in an AOF that [does not name it](json.md#replayed-writes).',
    origin: 'kvasir',
  }),
  flagSet('replica-features', replicaFeatures, {
    description:
      'The [features](compatibility.md#writes-that-a-replica-lacks) that all Valkey or Redis replicas have.',
    origin: 'kvasir',
  }),
  int('bf.bloom-capacity', 1, Number.MAX_SAFE_INTEGER, 100, {
    description: 'Capacity of a new [Bloom filter](bloom.md).',
    origin: 'module',
    alias: 'bf-initial-size',
  }),
  text('bf.bloom-fp-rate', '0.01', {
    description: 'Error rate of a new Bloom filter, above 0 and below 1.',
    origin: 'module',
    alias: 'bf-error-rate',
    valid: fraction,
  }),
  int('bf.bloom-expansion', 0, UINT_MAX, 2, {
    description: 'Factor by which the capacity grows along a chain of filters; 0 for no scaling.',
    origin: 'module',
    alias: 'bf-expansion-factor',
  }),
  text('bf.bloom-tightening-ratio', '0.5', {
    description: 'Factor by which the error rate falls along a chain, above 0 and below 1.',
    origin: 'module',
    valid: fraction,
  }),
  bool('bf.bloom-use-random-seed', true, {
    description: 'Whether each new Bloom filter gets a seed of its own.',
    origin: 'module',
  }),
  int('bf.bloom-memory-usage-limit', 0, INT64_MAX, 128 * MB, {
    description: 'Largest Bloom filter or [sketch](sketches.md#limits) that a client may create or grow.',
    origin: 'module',
    unit: 'memory',
  }),
  int('cf-initial-size', 2, 2 ** 30, 1024, {
    description: 'Capacity of a new [cuckoo filter](sketches.md#cuckoo-filters).',
    origin: 'module',
    variable: 'core.settings.cuckoo.capacity',
  }),
  int('cf-bucket-size', 1, 255, 2, {
    description: 'Items in each bucket of a new cuckoo filter.',
    origin: 'module',
    variable: 'core.settings.cuckoo.bucket_size',
  }),
  int('cf-max-iterations', 1, 65535, 20, {
    description: 'Items that a new cuckoo filter moves to make room for one, before it grows.',
    origin: 'module',
    variable: 'core.settings.cuckoo.max_iterations',
  }),
  int('cf-expansion-factor', 0, 32768, 1, {
    description: 'Factor by which the tables of a new cuckoo filter grow; 0 for a single table.',
    origin: 'module',
    variable: 'core.settings.cuckoo.expansion',
  }),
  int('cf-max-expansions', 1, 65536, 32, {
    description: 'Number of tables at which a cuckoo filter refuses further items.',
    origin: 'module',
    variable: 'core.settings.cuckoo.max_tables',
  }),
  int('ts-retention-policy', 0, INT64_MAX, 0, {
    description: 'Retention of a new [time series](time-series.md) in milliseconds; 0 for no limit.',
    origin: 'module',
    variable: 'core.settings.time_series.retention',
  }),
  int('ts-chunk-size-bytes', 48, MB, 4096, {
    description: 'Chunk size of a new time series, rounded down to a multiple of 8.',
    origin: 'module',
    variable: 'core.settings.time_series.chunk_bytes',
  }),
  choice('ts-duplicate-policy', ['block', 'last', 'first', 'min', 'max', 'sum'], 'block', {
    description: 'What a new time series does with a second sample for the same time.',
    origin: 'module',
  }),
  int('ts-ignore-max-time-diff', 0, INT64_MAX, 0, {
    description: 'First argument of `IGNORE` for a new time series.',
    origin: 'module',
    variable: 'core.settings.time_series.ignore_time',
  }),
  text('ts-ignore-max-val-diff', '0', {
    description: 'Second argument of `IGNORE` for a new time series.',
    origin: 'module',
    variable: 'core.settings.time_series.ignore_value',
    valid: nonNegativeNumber,
  }),
  text('ts-compaction-policy', '', {
    description:
      '[Rules](time-series.md#compaction-rules) for each time series that is created by its first sample.',
    origin: 'module',
    variable: 'core.settings.time_series.compaction_policy',
    valid: compactionPolicy,
  }),
  choice('ts-encoding', ['compressed', 'uncompressed'], 'compressed', {
    description: 'Encoding of the time series that `ts-compaction-policy` creates.',
    origin: 'module',
  }),
  int('stream-node-max-bytes', 0, INT64_MAX, 4096, {
    description: 'Size of a stream node.',
    unit: 'memory',
    unsigned: true,
    variable: 'core.settings.encodings.stream_node_max_bytes',
  }),
  int('stream-node-max-entries', 0, INT64_MAX, 100, {
    description: 'Entries per stream node.',
    variable: 'core.settings.encodings.stream_node_max_entries',
  }),
  int('hll-sparse-max-bytes', 0, INT64_MAX, 3000, {
    description: 'Size at which a HyperLogLog turns dense.',
    unit: 'memory',
    unsigned: true,
    variable: 'core.settings.encodings.hll_sparse_max_bytes',
  }),
] as const;
