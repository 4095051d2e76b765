/** Separates the commands and options of Valkey 9.1, the installed peer, from later ones and from those of Redis. */
import { ALL_GROUPS, CommandTable } from '../../src/commands/registry.js';
import type { Argument, CommandSpec } from '../../src/commands/spec.js';

type Declaration = Argument | CommandSpec;
type Versioned = Pick<CommandSpec, 'since' | 'origin'> | Argument;

const isNewer = (since = ''): boolean => since.startsWith('9.2.');
/** Whether Valkey 9.1 lacks the item. `since` is a Valkey version unless `origin` is set. */
const isAdded = (item: Versioned): boolean => item.origin !== undefined || isNewer(item.since);
const hasAdditions = (item: Declaration): boolean =>
  isAdded(item) || (item.arguments ?? []).some(hasAdditions);

/** The Valkey 9.1 values of the metadata, other than arguments, that the options of Valkey 9.2 changed. */
const BEFORE_VALKEY_92: Readonly<Record<string, object>> = {
  exec: {
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'skip_commandlog'],
    keys: undefined,
    getKeys: undefined,
    arguments: undefined,
  },
  move: { arity: 3 },
  sismember: { arity: 3 },
};

/** The commands whose flags or documented arguments Valkey has corrected since 9.1.2. */
export const COMMANDS_WITH_CORRECTED_METADATA = [
  ...['', 'p', 'h', 'hp'].flatMap((prefix) => [`${prefix}expire`, `${prefix}expireat`]),
  ...'hexpiretime hpexpiretime httl hpttl hpersist hgetdel hgetex hsetex lcs restore restore-asking'.split(
    ' ',
  ),
  ...'zadd zincrby zinter zinterstore zunion zunionstore psync sync script script|load cluster cluster|replicate'.split(
    ' ',
  ),
];

/** Leaves out the items, arguments, subcommands and history entries that a version lacks. */
function without<T extends Declaration>(isAbsent: (item: Versioned) => boolean, items: readonly T[]): T[] {
  return items
    .filter((item) => !isAbsent(item))
    .map((item) => {
      const { arguments: args, subcommands, history } = item as Partial<CommandSpec>;
      const earlier = history?.filter(([since]) => !isAbsent({ since }));
      return {
        ...item,
        arguments: args && without(isAbsent, args),
        subcommands: subcommands && without(isAbsent, subcommands),
        history: earlier?.length ? earlier : undefined,
      };
    });
}

const names = (test: (spec: CommandSpec) => boolean): string[] =>
  ALL_GROUPS.flatMap(({ commands }) => commands.filter(test).map(({ name }) => name));

export const VALKEY_91_GROUPS = ALL_GROUPS.map((group) => ({
  ...group,
  commands: without(isAdded, group.commands).map((spec) => ({ ...spec, ...BEFORE_VALKEY_92[spec.name] })),
}));

/** Valkey 9.2 has these commands of Redis. Kvasir declares them with Redis's options and versions. */
const ADOPTED_BY_VALKEY_92 = ['delex', 'increx', 'xackdel', 'xdelex'];

export const VALKEY_92_GROUPS = ALL_GROUPS.map((group) => ({
  ...group,
  commands: without(
    ({ origin }) => origin !== undefined,
    group.commands.map((spec) =>
      ADOPTED_BY_VALKEY_92.includes(spec.name) ? { ...spec, origin: undefined } : spec,
    ),
  ),
}));

/**
 * The commands that Valkey 9.2 describes differently. Kvasir has SET's IFNE from Redis and no client flag H. Its PHDEL needs no
 * permission to read, and its HOTKEYS RESET is routed to all nodes. The arguments of its PH commands have no summaries.
 */
export const COMMANDS_UNLIKE_VALKEY_92 = [
  ...ADOPTED_BY_VALKEY_92,
  ...[
    'set',
    'client',
    'client|kill',
    'client|list',
    'phdel',
    'phpathscan',
    'phprefixes',
    'hotkeys',
    'hotkeys|reset',
  ],
];

/** The Redis-only commands that the installed Redis 8.8 has. */
export const REDIS_ONLY_COMMANDS = names((spec) => spec.origin === 'redis' && spec.since !== '8.10.0');
/** The full names of the commands and subcommands that Valkey 9.1 lacks. */
export const COMMANDS_NOT_IN_VALKEY = new CommandTable().all
  .filter(({ spec }) => isAdded(spec))
  .map(({ fullName }) => fullName);
/** The commands that Valkey 9.1 lacks, and those to which Kvasir adds an option. */
export const COMMANDS_WITH_REDIS_SYNTAX = names(hasAdditions);
export const COMMANDS_WITH_NEW_ARITY = Object.keys(BEFORE_VALKEY_92);

/** Whether Valkey 9.2's options make the answer differ from that of Valkey 9.1 and Redis 8.8. */
export function usesValkey92Syntax([command = '', ...args]: readonly string[]): boolean {
  const name = command.toLowerCase();
  if (name === 'exec') return args.length > 0;
  if (name === 'move' || name === 'sismember') return args.length > 2;
  if (name === 'increx') return args.slice(1).some((arg) => /^[nx]x$/i.test(arg));
  return /^z(rev)?range(by|$)/.test(name) && args.slice(3).some((arg) => /^xx$/i.test(arg));
}
