/** Diagnostics: COMMANDLOG, SLOWLOG, LATENCY, MEMORY. */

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

export const serverDiagnosticsCommands = group('server', [
  command('commandlog', {
    summary: 'Inspects the logs of slow commands, large requests and large replies.',
    since: '8.1.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('get', {
        summary:
          "Reads a log's newest entries (-1 for all): ID, time, microseconds or bytes, arguments, client address and name.",
        since: '8.1.0',
        complexity: 'O(N) for N entries',
        arity: 4,
        flags: ['admin', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['request_policy:all_nodes', 'nondeterministic_output'],
        arguments: [
          integer('count'),
          oneof('type', [token('SLOW'), token('LARGE-REQUEST'), token('LARGE-REPLY')]),
        ],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '8.1.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('len', {
        summary: "Counts a log's entries.",
        since: '8.1.0',
        complexity: 'O(1)',
        arity: 3,
        flags: ['admin', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['request_policy:all_nodes', 'response_policy:agg_sum', 'nondeterministic_output'],
        arguments: [oneof('type', [token('SLOW'), token('LARGE-REQUEST'), token('LARGE-REPLY')])],
        handler: 'typescript',
      }),

      command('reset', {
        summary: 'Empties a log.',
        since: '8.1.0',
        complexity: 'O(N) for N entries',
        arity: 3,
        flags: ['admin', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        arguments: [oneof('type', [token('SLOW'), token('LARGE-REQUEST'), token('LARGE-REPLY')])],
        handler: 'typescript',
      }),
    ],
  }),

  command('latency', {
    summary: 'Inspects latency spikes and per-command latency.',
    since: '2.8.13',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('doctor', {
        summary: 'Summarises the recorded spikes and suggests remedies.',
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
        handler: 'typescript',
      }),

      command('graph', {
        summary: "Draws an event's recent spikes as a text chart.",
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 3,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
        arguments: [string('event')],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('histogram', {
        summary:
          'Gives cumulative call counts by duration, in power-of-two microsecond buckets, per command.',
        since: '7.0.0',
        complexity: 'O(N) for N commands',
        arity: -2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
        arguments: [optional(multiple(string('command')))],
        handler: 'typescript',
      }),

      command('history', {
        summary: "Lists an event's recent spikes as Unix time and milliseconds.",
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 3,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
        arguments: [string('event')],
        handler: 'typescript',
      }),

      command('latest', {
        summary: 'Gives the newest and the worst spike of each event.',
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
        handler: 'typescript',
      }),

      command('reset', {
        summary: 'Forgets the spikes of the named events, or of all.',
        since: '2.8.13',
        complexity: 'O(1)',
        arity: -2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:agg_sum'],
        arguments: [optional(multiple(string('event')))],
        handler: 'typescript',
      }),
    ],
  }),

  command('memory', {
    summary: 'Inspects memory use.',
    since: '4.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    traits: ['inspectsKey'],
    subcommands: [
      command('doctor', {
        summary: 'Looks for wasted memory and suggests remedies.',
        since: '4.0.0',
        complexity: 'That of MEMORY STATS',
        arity: 2,
        tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '4.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('malloc-stats', {
        summary: "Present for compatibility: the allocator's statistics are in MEMORY STATS.",
        since: '4.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading'],
        tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
        handler: 'typescript',
      }),

      command('need', {
        summary:
          'Estimates the memory that the keys, or those of some slots or databases, would take on another server.',
        since: '9.1.0',
        origin: 'kvasir',
        complexity: 'O(N) for N slots; it samples about a thousand keys',
        arity: -2,
        tips: ['nondeterministic_output'],
        arguments: [
          optional(multiple(block('range', [integer('start-slot'), integer('end-slot')]))),
          optional(multiple(integer('db', { token: 'DATABASES' }))),
        ],
        handler: 'typescript',
      }),

      command('purge', {
        summary: "Hands the allocator's unused pages back to the operating system.",
        since: '4.0.0',
        complexity: 'O(N) for N unused pages',
        arity: 2,
        flags: ['loading'],
        traits: ['refusedOnDatabasePort'],
        tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
        handler: 'typescript',
      }),

      command('room', {
        summary: 'Estimates the memory that is left for more keys: now, after evictions, and after a flush.',
        since: '9.1.0',
        origin: 'kvasir',
        complexity: 'O(N) for N slots; it samples a few thousand keys',
        arity: 2,
        tips: ['nondeterministic_output'],
        handler: 'typescript',
      }),

      command('stats', {
        summary: 'Breaks memory use down into data, tables, buffers and allocator overhead.',
        since: '4.0.0',
        complexity: 'Grows with clients and databases',
        arity: 2,
        tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
        handler: 'typescript',
      }),

      command('usage', {
        summary: "Estimates a key's size in bytes from SAMPLES of its elements (5 by default, 0 for all).",
        since: '4.0.0',
        complexity: 'O(N) for N samples',
        arity: -3,
        flags: ['readonly'],
        traits: ['monitoring'],
        keys: [keyAt(2, ['RO'])],
        arguments: [key('key', { spec: 0 }), optional(integer('count', { token: 'SAMPLES' }))],
        handler: native('memory|usage'),
      }),
    ],
  }),

  command('slowlog', {
    summary: 'Older interface to the `slow` log of COMMANDLOG.',
    since: '2.2.12',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('get', {
        summary:
          'Reads the newest slow commands (10 by default, -1 for all): ID, time, microseconds, arguments, client address and name.',
        since: '2.2.12',
        complexity: 'O(N) for N entries',
        arity: -2,
        flags: ['admin', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['request_policy:all_nodes', 'nondeterministic_output'],
        history: [['4.0.0', 'Entries identify the client.']],
        arguments: [optional(integer('count'))],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '6.2.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('len', {
        summary: 'Counts the logged slow commands.',
        since: '2.2.12',
        complexity: 'O(1)',
        arity: 2,
        flags: ['admin', 'loading', 'stale'],
        traits: ['monitoring'],
        tips: ['request_policy:all_nodes', 'response_policy:agg_sum', 'nondeterministic_output'],
        handler: 'typescript',
      }),

      command('reset', {
        summary: 'Forgets the logged slow commands.',
        since: '2.2.12',
        complexity: 'O(N) for N entries',
        arity: 2,
        flags: ['admin', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        handler: 'typescript',
      }),
    ],
  }),
]);
