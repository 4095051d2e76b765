/**
 * Finds the key arguments of a command, and how each is accessed.
 *
 * Key specs cover most commands. If the keys (SORT ... STORE) or the kind of access (SET ... GET) depend on options, a
 * command-specific function does. The precedence is as in Valkey: specs first, unless one has variable flags; the function if the
 * specs fail.
 */

import type { Command } from './registry.js';
import { type FindKeys, type GetKeysName, KEY_FLAG, type KeySpec } from './spec.js';

export interface KeyReference {
  /** Index into the argument vector. */
  readonly position: number;
  /** KEY_FLAG bits; 0 where a fallback does not know. */
  readonly flags: number;
}

type GetKeys = (args: readonly string[]) => KeyReference[];

const READ = KEY_FLAG.RO | KEY_FLAG.access;
const READ_UPDATE = KEY_FLAG.RW | KEY_FLAG.access | KEY_FLAG.update;
const OVERWRITE = KEY_FLAG.OW | KEY_FLAG.update;
const MOVE_SOURCE = KEY_FLAG.RW | KEY_FLAG.access | KEY_FLAG.delete;

/** Whether the command can have keys; `not_key` specs only route it to a slot. */
export function hasKeys(command: Command): boolean {
  return command.spec.getKeys !== undefined || hasRealKeySpec(command);
}

/**
 * The keys of a call, in the order Valkey reports them. Empty if there are none or the arguments are invalid.
 * The number of arguments must have been checked against the command's arity.
 */
export function getKeys(command: Command, args: readonly string[]): KeyReference[] {
  const variable = command.keySpecFlags.some((flags) => flags & KEY_FLAG.variable_flags);
  // The spec of XREADGROUP would take a group or consumer named STREAMS for the option.
  if (!variable && hasRealKeySpec(command) && command.spec.getKeys !== 'xread') {
    const keys = keysFromSpecs(command, args);
    if (keys !== undefined) return keys;
  }
  const { getKeys } = command.spec;
  return getKeys === undefined ? [] : GET_KEYS[getKeys](args);
}

function hasRealKeySpec(command: Command): boolean {
  return command.keySpecFlags.some((flags) => !(flags & KEY_FLAG.not_key));
}

/** Undefined if a spec does not fit the arguments or is flagged as incomplete. */
function keysFromSpecs(command: Command, args: readonly string[]): KeyReference[] | undefined {
  const keys: KeyReference[] = [];
  for (const [i, spec] of command.keySpecs.entries()) {
    const flags = command.keySpecFlags[i]!;
    if (flags & KEY_FLAG.not_key) continue;
    const begin = beginOf(spec, args);
    if (begin === 'keyword absent') continue;
    if (begin === undefined) return undefined;
    const range = rangeOf(spec.find, begin, args);
    if (range === undefined) return undefined;
    const { first, last, step } = range;
    // An open-ended range of keys may be empty: PFMERGE needs no source key.
    if (keys.length > 0 && spec.find.type === 'range' && spec.find.lastKey === -1 && first === args.length)
      continue;
    if (last >= args.length || last < first || first >= args.length) return undefined;
    for (let position = first; position <= last; position += step) keys.push({ position, flags });
    if (flags & KEY_FLAG.incomplete) return undefined;
  }
  return keys;
}

function beginOf({ begin }: KeySpec, args: readonly string[]): number | 'keyword absent' | undefined {
  if (begin.type === 'index') return begin.index;
  if (begin.type === 'unknown') return undefined;
  const forwards = begin.startFrom > 0;
  const start = forwards ? begin.startFrom : args.length + begin.startFrom;
  // The last argument of a forward search and the first of a backward one cannot be followed by a key.
  const end = forwards ? args.length - 1 : 1;
  const step = start <= end ? 1 : -1;
  for (let i = start; i !== end && i >= 1 && i < args.length; i += step) {
    if (isWord(args[i]!, begin.keyword)) return i + 1;
  }
  return 'keyword absent';
}

function rangeOf(
  find: FindKeys,
  begin: number,
  args: readonly string[],
): { first: number; last: number; step: number } | undefined {
  if (find.type === 'unknown') return undefined;
  if (find.type === 'keynum') {
    const count = parseCount(args[begin + find.keyNumIndex]);
    if (count === undefined) return undefined;
    const first = begin + find.firstKey;
    return { first, last: first + (count - 1) * find.keyStep, step: find.keyStep };
  }
  const { lastKey, keyStep: step, limit } = find;
  if (lastKey >= 0) return { first: begin, last: begin + lastKey, step };
  if (limit === 0) return { first: begin, last: args.length + lastKey, step };
  return { first: begin, last: begin + Math.trunc((args.length - begin) / limit) + lastKey, step };
}

/** A number of keys the way key specs read it: a plain decimal integer that is not negative. */
function parseCount(text: string | undefined): number | undefined {
  if (text === undefined || !/^(0|[1-9]\d{0,18})$/.test(text)) return undefined;
  return Number(text);
}

/** Parses as C's atoi does: text after the digits is ignored, and no digits give 0. */
function atoi(text: string): number {
  const digits = /^[ \t-\r]*([+-]?\d+)/.exec(text)?.[1];
  if (digits === undefined) return 0;
  const max = 2n ** 63n - 1n;
  const value = BigInt(digits.replace('+', ''));
  return Number(BigInt.asIntN(32, value > max ? max : value < -max - 1n ? -max - 1n : value));
}

/** Case-insensitive equality as with C strings: an argument ends at its first zero byte. */
function isWord(arg: string, word: string): boolean {
  if (arg.length < word.length) return false;
  if (arg.length > word.length && arg.charCodeAt(word.length) !== 0) return false;
  return arg.slice(0, word.length).toLowerCase() === word.toLowerCase();
}

const GET_KEYS: Readonly<Record<GetKeysName, GetKeys>> = {
  set: setKeys,
  delex: delexKeys,
  exec: execKeys,
  bitfield: bitfieldKeys,
  sort: sortKeys,
  sort_ro: () => [{ position: 1, flags: READ }],
  migrate: migrateKeys,
  georadius: georadiusKeys,
  xread: xreadKeys,
  'numkeys-at-1': (args) => countedKeys(args, 1),
  'numkeys-at-2': (args) => countedKeys(args, 2),
  'store-at-1-numkeys-at-2': (args) => {
    const keys = countedKeys(args, 2);
    return keys.length === 0 ? keys : [...keys, { position: 1, flags: 0 }];
  },
};

/** The fallback for a key count that is not a plain integer. The command itself may still accept its leading digits. */
function countedKeys(args: readonly string[], countAt: number): KeyReference[] {
  const first = countAt + 1;
  const count = atoi(args[countAt]!);
  if (count < 1 || count > args.length - first) return [];
  return Array.from({ length: count }, (_, i) => ({ position: first + i, flags: 0 }));
}

function setKeys(args: readonly string[]): KeyReference[] {
  if (hasWord(args, 3, ['get'])) return [{ position: 1, flags: READ_UPDATE }];
  // IFEQ is not in this list, because Valkey reports SET ... IFEQ as an overwrite.
  const compares = hasWord(args, 3, ['ifne', 'ifdeq', 'ifdne']);
  return [{ position: 1, flags: compares ? KEY_FLAG.RW | KEY_FLAG.update : OVERWRITE }];
}

function delexKeys(args: readonly string[]): KeyReference[] {
  const compares = hasWord(args, 2, ['ifeq', 'ifne', 'ifdeq', 'ifdne']);
  return [{ position: 1, flags: (compares ? KEY_FLAG.RW : KEY_FLAG.RM) | KEY_FLAG.delete }];
}

/** The keys of the conditions; none if one is malformed. */
function execKeys(args: readonly string[]): KeyReference[] {
  const keys: KeyReference[] = [];
  for (let i = 1; i < args.length;) {
    const arg = args[i]!;
    const compares = isWord(arg, 'ifeq') || isWord(arg, 'ifne');
    if (!compares && !isWord(arg, 'nx') && !isWord(arg, 'xx')) return [];
    keys.push({ position: i + 1, flags: READ });
    i += compares ? 3 : 2;
    if (i > args.length) return [];
  }
  return keys;
}

function hasWord(args: readonly string[], from: number, words: readonly string[]): boolean {
  return args.slice(from).some((arg) => words.some((word) => isWord(arg, word)));
}

/** Read-only if there are only GET and OVERFLOW operations. Anything that does not parse counts as a write. */
function bitfieldKeys(args: readonly string[]): KeyReference[] {
  let flags = READ;
  for (let i = 2; i < args.length; i++) {
    const arg = args[i]!;
    const following = args.length - i - 1;
    if (isWord(arg, 'get') && following >= 2) {
      i += 2;
    } else if (isWord(arg, 'overflow') && following >= 1) {
      i += 1;
    } else {
      flags = READ_UPDATE;
      break;
    }
  }
  return [{ position: 1, flags }];
}

/** The last of several STORE options wins, as in SORT itself. */
function sortKeys(args: readonly string[]): KeyReference[] {
  const source = { position: 1, flags: READ };
  let store: KeyReference | undefined;
  for (let i = 2; i < args.length; i++) {
    const arg = args[i]!;
    if (isWord(arg, 'limit')) i += 2;
    else if (isWord(arg, 'get') || isWord(arg, 'by')) i += 1;
    else if (isWord(arg, 'store') && i + 1 < args.length) store = { position: ++i, flags: OVERWRITE };
  }
  return store === undefined ? [source] : [source, store];
}

/** The key argument or, if that is empty, the keys after KEYS. */
function migrateKeys(args: readonly string[]): KeyReference[] {
  let first = 3;
  let count = 1;
  for (let i = 6; i < args.length; i++) {
    const arg = args[i]!;
    if (isWord(arg, 'keys')) {
      if (args[3] !== '') return [];
      first = i + 1;
      count = args.length - first;
      break;
    }
    if (isWord(arg, 'auth')) i += 1;
    else if (isWord(arg, 'auth2')) i += 2;
  }
  return Array.from({ length: count }, (_, i) => ({ position: first + i, flags: MOVE_SOURCE }));
}

/** The last of several STORE and STOREDIST options wins, as in GEORADIUS itself. */
function georadiusKeys(args: readonly string[]): KeyReference[] {
  const source = { position: 1, flags: READ };
  let store: KeyReference | undefined;
  for (let i = 5; i + 1 < args.length; i++) {
    if (!isWord(args[i]!, 'store') && !isWord(args[i]!, 'storedist')) continue;
    i++;
    store = { position: i, flags: OVERWRITE };
  }
  return store === undefined ? [source] : [source, store];
}

/** The first half of the arguments after STREAMS. That word may also be the name of a group or consumer. */
function xreadKeys(args: readonly string[]): KeyReference[] {
  for (let i = 1; i < args.length; i++) {
    if (isWord(args[i]!, 'group')) {
      i += 2;
    } else if (isWord(args[i]!, 'streams')) {
      const length = Math.floor((args.length - i - 1) / 2);
      return Array.from({ length }, (_, j) => ({ position: i + 1 + j, flags: READ }));
    }
  }
  return [];
}
