/** Workloads on both sides of the thresholds in docs/internals/thresholds.md. */
import { numbered } from '../../load/dataset.js';

const KEY = 'k:__rand_int__';
/** For requests that name a key twice, since each `__rand_int__` is drawn anew. */
const OWN_KEY = 'k:__client__';

export interface Workload {
  /** Commands in kvasir-load's syntax: `fill` runs once for each key, and `send` is measured. */
  readonly fill?: readonly string[];
  readonly send: readonly string[];
  readonly keys?: number;
  readonly valueSize?: number;
  readonly clients?: number;
  readonly pipeline?: number;
  /** Multiplies --seconds, for requests that take long. */
  readonly timeFactor?: number;
}

export interface Threshold {
  readonly name: string;
  /** The request, and what the sizes count. */
  readonly title: string;
  readonly sizes: readonly [below: number, above: number];
  readonly ioThreads?: true;
  readonly duringSaves?: true;
  /** Whether OBJECT ENCODING must differ between the sizes. */
  readonly changesEncoding?: true;
  workload(size: number): Workload;
}

const [KB, MB] = [1 << 10, 1 << 20];
const SET = ['SET', KEY, '__data__'];

function set(valueSize: number): Workload {
  const fitting = (bytes: number, most: number): number =>
    Math.min(most, Math.ceil(bytes / 2 ** Math.round(Math.log2(valueSize))));
  return {
    fill: SET,
    send: SET,
    valueSize,
    keys: fitting(16 * MB, 1000),
    clients: fitting(8 * MB, 50),
    pipeline: fitting(16 * KB, 16),
  };
}

const get = (size: number): Workload => ({ ...set(size), send: ['GET', KEY] });
const members = (count: number): string[] => numbered(count, (_, i) => [`m${i}`]);
const hash = (count: number): string[] => [
  'HSET',
  KEY,
  ...members(count).flatMap((name) => [name, '__data__']),
];

/** Adds an element and removes it again. `$` stands for the key. */
function churn(fill: readonly string[], add: string, remove: string): Workload {
  return { fill, send: `${add} ; ${remove}`.replaceAll('$', OWN_KEY).split(' ') };
}

const zsetChurn = (size: number): Workload =>
  churn(
    ['ZADD', KEY, ...numbered(size - 1, (name, i) => [`${i}`, `m${name}`])],
    'ZADD $ 64 new',
    'ZREM $ new',
  );

function whole(fill: readonly string[], send: readonly string[]): Workload {
  return { fill, send, keys: 4, clients: 8, pipeline: 1 };
}

export const THRESHOLDS: readonly Threshold[] = [
  { name: 'embedded-string', title: 'SET, bytes', sizes: [KB, KB + 1], workload: set },
  { name: 'size-class', title: 'SET, bytes', sizes: [4 * KB - 64, 4 * KB + 1], workload: set },
  { name: 'slab', title: 'SET, bytes', sizes: [8 * KB - 64, 8 * KB + 1], workload: set },
  { name: 'large-argument', title: 'SET, bytes', sizes: [32 * KB - 1, 32 * KB], workload: set },
  { name: 'large-cache', title: 'SET, bytes', sizes: [255 * KB, 257 * KB], workload: set },
  { name: 'predicted-read', title: 'SET, bytes', sizes: [2 * MB, 2 * MB + 1], workload: set },
  {
    name: 'large-arena',
    title: 'SET, bytes',
    sizes: [32 * MB - 8 * KB, 32 * MB],
    workload: (size) => ({ ...set(size), timeFactor: 4 }),
  },
  { name: 'zero-copy', title: 'GET, bytes', sizes: [16 * KB - 1, 16 * KB], workload: get },
  {
    name: 'zero-copy-threads',
    title: 'GET, bytes',
    sizes: [64 * KB - 1, 64 * KB],
    ioThreads: true,
    workload: get,
  },
  {
    name: 'staged-output-threads',
    title: 'GET, bytes',
    sizes: [32 * KB - 64, 32 * KB],
    ioThreads: true,
    workload: get,
  },
  {
    name: 'lending-threads',
    title: 'GET, clients',
    sizes: [7, 8],
    ioThreads: true,
    workload: (clients) => ({ ...get(64), clients }),
  },
  {
    name: 'pipelines-threads',
    title: 'GET from 2 clients, depth',
    sizes: [63, 64],
    ioThreads: true,
    workload: (pipeline) => ({ ...get(64), clients: 2, pipeline }),
  },
  {
    name: 'lookahead-threads',
    title: 'GET from 1 client, depth',
    // A request has 34 bytes.
    sizes: [960, 1024],
    ioThreads: true,
    workload: (pipeline) => ({ ...get(64), clients: 1, pipeline }),
  },
  {
    name: 'polling',
    title: 'GET, clients',
    sizes: [8, 9],
    workload: (clients) => ({ ...get(64), clients, pipeline: 1 }),
  },
  {
    name: 'many-arguments',
    title: 'EXISTS, arguments',
    sizes: [1024, 1025],
    workload: (size) => whole(SET, ['EXISTS', ...members(size - 1)]),
  },
  {
    name: 'sliced-read',
    title: 'LRANGE, elements',
    sizes: [9999, 10_000],
    workload: (size) => whole(['RPUSH', KEY, ...members(size)], ['LRANGE', KEY, '0', '-1']),
  },
  {
    name: 'sliced-copy',
    title: 'COPY of a hash, fields',
    sizes: [9999, 10_000],
    workload: (size) => whole(hash(size), ['COPY', KEY, 'copy', 'REPLACE']),
  },
  {
    name: 'lazy-free',
    title: 'SADD and UNLINK, long members',
    sizes: [64, 65],
    workload: (size) => ({
      send: ['SADD', OWN_KEY, ...members(size).map((name) => name.padEnd(70, '.')), ';', 'UNLINK', OWN_KEY],
      pipeline: 1,
    }),
  },
  {
    name: 'shared-names',
    title: 'HSET and HDEL, other fields',
    sizes: [64, 65],
    workload: (size) => churn(hash(size), 'HSET $ new 1', 'HDEL $ new'),
  },
  {
    name: 'packed-hash',
    title: 'HSET and HDEL, fields',
    sizes: [512, 513],
    changesEncoding: true,
    workload: (size) => churn(hash(size - 1), 'HSET $ new 1', 'HDEL $ new'),
  },
  {
    name: 'packed-hash-ttl',
    title: 'HSETEX and HDEL, fields',
    sizes: [128, 129],
    workload: (size) => churn(hash(size - 1), 'HSETEX $ EX 100 FIELDS 1 new 1', 'HDEL $ new'),
  },
  {
    name: 'embedded-field',
    title: 'HSET, bytes',
    sizes: [KB, KB + 1],
    workload: (valueSize) => ({ fill: hash(2), send: hash(1), valueSize }),
  },
  {
    name: 'intset',
    title: 'SADD and SREM, members',
    sizes: [512, 513],
    changesEncoding: true,
    workload: (size) =>
      churn(['SADD', KEY, ...numbered(size - 1, (_, i) => [`${i + 1}`])], 'SADD $ 0', 'SREM $ 0'),
  },
  {
    name: 'packed-set',
    title: 'SADD and SREM, members',
    sizes: [128, 129],
    changesEncoding: true,
    workload: (size) => churn(['SADD', KEY, ...members(size - 1)], 'SADD $ new', 'SREM $ new'),
  },
  {
    name: 'packed-zset',
    title: 'ZADD and ZREM, members',
    sizes: [128, 129],
    changesEncoding: true,
    workload: zsetChurn,
  },
  {
    name: 'packed-skiplist',
    title: 'ZADD and ZREM, members',
    sizes: [272, 273],
    workload: zsetChurn,
  },
  {
    name: 'packed-list',
    title: 'RPUSH and LPOP, elements of 8 B',
    sizes: [810, 830],
    changesEncoding: true,
    workload: (size) =>
      churn(['RPUSH', KEY, ...numbered(size - 1, () => ['elements'])], 'RPUSH $ elements', 'LPOP $'),
  },
  {
    name: 'random-members',
    title: 'SRANDMEMBER from 6,400, members',
    sizes: [640, 641],
    workload: (size) => whole(['SADD', KEY, ...members(6400)], ['SRANDMEMBER', KEY, `${size}`]),
  },
  {
    name: 'pinned-string',
    title: 'SETRANGE during saves, bytes',
    sizes: [16 * KB - 1, 16 * KB],
    duringSaves: true,
    workload: (size) => ({ ...set(size), send: ['SETRANGE', KEY, '0', 'x'], timeFactor: 4 }),
  },
  {
    name: 'opened-collection',
    title: 'HSET during saves, fields',
    sizes: [512, 513],
    duringSaves: true,
    changesEncoding: true,
    workload: (size) => ({ fill: hash(size), send: hash(1), keys: 300, timeFactor: 4 }),
  },
];
