/** Adding, reading and deleting stream entries. Consumer groups are in stream-groups.ts. */

import {
  block,
  command,
  fromRedis,
  group,
  integer,
  key,
  keyAt,
  keysAfter,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

const referencePolicy = fromRedis(
  '8.2.0',
  optional(oneof('condition', [token('KEEPREF'), token('DELREF'), token('ACKED')])),
);
const countedIds = block('ids', [integer('numids'), multiple(string('id'))], { token: 'IDS' });

export const streamCommands = group('stream', [
  command('xackdel', {
    summary: 'XACK and XDELEX in one step, for entries that are pending in the group.',
    since: '8.2.0',
    origin: 'redis',
    complexity: 'O(G log N) per ID, for G groups and N entries',
    arity: -6,
    flags: ['write', 'fast'],
    categories: ['stream'],
    keys: [keyAt(1, ['RW', 'update', 'delete'])],
    arguments: [key('key', { spec: 0 }), string('group'), referencePolicy, countedIds],
    handler: native('xackdel'),
  }),

  command('xadd', {
    summary: 'Writes an entry at the end of a stream and gives its ID. Can trim old entries too.',
    since: '5.0.0',
    complexity: 'O(1), plus the entries trimmed',
    arity: -5,
    flags: ['write', 'denyoom', 'fast'],
    categories: ['stream'],
    tips: ['nondeterministic_output'],
    keys: [keyAt(1, ['RW', 'update'], 'MAXLEN and MINID can remove existing entries.')],
    history: [
      ['6.2.0', 'New options `NOMKSTREAM`, `MINID` and `LIMIT`.'],
      ['7.0.0', 'An ID of `<ms>-*` leaves the sequence number to the server.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      optional(token('NOMKSTREAM', { since: '6.2.0' })),
      referencePolicy,
      optional(
        block('trim', [
          oneof('strategy', [token('MAXLEN'), token('MINID', { since: '6.2.0' })]),
          optional(oneof('operator', [token('=', { name: 'equal' }), token('~', { name: 'approximately' })])),
          string('threshold'),
          optional(integer('count', { token: 'LIMIT', since: '6.2.0' })),
        ]),
      ),
      oneof('id-selector', [token('*', { name: 'auto-id' }), string('id')]),
      multiple(block('data', [string('field'), string('value')])),
    ],
    handler: native('xadd'),
  }),

  command('xdel', {
    summary: 'Deletes stream entries by ID and counts those that existed.',
    since: '5.0.0',
    complexity: 'O(log N) per ID, for N entries',
    arity: -3,
    flags: ['write', 'fast'],
    categories: ['stream'],
    keys: [keyAt(1, ['RW', 'delete'])],
    arguments: [key('key', { spec: 0 }), multiple(string('id'))],
    handler: native('xdel'),
  }),

  command('xdelex', {
    summary: 'XDEL with a result per ID. Can clear pending references, or spare unacknowledged entries.',
    since: '8.2.0',
    origin: 'redis',
    complexity: 'O(G log N) per ID, for G groups and N entries',
    arity: -5,
    flags: ['write', 'fast'],
    categories: ['stream'],
    keys: [keyAt(1, ['RW', 'delete'])],
    arguments: [key('key', { spec: 0 }), referencePolicy, countedIds],
    handler: native('xdelex'),
  }),

  command('xlen', {
    summary: "Counts a stream's entries.",
    since: '5.0.0',
    complexity: 'O(1)',
    arity: 2,
    flags: ['readonly', 'fast'],
    categories: ['stream'],
    keys: [keyAt(1, ['RO'])],
    arguments: [key('key', { spec: 0 })],
    handler: native('xlen'),
  }),

  command('xrange', {
    summary: 'Reads the entries between two IDs, oldest first.',
    since: '5.0.0',
    complexity: 'O(log N + M) for M of N entries',
    arity: -4,
    flags: ['readonly'],
    categories: ['stream'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [['6.2.0', 'A leading `(` excludes a bound.']],
    arguments: [
      key('key', { spec: 0 }),
      string('start'),
      string('end'),
      optional(integer('count', { token: 'COUNT' })),
    ],
    handler: native('xrange'),
  }),

  command('xread', {
    summary: 'Reads the entries that follow a given ID in each stream. BLOCK waits for new ones.',
    since: '5.0.0',
    arity: -4,
    flags: ['readonly', 'blocking'],
    categories: ['stream'],
    keys: [keysAfter('STREAMS', 1, ['RO', 'access'], { last: -1, limit: 2 })],
    getKeys: 'xread',
    arguments: [
      optional(integer('count', { token: 'COUNT' })),
      optional(integer('milliseconds', { token: 'BLOCK' })),
      block('streams', [multiple(key('key', { spec: 0 })), multiple(string('id'))], { token: 'STREAMS' }),
    ],
    handler: native('xread'),
  }),

  command('xrevrange', {
    summary: 'Reads the entries between two IDs, newest first.',
    since: '5.0.0',
    complexity: 'O(log N + M) for M of N entries',
    arity: -4,
    flags: ['readonly'],
    categories: ['stream'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [['6.2.0', 'A leading `(` excludes a bound.']],
    arguments: [
      key('key', { spec: 0 }),
      string('end'),
      string('start'),
      optional(integer('count', { token: 'COUNT' })),
    ],
    handler: native('xrevrange'),
  }),

  command('xsetid', {
    summary: "Overwrites a stream's last ID and counters, as an AOF does to restore them.",
    since: '5.0.0',
    complexity: 'O(1)',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    categories: ['stream'],
    keys: [keyAt(1, ['RW', 'update'])],
    history: [['7.0.0', 'New options `ENTRIESADDED` and `MAXDELETEDID`.']],
    arguments: [
      key('key', { spec: 0 }),
      string('last-id'),
      optional(integer('entries-added', { token: 'ENTRIESADDED', since: '7.0.0' })),
      optional(string('max-deleted-id', { token: 'MAXDELETEDID', since: '7.0.0' })),
    ],
    handler: native('xsetid'),
  }),

  command('xtrim', {
    summary: "Drops a stream's oldest entries, down to a length or up to an ID.",
    since: '5.0.0',
    complexity: 'O(N) for N entries dropped',
    arity: -4,
    flags: ['write'],
    categories: ['stream'],
    tips: ['nondeterministic_output'],
    keys: [keyAt(1, ['RW', 'delete'])],
    history: [['6.2.0', 'New options `MINID` and `LIMIT`.']],
    arguments: [
      key('key', { spec: 0 }),
      block('trim', [
        oneof('strategy', [token('MAXLEN'), token('MINID', { since: '6.2.0' })]),
        optional(oneof('operator', [token('=', { name: 'equal' }), token('~', { name: 'approximately' })])),
        string('threshold'),
        optional(integer('count', { token: 'LIMIT', since: '6.2.0' })),
        referencePolicy,
      ]),
    ],
    handler: native('xtrim'),
  }),
]);
