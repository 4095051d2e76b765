/** SENTINEL and GROUP. Only a node of a failover group has them. */

import { type CommandSpec, command, group, oneof, optional, string, token } from './spec.js';

const NAME = [string('group-name')];

function query(name: string, summary: string, since: string, hasName = true): CommandSpec {
  return command(name, {
    summary,
    since,
    complexity: 'O(N) for N nodes',
    arity: hasName ? 3 : 2,
    flags: ['loading', 'stale', 'noscript', 'allow_busy'],
    categories: ['connection'],
    ...(hasName && { arguments: NAME }),
    handler: 'typescript',
  });
}

function order(name: string, spec: Pick<CommandSpec, 'summary' | 'arity' | 'arguments'>): CommandSpec {
  const flags = ['admin', 'stale', 'noscript', 'no_multi'] as const;
  return command(name, {
    since: '9.1.0',
    complexity: 'O(N) for N nodes',
    flags,
    handler: 'typescript',
    ...spec,
  });
}

const help = command('help', {
  summary: 'Lists these subcommands.',
  since: '6.2.0',
  complexity: 'O(1)',
  arity: 2,
  flags: ['loading', 'stale'],
  handler: 'typescript',
});

export const failoverGroupCommands = group('server', [
  command('sentinel', {
    summary: 'Tells clients where the primary and the replicas of the group are.',
    since: '2.8.4',
    complexity: 'That of the subcommand',
    arity: -2,
    traits: ['refusedOnDatabasePort'],
    subcommands: [
      query('ckquorum', 'Checks that the group can fail over by itself.', '2.8.4'),
      order('failover', {
        summary: 'Hands the primary role to a replica, without losing a write.',
        arity: -3,
        arguments: [...NAME, optional(token('COORDINATED'))],
      }),
      query('get-master-addr-by-name', 'Returns the host and port of the primary.', '2.8.4'),
      query('get-primary-addr-by-name', 'Returns the host and port of the primary.', '8.0.0'),
      help,
      query('master', 'Describes the primary.', '2.8.4'),
      query('masters', 'Describes the primary, in a list.', '2.8.4', false),
      { ...query('myid', "Returns this node's ID.", '6.2.0', false), traits: ['opensReplication'] },
      query('primaries', 'Describes the primary, in a list.', '8.0.0', false),
      query('primary', 'Describes the primary.', '8.0.0'),
      query('replicas', 'Describes the replicas.', '5.0.0'),
      query('sentinels', 'Describes the other nodes.', '2.8.4'),
      query('slaves', 'Describes the replicas.', '2.8.0'),
    ],
  }),

  command('group', {
    summary: 'Changes the members of the group.',
    since: '9.1.0',
    complexity: 'That of the subcommand',
    arity: -2,
    traits: ['refusedOnDatabasePort'],
    subcommands: [
      order('failover', {
        summary:
          'Makes this node the primary. FORCE needs it in sync; TAKEOVER loses the writes that it lacks.',
        arity: 3,
        arguments: [oneof('how', [token('FORCE'), token('TAKEOVER')])],
      }),
      order('forget', {
        summary: 'Removes a node, given by its ID or as HOST:PORT.',
        arity: 3,
        arguments: [string('node')],
      }),
      help,
      order('leave', { summary: 'Removes this node, which continues as an ordinary server.', arity: 2 }),
      order('reset', { summary: "Joins again as a new node, and takes the group's data.", arity: 2 }),
    ],
  }),
]);
