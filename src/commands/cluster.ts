/** The cluster. */

import {
  block,
  command,
  group,
  integer,
  keyAt,
  multiple,
  native,
  oneof,
  optional,
  pattern,
  string,
  token,
} from './spec.js';

export const clusterCommands = group('cluster', [
  command('asking', {
    summary: 'Lets the next command use a slot that this node is importing key by key.',
    since: '3.0.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['fast'],
    traits: ['setsAsking'],
    categories: ['connection'],
    handler: native('asking'),
  }),

  command('cluster', {
    summary: 'Inspects and administers the cluster.',
    since: '3.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('addslots', {
        summary: 'Makes this node the owner of unassigned slots.',
        since: '3.0.0',
        complexity: 'O(N) for N slots',
        arity: -3,
        flags: ['admin', 'stale', 'no_async_loading'],
        arguments: [multiple(integer('slot'))],
        handler: 'typescript',
      }),

      command('addslotsrange', {
        summary: 'Makes this node the owner of ranges of unassigned slots.',
        since: '7.0.0',
        complexity: 'O(N) for N slots',
        arity: -4,
        flags: ['admin', 'stale', 'no_async_loading'],
        arguments: [multiple(block('range', [integer('start-slot'), integer('end-slot')]))],
        handler: 'typescript',
      }),

      command('bumpepoch', {
        summary: 'Gives this node the highest configuration epoch, without a vote.',
        since: '3.0.0',
        complexity: 'O(N) for N nodes',
        arity: 2,
        flags: ['admin', 'stale', 'no_async_loading'],
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('cancelslotmigrations', {
        summary: 'Aborts the atomic slot migrations that have this node as their source.',
        since: '9.0.0',
        complexity: 'O(N) for N migrations',
        arity: 2,
        flags: ['admin', 'stale', 'no_async_loading', 'all_dbs'],
        handler: 'typescript',
      }),

      command('count-failure-reports', {
        summary: 'Counts the unexpired reports that call a node unreachable.',
        since: '3.0.0',
        complexity: 'O(N) for N reports',
        arity: 3,
        flags: ['admin', 'stale'],
        tips: ['nondeterministic_output'],
        history: [['9.0.0', 'The count stops growing once the node is in FAIL state.']],
        arguments: [string('node-id')],
        handler: 'typescript',
      }),

      command('countkeysinslot', {
        summary: "Counts this node's keys in one slot of the selected database.",
        since: '3.0.0',
        complexity: 'O(1)',
        arity: 3,
        flags: ['stale'],
        traits: ['exposesData', 'readsDatabase'],
        arguments: [integer('slot')],
        handler: native('cluster|countkeysinslot'),
      }),

      command('delslots', {
        summary: "Marks slots as unassigned in this node's slot map.",
        since: '3.0.0',
        complexity: 'O(N) for N slots',
        arity: -3,
        flags: ['admin', 'stale', 'no_async_loading'],
        traits: ['needsSettledData'],
        arguments: [multiple(integer('slot'))],
        handler: 'typescript',
      }),

      command('delslotsrange', {
        summary: "Marks ranges of slots as unassigned in this node's slot map.",
        since: '7.0.0',
        complexity: 'O(N) for N slots',
        arity: -4,
        flags: ['admin', 'stale', 'no_async_loading'],
        traits: ['needsSettledData'],
        arguments: [multiple(block('range', [integer('start-slot'), integer('end-slot')]))],
        handler: 'typescript',
      }),

      command('failover', {
        summary:
          'Promotes this replica. FORCE does not wait for the primary; TAKEOVER also skips the election.',
        since: '3.0.0',
        complexity: 'O(1)',
        arity: -2,
        flags: ['admin', 'stale', 'no_async_loading'],
        arguments: [optional(oneof('options', [token('FORCE'), token('TAKEOVER')]))],
        handler: 'typescript',
      }),

      command('flushslot', {
        summary: 'Deletes the keys of one slot in every database.',
        since: '9.0.0',
        complexity: 'O(N) for N keys deleted',
        arity: -3,
        flags: ['write', 'admin', 'no_async_loading', 'all_dbs'],
        categories: ['keyspace'],
        arguments: [integer('slot'), optional(oneof('flush-type', [token('ASYNC'), token('SYNC')]))],
        replicaNeeds: ['valkey-9'],
        handler: native('cluster|flushslot'),
      }),

      command('flushslots', {
        summary: 'Gives up every slot that this node owns. The node must hold no keys.',
        since: '3.0.0',
        complexity: 'O(N) for N slots',
        arity: 2,
        flags: ['admin', 'stale', 'no_async_loading'],
        handler: 'typescript',
      }),

      command('forget', {
        summary: 'Drops a node and ignores gossip about it for `cluster-blacklist-ttl` seconds.',
        since: '3.0.0',
        complexity: 'O(N) for N nodes',
        arity: 3,
        flags: ['admin', 'stale', 'no_async_loading'],
        arguments: [string('node-id')],
        handler: 'typescript',
      }),

      command('getkeysinslot', {
        summary: "Lists up to `count` of this node's keys in one slot of the selected database.",
        since: '3.0.0',
        complexity: 'O(N) for N keys listed',
        arity: 4,
        flags: ['stale'],
        traits: ['exposesData', 'readsDatabase'],
        tips: ['nondeterministic_output'],
        arguments: [integer('slot'), integer('count')],
        handler: native('cluster|getkeysinslot'),
      }),

      command('getslotmigrations', {
        summary: "Reports the state of this node's running and recent atomic slot migrations.",
        since: '9.0.0',
        complexity: 'O(N) for N migrations',
        arity: 2,
        flags: ['admin', 'stale', 'no_async_loading'],
        traits: ['monitoring'],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '5.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('info', {
        summary: 'Reports cluster health, slot coverage, epochs and bus message counters.',
        since: '3.0.0',
        complexity: 'O(N) for N nodes',
        arity: 2,
        flags: ['loading', 'stale'],
        traits: ['monitoring'],
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('keyslot', {
        summary: 'Computes the slot that a key name maps to, honouring hash tags.',
        since: '3.0.0',
        complexity: 'O(N) for a name of N bytes',
        arity: 3,
        flags: ['stale'],
        arguments: [string('key')],
        handler: native('cluster|keyslot'),
      }),

      command('links', {
        summary: 'Lists the open cluster bus connections with their buffer sizes.',
        since: '7.0.0',
        complexity: 'O(N) for N nodes',
        arity: 2,
        flags: ['stale'],
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('meet', {
        summary: 'Starts a handshake that joins this node and another into one cluster.',
        since: '3.0.0',
        complexity: 'O(N) for N nodes',
        arity: -4,
        flags: ['admin', 'stale', 'no_async_loading'],
        history: [['4.0.0', 'The bus port can be given.']],
        arguments: [string('ip'), integer('port'), optional(integer('cluster-bus-port', { since: '4.0.0' }))],
        handler: 'typescript',
      }),

      command('migrateslots', {
        summary:
          'Starts moving slot ranges to other primaries. Ownership changes atomically once the data has arrived.',
        since: '9.0.0',
        complexity: 'O(N) for N slots; the keys move in the background',
        arity: -4,
        flags: ['admin', 'stale', 'no_async_loading', 'all_dbs'],
        traits: ['needsSettledData'],
        arguments: [
          multiple(
            block('migration-group', [
              token('SLOTSRANGE', { name: 'slotsrange-token' }),
              multiple(block('range', [integer('start-slot'), integer('end-slot')])),
              token('NODE', { name: 'node-token' }),
              string('node-id'),
              optional(
                block('auth', [string('username'), string('password')], { token: 'AUTH', since: '9.2.0' }),
              ),
            ]),
          ),
        ],
        handler: 'typescript',
      }),

      command('myid', {
        summary: "Gives this node's 40-character identifier.",
        since: '3.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        traits: ['opensReplication'],
        handler: 'typescript',
      }),

      command('myshardid', {
        summary: 'Gives the identifier that this node shares with the rest of its shard.',
        since: '7.2.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('nodes', {
        summary:
          'Lists the known nodes, a line each: ID, address, flags, primary, ping times, epoch, link state and slots.',
        since: '3.0.0',
        complexity: 'O(N + S) for N nodes and S slots',
        arity: 2,
        flags: ['loading', 'stale'],
        traits: ['monitoring'],
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('replicas', {
        summary: "Gives the CLUSTER NODES lines of a primary's replicas.",
        since: '5.0.0',
        complexity: 'O(N) for N replicas',
        arity: 3,
        flags: ['admin', 'stale'],
        tips: ['nondeterministic_output'],
        arguments: [string('node-id')],
        handler: 'typescript',
      }),

      command('replicate', {
        summary: 'Makes this node follow a primary, or with NO ONE become an empty primary.',
        since: '3.0.0',
        complexity: 'O(1)',
        arity: -3,
        flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
        traits: ['needsSettledData'],
        history: [['9.0.0', 'New option `NO ONE`.']],
        arguments: [
          oneof('args', [
            string('node-id'),
            block('no-one', [token('NO'), token('ONE')], { since: '9.0.0' }),
          ]),
        ],
        handler: 'typescript',
      }),

      command('reset', {
        summary:
          'Forgets all other nodes and slot assignments. HARD also renews the node ID and zeroes the epochs.',
        since: '3.0.0',
        complexity: 'O(N) for N nodes; a replica also deletes its keys',
        arity: -2,
        flags: ['admin', 'noscript', 'stale'],
        traits: ['needsSettledData'],
        arguments: [optional(oneof('reset-type', [token('HARD'), token('SOFT')]))],
        handler: 'typescript',
      }),

      command('saveconfig', {
        summary: 'Writes `cluster-config-file` now and syncs it.',
        since: '3.0.0',
        complexity: 'O(N + S) for N nodes and S slots',
        arity: 2,
        flags: ['admin', 'stale', 'no_async_loading'],
        handler: 'typescript',
      }),

      command('set-config-epoch', {
        summary: 'Chooses the first configuration epoch of a node that has not joined a cluster yet.',
        since: '3.0.0',
        complexity: 'O(1)',
        arity: 3,
        flags: ['admin', 'stale', 'no_async_loading'],
        arguments: [integer('config-epoch')],
        handler: 'typescript',
      }),

      command('setslot', {
        summary: 'Opens, cancels or completes the key-by-key migration of a slot.',
        since: '3.0.0',
        complexity: 'O(1)',
        arity: -4,
        flags: ['admin', 'stale', 'no_async_loading', 'may_replicate'],
        traits: ['needsSettledData'],
        history: [['8.0.0', 'New option `TIMEOUT`.']],
        arguments: [
          integer('slot'),
          oneof('subcommand', [
            string('importing', { token: 'IMPORTING', display: 'node-id' }),
            string('migrating', { token: 'MIGRATING', display: 'node-id' }),
            string('node', { token: 'NODE', display: 'node-id' }),
            token('STABLE'),
          ]),
          optional(integer('timeout', { token: 'TIMEOUT', display: 'timeout', since: '8.0.0' })),
        ],
        handler: 'typescript',
      }),

      command('shards', {
        summary: 'Describes each shard: its slot ranges and the address, role and health of its nodes.',
        since: '7.0.0',
        complexity: 'O(N + S) for N nodes and S slots',
        arity: 2,
        flags: ['loading', 'stale'],
        tips: ['nondeterministic_output'],
        history: [['9.1.0', 'Shards report `id`, and nodes `availability-zone`.']],
        handler: 'typescript',
      }),

      command('slaves', {
        summary: 'Older name of CLUSTER REPLICAS.',
        since: '3.0.0',
        complexity: 'O(N) for N replicas',
        arity: 3,
        flags: ['admin', 'stale'],
        tips: ['nondeterministic_output'],
        docFlags: ['deprecated'],
        deprecatedSince: '5.0.0',
        replacedBy: '`CLUSTER REPLICAS`',
        arguments: [string('node-id')],
        handler: 'typescript',
      }),

      command('slot-stats', {
        summary:
          'Reports keys per owned slot, and with `cluster-slot-stats-enabled` CPU time and traffic. `ORDERBY memory-bytes` adds their size.',
        since: '8.0.0',
        complexity: 'O(N) for N slots; O(N log N) with ORDERBY',
        arity: -4,
        flags: ['loading', 'stale'],
        traits: ['exposesData', 'monitoring'],
        tips: ['nondeterministic_output', 'request_policy:all_shards'],
        arguments: [
          oneof('filter', [
            block('slotsrange', [integer('start-slot'), integer('end-slot')], { token: 'SLOTSRANGE' }),
            block(
              'orderby',
              [
                string('metric'),
                optional(integer('limit', { token: 'LIMIT' })),
                optional(oneof('order', [token('ASC'), token('DESC')])),
              ],
              { token: 'ORDERBY' },
            ),
          ]),
        ],
        handler: native('cluster|slot-stats'),
      }),

      command('slots', {
        summary: 'Lists each slot range with the addresses of its primary and replicas.',
        since: '3.0.0',
        complexity: 'O(N + S) for N nodes and S slots',
        arity: 2,
        flags: ['loading', 'stale'],
        tips: ['nondeterministic_output'],
        history: [
          ['4.0.0', 'Each node comes with its ID.'],
          ['7.0.0', 'Each node comes with a map of further addresses.'],
          ['9.1.0', 'That map can hold `availability-zone`.'],
        ],
        handler: 'typescript',
      }),

      command('syncslots', {
        summary: 'Internal: the messages between the two sides of an atomic slot migration.',
        since: '9.0.0',
        complexity: 'That of the subcommand',
        arity: -3,
        flags: ['admin', 'stale', 'no_async_loading', 'may_replicate'],
        docFlags: ['syscmd'],
        handler: 'typescript',
      }),
    ],
  }),

  command('clusterscan', {
    summary: 'Pages through the keys of a whole cluster. The cursor routes each call to the right node.',
    since: '9.1.0',
    complexity: 'O(COUNT) per call',
    arity: -2,
    flags: ['readonly', 'touches_arbitrary_keys'],
    categories: ['keyspace'],
    tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'],
    keys: [keyAt(1, ['not_key'])],
    arguments: [
      string('cursor'),
      optional(pattern('match-pattern', { token: 'MATCH' })),
      optional(integer('count', { token: 'COUNT' })),
      optional(string('type', { token: 'TYPE' })),
      optional(integer('slot', { token: 'SLOT' })),
    ],
    handler: native('clusterscan'),
  }),

  command('readonly', {
    summary: "Lets a cluster replica answer this connection's reads instead of redirecting them.",
    since: '3.0.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
    handler: native('readonly'),
  }),

  command('readwrite', {
    summary: 'Undoes READONLY: a cluster replica redirects this connection again.',
    since: '3.0.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
    handler: native('readwrite'),
  }),
]);
