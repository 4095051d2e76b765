/** Publish and subscribe. */

import { command, group, keyAt, keysFrom, multiple, native, optional, pattern, string } from './spec.js';

export const pubsubCommands = group('pubsub', [
  command('psubscribe', {
    summary: 'Subscribes to every channel whose name a glob matches.',
    since: '2.0.0',
    complexity: 'O(1) per pattern',
    arity: -2,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber', 'takesPatterns'],
    arguments: [multiple(pattern('pattern'))],
    handler: native('psubscribe'),
  }),

  command('publish', {
    summary: "Delivers a message to a channel's subscribers, on every node of a cluster.",
    since: '2.0.0',
    complexity: 'O(R + P) for R receivers and P subscribed patterns',
    arity: 3,
    flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
    traits: ['publishes'],
    arguments: [string('channel'), string('message')],
    handler: native('publish'),
  }),

  command('pubsub', {
    summary: "Inspects this server's subscriptions.",
    since: '2.8.0',
    complexity: 'That of the subcommand',
    arity: -2,
    subcommands: [
      command('channels', {
        summary: 'Lists the channels that have a subscriber, optionally filtered by a glob.',
        since: '2.8.0',
        complexity: 'O(N) for N channels',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        arguments: [optional(pattern('pattern'))],
        handler: native('pubsub|channels'),
      }),

      command('help', {
        summary: 'Lists these subcommands.',
        since: '6.2.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['loading', 'stale'],
        handler: 'typescript',
      }),

      command('numpat', {
        summary: 'Counts the distinct patterns that clients subscribe to.',
        since: '2.8.0',
        complexity: 'O(1)',
        arity: 2,
        flags: ['pubsub', 'loading', 'stale'],
        handler: native('pubsub|numpat'),
      }),

      command('numsub', {
        summary: "Counts each given channel's direct subscribers.",
        since: '2.8.0',
        complexity: 'O(1) per channel',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        arguments: [optional(multiple(string('channel')))],
        handler: native('pubsub|numsub'),
      }),

      command('shardchannels', {
        summary: 'Lists the shard channels that have a subscriber, optionally filtered by a glob.',
        since: '7.0.0',
        complexity: 'O(N) for N shard channels',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        arguments: [optional(pattern('pattern'))],
        handler: native('pubsub|shardchannels'),
      }),

      command('shardnumsub', {
        summary: "Counts each given shard channel's subscribers.",
        since: '7.0.0',
        complexity: 'O(1) per channel',
        arity: -2,
        flags: ['pubsub', 'loading', 'stale'],
        arguments: [optional(multiple(string('shardchannel')))],
        handler: native('pubsub|shardnumsub'),
      }),
    ],
  }),

  command('punsubscribe', {
    summary: 'Ends the given pattern subscriptions, or all of them.',
    since: '2.0.0',
    complexity: 'O(1) per pattern',
    arity: -1,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber'],
    arguments: [optional(multiple(pattern('pattern')))],
    handler: native('punsubscribe'),
  }),

  command('spublish', {
    summary: "Delivers a message within the shard that owns the channel's slot.",
    since: '7.0.0',
    complexity: 'O(R) for R receivers',
    arity: 3,
    flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
    traits: ['publishes'],
    keys: [keyAt(1, ['not_key'])],
    arguments: [string('shardchannel'), string('message')],
    handler: native('spublish'),
  }),

  command('ssubscribe', {
    summary: 'Subscribes to shard channels, which map to slots as keys do.',
    since: '7.0.0',
    complexity: 'O(1) per channel',
    arity: -2,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber', 'takesChannels'],
    keys: [keysFrom(1, ['not_key'], { last: -1 })],
    arguments: [multiple(string('shardchannel'))],
    handler: native('ssubscribe'),
  }),

  command('subscribe', {
    summary: 'Subscribes to channels by exact name.',
    since: '2.0.0',
    complexity: 'O(1) per channel',
    arity: -2,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber', 'takesChannels'],
    arguments: [multiple(string('channel'))],
    handler: native('subscribe'),
  }),

  command('sunsubscribe', {
    summary: 'Ends the given shard channel subscriptions, or all of them.',
    since: '7.0.0',
    complexity: 'O(1) per channel',
    arity: -1,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber'],
    keys: [keysFrom(1, ['not_key'], { last: -1 })],
    arguments: [optional(multiple(string('shardchannel')))],
    handler: native('sunsubscribe'),
  }),

  command('unsubscribe', {
    summary: 'Ends the given channel subscriptions, or all of them.',
    since: '2.0.0',
    complexity: 'O(1) per channel',
    arity: -1,
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    traits: ['servesSubscriber'],
    arguments: [optional(multiple(string('channel')))],
    handler: native('unsubscribe'),
  }),
]);
