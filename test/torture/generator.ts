/**
 * Draws random operations from test/interop/differential/grammar, and spreads them over databases and hash
 * tags.
 */
import { getKeys } from '../../src/commands/keys.js';
import { type Command, CommandTable } from '../../src/commands/registry.js';
import { COMMAND_FLAG } from '../../src/commands/spec.js';
import { Grammar, groups } from '../interop/differential/grammar/index.js';
import { json } from '../interop/differential/grammar/json.js';
import { type Context, type Group, isEpisode } from '../interop/differential/grammar/pattern.js';
import { redisAdditions } from '../interop/differential/grammar/redis.js';
import type { Command as GrammarCommand } from '../interop/differential/pair.js';
import type { Random } from '../interop/differential/random.js';
import { isIncomparable } from '../interop/differential/versions.js';
import { bloom } from './bloom-grammar.js';
import { LARGE_NAMESPACE, NAMESPACES, type Templates } from './dataset.js';
import { Deadlines, withMirror } from './determinism.js';
import {
  cacheTraffic,
  hugeValues,
  jsonGrowth,
  largeCollections,
  otherWrites,
  packedCollections,
} from './grammar.js';
import type { Call, Namespace, Operation } from './operation.js';
import { pathHashes } from './path-hash-grammar.js';
import { recentAdditions } from './recent-grammar.js';
import { searchIndexes } from './search-grammar.js';
import { sketches } from './sketch-grammar.js';
import { streamAdditions } from './stream-grammar.js';
import { timeSeries } from './time-series-grammar.js';
import { vectorSets } from './vector-set-grammar.js';

const table = new CommandTable();
const isWrite = (command: Command): boolean => (command.flags & COMMAND_FLAG.write) !== 0;

/** Whether a replica refuses the call. A script counts as the command that it wraps, and as a write if it wraps none. */
export function isWriteCall({ args, keys }: Call): boolean {
  const command = table.resolve(args[0] === 'EVAL' ? args.slice(3 + keys.length) : [...args]);
  return command === undefined || isWrite(command);
}

const NON_DATA_GROUPS = ['connection', 'server', 'transactions', 'scenes'];
/** Read commands to skip: their replies depend on encoding or chance, or (LCS) they take quadratic time. */
const UNSUITABLE_READS = /^(object|memory|xinfo|dump|lcs|.scan|.rand)/;
/**
 * Commands that Valkey propagates verbatim, or not at all, although a replica may compute a different result.
 */
const INEXACT_IN_VALKEY =
  /^(bitfield|xreadgroup|xclaim|xautoclaim|zremrangebylex|zrangestore|sort|geo(radius|searchstore))/;
/** Valkey propagates such a command with mixed units, which it cannot read back from an AOF. */
const repeatsTimeOption = (name: string, args: readonly string[]): boolean =>
  /^[mh]setex$/.test(name) && args.filter((arg) => /^[ep]x(at)?$/i.test(arg)).length > 1;
/**
 * Commands that are generated elsewhere: MIGRATE and RESTORE-ASKING by key-migration.ts, FLUSHSLOT by
 * `Cluster.slotFlushes`, and FT._SHARDWRITE by the nodes of a cluster.
 */
const CLUSTER_COMMANDS = ['migrate', 'restore-asking', 'cluster|flushslot', 'ft._shardwrite'];

export interface Profile {
  /** Leave out the commands that span slots. */
  readonly cluster?: boolean;
  /** Add cache traffic, for a server with `maxmemory`. */
  readonly cache?: boolean;
  /** Leave out the commands that Valkey lacks. */
  readonly withoutRedis?: boolean;
  /** Leave out the types that Valkey needs modules for. */
  readonly withoutModules?: boolean;
  /** A node runs Valkey: leave out the commands whose effect it may not replicate exactly. */
  readonly valkeyNode?: boolean;
}

export class Generator {
  readonly #groups: readonly Group[];
  #general: Grammar;
  readonly #large: Grammar;
  readonly #deadlines = new Deadlines();

  constructor(
    templates: Templates,
    private readonly profile: Profile,
  ) {
    const data = groups.filter((group) => !NON_DATA_GROUPS.includes(group.name));
    this.#groups = [
      ...data,
      ...(profile.withoutRedis ? [] : [redisAdditions, recentAdditions]),
      ...(profile.withoutModules
        ? []
        : [
            json,
            jsonGrowth,
            bloom,
            sketches,
            timeSeries,
            pathHashes,
            vectorSets,
            searchIndexes,
            streamAdditions,
          ]),
      otherWrites(templates),
      packedCollections,
      ...(profile.cache ? [cacheTraffic] : []),
    ];
    this.#general = new Grammar(this.#groups);
    this.#large = new Grammar([largeCollections, ...(profile.cache ? [] : [hugeValues])]);
  }

  /** Favors some command groups at random, so that rare sequences within a group occur. */
  reweigh(random: Random): void {
    const factor = (group: Group): number => (group === cacheTraffic ? 3 : random.pick([1, 1, 8]));
    this.#general = new Grammar(
      this.#groups.map((group) => ({ ...group, weight: group.weight * factor(group) })),
    );
  }

  next(random: Random, namespaces: readonly Namespace[] = NAMESPACES): Operation {
    const large = namespaces.includes(LARGE_NAMESPACE) && random.chance(0.15);
    const namespace = large ? LARGE_NAMESPACE : random.pick(namespaces);
    const grammar = large && random.chance(0.5) ? this.#large : this.#general;
    const context: Context = { random, commands: [], anyCommand: () => ({ args: ['PING'] }) };
    const size = random.chance(0.1) ? random.int(2, 5) : 1;
    const calls: Call[] = [];
    // If the grammar returns several commands, run them in a transaction: some would block forever outside
    // one.
    let transaction = false;
    while (calls.length < size) {
      const steps = grammar.next(context);
      const adapted = steps.flatMap((step) =>
        isEpisode(step) ? [] : this.#adapt(random, step, namespace.tag),
      );
      transaction ||= steps.length > 1 && adapted.length > 0;
      calls.push(...adapted);
    }
    return { ...namespace, calls, transaction };
  }

  #adapt(random: Random, step: GrammarCommand, tag: string): Call[] {
    const args = [...step.args];
    const command = table.resolve(args);
    if (command === undefined || isIncomparable(args)) return [];
    const { arity } = command.spec;
    if (arity > 0 ? args.length !== arity : args.length < -arity) return [];
    const name = command.fullName;
    if (this.profile.valkeyNode && (INEXACT_IN_VALKEY.test(name) || repeatsTimeOption(name, args))) return [];
    const positions = new Set(getKeys(command, args).map((key) => key.position));
    const unstableReply = step.rule !== undefined;
    if (!isWrite(command)) {
      if (positions.size === 0 || unstableReply || UNSUITABLE_READS.test(name) || random.chance(0.5))
        return [];
    }
    const patterns = name.startsWith('sort') && args.some((arg) => /^(by|get)$/i.test(arg));
    if (this.profile.cluster && (positions.size === 0 || patterns)) return [];
    // MIGRATE can separate the keys of a rule, and a RENAME then ends the rule.
    if (this.profile.cluster && name === 'ts.createrule') return [];
    // Drop the flush's options, such as ASYNC: the step decides whether freeing is lazy (scenarios.ts).
    if (this.profile.cache && name.startsWith('flush')) args.length = 1;

    for (const [i, arg] of args.entries()) {
      if (positions.has(i) || (patterns && arg.includes('*'))) args[i] = tag + arg;
    }
    this.#deadlines.rewrite(name, args);
    const keys = [...positions].map((position) => args[position]!);
    const calls = withMirror(name, { args, keys, unstableReply });
    if (calls.length !== 1 || calls[0]!.mirror || keys.length === 0 || !random.chance(0.05)) return calls;
    const script = ['EVAL', 'return server.pcall(unpack(ARGV))', String(keys.length), ...keys, ...args];
    return [{ args: script, keys, unstableReply }];
  }
}

/** Those of the server's write commands that the generator does not produce. */
export function findUngenerated(
  writeCommands: readonly string[],
  generator: Generator,
  random: Random,
): string[] {
  const missing = new Set(writeCommands.filter((name) => !CLUSTER_COMMANDS.includes(name)));
  for (let draws = 0; draws < 1_000_000 && missing.size > 0; draws++) {
    for (const { args } of generator.next(random).calls) missing.delete(table.resolve(args)!.fullName);
  }
  return [...missing];
}
