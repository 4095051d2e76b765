/** Path hashes. */

import {
  block,
  type CommandFlag,
  type CommandSpec,
  command,
  group,
  integer,
  type KeyFlag,
  key,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  pattern,
  string,
  token,
} from './spec.js';

type Declaration = Pick<CommandSpec, 'summary' | 'complexity' | 'arity'> & Partial<CommandSpec>;

const access = (flags: CommandFlag[], keyFlags: KeyFlag[]) => ({ flags, keys: [keyAt(1, keyFlags)] });

const READS = access(['readonly'], ['RO', 'access']);
const READS_FAST = access(['readonly', 'fast'], ['RO', 'access']);
const SETS = access(['write', 'denyoom', 'fast'], ['RW', 'update']);
const DELETES = access(['write'], ['RW', 'delete']);

const KEY = key('key', { spec: 0 });
const PATH = string('path');
const FIELDS = multiple(string('field'));
const COUNT = optional(integer('count', { token: 'COUNT' }));
const PREFIX = optional(string('prefix', { token: 'PREFIX' }));
const SELECTION = block('fields', [integer('numfields'), FIELDS], { token: 'FIELDS' });
const ASSIGNMENTS = block(
  'fields',
  [integer('numfields'), multiple(block('data', [string('field'), string('value')]))],
  { token: 'FIELDS' },
);
const PER_FIELD = 'O(log N + F) for N paths and F fields';
const PER_GROUP = 'O(log N + F) per path, for N paths and F fields';
const PER_MATCH = 'O(log N + M) for N paths and M matches';

function ph(name: string, declaration: Declaration): CommandSpec {
  return command(name, { since: '9.2.0', categories: ['pathhash'], handler: native(name), ...declaration });
}

export const pathHashCommands = group('pathhash', [
  ph('phdel', {
    summary: 'Removes fields from a path in a path hash, or the whole path if none is named.',
    complexity: PER_FIELD,
    arity: -3,
    ...DELETES,
    arguments: [KEY, PATH, optional(FIELDS)],
  }),
  ph('phget', {
    summary: 'Reads fields of a path in a path hash.',
    complexity: PER_FIELD,
    arity: -4,
    ...READS_FAST,
    arguments: [KEY, PATH, FIELDS],
  }),
  ph('phgetall', {
    summary: 'Reads all fields and values of a path in a path hash.',
    complexity: PER_FIELD,
    arity: 3,
    ...READS,
    tips: ['nondeterministic_output_order'],
    arguments: [KEY, PATH],
  }),
  ph('phmget', {
    summary: 'Reads fields of several paths in a path hash, as one flat array.',
    complexity: PER_GROUP,
    arity: -6,
    ...READS_FAST,
    arguments: [KEY, multiple(block('data', [PATH, SELECTION]))],
  }),
  ph('phmset', {
    summary: 'Writes fields of several paths in a path hash.',
    complexity: PER_GROUP,
    arity: -7,
    ...SETS,
    arguments: [KEY, multiple(block('data', [PATH, ASSIGNMENTS]))],
  }),
  ph('phpathcount', {
    summary: 'Counts the paths in a path hash, or those that start with PREFIX.',
    complexity: `O(1); with PREFIX, ${PER_MATCH}`,
    arity: -2,
    ...READS,
    arguments: [KEY, PREFIX],
  }),
  ph('phpathdel', {
    summary: 'Removes a path from a path hash. WITHSUBPATHS removes all that start with it.',
    complexity: PER_GROUP,
    arity: -3,
    ...DELETES,
    arguments: [KEY, PATH, optional(token('WITHSUBPATHS'))],
  }),
  ph('phpathexists', {
    summary: 'Tests a path hash for an exact path.',
    complexity: 'O(log N) for N paths',
    arity: 3,
    ...READS_FAST,
    arguments: [KEY, PATH],
  }),
  ph('phpathscan', {
    summary: 'Pages through the paths of a path hash in byte order.',
    complexity: PER_MATCH,
    arity: -3,
    ...READS,
    arguments: [KEY, string('cursor'), PREFIX, COUNT],
  }),
  ph('phprefixes', {
    summary: 'Finds the paths in a path hash that a query starts with, longest first.',
    complexity: 'O(B * log N) for N paths and B branch points along the query, plus the reply',
    arity: -3,
    ...READS,
    arguments: [
      KEY,
      string('query'),
      optional(token('LENGTHS')),
      optional(oneof('values', [token('WITHVALUES'), SELECTION])),
      COUNT,
      optional(integer('max-path-bytes', { token: 'MAXPATHLEN' })),
      optional(token('EXCLUDESELF')),
    ],
  }),
  ph('phscan', {
    summary: 'Pages through the fields of a path in a path hash.',
    complexity: PER_FIELD,
    arity: -4,
    ...READS,
    tips: ['nondeterministic_output'],
    arguments: [KEY, PATH, integer('cursor'), optional(pattern('pattern', { token: 'MATCH' })), COUNT],
  }),
  ph('phset', {
    summary:
      'Writes fields of a path in a path hash. FNX requires that none of them exists, FXX that all do.',
    complexity: PER_FIELD,
    arity: -7,
    ...SETS,
    arguments: [KEY, PATH, optional(oneof('condition', [token('FNX'), token('FXX')])), ASSIGNMENTS],
  }),
]);
