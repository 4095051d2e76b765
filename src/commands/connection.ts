/** Connections, without CLIENT. */

import { block, command, group, integer, native, optional, string } from './spec.js';

export const connectionCommands = group('connection', [
  command('auth', {
    summary: 'Logs in as a user; without a name, as `default`.',
    since: '1.0.0',
    complexity: 'O(N) for a user with N passwords',
    arity: -2,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
    traits: ['opensReplication'],
    categories: ['connection'],
    history: [['6.0.0', 'A user name can precede the password.']],
    arguments: [optional(string('username', { since: '6.0.0' })), string('password')],
    handler: native('auth'),
  }),

  command('echo', {
    summary: 'Replies with its argument.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: 2,
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
    arguments: [string('message')],
    handler: native('echo'),
  }),

  command('hello', {
    summary: 'Selects RESP2 or RESP3 and describes the server. Can also log in and name the connection.',
    since: '6.0.0',
    complexity: 'O(1)',
    arity: -1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
    traits: ['monitoring'],
    categories: ['connection'],
    history: [
      ['8.1.0', 'The reply has `availability_zone` where one is configured.'],
      ['6.2.0', 'Without arguments, the protocol stays as it is.'],
    ],
    arguments: [
      optional(
        block('arguments', [
          integer('protover'),
          optional(block('auth', [string('username'), string('password')], { token: 'AUTH' })),
          optional(string('clientname', { token: 'SETNAME' })),
        ]),
      ),
    ],
    handler: native('hello'),
  }),

  command('ping', {
    summary: 'Replies with PONG, or with its argument.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: -1,
    flags: ['fast'],
    traits: ['servesSubscriber', 'checksHealth'],
    categories: ['connection'],
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    arguments: [optional(string('message'))],
    handler: native('ping'),
  }),

  command('quit', {
    summary: 'Disconnects after the pending replies have been sent.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: -1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
    traits: ['skipsQueue', 'servesSubscriber'],
    categories: ['connection'],
    handler: native('quit'),
  }),

  command('reset', {
    summary:
      'Puts the connection back into its initial state: user, database, protocol, transaction, subscriptions and modes.',
    since: '6.2.0',
    complexity: 'O(1)',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'],
    traits: ['skipsQueue', 'servesSubscriber', 'monitoring'],
    categories: ['connection'],
    handler: native('reset'),
  }),

  command('select', {
    summary: 'Switches this connection to another numbered database.',
    since: '1.0.0',
    complexity: 'O(1)',
    arity: 2,
    flags: ['loading', 'stale', 'fast', 'allow_busy'],
    traits: ['monitoring'],
    categories: ['connection'],
    dbArgs: 'select',
    arguments: [integer('index')],
    handler: native('select'),
  }),
]);
