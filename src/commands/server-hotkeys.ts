/** HOTKEYS and its subcommands. */

import { command, group, native } from './spec.js';

export const serverHotkeysCommands = group('server', [
  command('hotkeys', {
    summary: 'Reports the most accessed keys.',
    since: '9.2.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('get', {
        summary: 'Lists the most accessed keys of the last complete window. Needs `hotkeys-top-k`.',
        since: '9.2.0',
        complexity: 'O(K log K) for K tracked keys',
        arity: 2,
        flags: ['admin', 'loading', 'stale'],
        traits: ['monitoring'],
        handler: native('hotkeys|get'),
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '9.2.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('reset', {
        summary: 'Forgets the counted accesses.',
        since: '9.2.0',
        complexity: 'O(K) for K tracked keys',
        arity: 2,
        flags: ['admin', 'loading', 'stale'],
        tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
        handler: native('hotkeys|reset'),
      }),
    ],
  }),
]);
