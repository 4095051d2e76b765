/** Transactions. */

import {
  block,
  command,
  group,
  key,
  keysFrom,
  keysUnknown,
  multiple,
  native,
  oneof,
  optional,
  string,
} from './spec.js';

export const transactionsCommands = group('transactions', [
  command('discard', {
    summary: 'Drops the commands queued since MULTI and ends all watches.',
    since: '2.0.0',
    complexity: 'O(N) for N commands',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
    traits: ['skipsQueue'],
    categories: ['transaction'],
    handler: native('discard'),
  }),

  command('exec', {
    summary:
      'Runs the commands queued since MULTI as one step, unless a watched key has changed or a condition fails.',
    since: '1.2.0',
    complexity: 'The sum of the queued commands',
    arity: -1,
    flags: ['noscript', 'loading', 'stale', 'no_mandatory_keys'],
    traits: ['skipsQueue', 'runsTransaction', 'exposesData'],
    categories: ['transaction'],
    keys: [keysUnknown(['RO', 'access'], 'Each condition names one key.')],
    getKeys: 'exec',
    history: [['9.2.0', 'Takes conditions.']],
    arguments: [
      optional(
        multiple(
          oneof(
            'condition',
            [
              block('ifeq', [key('key', { spec: 0 }), string('value')], { token: 'IFEQ' }),
              block('ifne', [key('key', { spec: 0 }), string('value')], { token: 'IFNE' }),
              key('nonexisting-key', { spec: 0, token: 'NX' }),
              key('existing-key', { spec: 0, token: 'XX' }),
            ],
            { since: '9.2.0' },
          ),
        ),
      ),
    ],
    handler: native('exec'),
  }),

  command('multi', {
    summary: 'Queues the following commands until EXEC or DISCARD.',
    since: '1.2.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_multi', 'allow_busy'],
    traits: ['skipsQueue'],
    categories: ['transaction'],
    handler: native('multi'),
  }),

  command('unwatch', {
    summary: "Ends this connection's watches.",
    since: '2.2.0',
    complexity: 'O(1) per watched key',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
    categories: ['transaction'],
    handler: native('unwatch'),
  }),

  command('watch', {
    summary: 'Makes the next EXEC fail if one of these keys changes first.',
    since: '2.2.0',
    complexity: 'O(1) per key',
    arity: -2,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_multi', 'allow_busy'],
    traits: ['skipsQueue'],
    categories: ['transaction'],
    handler: native('watch'),
    keys: [keysFrom(1, ['RO'], { last: -1 })],
    arguments: [multiple(key('key', { spec: 0 }))],
  }),
]);
