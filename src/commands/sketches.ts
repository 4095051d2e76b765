/** Cuckoo filters, count-min sketches, top-k lists and t-digests: RedisBloom's types other than Bloom filters. */

import {
  type AclCategory,
  type Argument,
  block,
  type CommandFlag,
  type CommandGroup,
  type CommandGroupSpec,
  type CommandSpec,
  command,
  double,
  group,
  integer,
  type KeyFlag,
  key,
  keyAt,
  keysCounted,
  multiple,
  native,
  optional,
  string,
  token,
} from './spec.js';

type Access = Pick<CommandSpec, 'flags' | 'keys' | 'getKeys'>;
/** `arguments` are those after the key. */
type Declaration = Access & Pick<CommandSpec, 'summary' | 'arity' | 'complexity' | 'arguments'>;

const access = (flags: CommandFlag[], keyFlags: KeyFlag[]): Access => ({ flags, keys: [keyAt(1, keyFlags)] });

const READS = access(['readonly'], ['RO', 'access']);
const READS_FAST = access(['readonly', 'fast'], ['RO', 'access']);
const CREATES = access(['write', 'denyoom', 'fast'], ['RW', 'insert']);
const ADDS = access(['write', 'denyoom'], ['RW', 'update']);
const ADDS_AND_READS = access(['write', 'denyoom'], ['RW', 'access', 'update']);
const MERGES: Access = {
  flags: ['write', 'denyoom'],
  keys: [keyAt(1, ['RW', 'update']), keysCounted(2, ['RO', 'access'])],
  getKeys: 'store-at-1-numkeys-at-2',
};

const ITEM = string('item');
const ITEMS = multiple(ITEM);
const INCREMENTS = multiple(block('items', [ITEM, integer('increment')]));
const SOURCES = [integer('numkeys'), multiple(key('source', { spec: 1 }))];
const PER_BYTE = 'O(N) for N bytes';

const setting = (name: string): Argument => optional(integer(name, { token: name.toUpperCase() }));

const info = (type: string): Declaration => ({
  summary: `Gives the properties of a ${type}.`,
  complexity: 'O(1)',
  arity: 2,
  ...READS_FAST,
});

function family(
  name: CommandGroup & AclCategory,
  { prefix, ...shared }: { prefix: string; since: string; complexity: string },
  declarations: Record<string, Declaration>,
): CommandGroupSpec {
  const commands = Object.entries(declarations).map(([suffix, declaration]) =>
    command(`${prefix}.${suffix}`, {
      origin: 'module',
      categories: [name],
      handler: native(`${prefix}.${suffix}`),
      ...shared,
      ...declaration,
      arguments: [key('key', { spec: 0 }), ...(declaration.arguments ?? [])],
    }),
  );
  return group(name, commands);
}

const INSERT_ARGUMENTS = [
  setting('capacity'),
  optional(token('NOCREATE')),
  multiple(string('item', { token: 'ITEMS' })),
];

const cuckoo = family(
  'cuckoo',
  { prefix: 'cf', since: '1.0.0', complexity: 'O(T) per item, for T tables' },
  {
    add: {
      summary: 'Adds an item to a cuckoo filter, which it creates if needed.',
      arity: 3,
      ...ADDS,
      arguments: [ITEM],
    },
    addnx: {
      summary: 'Adds an item to a cuckoo filter unless it seems present.',
      arity: 3,
      ...ADDS_AND_READS,
      arguments: [ITEM],
    },
    compact: {
      summary: 'Moves items to older tables, and frees the last tables if they empty.',
      complexity: 'O(N * T) for N bytes in T tables',
      arity: 2,
      ...access(['write'], ['RW', 'update']),
    },
    count: {
      summary: 'Gives an upper bound on the copies of an item.',
      arity: 3,
      ...READS_FAST,
      arguments: [ITEM],
    },
    debug: { ...info('cuckoo filter'), summary: 'Describes a cuckoo filter in one line.' },
    del: {
      summary: 'Removes one copy of an item that was added.',
      arity: 3,
      ...access(['write', 'fast'], ['RW', 'delete']),
      arguments: [ITEM],
    },
    exists: {
      summary: 'Tests whether an item may be in a cuckoo filter.',
      arity: 3,
      ...READS_FAST,
      arguments: [ITEM],
    },
    info: info('cuckoo filter'),
    insert: {
      summary: 'Adds items to a cuckoo filter, which it creates with the given capacity if needed.',
      arity: -4,
      ...ADDS,
      arguments: INSERT_ARGUMENTS,
    },
    insertnx: {
      summary: 'Like CF.INSERT, but skips the items that seem present.',
      arity: -4,
      ...ADDS_AND_READS,
      arguments: INSERT_ARGUMENTS,
    },
    loadchunk: {
      summary: 'Restores a piece that CF.SCANDUMP gave.',
      complexity: PER_BYTE,
      arity: 4,
      ...ADDS,
      arguments: [integer('cursor'), string('data')],
    },
    mexists: {
      summary: 'Tests whether each item may be in a cuckoo filter.',
      arity: -3,
      ...READS_FAST,
      arguments: [ITEMS],
    },
    reserve: {
      summary: 'Creates an empty cuckoo filter.',
      complexity: PER_BYTE,
      arity: -3,
      ...CREATES,
      arguments: [integer('capacity'), ...['bucketsize', 'maxiterations', 'expansion'].map(setting)],
    },
    scandump: {
      summary: 'Gives the next piece of a cuckoo filter, for CF.LOADCHUNK.',
      complexity: PER_BYTE,
      arity: 3,
      ...READS,
      arguments: [integer('cursor')],
    },
  },
);

const countMin = family(
  'cms',
  { prefix: 'cms', since: '2.0.0', complexity: 'O(D) per item, for depth D' },
  {
    incrby: {
      summary: 'Adds to the counts of items, and gives their new estimates.',
      arity: -4,
      ...ADDS_AND_READS,
      arguments: [INCREMENTS],
    },
    info: info('count-min sketch'),
    initbydim: {
      summary: 'Creates a count-min sketch of a given size.',
      complexity: PER_BYTE,
      arity: 4,
      ...CREATES,
      arguments: [integer('width'), integer('depth')],
    },
    initbyprob: {
      summary: 'Creates a count-min sketch for a given error.',
      complexity: PER_BYTE,
      arity: 4,
      ...CREATES,
      arguments: [double('error'), double('probability')],
    },
    merge: {
      summary: 'Replaces a count-min sketch by the weighted sum of sketches of its size.',
      complexity: PER_BYTE,
      arity: -4,
      ...MERGES,
      arguments: [...SOURCES, optional(multiple(integer('weight', { token: 'WEIGHTS' })))],
    },
    query: {
      summary: 'Gives an upper bound on the count of each item.',
      arity: -3,
      ...READS,
      arguments: [ITEMS],
    },
  },
);

const topK = family(
  'topk',
  { prefix: 'topk', since: '2.0.0', complexity: 'O(K + D) per item, for depth D' },
  {
    add: {
      summary: 'Counts items, and gives those that they push out of the top k.',
      arity: -3,
      ...ADDS_AND_READS,
      arguments: [ITEMS],
    },
    count: {
      summary: 'Estimates the count of each item, which may be far too low.',
      arity: -3,
      ...READS,
      arguments: [ITEMS],
    },
    incrby: {
      summary: 'Like TOPK.ADD, with an increment of up to 100,000 for each item.',
      complexity: 'O(K + D * I) per item, for depth D and increment I',
      arity: -4,
      ...ADDS_AND_READS,
      arguments: [INCREMENTS],
    },
    info: info('top-k list'),
    list: {
      summary: 'Lists the top k items, the most frequent first.',
      complexity: 'O(K log K)',
      arity: -2,
      ...READS,
      arguments: [optional(token('WITHCOUNT'))],
    },
    query: {
      summary: 'Tests whether each item is among the top k.',
      arity: -3,
      ...READS,
      arguments: [ITEMS],
    },
    reserve: {
      summary: 'Creates an empty top-k list.',
      complexity: PER_BYTE,
      arity: -3,
      ...CREATES,
      arguments: [
        integer('k'),
        optional(block('shape', [integer('width'), integer('depth'), double('decay')])),
      ],
    },
  },
);

const estimates = (what: string, argument: Argument): Declaration => ({
  summary: `Estimates ${what}.`,
  arity: -3,
  ...READS_FAST,
  arguments: [multiple(argument)],
});

const tDigest = family(
  'tdigest',
  { prefix: 'tdigest', since: '2.4.0', complexity: 'O(C) per result, for compression C' },
  {
    add: {
      summary: 'Adds values to a t-digest.',
      complexity: 'Amortized O(log C) per value, for compression C',
      arity: -3,
      ...ADDS,
      arguments: [multiple(double('value'))],
    },
    byrank: estimates('the value at each rank, counted from the smallest', integer('rank')),
    byrevrank: estimates('the value at each rank, counted from the largest', integer('rank')),
    cdf: estimates('the fraction of the values below each value', double('value')),
    create: {
      summary: 'Creates an empty t-digest.',
      complexity: 'O(1)',
      arity: -2,
      ...CREATES,
      arguments: [setting('compression')],
    },
    info: info('t-digest'),
    max: { summary: 'Gives the largest value.', complexity: 'O(1)', arity: 2, ...READS_FAST },
    merge: {
      summary: 'Adds t-digests to another, or replaces it with OVERRIDE.',
      complexity: 'O(C log C) per source, for compression C',
      arity: -4,
      ...MERGES,
      arguments: [...SOURCES, setting('compression'), optional(token('OVERRIDE'))],
    },
    min: { summary: 'Gives the smallest value.', complexity: 'O(1)', arity: 2, ...READS_FAST },
    quantile: estimates('the value at each quantile', double('quantile')),
    rank: estimates('how many values are below each value', double('value')),
    reset: {
      summary: 'Empties a t-digest.',
      complexity: 'O(1)',
      arity: 2,
      ...access(['write', 'fast'], ['RW', 'delete']),
    },
    revrank: estimates('how many values are above each value', double('value')),
    trimmed_mean: {
      summary: 'Estimates the mean of the values between two quantiles.',
      arity: 4,
      ...READS,
      arguments: [double('low'), double('high')],
    },
  },
);

export const SKETCH_GROUPS: readonly CommandGroupSpec[] = [cuckoo, countMin, topK, tDigest];
