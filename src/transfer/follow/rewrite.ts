/** Turns commands of a replication log into commands that the target accepts from a client. `words` is `args` as text. */

import type { Argument } from '../../client/connection.js';
import type { KeyReference } from '../../commands/keys.js';
import type { KeyName } from '../server/shard.js';

/** The positions of every LIMIT of XADD or XTRIM. The options end at the entry ID. */
function streamLimits(words: readonly string[]): Set<number> {
  const limits = new Set<number>();
  for (let i = 2; i < words.length && !/^[\d*]/.test(words[i]!); i++) {
    const option = words[i]!.toLowerCase();
    if (option === 'limit') limits.add(i);
    if (option.startsWith('idmp')) i += option === 'idmp' ? 2 : 1;
    if (/^(maxlen|minid|limit)$/.test(option)) i += /^[=~]$/.test(words[i + 1] ?? '') ? 2 : 1;
  }
  return limits;
}

/** The key that MOVE or COPY writes, which can be in another database than `db`. Null for other commands. */
export function destinationOf(name: string, words: readonly string[], db: number): KeyName | null {
  if (name === 'move') return { db: Number(words[2]), key: words[1]! };
  if (name !== 'copy') return null;
  const option = words.findLastIndex((word, i) => i > 2 && /^db$/i.test(word));
  return { db: option < 0 ? db : Number(words[option + 1]), key: words[2]! };
}

/** The text before and after the `*` in the key name of each BY and GET pattern of SORT. */
export function sortPatterns(words: readonly string[]): [prefix: string, suffix: string][] {
  const patterns: [string, string][] = [];
  for (let i = 2; i < words.length; i++) {
    if (/^store$/i.test(words[i]!)) i++;
    else if (/^(by|get)$/i.test(words[i]!)) {
      const match = /^([^*]*)\*(.*?)(->.+)?$/s.exec(words[++i]!);
      if (match !== null) patterns.push([match[1]!, match[2]!]);
    }
  }
  return patterns;
}

/** Whether the command overwrites values but keeps the keys' deadlines. */
export function keepsDeadline(name: string, words: readonly string[], keys: KeyReference[]): boolean {
  if (name !== 'set' && name !== 'msetex') return false;
  return words.slice(keys.at(-1)!.position + 2).some((word) => /^keepttl$/i.test(word));
}

/**
 * Keeps only the last time option. If the option was repeated, Valkey has rewritten only the last one to PXAT,
 * and a client cannot mix units.
 */
function keepLastTime(options: Buffer[]): Buffer[] {
  const times = options.flatMap((option, i) => (/^[ep]x(at)?$/i.test(option.toString()) ? [i] : []));
  const overridden = times.slice(0, -1).flatMap((i) => [i, i + 1]);
  return options.filter((_, i) => !overridden.includes(i));
}

/** Before Valkey 9.2, an empty bound of a score range meant 0. */
const withNumericBounds = (args: Buffer[], min: number): Buffer[] =>
  args.map((arg, i) =>
    (i === min || i === min + 1) && /^\(?$/.test(`${arg}`) ? Buffer.from(`${arg}0`) : arg,
  );

/** Adds the mark of native/core/commands/source_rules.h, for a source whose command answers as in Valkey 9.1.3. */
export function markedAsFixed(name: string, args: Buffer[]): Buffer[] {
  return /^z(inter|range)store$/.test(name)
    ? args.with(0, Buffer.from(`z${name.slice(1).toUpperCase()}`))
    : args;
}

export function toClientSyntax(name: string, words: readonly string[], args: Buffer[]): Buffer[] {
  switch (name) {
    case 'xadd':
    case 'xtrim': {
      // The primary has made the trim exact, which excludes LIMIT.
      const limits = streamLimits(words);
      return args.filter((_, i) => !limits.has(i) && !limits.has(i - 1));
    }
    case 'hsetex':
    case 'hpexpireat': {
      // Redis also takes options after the fields.
      const start = words.findIndex((word, i) => i > 1 && /^fields$/i.test(word));
      const end = start + 2 + Number(words[start + 1]) * (name === 'hsetex' ? 2 : 1);
      const options = keepLastTime([...args.slice(2, start), ...args.slice(end)]);
      return [...args.slice(0, 2), ...options, ...args.slice(start, end)];
    }
    case 'zremrangebyscore':
      return withNumericBounds(args, 2);
    case 'zrangestore':
      return words.slice(5).some((word) => /^byscore$/i.test(word)) ? withNumericBounds(args, 3) : args;
    case 'msetex': {
      const end = 2 + Number(words[1]) * 2;
      return [...args.slice(0, end), ...keepLastTime(args.slice(end))];
    }
    case 'set': {
      // Drop the conditions: the source has already checked them, and Redis accepts combinations that the
      // target may refuse.
      const kept = args.slice(0, 3);
      for (let i = 3; i < args.length; i++) {
        if (/^if/i.test(words[i]!)) i++;
        else if (!/^(nx|xx|get)$/i.test(words[i]!)) kept.push(args[i]!);
      }
      return kept;
    }
    default:
      return args;
  }
}

const DIALECT_MARK = /^(jSON|JsON|JSoN)\./;

/** The dialect in which a logged JSON write has run. */
export function dialectOf(loggedName: string, fromRedis: boolean): 'redis' | 'valkey' {
  return (DIALECT_MARK.test(loggedName) ? loggedName.startsWith('j') : fromRedis) ? 'redis' : 'valkey';
}

/**
 * Marks a JSON write with its source's dialect, unless it has a mark. The marks are those of
 * native/core/commands/json_marks.h.
 */
export function withDialect(
  args: readonly Argument[],
  loggedName: string,
  fromRedis: boolean,
): readonly Argument[] {
  if (!/^json\./i.test(loggedName)) return args;
  if (DIALECT_MARK.test(loggedName)) return args.with(0, loggedName);
  return args.with(0, (fromRedis ? 'jSON' : 'JSoN') + loggedName.slice(4));
}

/** One command per key, with the key first, if the keys are independent. A propagated command has already met its NX or XX condition. */
export function splitByKey(name: string, args: Buffer[], keys: KeyReference[]): Argument[][] | null {
  if (name === 'del' || name === 'unlink') return keys.map(({ position }) => [name, args[position]!]);
  if (name === 'json.mset' || name === 'ts.madd') {
    // The triples of one key stay together, because JSON.MSET checks all paths before it sets the first.
    const byKey = new Map<string, Argument[]>();
    for (const { position } of keys) {
      const key = args[position]!.toString('latin1');
      if (!byKey.has(key)) byKey.set(key, [name]);
      byKey.get(key)!.push(...args.slice(position, position + 3));
    }
    return [...byKey.values()];
  }
  if (name !== 'mset' && name !== 'msetnx' && name !== 'msetex') return null;
  const options = keepLastTime(args.slice(keys.at(-1)!.position + 2));
  const expiry = options.filter((option) => !/^[nx]x$/i.test(option.toString()));
  return keys.map(({ position }) => ['SET', args[position]!, args[position + 1]!, ...expiry]);
}
