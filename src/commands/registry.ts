/**
 * The command table: the declarations of all groups, compiled once per thread for lookups, introspection, ACL and the native
 * dispatcher.
 *
 * Invariants: an unimplemented command (no handler, and no implemented subcommand other than HELP) is not in the table at all, so
 * it is unknown everywhere. A command's id is its index in `all`, parents before their subcommands, and does not change while the
 * server runs. Renaming changes a command's lookup name, never its full name, which ACL rules, COMMAND INFO and statistics use.
 */

import { isCollectionGroup, TYPE_OF_GROUP } from '../base/key-types.js';
import type { NativeCommand } from '../native/commands.js';
import { bitmapCommands } from './bitmap.js';
import { bloomCommands } from './bloom.js';
import { clusterCommands } from './cluster.js';
import { connectionCommands } from './connection.js';
import { connectionClientCommands } from './connection-client.js';
import { genericCommands } from './generic.js';
import { geoCommands } from './geo.js';
import { failoverGroupCommands } from './group.js';
import { hashCommands } from './hash.js';
import { hashExpiryCommands } from './hash-expiry.js';
import { hyperloglogCommands } from './hyperloglog.js';
import { jsonCommands } from './json.js';
import { loadsStrings, readsOnlyKeys } from './key-reads.js';
import { listCommands } from './list.js';
import { pathHashCommands } from './path-hash.js';
import { pubsubCommands } from './pubsub.js';
import { scriptingCommands } from './scripting.js';
import { searchCommands } from './search.js';
import { serverCommands } from './server.js';
import { serverAclCommands } from './server-acl.js';
import { serverCommandCommands } from './server-command.js';
import { serverConfigCommands } from './server-config.js';
import { serverDiagnosticsCommands } from './server-diagnostics.js';
import { serverHotkeysCommands } from './server-hotkeys.js';
import { setCommands } from './set.js';
import { SKETCH_GROUPS } from './sketches.js';
import { sortedSetCommands } from './sorted-set.js';
import { sortedSetAlgebraCommands } from './sorted-set-algebra.js';
import {
  ACL_CATEGORY,
  COMMAND_FLAG,
  type CommandGroup,
  type CommandGroupSpec,
  type CommandSpec,
  DB_ARGS_NAMES,
  GET_KEYS_NAMES,
  KEY_FLAG,
  type KeySpec,
  REPLICA_FEATURE,
  type ReplicaFeature,
} from './spec.js';
import { streamCommands } from './stream.js';
import { streamGroupsCommands } from './stream-groups.js';
import { stringCommands } from './string.js';
import { timeSeriesCommands } from './time-series.js';
import { COMMAND_TRAIT } from './traits.js';
import { transactionsCommands } from './transactions.js';
import { vectorSetCommands } from './vector-set.js';

/** Common commands come first, because later ones take the extra probes in the core's hash index of names. */
export const ALL_GROUPS: readonly CommandGroupSpec[] = [
  stringCommands,
  genericCommands,
  hashCommands,
  listCommands,
  setCommands,
  sortedSetCommands,
  transactionsCommands,
  bitmapCommands,
  clusterCommands,
  connectionCommands,
  connectionClientCommands,
  geoCommands,
  hashExpiryCommands,
  hyperloglogCommands,
  pubsubCommands,
  scriptingCommands,
  serverCommands,
  serverAclCommands,
  serverCommandCommands,
  serverConfigCommands,
  serverDiagnosticsCommands,
  serverHotkeysCommands,
  sortedSetAlgebraCommands,
  streamCommands,
  streamGroupsCommands,
  jsonCommands,
  pathHashCommands,
  vectorSetCommands,
  bloomCommands,
  ...SKETCH_GROUPS,
  timeSeriesCommands,
  searchCommands,
];

/** The key positions that COMMAND showed before key specs existed; all zero if they cannot be expressed this way. */
export interface LegacyKeyRange {
  readonly firstKey: number;
  /** Absolute, or from the end of the arguments if negative. */
  readonly lastKey: number;
  readonly keyStep: number;
}

export interface Command {
  readonly id: number;
  /** The name by itself, as declared. */
  readonly name: string;
  /** `container|name` for a subcommand. */
  readonly fullName: string;
  readonly group: CommandGroup;
  readonly spec: CommandSpec;
  readonly parent: Command | undefined;
  /** By name; empty unless this is a container. */
  readonly subcommands: ReadonlyMap<string, Command>;
  /** COMMAND_FLAG bits, including the derived `movablekeys`. */
  readonly flags: number;
  /** ACL_CATEGORY bits, with the implied ones. */
  readonly categories: number;
  readonly keySpecs: readonly KeySpec[];
  /** KEY_FLAG bits of each key spec. */
  readonly keySpecFlags: readonly number[];
  readonly legacyKeys: LegacyKeyRange;
}

export interface CommandTableOptions {
  /** Also the commands that are declared but have no handler; for comparing declarations with Valkey's. */
  readonly includeUnbuilt?: boolean;
}

/** Immutable, so all tables of the same groups share it. */
interface CompiledGroups {
  readonly all: readonly Command[];
  readonly byName: ReadonlyMap<string, Command>;
  readonly byFullName: ReadonlyMap<string, Command>;
  /** By id, with the declared names. Filled on first use. */
  readonly native: NativeCommand[];
}

const compiledGroups = new WeakMap<readonly CommandGroupSpec[], CompiledGroups>();

function compileGroups(groups: readonly CommandGroupSpec[], includeUnbuilt: boolean): CompiledGroups {
  const all: Command[] = [];
  const byName = new Map<string, Command>();
  for (const { group, commands } of groups) {
    for (const spec of commands) {
      if (!includeUnbuilt && !isBuilt(spec)) continue;
      if (byName.has(spec.name)) throw new Error(`command '${spec.name}' is declared twice`);
      byName.set(spec.name, compile(all, group, spec, undefined, includeUnbuilt));
    }
  }
  const byFullName = new Map<string, Command>();
  for (const command of all) byFullName.set(command.fullName, command);
  return { all, byName, byFullName, native: [] };
}

function compileOnce(groups: readonly CommandGroupSpec[]): CompiledGroups {
  const compiled = compiledGroups.get(groups) ?? compileGroups(groups, false);
  compiledGroups.set(groups, compiled);
  return compiled;
}

export class CommandTable {
  /** Every command and subcommand, indexed by id. */
  all: readonly Command[];
  /** Counts the changes to the table. */
  revision = 0;
  private readonly compiled: CompiledGroups;
  private readonly byName: Map<string, Command>;
  private byCategory: (readonly Command[])[] = [];

  constructor(groups: readonly CommandGroupSpec[] = ALL_GROUPS, options: CommandTableOptions = {}) {
    this.compiled = options.includeUnbuilt ? compileGroups(groups, true) : compileOnce(groups);
    this.all = this.compiled.all;
    this.byName = new Map(this.compiled.byName);
  }

  /** Number of commands, not counting subcommands. */
  get size(): number {
    return this.byName.size;
  }

  /** @param category An index of ACL_CATEGORY_NAMES. */
  inCategory(category: number): readonly Command[] {
    this.byCategory[category] ??= this.all.filter(({ categories }) => categories & (1 << category));
    return this.byCategory[category];
  }

  /** The top-level commands, as COMMAND lists them. */
  topLevel(): IterableIterator<Command> {
    return this.byName.values();
  }

  /** The command of exactly this name, `get` or `client|list`, in any case. */
  lookup(name: string): Command | undefined {
    const parts = name.split('|', 3);
    if (parts.length > 2) return undefined;
    const base = this.byName.get(parts[0]!.toLowerCase());
    return parts.length === 1 ? base : base && subcommandOf(base, parts[1]!);
  }

  /** As lookup(), by the declared name, ignoring rename-command. */
  declared(fullName: string): Command | undefined {
    const command = this.compiled.byFullName.get(fullName.toLowerCase());
    return command && this.all[command.id];
  }

  /** The name by which clients call a top-level command. Undefined if rename-command has removed it. */
  currentName(declaredName: string): string | undefined {
    const wanted = this.declared(declaredName);
    return [...this.byName].find(([, command]) => command === wanted)?.[0];
  }

  /**
   * The command that an argument vector calls: in a container the subcommand that the second argument names, and the
   * container itself only if there is no second argument.
   */
  resolve(args: readonly string[]): Command | undefined {
    if (args.length === 0) return undefined;
    const base = this.byName.get(args[0]!.toLowerCase());
    if (base === undefined || base.subcommands.size === 0 || args.length === 1) return base;
    return subcommandOf(base, args[1]!);
  }

  /**
   * rename-command: from now on the command is found as `to`, or not at all if that is empty. Returns false, and
   * changes nothing, if there is no such command or the new name is taken.
   */
  rename(from: string, to: string): boolean {
    const oldName = from.toLowerCase();
    const newName = to.toLowerCase();
    const command = this.byName.get(oldName);
    if (command === undefined || (newName !== oldName && this.byName.has(newName))) return false;
    this.revision++;
    this.byName.delete(oldName);
    if (newName !== '') this.byName.set(newName, command);
    return true;
  }

  /** Removes the commands of the last group. No id changes. */
  dropLast({ commands }: CommandGroupSpec): void {
    const count = this.all.findIndex(({ spec }) => spec === commands[0]);
    this.revision++;
    this.all = this.all.slice(0, count);
    this.byCategory = [];
    this.byName.forEach(({ id }, name) => {
      if (id >= count) this.byName.delete(name);
    });
  }

  /** The table for the native dispatcher, ordered by id, with the commands' current names. */
  compileForNative(): NativeCommand[] {
    const { native } = this.compiled;
    const currentNames: string[] = [];
    this.byName.forEach(({ id }, name) => {
      currentNames[id] = name;
    });
    return this.all.map((command) => {
      const { id } = command;
      native[id] ??= toNative(command);
      const name = command.parent === undefined ? (currentNames[id] ?? '') : command.name;
      return name === command.name ? native[id] : { ...native[id], name };
    });
  }
}

function toNative(command: Command): NativeCommand {
  const { spec, legacyKeys } = command;
  const isKeyRead =
    spec.flags?.includes('readonly') &&
    command.keySpecs.length > 0 &&
    readsOnlyKeys(command.group, command.fullName);
  return {
    id: command.id,
    name: command.name,
    fullName: command.fullName,
    parentId: command.parent?.id ?? -1,
    arity: spec.arity,
    flags: command.flags,
    categories: command.categories,
    symbol: typeof spec.handler === 'object' ? spec.handler.native : '',
    firstKey: legacyKeys.firstKey,
    lastKey: legacyKeys.lastKey,
    keyStep: legacyKeys.keyStep,
    element: isCollectionGroup(command.group) ? elementOf(spec) : -1,
    keySpecs: ([] as number[]).concat(...command.keySpecs.map(encodeKeySpec)),
    replicaNeeds: mask(REPLICA_FEATURE, replicaNeedsOf(command)),
    traits:
      mask(COMMAND_TRAIT, spec.traits ?? []) |
      (isKeyRead ? COMMAND_TRAIT.readsOnlyKeys : 0) |
      (command.keySpecs.length > 0 && loadsStrings(command.group, command.fullName)
        ? COMMAND_TRAIT.loadsStrings
        : 0),
    keyRule: GET_KEYS_NAMES.indexOf(spec.getKeys ?? 'none'),
    dbArgs: DB_ARGS_NAMES.indexOf(spec.dbArgs ?? 'none'),
  };
}

export function replicaNeedsOf({ group, spec }: Command): ReplicaFeature[] {
  return [...(TYPE_OF_GROUP.get(group)?.replicaNeeds ?? []), ...(spec.replicaNeeds ?? [])];
}

function elementOf({ handler }: CommandSpec): number {
  return typeof handler === 'object' ? (handler.element ?? 0) : 0;
}

export const KEY_SPEC_INTS = 8;
export const BEGIN_SEARCH = { unknown: 0, index: 1, keyword: 2 } as const;
export const FIND_KEYS = { unknown: 0, range: 1, keynum: 2 } as const;

/**
 * A key spec as numbers: KEY_FLAG bits; BEGIN_SEARCH type with (index, 0), as the core never searches for a keyword;
 * FIND_KEYS type with (lastKey, keyStep, limit) or (keyNumIndex, firstKey, keyStep). Unused numbers are 0.
 */
export function encodeKeySpec({ flags, begin, find }: KeySpec): number[] {
  const out = [mask(KEY_FLAG, flags), BEGIN_SEARCH[begin.type]];
  out.push(begin.type === 'index' ? begin.index : 0, 0);
  out.push(FIND_KEYS[find.type]);
  if (find.type === 'range') out.push(find.lastKey, find.keyStep, find.limit);
  else if (find.type === 'keynum') out.push(find.keyNumIndex, find.firstKey, find.keyStep);
  else out.push(0, 0, 0);
  return out;
}

/** As in Valkey, a subcommand's name ends at a zero byte, while a command's name is binary-safe. */
function subcommandOf(container: Command, name: string): Command | undefined {
  const end = name.indexOf('\0');
  return container.subcommands.get((end < 0 ? name : name.slice(0, end)).toLowerCase());
}

/** A container whose only implemented subcommand is HELP does not count as implemented. */
function isBuilt(spec: CommandSpec): boolean {
  if (spec.handler !== undefined) return true;
  return spec.subcommands?.some((sub) => sub.name !== 'help' && isBuilt(sub)) ?? false;
}

const NO_SUBCOMMANDS = new Map<string, Command>();

function compile(
  all: Command[],
  group: CommandGroup,
  spec: CommandSpec,
  parent: Command | undefined,
  includeUnbuilt: boolean,
): Command {
  const keySpecs = spec.keys ?? [];
  const { range, movable } = legacyKeyRange(keySpecs);
  const flags = mask(COMMAND_FLAG, spec.flags ?? []) | (movable ? COMMAND_FLAG.movablekeys : 0);
  const categories = mask(ACL_CATEGORY, spec.categories ?? []);
  const subcommands = spec.subcommands === undefined ? NO_SUBCOMMANDS : new Map<string, Command>();
  const command: Command = {
    id: all.length,
    name: spec.name,
    fullName: parent === undefined ? spec.name : `${parent.name}|${spec.name}`,
    group,
    spec,
    parent,
    subcommands,
    flags,
    categories: categories | impliedCategories(flags, categories),
    keySpecs,
    keySpecFlags: keySpecs.map((keySpec) => mask(KEY_FLAG, keySpec.flags)),
    legacyKeys: range,
  };
  all.push(command);
  for (const sub of spec.subcommands ?? []) {
    if (!includeUnbuilt && !isBuilt(sub)) continue;
    if (subcommands.has(sub.name)) throw new Error(`command '${spec.name}|${sub.name}' is declared twice`);
    subcommands.set(sub.name, compile(all, group, sub, command, includeUnbuilt));
  }
  return command;
}

/**
 * Categories that follow from flags. Scripting commands are the exception to `readonly`: EVAL_RO and FCALL_RO read only
 * what the script reads, so @read does not grant them.
 */
function impliedCategories(flags: number, declared: number): number {
  let implied = flags & COMMAND_FLAG.fast ? ACL_CATEGORY.fast : ACL_CATEGORY.slow;
  if (flags & COMMAND_FLAG.write) implied |= ACL_CATEGORY.write;
  if (flags & COMMAND_FLAG.readonly && !(declared & ACL_CATEGORY.scripting)) implied |= ACL_CATEGORY.read;
  if (flags & COMMAND_FLAG.admin) implied |= ACL_CATEGORY.admin | ACL_CATEGORY.dangerous;
  if (flags & COMMAND_FLAG.pubsub) implied |= ACL_CATEGORY.pubsub;
  if (flags & COMMAND_FLAG.blocking) implied |= ACL_CATEGORY.blocking;
  return implied;
}

const NO_KEYS: LegacyKeyRange = { firstKey: 0, lastKey: 0, keyStep: 0 };

/**
 * The legacy range covers consecutive plain ranges at fixed positions. Any other spec, and any spec flagged as incomplete, makes
 * the command's keys movable.
 */
function legacyKeyRange(specs: readonly KeySpec[]): { range: LegacyKeyRange; movable: boolean } {
  const fixed = specs.filter(isFixedRange);
  if (specs.length === 1 && fixed.length === 1) {
    const { begin, find, flags } = fixed[0]!;
    return {
      range: {
        firstKey: begin.index,
        lastKey: absoluteLastKey(begin.index, find.lastKey),
        keyStep: find.keyStep,
      },
      movable: flags.includes('incomplete'),
    };
  }

  let movable = fixed.length < specs.length;
  let firstKey = 0;
  let lastKey = 0;
  for (const { begin, find, flags } of fixed) {
    if (find.keyStep !== 1 || (lastKey !== 0 && lastKey !== begin.index - 1)) {
      movable = true;
      continue;
    }
    if (flags.includes('incomplete')) movable = true;
    if (firstKey === 0) firstKey = begin.index;
    lastKey = absoluteLastKey(begin.index, find.lastKey);
  }
  return { range: firstKey === 0 ? NO_KEYS : { firstKey, lastKey, keyStep: 1 }, movable };
}

function absoluteLastKey(firstKey: number, lastKey: number): number {
  return lastKey < 0 ? lastKey : firstKey + lastKey;
}

type FixedRange = KeySpec & { begin: { type: 'index' }; find: { type: 'range' } };

function isFixedRange(spec: KeySpec): spec is FixedRange {
  return spec.begin.type === 'index' && spec.find.type === 'range';
}

function mask<T extends string>(bits: Readonly<Record<T, number>>, names: readonly T[]): number {
  // A loop would make this hot enough to start V8's optimizer, whose code adds 4 MB to an idle server.
  return names.reduce((result, name) => result | bits[name], 0);
}

/** Also has the commands that only a node of a failover group serves. */
export const KNOWN_GROUPS = [...ALL_GROUPS, failoverGroupCommands];
