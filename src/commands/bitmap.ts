/** Bitmaps (strings addressed by bit). */

import {
  block,
  command,
  fromRedis,
  group,
  integer,
  key,
  keyAt,
  keysFrom,
  multiple,
  multipleWithToken,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

export const bitmapCommands = group('bitmap', [
  command('bitcount', {
    summary: 'Counts the 1 bits of a string, or of a range within it.',
    since: '2.6.0',
    complexity: 'O(N) for N bytes in the range',
    arity: -2,
    flags: ['readonly'],
    categories: ['bitmap'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [
      ['7.0.0', 'The range can be given in bits.'],
      ['8.0.0', '`end` defaults to the end of the string.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      optional(
        block('range', [
          integer('start'),
          optional(
            block('end-unit-block', [
              integer('end'),
              optional(oneof('unit', [token('BYTE'), token('BIT')], { since: '7.0.0' })),
            ]),
          ),
        ]),
      ),
    ],
    handler: native('bitcount'),
  }),

  command('bitfield', {
    summary: 'Reads, writes and increments integers of up to 64 bits at bit offsets of a string.',
    since: '3.2.0',
    complexity: 'O(1) per operation',
    arity: -2,
    flags: ['write', 'denyoom'],
    categories: ['bitmap'],
    keys: [
      keyAt(
        1,
        ['RW', 'access', 'update', 'variable_flags'],
        'GET only reads the key; SET and INCRBY write it.',
      ),
    ],
    getKeys: 'bitfield',
    arguments: [
      key('key', { spec: 0 }),
      optional(
        multiple(
          oneof('operation', [
            block('get-block', [string('encoding'), integer('offset')], { token: 'GET' }),
            block('write', [
              optional(
                oneof('overflow-block', [token('WRAP'), token('SAT'), token('FAIL')], { token: 'OVERFLOW' }),
              ),
              oneof('write-operation', [
                block('set-block', [string('encoding'), integer('offset'), integer('value')], {
                  token: 'SET',
                }),
                block('incrby-block', [string('encoding'), integer('offset'), integer('increment')], {
                  token: 'INCRBY',
                }),
              ]),
            ]),
          ]),
        ),
      ),
    ],
    handler: native('bitfield'),
  }),

  command('bitfield_ro', {
    summary: 'BITFIELD restricted to GET, so that replicas can serve it.',
    since: '6.0.0',
    complexity: 'O(1) per operation',
    arity: -2,
    flags: ['readonly', 'fast'],
    categories: ['bitmap'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      optional(
        multipleWithToken(block('get-block', [string('encoding'), integer('offset')], { token: 'GET' })),
      ),
    ],
    handler: native('bitfield_ro'),
  }),

  command('bitop', {
    summary: 'Combines strings bit by bit, or inverts one, into a destination key.',
    since: '2.6.0',
    complexity: 'O(N) for N input bytes',
    arity: -4,
    flags: ['write', 'denyoom'],
    categories: ['bitmap'],
    keys: [keyAt(2, ['OW', 'update']), keysFrom(3, ['RO', 'access'], { last: -1 })],
    arguments: [
      oneof('operation', [
        token('AND'),
        token('OR'),
        token('XOR'),
        token('NOT'),
        ...['DIFF', 'DIFF1', 'ANDOR', 'ONE'].map((name) => fromRedis('8.2.0', token(name))),
      ]),
      key('destkey', { spec: 0 }),
      multiple(key('key', { spec: 1 })),
    ],
    handler: native('bitop'),
  }),

  command('bitpos', {
    summary: 'Gives the offset at which a bit value first occurs in a string.',
    since: '2.8.7',
    complexity: 'O(N) for N bytes searched',
    arity: -3,
    flags: ['readonly'],
    categories: ['bitmap'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [['7.0.0', 'The range can be given in bits.']],
    arguments: [
      key('key', { spec: 0 }),
      integer('bit'),
      optional(
        block('range', [
          integer('start'),
          optional(
            block('end-unit-block', [
              integer('end'),
              optional(oneof('unit', [token('BYTE'), token('BIT')], { since: '7.0.0' })),
            ]),
          ),
        ]),
      ),
    ],
    handler: native('bitpos'),
  }),

  command('getbit', {
    summary: 'Reads one bit of a string. Bits past the end are 0.',
    since: '2.2.0',
    complexity: 'O(1)',
    arity: 3,
    flags: ['readonly', 'fast'],
    categories: ['bitmap'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [key('key', { spec: 0 }), integer('offset')],
    handler: native('getbit'),
  }),

  command('setbit', {
    summary: 'Writes one bit of a string and replies with the old bit.',
    since: '2.2.0',
    complexity: 'O(1), plus zero padding if the string grows',
    arity: 4,
    flags: ['write', 'denyoom'],
    categories: ['bitmap'],
    keys: [keyAt(1, ['RW', 'access', 'update'])],
    arguments: [key('key', { spec: 0 }), integer('offset'), integer('value')],
    handler: native('setbit'),
  }),
]);
