/** Scripts and functions. */

import {
  command,
  group,
  integer,
  key,
  keysCounted,
  multiple,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

export const scriptingCommands = group('scripting', [
  command('eval', {
    summary: 'Compiles and caches a Lua script, and runs it atomically.',
    since: '2.6.0',
    complexity: 'That of the script',
    arity: -3,
    handler: 'program',
    flags: ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'may_replicate'],
    categories: ['scripting'],
    keys: [
      keysCounted(2, ['RW', 'access', 'update'], {
        notes: 'The script may read or write any key that it is given.',
      }),
    ],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('script'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('eval_ro', {
    summary: 'EVAL with write commands refused.',
    since: '7.0.0',
    complexity: 'That of the script',
    arity: -3,
    handler: 'program',
    flags: ['readonly', 'noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'],
    categories: ['scripting'],
    keys: [
      keysCounted(2, ['RO', 'access'], {
        notes: 'The script may read any key that it is given.',
      }),
    ],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('script'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('evalsha', {
    summary: 'Runs the cached script that has this SHA-1.',
    since: '2.6.0',
    complexity: 'That of the script',
    arity: -3,
    handler: 'program',
    flags: ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'may_replicate'],
    categories: ['scripting'],
    keys: [keysCounted(2, ['RW', 'access', 'update'])],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('sha1'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('evalsha_ro', {
    summary: 'EVALSHA with write commands refused.',
    since: '7.0.0',
    complexity: 'That of the script',
    arity: -3,
    handler: 'program',
    flags: ['readonly', 'noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'],
    categories: ['scripting'],
    keys: [keysCounted(2, ['RO', 'access'])],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('sha1'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('fcall', {
    summary: 'Runs a function of a loaded Lua or JavaScript library atomically.',
    since: '7.0.0',
    complexity: 'That of the function',
    arity: -3,
    handler: 'program',
    flags: ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'may_replicate'],
    categories: ['scripting'],
    keys: [
      keysCounted(2, ['RW', 'access', 'update'], {
        notes: 'The script may read or write any key that it is given.',
      }),
    ],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('function'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('fcall_ro', {
    summary: 'FCALL for functions flagged `no-writes`.',
    since: '7.0.0',
    complexity: 'That of the function',
    arity: -3,
    handler: 'program',
    flags: ['readonly', 'noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'],
    categories: ['scripting'],
    keys: [
      keysCounted(2, ['RO', 'access'], {
        notes: 'The script may read any key that it is given.',
      }),
    ],
    getKeys: 'numkeys-at-2',
    arguments: [
      string('function'),
      integer('numkeys'),
      optional(multiple(key('key', { spec: 0 }))),
      optional(multiple(string('arg'))),
    ],
  }),

  command('function', {
    summary: 'Manages Lua and JavaScript function libraries.',
    since: '7.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('delete', {
        summary: 'Unloads one library.',
        since: '7.0.0',
        complexity: 'O(N) for N functions',
        arity: 3,
        handler: 'typescript',
        flags: ['write', 'noscript'],
        traits: ['refusedOnDatabasePort'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
        arguments: [string('library-name')],
      }),

      command('dump', {
        summary: 'Encodes all libraries as one payload for FUNCTION RESTORE.',
        since: '7.0.0',
        complexity: 'O(N) for N bytes of source',
        arity: 2,
        traits: ['exposesData'],
        handler: 'typescript',
        flags: ['noscript'],
        categories: ['scripting'],
      }),

      command('flush', {
        summary: 'Unloads every library.',
        since: '7.0.0',
        complexity: 'O(N) for N functions',
        arity: -2,
        handler: 'typescript',
        flags: ['write', 'noscript'],
        traits: ['refusedOnDatabasePort'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
        arguments: [optional(oneof('flush-type', [token('ASYNC'), token('SYNC')]))],
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '7.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: ['scripting'],
        handler: 'typescript',
      }),

      command('kill', {
        summary: 'Stops the running function, provided that it has not written.',
        since: '7.0.0',
        complexity: 'O(1)',
        arity: 2,
        handler: 'typescript',
        flags: ['noscript', 'allow_busy'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
      }),

      command('list', {
        summary: 'Describes the loaded libraries and their functions. WITHCODE adds the source.',
        since: '7.0.0',
        complexity: 'O(N) for N functions',
        arity: -2,
        traits: ['exposesData'],
        handler: 'typescript',
        flags: ['noscript'],
        categories: ['scripting'],
        tips: ['nondeterministic_output_order'],
        arguments: [
          optional(string('library-name-pattern', { token: 'LIBRARYNAME' })),
          optional(token('WITHCODE')),
        ],
      }),

      command('load', {
        summary: 'Compiles a library and registers its functions. It is persisted and replicated like data.',
        since: '7.0.0',
        complexity: 'O(N) for N bytes of source',
        arity: -3,
        handler: 'typescript',
        flags: ['write', 'denyoom', 'noscript'],
        traits: ['refusedOnDatabasePort'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
        arguments: [optional(token('REPLACE')), string('function-code')],
      }),

      command('restore', {
        summary:
          'Loads a FUNCTION DUMP payload. APPEND (default) fails on a name clash, REPLACE overwrites, FLUSH unloads all first.',
        since: '7.0.0',
        complexity: 'O(N) for N bytes of source',
        arity: -3,
        handler: 'typescript',
        flags: ['write', 'denyoom', 'noscript'],
        traits: ['refusedOnDatabasePort'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
        arguments: [
          string('serialized-value'),
          optional(oneof('policy', [token('FLUSH'), token('APPEND'), token('REPLACE')])),
        ],
      }),

      command('stats', {
        summary: 'Reports the running function, if any, and counts libraries and functions per engine.',
        since: '7.0.0',
        complexity: 'O(1)',
        arity: 2,
        handler: 'typescript',
        flags: ['noscript', 'allow_busy'],
        categories: ['scripting'],
        tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
      }),
    ],
  }),

  command('script', {
    summary: 'Manages the cache of EVAL scripts.',
    since: '2.6.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('debug', {
        summary:
          "Runs this connection's next EVAL in the debugger. YES rolls its writes back; SYNC keeps them.",
        since: '3.2.0',
        complexity: 'O(1)',
        arity: -3,
        handler: 'typescript',
        flags: ['noscript'],
        categories: ['scripting'],
        arguments: [
          oneof('mode', [token('YES'), token('SYNC'), token('NO')]),
          optional(string('engine', { since: '9.1.0' })),
        ],
      }),

      command('exists', {
        summary: 'Tells for each SHA-1 whether its script is cached.',
        since: '2.6.0',
        complexity: 'O(1) per digest',
        arity: -3,
        handler: 'typescript',
        flags: ['noscript', 'stale'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:agg_logical_and'],
        arguments: [multiple(string('sha1'))],
      }),

      command('flush', {
        summary: 'Empties the script cache.',
        since: '2.6.0',
        complexity: 'O(N) for N scripts',
        arity: -2,
        handler: 'typescript',
        flags: ['noscript', 'stale'],
        traits: ['refusedOnDatabasePort'],
        categories: ['scripting'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        history: [['6.2.0', 'New options `ASYNC` and `SYNC`.']],
        arguments: [optional(oneof('flush-type', [token('ASYNC'), token('SYNC')], { since: '6.2.0' }))],
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '5.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: ['scripting'],
        handler: 'typescript',
      }),

      command('kill', {
        summary: 'Stops the running script, provided that it has not written.',
        since: '2.6.0',
        complexity: 'O(1)',
        arity: 2,
        handler: 'typescript',
        flags: ['noscript', 'allow_busy'],
        categories: ['scripting'],
        tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
      }),

      command('load', {
        summary: 'Compiles and caches a script, and gives the SHA-1 for EVALSHA.',
        since: '2.6.0',
        complexity: 'O(N) for N bytes of source',
        arity: 3,
        handler: 'typescript',
        flags: ['denyoom', 'noscript', 'stale'],
        categories: ['scripting'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        arguments: [string('script')],
      }),

      command('show', {
        summary: 'Gives the source of a cached script.',
        since: '8.0.0',
        complexity: 'O(1)',
        arity: 3,
        handler: 'typescript',
        flags: ['noscript', 'stale'],
        categories: ['scripting'],
        arguments: [string('sha1')],
      }),
    ],
  }),
]);
