/** JSON documents. Flags and categories are those of valkey-json. */

import {
  type Argument,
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
  keysFrom,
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

const READS = access(['readonly', 'fast'], ['RO', 'access']);
const SETS = access(['write', 'denyoom'], ['RW', 'update']);
const INSERTS = access(['write', 'denyoom', 'fast'], ['RW', 'insert']);
const UPDATES = access(['write', 'fast'], ['RW', 'access', 'update']);
const DELETES = access(['write', 'fast'], ['RW', 'delete']);

const KEY = key('key', { spec: 0 });
const PATH = string('path');
const VALUE = string('json');
const KEY_AND_PATH: Argument[] = [KEY, optional(PATH)];
const PER_BYTE = 'O(N) for N bytes of JSON';

function json(name: string, declaration: Declaration): CommandSpec {
  return command(`json.${name}`, {
    since: '1.0.0',
    origin: 'module',
    complexity: 'O(1) per match',
    categories: ['json'],
    arguments: KEY_AND_PATH,
    handler: native(`json.${name}`),
    ...declaration,
  });
}

function debug(name: string, summary: string): CommandSpec {
  return command(name, {
    summary,
    since: '1.0.0',
    origin: 'module',
    complexity: 'O(N) for N nested values',
    arity: -3,
    flags: ['readonly'],
    categories: ['json'],
    keys: [keyAt(2, ['RO', 'access'])],
    arguments: KEY_AND_PATH,
    handler: native(`json.debug|${name}`),
  });
}

export const jsonCommands = group('json', [
  json('arrappend', {
    summary: 'Adds values to the end of each matching array.',
    complexity: PER_BYTE,
    arity: -4,
    ...INSERTS,
    arguments: [KEY, PATH, multiple(VALUE)],
  }),

  json('arrindex', {
    summary: 'Finds the first position of a value in each matching array.',
    complexity: 'O(N) for N elements',
    arity: -4,
    ...READS,
    arguments: [KEY, PATH, VALUE, optional(block('range', [integer('start'), optional(integer('stop'))]))],
  }),

  json('arrinsert', {
    summary: 'Inserts values before a position in each matching array.',
    complexity: 'O(log N) per value for N elements',
    arity: -5,
    ...INSERTS,
    arguments: [KEY, PATH, integer('index'), multiple(VALUE)],
  }),

  json('arrlen', { summary: 'Counts the elements of each matching array.', arity: -2, ...READS }),

  json('arrpop', {
    summary: 'Removes and returns one element of each matching array, by default the last.',
    complexity: 'O(log N) for N elements',
    arity: -2,
    ...access(['write', 'fast'], ['RW', 'access', 'delete']),
    arguments: [KEY, optional(block('position', [PATH, optional(integer('index'))]))],
  }),

  json('arrtrim', {
    summary: 'Keeps only a range of each matching array.',
    complexity: 'O(N) for N removed elements',
    arity: 5,
    ...DELETES,
    arguments: [KEY, PATH, integer('start'), integer('stop')],
  }),

  json('clear', {
    summary: 'Empties matching containers and strings, and sets numbers to 0 and booleans to false.',
    complexity: 'O(N) for N removed values',
    arity: -2,
    ...DELETES,
  }),

  command('json.debug', {
    summary: 'Measures JSON values.',
    since: '1.0.0',
    origin: 'module',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      debug('depth', 'Gives the length of the longest path inside each matching value.'),
      debug('fields', 'Counts the values inside each matching value, at all levels.'),
      command('help', {
        summary: 'Lists these subcommands.',
        since: '1.0.0',
        origin: 'module',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: ['json'],
        handler: 'typescript',
      }),
      debug('memory', 'Gives the bytes of memory that each matching value takes.'),
    ],
  }),

  json('del', {
    summary: 'Deletes the matching values, or the key if the path is the root.',
    complexity: 'O(N) for N removed values',
    arity: -2,
    ...DELETES,
  }),

  json('forget', {
    summary: 'Another name for JSON.DEL.',
    complexity: 'O(N) for N removed values',
    arity: -2,
    ...DELETES,
  }),

  json('get', {
    summary: 'Returns the values at one or more paths as JSON text.',
    complexity: PER_BYTE,
    arity: -2,
    ...READS,
    arguments: [
      KEY,
      optional(string('indent', { token: 'INDENT' })),
      optional(string('newline', { token: 'NEWLINE' })),
      optional(string('space', { token: 'SPACE' })),
      optional(token('NOESCAPE')),
      optional(multiple(PATH)),
    ],
  }),

  json('merge', {
    summary: 'Applies a merge patch (RFC 7386) to the matching values.',
    since: '1.1.0',
    complexity: PER_BYTE,
    arity: 4,
    ...SETS,
    arguments: [KEY, PATH, VALUE],
  }),

  json('mget', {
    summary: 'Returns the values at one path in several documents.',
    complexity: PER_BYTE,
    arity: -3,
    ...READS,
    keys: [keysFrom(1, ['RO', 'access'], { last: -2 })],
    arguments: [multiple(KEY), PATH],
  }),

  json('mset', {
    summary: 'Sets values in one or more documents, atomically.',
    complexity: PER_BYTE,
    arity: -4,
    ...SETS,
    keys: [keysFrom(1, ['RW', 'update'], { last: -3, step: 3 })],
    arguments: [multiple(block('data', [KEY, PATH, VALUE]))],
  }),

  json('numincrby', {
    summary: 'Adds to each matching number.',
    arity: 4,
    ...UPDATES,
    arguments: [KEY, PATH, double('increment')],
  }),

  json('nummultby', {
    summary: 'Multiplies each matching number.',
    arity: 4,
    ...UPDATES,
    arguments: [KEY, PATH, double('factor')],
  }),

  json('numpowby', {
    summary: 'Raises each matching number to a power.',
    arity: 4,
    ...UPDATES,
    arguments: [KEY, PATH, double('exponent')],
  }),

  json('objkeys', {
    summary: 'Lists the member names of each matching object.',
    complexity: 'O(N) for N members',
    arity: -2,
    ...READS,
  }),

  json('objlen', { summary: 'Counts the members of each matching object.', arity: -2, ...READS }),

  json('resp', {
    summary: 'Returns the matching values as nested RESP arrays.',
    complexity: PER_BYTE,
    arity: -2,
    ...READS,
  }),

  json('set', {
    summary: 'Stores a document, replaces the matching values, or adds a member to an object.',
    complexity: PER_BYTE,
    arity: -4,
    ...SETS,
    arguments: [KEY, PATH, VALUE, optional(oneof('condition', [token('NX'), token('XX')]))],
  }),

  json('strappend', {
    summary: 'Appends a JSON string to each matching string.',
    complexity: PER_BYTE,
    arity: -3,
    ...INSERTS,
    arguments: [KEY, optional(PATH), VALUE],
  }),

  json('strlen', { summary: 'Counts the bytes of each matching string.', arity: -2, ...READS }),

  json('toggle', {
    summary: 'Inverts each matching boolean.',
    arity: -2,
    ...UPDATES,
    flags: ['write', 'denyoom', 'fast'],
  }),

  json('type', { summary: 'Names the type of each matching value.', arity: -2, ...READS }),
]);
