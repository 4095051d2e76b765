/** CONFIG and MODULE. */

import { block, command, group, multiple, multipleWithToken, optional, string } from './spec.js';

export const serverConfigCommands = group('server', [
  command('config', {
    summary: 'Reads and changes parameters at run time.',
    since: '2.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('get', {
        summary: 'Reads parameters by name or glob.',
        since: '2.0.0',
        complexity: 'O(1) per name; a glob visits every parameter',
        arity: -3,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        traits: ['monitoring', 'allowedOnDatabasePort'],
        history: [['7.0.0', 'Takes several names or globs.']],
        arguments: [multiple(string('parameter'))],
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
        summary: 'Gives the type, flags and valid values of parameters, by name or glob.',
        since: '9.2.0',
        complexity: 'O(1) per name; a glob visits every parameter',
        arity: -3,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        arguments: [multiple(string('pattern'))],
        handler: 'typescript',
      }),

      command('resetstat', {
        summary: 'Zeroes the counters of INFO and the latency histograms.',
        since: '2.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        handler: 'typescript',
      }),

      command('rewrite', {
        summary: 'Updates the configuration file to the current values and keeps its comments.',
        since: '2.8.0',
        complexity: 'O(N) for N lines',
        arity: 2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        handler: 'typescript',
      }),

      command('set', {
        summary: 'Changes parameters. If one is rejected, none changes.',
        since: '2.0.0',
        complexity: 'O(N) for N parameters',
        arity: -4,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        history: [['7.0.0', 'Takes several parameters.']],
        arguments: [multiple(block('data', [string('parameter'), string('value')]))],
        handler: 'typescript',
      }),
    ],
  }),

  command('module', {
    summary: 'Present for compatibility: Kvasir does not load C modules.',
    since: '4.0.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('help', {
        summary: 'Lists these subcommands.',
        since: '5.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('list', {
        summary: 'Names the modules whose types are built in.',
        since: '4.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['admin', 'noscript'],
        tips: ['nondeterministic_output_order'],
        handler: 'typescript',
      }),

      command('load', {
        summary: 'Always fails: C modules are not supported.',
        since: '4.0.0',
        complexity: 'O(1)',
        arity: -3,
        flags: ['admin', 'noscript', 'no_async_loading', 'protected'],
        arguments: [string('path'), optional(multiple(string('arg')))],
        handler: 'typescript',
      }),

      command('loadex', {
        summary: 'Always fails: C modules are not supported.',
        since: '7.0.0',
        complexity: 'O(1)',
        arity: -3,
        flags: ['admin', 'noscript', 'no_async_loading', 'protected'],
        arguments: [
          string('path'),
          optional(
            multipleWithToken(block('configs', [string('name'), string('value')], { token: 'CONFIG' })),
          ),
          optional(multiple(string('args', { token: 'ARGS' }))),
        ],
        handler: 'typescript',
      }),

      command('unload', {
        summary: 'Always fails: no module is ever loaded.',
        since: '4.0.0',
        complexity: 'O(1)',
        arity: 3,
        flags: ['admin', 'noscript', 'no_async_loading', 'protected'],
        arguments: [string('name')],
        handler: 'typescript',
      }),
    ],
  }),
]);
