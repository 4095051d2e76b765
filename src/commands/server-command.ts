/** COMMAND and its subcommands. */

import { command, group, multiple, oneof, optional, pattern, string } from './spec.js';

export const serverCommandCommands = group('server', [
  command('command', {
    summary: 'Describes the command table. By itself, it is COMMAND INFO for every command.',
    since: '2.8.13',
    complexity: 'O(N) for N commands',
    arity: -1,
    flags: ['loading', 'stale'],
    categories: ['connection'],
    tips: ['nondeterministic_output_order'],
    handler: 'typescript',
    subcommands: [
      command('count', {
        summary: 'Counts the top-level commands.',
        since: '2.8.13',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        handler: 'typescript',
      }),

      command('docs', {
        summary: 'Gives the summary, history and argument syntax of the named commands, or of all.',
        since: '7.0.0',
        complexity: 'O(N) for N commands',
        arity: -2,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        tips: ['nondeterministic_output_order'],
        arguments: [optional(multiple(string('command-name')))],
        handler: 'typescript',
      }),

      command('getkeys', {
        summary: 'Tells which arguments of a command line are keys.',
        since: '2.8.13',
        complexity: 'O(N) for N arguments',
        arity: -3,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        arguments: [string('command'), optional(multiple(string('arg')))],
        handler: 'typescript',
      }),

      command('getkeysandflags', {
        summary: 'Tells which arguments of a command line are keys, and how each is used.',
        since: '7.0.0',
        complexity: 'O(N) for N arguments',
        arity: -3,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        arguments: [string('command'), optional(multiple(string('arg')))],
        handler: 'typescript',
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '5.0.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        handler: 'typescript',
      }),

      command('info', {
        summary: 'Gives the arity, flags, categories and key positions of the named commands, or of all.',
        since: '2.8.13',
        complexity: 'O(N) for N commands',
        arity: -2,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        tips: ['nondeterministic_output_order'],
        history: [['7.0.0', 'The names are optional.']],
        arguments: [optional(multiple(string('command-name')))],
        handler: 'typescript',
      }),

      command('list', {
        summary: 'Names the commands and subcommands, optionally filtered by category or glob.',
        since: '7.0.0',
        complexity: 'O(N) for N commands',
        arity: -2,
        flags: ['loading', 'stale'],
        categories: ['connection'],
        tips: ['nondeterministic_output_order'],
        arguments: [
          optional(
            oneof(
              'filterby',
              [
                string('module-name', { token: 'MODULE' }),
                string('category', { token: 'ACLCAT' }),
                pattern('pattern', { token: 'PATTERN' }),
              ],
              { token: 'FILTERBY' },
            ),
          ),
        ],
        handler: 'typescript',
      }),
    ],
  }),
]);
