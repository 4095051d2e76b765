/** Geospatial indexes (sorted sets of geohashes). */

import {
  block,
  command,
  double,
  group,
  integer,
  key,
  keyAfter,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

export const geoCommands = group('geo', [
  command('geoadd', {
    handler: native('geoadd'),
    summary: 'Stores named positions in a sorted set, with geohashes as scores.',
    since: '3.2.0',
    complexity: 'O(log N) per member, in a set of N',
    arity: -5,
    flags: ['write', 'denyoom'],
    categories: ['geo'],
    keys: [keyAt(1, ['RW', 'update'])],
    history: [['6.2.0', 'New options `NX`, `XX` and `CH`.']],
    arguments: [
      key('key', { spec: 0 }),
      optional(oneof('condition', [token('NX'), token('XX')], { since: '6.2.0' })),
      optional(token('CH', { name: 'change', since: '6.2.0' })),
      multiple(block('data', [double('longitude'), double('latitude'), string('member')])),
    ],
  }),

  command('geodist', {
    handler: native('geodist'),
    summary: 'Measures the great-circle distance from one stored position to another.',
    since: '3.2.0',
    complexity: 'O(1)',
    arity: -4,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [
      key('key', { spec: 0 }),
      string('member1'),
      string('member2'),
      optional(oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')])),
    ],
  }),

  command('geohash', {
    handler: native('geohash'),
    summary: 'Encodes stored positions as standard 11-character geohashes.',
    since: '3.2.0',
    complexity: 'O(1) per member',
    arity: -2,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [key('key', { spec: 0 }), optional(multiple(string('member')))],
  }),

  command('geopos', {
    handler: native('geopos'),
    summary: 'Decodes stored positions into coordinates.',
    since: '3.2.0',
    complexity: 'O(1) per member',
    arity: -2,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    arguments: [key('key', { spec: 0 }), optional(multiple(string('member')))],
  }),

  command('georadius', {
    handler: native('georadius'),
    summary: 'Finds the positions in a circle around a point. GEOSEARCH is the general form.',
    since: '3.2.0',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -6,
    flags: ['write', 'denyoom'],
    categories: ['geo'],
    keys: [
      keyAt(1, ['RO', 'access']),
      keyAfter('STORE', 6, ['OW', 'update', 'variable_flags']),
      keyAfter('STOREDIST', 6, ['OW', 'update', 'variable_flags']),
    ],
    getKeys: 'georadius',
    history: [
      ['6.2.0', 'New option `ANY`.'],
      ['7.0.0', 'Units are case-insensitive.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      double('longitude'),
      double('latitude'),
      double('radius'),
      oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
      optional(token('WITHCOORD')),
      optional(token('WITHDIST')),
      optional(token('WITHHASH')),
      optional(
        block('count-block', [
          integer('count', { token: 'COUNT' }),
          optional(token('ANY', { since: '6.2.0' })),
        ]),
      ),
      optional(oneof('order', [token('ASC'), token('DESC')])),
      optional(
        oneof('store', [
          key('storekey', { token: 'STORE', spec: 1, display: 'key' }),
          key('storedistkey', { token: 'STOREDIST', spec: 2, display: 'key' }),
        ]),
      ),
    ],
  }),

  command('georadius_ro', {
    handler: native('georadius_ro'),
    summary: 'GEORADIUS without STORE, so that replicas can serve it.',
    since: '3.2.10',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -6,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [
      ['6.2.0', 'New option `ANY`.'],
      ['7.0.0', 'Units are case-insensitive.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      double('longitude'),
      double('latitude'),
      double('radius'),
      oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
      optional(token('WITHCOORD')),
      optional(token('WITHDIST')),
      optional(token('WITHHASH')),
      optional(
        block('count-block', [
          integer('count', { token: 'COUNT' }),
          optional(token('ANY', { since: '6.2.0' })),
        ]),
      ),
      optional(oneof('order', [token('ASC'), token('DESC')])),
    ],
  }),

  command('georadiusbymember', {
    handler: native('georadiusbymember'),
    summary: 'Finds the positions in a circle around a member. GEOSEARCH is the general form.',
    since: '3.2.0',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -5,
    flags: ['write', 'denyoom'],
    categories: ['geo'],
    keys: [
      keyAt(1, ['RO', 'access']),
      keyAfter('STORE', 5, ['OW', 'update', 'variable_flags']),
      keyAfter('STOREDIST', 5, ['OW', 'update', 'variable_flags']),
    ],
    getKeys: 'georadius',
    history: [
      ['6.2.0', 'New option `ANY`.'],
      ['7.0.0', 'Units are case-insensitive.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      string('member'),
      double('radius'),
      oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
      optional(token('WITHCOORD')),
      optional(token('WITHDIST')),
      optional(token('WITHHASH')),
      optional(block('count-block', [integer('count', { token: 'COUNT' }), optional(token('ANY'))])),
      optional(oneof('order', [token('ASC'), token('DESC')])),
      optional(
        oneof('store', [
          key('storekey', { token: 'STORE', spec: 1, display: 'key' }),
          key('storedistkey', { token: 'STOREDIST', spec: 2, display: 'key' }),
        ]),
      ),
    ],
  }),

  command('georadiusbymember_ro', {
    handler: native('georadiusbymember_ro'),
    summary: 'GEORADIUSBYMEMBER without STORE, so that replicas can serve it.',
    since: '3.2.10',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -5,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [
      ['6.2.0', 'New option `ANY`.'],
      ['7.0.0', 'Units are case-insensitive.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      string('member'),
      double('radius'),
      oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
      optional(token('WITHCOORD')),
      optional(token('WITHDIST')),
      optional(token('WITHHASH')),
      optional(block('count-block', [integer('count', { token: 'COUNT' }), optional(token('ANY'))])),
      optional(oneof('order', [token('ASC'), token('DESC')])),
    ],
  }),

  command('geosearch', {
    handler: native('geosearch'),
    summary: 'Finds the positions that lie in a circle, rectangle or polygon.',
    since: '6.2.0',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -7,
    flags: ['readonly'],
    categories: ['geo'],
    keys: [keyAt(1, ['RO', 'access'])],
    history: [
      ['7.0.0', 'Units are case-insensitive.'],
      ['9.0.0', 'New option `BYPOLYGON`.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      optional(
        oneof('from', [
          string('member', { token: 'FROMMEMBER' }),
          block('fromlonlat', [double('longitude'), double('latitude')], { token: 'FROMLONLAT' }),
        ]),
      ),
      oneof('by', [
        block('circle', [
          double('radius', { token: 'BYRADIUS' }),
          oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
        ]),
        block('box', [
          double('width', { token: 'BYBOX' }),
          double('height'),
          oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
        ]),
        block(
          'polygon',
          [
            integer('num-vertices', { token: 'BYPOLYGON' }),
            multiple(block('vertices', [double('longitude'), double('latitude')])),
          ],
          { since: '9.0.0' },
        ),
      ]),
      optional(oneof('order', [token('ASC'), token('DESC')])),
      optional(block('count-block', [integer('count', { token: 'COUNT' }), optional(token('ANY'))])),
      optional(token('WITHCOORD')),
      optional(token('WITHDIST')),
      optional(token('WITHHASH')),
    ],
  }),

  command('geosearchstore', {
    handler: native('geosearchstore'),
    summary: 'Writes the result of a GEOSEARCH to a sorted set.',
    since: '6.2.0',
    complexity: 'O(log N + M) for N members, M of them near the area, plus any sorting',
    arity: -8,
    flags: ['write', 'denyoom'],
    categories: ['geo'],
    keys: [keyAt(1, ['OW', 'update']), keyAt(2, ['RO', 'access'])],
    history: [
      ['7.0.0', 'Units are case-insensitive.'],
      ['9.0.0', 'New option `BYPOLYGON`.'],
    ],
    arguments: [
      key('destination', { spec: 0 }),
      key('source', { spec: 1 }),
      optional(
        oneof('from', [
          string('member', { token: 'FROMMEMBER' }),
          block('fromlonlat', [double('longitude'), double('latitude')], { token: 'FROMLONLAT' }),
        ]),
      ),
      oneof('by', [
        block('circle', [
          double('radius', { token: 'BYRADIUS' }),
          oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
        ]),
        block('box', [
          double('width', { token: 'BYBOX' }),
          double('height'),
          oneof('unit', [token('M'), token('KM'), token('FT'), token('MI')]),
        ]),
        block(
          'polygon',
          [
            integer('num-vertices', { token: 'BYPOLYGON' }),
            multiple(block('vertices', [double('longitude'), double('latitude')])),
          ],
          { since: '9.0.0' },
        ),
      ]),
      optional(oneof('order', [token('ASC'), token('DESC')])),
      optional(block('count-block', [integer('count', { token: 'COUNT' }), optional(token('ANY'))])),
      optional(token('STOREDIST')),
    ],
  }),
]);
