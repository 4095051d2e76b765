/** Server commands: databases, persistence, replication, and those that belong in no other file. */

import { restoredAccess } from './shared-arguments.js';
import {
  block,
  command,
  group,
  integer,
  key,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

export const serverCommands = group('server', [
  command('bgrewriteaof', {
    summary: 'Starts compacting the AOF from a snapshot, without forking.',
    since: '1.0.0',
    complexity: 'O(1) to start; the snapshot runs in slices between commands',
    arity: 1,
    flags: ['admin', 'noscript', 'no_async_loading'],
    handler: 'typescript',
  }),

  command('bgsave', {
    summary: 'Starts writing a snapshot to the RDB file while clients are served, without forking.',
    since: '1.0.0',
    complexity: 'O(1) to start; the snapshot runs in slices between commands',
    arity: -1,
    flags: ['admin', 'noscript', 'no_async_loading'],
    history: [
      ['3.2.2', 'New option `SCHEDULE`.'],
      ['8.1.0', 'New option `CANCEL`.'],
    ],
    arguments: [
      optional(
        oneof('operation', [
          token('SCHEDULE', { since: '3.2.2' }),
          token('CANCEL', { since: '8.1.0' }),
          { ...token('BACKUP'), origin: 'kvasir' },
        ]),
      ),
    ],
    handler: 'typescript',
  }),

  command('dbsize', {
    summary: "Counts the selected database's keys.",
    since: '1.0.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['readonly', 'fast'],
    traits: ['monitoring'],
    categories: ['keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:agg_sum'],
    handler: native('dbsize'),
  }),

  command('debug', {
    summary: 'For tests: exposes internals and injects faults. Needs `enable-debug-command`.',
    since: '1.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    flags: ['admin', 'noscript', 'loading', 'stale', 'protected'],
    traits: ['needsSettledData'],
    docFlags: ['syscmd'],
    handler: 'typescript',
  }),

  command('failover', {
    summary: 'Pauses writes until a replica has caught up, then swaps roles with it.',
    since: '6.2.0',
    complexity: 'O(1)',
    arity: -1,
    flags: ['admin', 'noscript', 'stale'],
    traits: ['needsSettledData'],
    arguments: [
      optional(block('target', [string('host'), integer('port'), optional(token('FORCE'))], { token: 'TO' })),
      optional(token('ABORT')),
      optional(integer('milliseconds', { token: 'TIMEOUT' })),
    ],
    handler: 'typescript',
  }),

  command('flushall', {
    summary: 'Empties every database.',
    since: '1.0.0',
    complexity: 'O(N) for N keys, in the background with ASYNC',
    arity: -1,
    flags: ['write', 'all_dbs'],
    categories: ['dangerous', 'keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    history: [
      ['4.0.0', 'New option `ASYNC`.'],
      ['6.2.0', 'New option `SYNC`.'],
    ],
    arguments: [
      optional(oneof('flush-type', [token('ASYNC', { since: '4.0.0' }), token('SYNC', { since: '6.2.0' })])),
    ],
    handler: native('flushall'),
  }),

  command('flushdb', {
    summary: 'Empties the selected database.',
    since: '1.0.0',
    complexity: 'O(N) for N keys, in the background with ASYNC',
    arity: -1,
    flags: ['write'],
    categories: ['dangerous', 'keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    history: [
      ['4.0.0', 'New option `ASYNC`.'],
      ['6.2.0', 'New option `SYNC`.'],
    ],
    arguments: [
      optional(oneof('flush-type', [token('ASYNC', { since: '4.0.0' }), token('SYNC', { since: '6.2.0' })])),
    ],
    handler: native('flushdb'),
  }),

  command('info', {
    summary: "Reports the server's state and counters as `name:value` lines, by section.",
    since: '1.0.0',
    complexity: 'Varies with the sections; grows with clients and databases',
    arity: -1,
    flags: ['loading', 'stale'],
    traits: ['monitoring'],
    categories: ['dangerous'],
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
    history: [['7.0.0', 'Takes several sections.']],
    arguments: [optional(multiple(string('section')))],
    handler: 'typescript',
  }),

  command('lastsave', {
    summary: 'Tells when an RDB file was last completed, in Unix seconds.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
    tips: ['nondeterministic_output'],
    handler: 'typescript',
  }),

  command('lolwut', {
    summary: 'Draws a random picture above the version number.',
    since: '5.0.0',
    arity: -1,
    flags: ['readonly', 'fast'],
    arguments: [optional(integer('version', { token: 'VERSION' }))],
    handler: 'typescript',
  }),

  command('monitor', {
    summary: 'Turns this connection into a live feed of the commands that the server executes.',
    since: '1.0.0',
    arity: 1,
    flags: ['admin', 'noscript', 'loading', 'stale'],
    handler: native('monitor'),
  }),

  command('psync', {
    summary: 'Internal: a replica asks for the replication log from an offset, or else for a full sync.',
    since: '2.8.0',
    arity: -3,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading', 'no_multi'],
    traits: ['opensReplication', 'readsAllDatabases'],
    arguments: [string('replicationid'), integer('offset')],
    handler: 'typescript',
  }),

  command('replconf', {
    summary: 'Internal: replica and primary exchange capabilities and acknowledged offsets.',
    since: '3.0.0',
    complexity: 'O(1)',
    arity: -1,
    flags: ['admin', 'noscript', 'loading', 'stale', 'allow_busy'],
    traits: ['opensReplication'],
    docFlags: ['syscmd'],
    handler: native('replconf'),
  }),

  command('replicaof', {
    summary:
      'Makes this server follow a primary, whose data replaces its own. NO ONE stops following and keeps the data.',
    since: '5.0.0',
    complexity: 'O(1)',
    arity: 3,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
    traits: ['needsSettledData'],
    arguments: [
      oneof('args', [
        block('host-port', [string('host'), integer('port')]),
        block('no-one', [token('NO'), token('ONE')]),
      ]),
    ],
    handler: 'typescript',
  }),

  command('restore-asking', {
    summary: 'Internal: RESTORE into a slot that is being imported, as MIGRATE sends it.',
    since: '3.0.0',
    complexity: 'O(N) for a value of size N; O(N log N) for a sorted set',
    arity: -4,
    flags: ['write', 'denyoom', 'asking'],
    categories: ['dangerous', 'keyspace'],
    keys: [keyAt(1, ['OW', 'update'])],
    docFlags: ['syscmd'],
    history: [
      ['3.0.0', 'New option `REPLACE`.'],
      ['5.0.0', 'New option `ABSTTL`.'],
      ['5.0.0', 'New options `IDLETIME` and `FREQ`.'],
    ],
    arguments: [
      key('key', { spec: 0 }),
      integer('ttl'),
      string('serialized-value'),
      optional(token('REPLACE', { since: '3.0.0' })),
      optional(token('ABSTTL', { since: '5.0.0' })),
      restoredAccess,
    ],
    handler: native('restore-asking'),
  }),

  command('role', {
    summary: 'Tells whether this server is a primary or a replica, with its peers and offsets.',
    since: '2.8.12',
    complexity: 'O(N) for N replicas',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
    handler: 'typescript',
  }),

  command('save', {
    summary: 'Writes the RDB file while all clients wait. Prefer BGSAVE.',
    since: '1.0.0',
    complexity: 'O(N) for a data set of size N',
    arity: 1,
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    handler: 'typescript',
  }),

  command('shutdown', {
    summary: 'Stops the server, after waiting for lagging replicas and saving as configured.',
    since: '1.0.0',
    complexity: 'That of SAVE if it saves',
    arity: -1,
    flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'],
    traits: ['shutsDown'],
    history: [
      ['7.0.0', 'New options `NOW`, `FORCE` and `ABORT`.'],
      ['9.0.0', 'New options `SAFE` and `FAILOVER`.'],
    ],
    arguments: [
      optional(
        oneof('abort-selector', [
          block('save-selector-block', [
            optional(oneof('save-selector', [token('NOSAVE'), token('SAVE')])),
            optional(token('NOW', { since: '7.0.0' })),
            optional(token('FORCE', { since: '7.0.0' })),
            optional(token('SAFE', { since: '9.0.0' })),
            optional(token('FAILOVER', { since: '9.0.0' })),
          ]),
          token('ABORT', { since: '7.0.0' }),
        ]),
      ),
    ],
    handler: 'typescript',
  }),

  command('slaveof', {
    summary: 'Older name of REPLICAOF.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: 3,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
    traits: ['needsSettledData'],
    docFlags: ['deprecated'],
    deprecatedSince: '5.0.0',
    replacedBy: '`REPLICAOF`',
    arguments: [
      oneof('args', [
        block('host-port', [string('host'), integer('port')]),
        block('no-one', [token('NO'), token('ONE')]),
      ]),
    ],
    handler: 'typescript',
  }),

  command('swapdb', {
    summary: 'Exchanges the contents of two numbered databases for all clients.',
    since: '4.0.0',
    complexity: 'O(N) for N keys that clients watch or wait on',
    arity: 3,
    flags: ['write', 'fast'],
    categories: ['dangerous', 'keyspace'],
    dbArgs: 'swapdb',
    arguments: [integer('index1'), integer('index2')],
    handler: native('swapdb'),
  }),

  command('sync', {
    summary: 'Internal: asks for a full sync followed by the replication log. Replicas use PSYNC.',
    since: '1.0.0',
    arity: 1,
    flags: ['admin', 'noscript', 'stale', 'no_async_loading', 'no_multi'],
    traits: ['opensReplication', 'readsAllDatabases'],
    handler: 'typescript',
  }),

  command('time', {
    summary: "Reads the server's clock as Unix seconds and microseconds.",
    since: '2.6.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    tips: ['nondeterministic_output'],
    handler: native('time'),
  }),
]);
