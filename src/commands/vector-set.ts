/** Vector sets: the commands of Redis 8's `vectorset` module. */

import {
  block,
  type CommandFlag,
  type CommandSpec,
  command,
  double,
  group,
  integer,
  type KeyFlag,
  key,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

type Access = Pick<CommandSpec, 'flags' | 'keys'>;
type Declaration = Pick<CommandSpec, 'summary' | 'arity'> & Partial<CommandSpec>;

const access = (flags: CommandFlag[], keyFlags: KeyFlag[]): Access => ({ flags, keys: [keyAt(1, keyFlags)] });

const READS = access(['readonly'], ['RO', 'access']);
const READS_FAST = access(['readonly', 'fast'], ['RO', 'access']);

const KEY = key('key', { spec: 0 });
const ELEMENT = string('element');
const EFFORT = optional(integer('candidates', { token: 'EF' }));
const VECTOR = [
  string('blob', { token: 'FP32' }),
  block('values', [integer('count'), multiple(double('value'))], { token: 'VALUES' }),
];
const LOOKUP = 'O(log N) for N elements';
/** For replies that show the graph, which depends on the order of the writes, or chance. */
const VARIES = ['nondeterministic_output'];

function vectorCommand(name: string, declaration: Declaration): CommandSpec {
  return command(name, {
    since: '8.0.0',
    origin: 'module',
    complexity: LOOKUP,
    arguments: [KEY, ELEMENT],
    handler: native(name),
    ...declaration,
  });
}

export const vectorSetCommands = group('vector-sets', [
  vectorCommand('vadd', {
    summary: 'Adds an element to a vector set, or replaces its vector.',
    arity: -5,
    ...access(['write', 'denyoom'], ['RW', 'access', 'update']),
    arguments: [
      KEY,
      optional(integer('dimensions', { token: 'REDUCE' })),
      oneof('vector', VECTOR),
      ELEMENT,
      optional(token('CAS')),
      optional(oneof('quantization', [token('NOQUANT'), token('Q8'), token('BIN')])),
      EFFORT,
      optional(string('attributes', { token: 'SETATTR' })),
      optional(integer('links', { token: 'M' })),
    ],
  }),

  vectorCommand('vcard', {
    summary: 'Counts the elements of a vector set.',
    complexity: 'O(1)',
    arity: 2,
    ...READS_FAST,
    arguments: [KEY],
  }),

  vectorCommand('vdim', {
    summary: 'Gives the number of dimensions that a vector set stores.',
    complexity: 'O(1)',
    arity: 2,
    ...READS_FAST,
    arguments: [KEY],
  }),

  vectorCommand('vemb', {
    summary: 'Gives the vector of an element.',
    arity: -3,
    ...READS_FAST,
    arguments: [KEY, ELEMENT, optional(token('RAW'))],
  }),

  vectorCommand('vgetattr', { summary: 'Gives the attributes of an element.', arity: 3, ...READS_FAST }),

  vectorCommand('vinfo', {
    summary: 'Gives the properties of a vector set.',
    complexity: 'O(1)',
    arity: 2,
    ...READS_FAST,
    tips: VARIES,
    arguments: [KEY],
  }),

  vectorCommand('vismember', {
    summary: 'Tests whether a vector set has an element.',
    since: '8.2.0',
    arity: 3,
    ...READS,
  }),

  vectorCommand('vlinks', {
    summary: 'Lists the neighbors of an element in each layer of the graph.',
    arity: -3,
    ...READS_FAST,
    tips: VARIES,
    arguments: [KEY, ELEMENT, optional(token('WITHSCORES'))],
  }),

  vectorCommand('vload', {
    summary: 'Adds a saved element with its links. For AOF rewrites and slot migrations.',
    arity: -12,
    ...access(['write', 'denyoom'], ['RW', 'insert']),
    // No server but Kvasir has both.
    replicaNeeds: ['redis', 'valkey'],
    docFlags: ['syscmd'],
    arguments: [
      KEY,
      ...['dimensions', 'input-dimensions', 'links', 'quantization'].map((name) => integer(name)),
      ...['matrix', 'element', 'components', 'factors', 'attributes'].map((name) => string(name)),
      multiple(block('layer', [integer('count'), optional(multiple(string('neighbor')))])),
    ],
  }),

  vectorCommand('vrandmember', {
    summary: 'Gives random elements of a vector set.',
    complexity: 'O(M) for M returned elements',
    arity: -2,
    ...READS,
    tips: VARIES,
    arguments: [KEY, optional(integer('count'))],
  }),

  vectorCommand('vrange', {
    summary: 'Lists the elements whose names are in a range, in byte order.',
    since: '8.4.0',
    complexity: 'O(log N + M) for N elements and M returned ones',
    arity: -4,
    ...READS,
    arguments: [KEY, string('start'), string('end'), optional(integer('count'))],
  }),

  vectorCommand('vrem', {
    summary: 'Removes an element from a vector set.',
    arity: 3,
    ...access(['write'], ['RW', 'access', 'delete']),
  }),

  vectorCommand('vsetattr', {
    summary: 'Sets or removes the attributes of an element.',
    arity: 4,
    ...access(['write', 'denyoom', 'fast'], ['RW', 'access', 'update']),
    arguments: [KEY, ELEMENT, string('attributes')],
  }),

  vectorCommand('vsim', {
    summary: 'Finds the elements that are most similar to a vector or to an element.',
    complexity: `${LOOKUP}; O(N) with TRUTH or a narrow filter`,
    arity: -4,
    ...READS,
    tips: VARIES,
    arguments: [
      KEY,
      oneof('query', [string('element', { token: 'ELE' }), ...VECTOR]),
      optional(token('WITHSCORES')),
      optional(token('WITHATTRIBS')),
      optional(integer('count', { token: 'COUNT' })),
      optional(double('distance', { token: 'EPSILON' })),
      EFFORT,
      optional(string('expression', { token: 'FILTER' })),
      optional(integer('effort', { token: 'FILTER-EF' })),
      optional(token('TRUTH')),
      optional(token('NOTHREAD')),
    ],
  }),
]);
