/** Time series, with the commands of RedisTimeSeries. */

import {
  type Argument,
  block,
  type CommandSpec,
  command,
  double,
  group,
  integer,
  key,
  keyAt,
  keysFrom,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

type Declaration = Pick<
  CommandSpec,
  'summary' | 'arity' | 'complexity' | 'arguments' | 'flags' | 'keys' | 'traits'
> & {
  since?: string;
};

const choice = (name: string, words: string): Argument =>
  optional(
    oneof(
      name,
      words.split(' ').map((word) => token(word)),
      { token: name.toUpperCase() },
    ),
  );

const KEY = key('key', { spec: 0 });
const READ = [keyAt(1, ['RO', 'access'])];
const UPDATED = [keyAt(1, ['RW', 'update'])];
/** A rule reveals its source's samples in its destination. */
const RULE_KEYS = [keyAt(1, ['RW', 'access', 'update']), keyAt(2, ['RW', 'update'])];
const RULE = [key('source', { spec: 0 }), key('destination', { spec: 1 })];
const SAMPLE = [KEY, string('timestamp'), double('value')];
const SPAN = [string('from'), string('to')];
const POLICIES = 'BLOCK FIRST LAST MIN MAX SUM';
const LATEST = optional(token('LATEST'));
const FILTER = multiple(string('matcher', { token: 'FILTER' }));
const PER_SAMPLE = 'O(R) per sample, for R rules; a late sample also reads its chunk and its buckets';

const CHANGEABLE = [
  optional(integer('milliseconds', { token: 'RETENTION' })),
  optional(integer('bytes', { token: 'CHUNK_SIZE' })),
  choice('duplicate_policy', POLICIES),
  optional(block('ignore', [integer('time-difference'), double('value-difference')], { token: 'IGNORE' })),
  optional(multiple(block('labels', [string('label'), string('value')], { token: 'LABELS' }))),
];
const OPTIONS = [choice('encoding', 'COMPRESSED UNCOMPRESSED'), ...CHANGEABLE];
const SHOWN_LABELS = optional(
  oneof('labels', [token('WITHLABELS'), multiple(string('label', { token: 'SELECTED_LABELS' }))]),
);
const RANGE = [
  ...SPAN,
  LATEST,
  optional(multiple(integer('timestamp', { token: 'FILTER_BY_TS' }))),
  optional(block('values', [double('min'), double('max')], { token: 'FILTER_BY_VALUE' })),
  optional(integer('count', { token: 'COUNT' })),
  optional(
    block('aggregation', [
      optional(string('alignment', { token: 'ALIGN' })),
      string('aggregators', { token: 'AGGREGATION' }),
      integer('duration'),
      choice('buckettimestamp', 'START MID END'),
      optional(token('EMPTY')),
    ]),
  ),
];

const increment = (verb: string): Declaration => ({
  summary: `Adds a sample that ${verb} the newest value.`,
  complexity: PER_SAMPLE,
  arity: -3,
  flags: ['write', 'denyoom'],
  keys: UPDATED,
  arguments: [KEY, double('amount'), optional(string('timestamp', { token: 'TIMESTAMP' })), ...OPTIONS],
});

const range = (first: string): Declaration => ({
  summary: `Gives the samples or aggregates of a span of time, ${first} first.`,
  complexity: 'O(N) for N samples in the span',
  arity: -4,
  flags: ['readonly'],
  keys: READ,
  arguments: [KEY, ...RANGE],
});

const ranges = (first: string): Declaration => ({
  summary: `Gives a span of each time series with matching labels, ${first} first.`,
  complexity: 'O(N) for N samples in the spans',
  arity: -4,
  flags: ['readonly'],
  traits: ['usesIndexes'],
  arguments: [
    ...RANGE,
    SHOWN_LABELS,
    optional(token('EXCLUDEEMPTY')),
    FILTER,
    optional(block('group', [string('label', { token: 'GROUPBY' }), string('reducer', { token: 'REDUCE' })])),
  ],
});

const DECLARATIONS: Record<string, Declaration> = {
  add: {
    summary: 'Adds a sample to a time series, which it creates if needed.',
    complexity: PER_SAMPLE,
    arity: -4,
    flags: ['write', 'denyoom'],
    keys: UPDATED,
    arguments: [...SAMPLE, choice('on_duplicate', POLICIES), ...OPTIONS],
  },
  alter: {
    summary: 'Changes the options or labels of a time series.',
    complexity: 'O(L) for L labels',
    arity: -2,
    flags: ['write', 'denyoom'],
    keys: UPDATED,
    arguments: [KEY, ...CHANGEABLE],
  },
  create: {
    summary: 'Creates an empty time series.',
    complexity: 'O(L) for L labels',
    arity: -2,
    flags: ['write', 'denyoom', 'fast'],
    keys: UPDATED,
    arguments: [KEY, ...OPTIONS],
  },
  createrule: {
    summary: 'Makes one time series receive the aggregates of another.',
    complexity: 'O(R) for R rules',
    arity: -6,
    flags: ['write', 'denyoom'],
    keys: RULE_KEYS,
    arguments: [
      ...RULE,
      string('aggregator', { token: 'AGGREGATION' }),
      integer('duration'),
      optional(integer('alignment')),
    ],
  },
  decrby: increment('lowers'),
  del: {
    summary: 'Deletes the samples of a span of time.',
    since: '1.6.0',
    complexity: 'O(C) for C chunks',
    arity: 4,
    flags: ['write'],
    keys: UPDATED,
    arguments: [KEY, ...SPAN],
  },
  deleterule: {
    summary: 'Deletes a compaction rule, and keeps both time series.',
    complexity: 'O(R) for R rules',
    arity: 3,
    flags: ['write', 'fast'],
    keys: RULE_KEYS,
    arguments: RULE,
  },
  get: {
    summary: 'Gives the newest sample.',
    complexity: 'O(1)',
    arity: -2,
    flags: ['readonly', 'fast'],
    keys: READ,
    arguments: [KEY, LATEST],
  },
  incrby: increment('raises'),
  info: {
    summary: 'Gives the properties of a time series.',
    complexity: 'O(C) for C chunks',
    arity: -2,
    flags: ['readonly', 'fast'],
    keys: READ,
    arguments: [KEY, optional(token('DEBUG'))],
  },
  madd: {
    summary: 'Adds samples to existing time series.',
    complexity: PER_SAMPLE,
    arity: -4,
    flags: ['write', 'denyoom'],
    keys: [keysFrom(1, ['RW', 'update'], { last: -1, step: 3 })],
    arguments: [multiple(block('samples', SAMPLE))],
  },
  mget: {
    summary: 'Gives the newest sample of each time series with matching labels.',
    complexity: 'O(N) for N series of the most selective matcher',
    arity: -3,
    flags: ['readonly'],
    traits: ['usesIndexes'],
    arguments: [LATEST, SHOWN_LABELS, FILTER],
  },
  mrange: ranges('oldest'),
  mrevrange: { ...ranges('newest'), since: '1.4.0' },
  queryindex: {
    summary: 'Lists the time series with matching labels.',
    complexity: 'O(N) for N series of the most selective matcher',
    arity: -2,
    flags: ['readonly'],
    traits: ['usesIndexes'],
    arguments: [multiple(string('matcher'))],
  },
  range: range('oldest'),
  revrange: { ...range('newest'), since: '1.4.0' },
};

export const timeSeriesCommands = group(
  'time-series',
  Object.entries(DECLARATIONS).map(([suffix, declaration]) =>
    command(`ts.${suffix}`, {
      origin: 'module',
      since: '1.0.0',
      categories: ['timeseries'],
      handler: native(`ts.${suffix}`),
      ...declaration,
    }),
  ),
);
