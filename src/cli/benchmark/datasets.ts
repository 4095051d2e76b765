/** The data that are written before the rounds. Each key has a TTL from its first command on. */

export interface Item {
  readonly key: string;
  /** Its place within the key, from 0. */
  readonly index: number;
  /** The number of items in each key. */
  readonly perKey: number;
  readonly value: string;
  readonly ttl: string;
}

export interface Dataset {
  /** What --keys counts. */
  readonly noun: string;
  /** Follows the run's prefix in the keys' names. */
  readonly infix: string;
  /** A larger key would stall the server when it is removed. */
  readonly maxPerKey: number;
  /** The memory of one item with room to spare, without its value. */
  readonly overhead: number;
  readonly hasValue: boolean;
  readonly write: (item: Item) => string[][];
}

/** Counts a request in a fixed window, and returns the count and the time left. */
export const LIMITER_SCRIPT =
  "redis.call('SET', KEYS[1], 0, 'EX', ARGV[1], 'NX') " +
  "local used = redis.call('INCR', KEYS[1]) " +
  "return {used, redis.call('PTTL', KEYS[1])}";

/** Padded as the generator pads the numbers of `__rand:0-HIGH__`. */
const playerOf = ({ index, perKey }: Item): string =>
  `player:${`${index}`.padStart(`${perKey - 1}`.length, '0')}`;

const expiring = ({ key, ttl }: Item, creation: string[]): string[][] => [
  ['MULTI'],
  creation,
  ['EXPIRE', key, ttl],
  ['EXEC'],
];

export const STRINGS: Dataset = {
  noun: 'key',
  infix: '',
  maxPerKey: 1,
  overhead: 160,
  hasValue: true,
  write: ({ key, value, ttl }) => [['SET', key, value, 'EX', ttl]],
};

export const SESSIONS: Dataset = {
  noun: 'session',
  infix: 'session:',
  maxPerKey: 1,
  overhead: 1000,
  hasValue: true,
  write: ({ key, value, ttl }) => [
    ['HSETEX', key, 'EX', ttl, 'FIELDS', '3', 'user', '1234567', 'locale', 'en-GB', 'data', value],
    ['EXPIRE', key, ttl],
  ],
};

export const JOBS: Dataset = {
  noun: 'job',
  infix: 'queue:',
  maxPerKey: 1000,
  overhead: 100,
  hasValue: true,
  write: (item) =>
    item.index === 0 ? expiring(item, ['LPUSH', item.key, item.value]) : [['LPUSHX', item.key, item.value]],
};

/** EVAL also gives the server the script, which it may evict later. SCRIPT LOAD would leave it there for good. */
export const COUNTERS: Dataset = {
  noun: 'counter',
  infix: 'limit:',
  maxPerKey: 1,
  overhead: 160,
  hasValue: false,
  write: ({ key, ttl }) => [['EVAL', LIMITER_SCRIPT, '1', key, ttl]],
};

export const SCORES: Dataset = {
  noun: 'score',
  infix: 'board:',
  maxPerKey: 1000,
  overhead: 160,
  hasValue: false,
  write(item) {
    const add = ['ZADD', item.key, `${item.index}`, playerOf(item)];
    return item.index === 0 ? expiring(item, add) : [add];
  },
};
