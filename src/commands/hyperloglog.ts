/** HyperLogLog (strings that count distinct elements). */

import { command, group, key, keyAt, keysFrom, multiple, native, optional, string } from './spec.js';

export const hyperloglogCommands = group('hyperloglog', [
  command('pfadd', {
    summary: 'Records elements in a HyperLogLog and tells whether it changed.',
    since: '2.8.9',
    complexity: 'O(1) per element',
    arity: -2,
    flags: ['write', 'denyoom', 'fast'],
    categories: ['hyperloglog'],
    keys: [keyAt(1, ['RW', 'insert'])],
    arguments: [key('key', { spec: 0 }), optional(multiple(string('element')))],
    handler: native('pfadd'),
  }),

  command('pfcount', {
    summary: 'Estimates how many distinct elements the given HyperLogLogs have seen together.',
    since: '2.8.9',
    complexity: 'O(1) per key; the estimate of a single key is cached',
    arity: -2,
    flags: ['readonly', 'may_replicate'],
    categories: ['hyperloglog'],
    keys: [
      keysFrom(1, ['RW', 'access'], {
        last: -1,
        notes: 'Caching the estimate writes to the value, and that write is replicated.',
      }),
    ],
    arguments: [multiple(key('key', { spec: 0 }))],
    handler: native('pfcount'),
  }),

  command('pfdebug', {
    summary: 'For tests: shows or converts the registers of a HyperLogLog.',
    since: '2.8.9',
    complexity: 'O(1)',
    arity: 3,
    flags: ['write', 'denyoom', 'admin'],
    categories: ['hyperloglog'],
    keys: [keyAt(2, ['RW', 'access'])],
    docFlags: ['syscmd'],
    arguments: [string('subcommand'), key('key', { spec: 0 })],
    handler: native('pfdebug'),
  }),

  command('pfmerge', {
    summary: 'Folds HyperLogLogs into a destination, which then estimates their union.',
    since: '2.8.9',
    complexity: 'O(1) per key: 16,384 registers each',
    arity: -2,
    flags: ['write', 'denyoom'],
    categories: ['hyperloglog'],
    keys: [keyAt(1, ['RW', 'access', 'insert']), keysFrom(2, ['RO', 'access'], { last: -1 })],
    arguments: [key('destkey', { spec: 0 }), optional(multiple(key('sourcekey', { spec: 1 })))],
    handler: native('pfmerge'),
  }),

  command('pfselftest', {
    summary: 'For tests: checks HyperLogLog register access and estimation error.',
    since: '2.8.9',
    complexity: 'A fixed, long computation',
    arity: 1,
    flags: ['admin'],
    categories: ['hyperloglog'],
    docFlags: ['syscmd'],
    handler: native('pfselftest'),
  }),
]);
