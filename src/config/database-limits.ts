// The value of `database-maxmemory`: how it is read, merged and printed.

import { asciiLower } from '../base/bytes.js';
import { formatMemory, parseMemory } from './numbers.js';
import type { Codec, Parsed } from './parameter.js';

/** Databases `first` to `last` with one limit, in bytes. 0: no limit. */
export interface LimitedRange {
  readonly first: number;
  readonly last: number;
  readonly bytes: bigint;
}

export interface DatabaseLimits {
  /** The limit of the databases that no range names. */
  readonly others: bigint;
  /** In order and disjoint. Adjacent ranges have different limits, so equal settings have equal texts. */
  readonly ranges: readonly LimitedRange[];
}

const NO_LIMITS: DatabaseLimits = { others: 0n, ranges: [] };
const MAX_BYTES = BigInt(Number.MAX_SAFE_INTEGER);
const SYNTAX = 'argument must be pairs of databases and a size, such as "* 64mb 0 none 100-199 1gb"';

/** The limit of a database in bytes. 0: none. */
export function limitOf({ others, ranges }: DatabaseLimits, db: number): number {
  return Number(ranges.find(({ first, last }) => first <= db && db <= last)?.bytes ?? others);
}

/** Reads the value that CONFIG GET returns. Returns null if the text is invalid. */
export function parseDatabaseLimits(text: string): DatabaseLimits | null {
  const parsed = mergePairs(NO_LIMITS, text.split(' ').filter(Boolean));
  return 'error' in parsed ? null : parsed.value;
}

function parseSize(word: string): bigint | null {
  if (asciiLower(word) === 'none') return 0n;
  const bytes = /^\d/.test(word) ? parseMemory(word) : null;
  return bytes !== null && bytes <= MAX_BYTES ? bytes : null;
}

/** Gives the databases `first` to `last` a limit of their own or, for null, takes it away. */
function withRange(
  ranges: readonly LimitedRange[],
  first: number,
  last: number,
  bytes: bigint | null,
): LimitedRange[] {
  const pieces = [
    ...ranges.map((range) => ({ ...range, last: Math.min(range.last, first - 1) })),
    ...(bytes === null ? [] : [{ first, last, bytes }]),
    ...ranges.map((range) => ({ ...range, first: Math.max(range.first, last + 1) })),
  ];
  const joined: typeof pieces = [];
  for (const piece of pieces.filter((range) => range.first <= range.last)) {
    const previous = joined.at(-1);
    if (previous?.bytes === piece.bytes && previous.last + 1 === piece.first) previous.last = piece.last;
    else joined.push(piece);
  }
  return joined;
}

function mergePairs(previous: DatabaseLimits, words: readonly string[]): Parsed<DatabaseLimits> {
  if (words.length % 2 !== 0) return { error: SYNTAX };
  let { others, ranges } = previous;
  for (let i = 0; i < words.length; i += 2) {
    const [databases, size] = [words[i]!, words[i + 1]!];
    const bytes = parseSize(size);
    if (databases === '*' && bytes !== null) {
      others = bytes;
      continue;
    }
    const match = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(databases);
    if (match === null || (bytes === null && asciiLower(size) !== 'default')) return { error: SYNTAX };
    const [first, last] = [Number(match[1]), Number(match[2] ?? match[1])];
    if (first > last) return { error: `the range ${databases} ends before it begins` };
    ranges = withRange(ranges, first, last, bytes);
  }
  return { value: { others, ranges } };
}

function formatPairs({ others, ranges }: DatabaseLimits, formatSize: (bytes: bigint) => string): string {
  const pairs = ranges.map(
    ({ first, last, bytes }) =>
      `${first === last ? first : `${first}-${last}`} ${bytes === 0n ? 'none' : formatSize(bytes)}`,
  );
  return [...(others === 0n ? [] : [`* ${formatSize(others)}`]), ...pairs].join(' ');
}

/** Each value is merged into the previous one. Only an empty value removes all limits. */
export const databaseLimits: Codec<DatabaseLimits> = {
  multiple: true,
  default: NO_LIMITS,
  parse(words, previous): Parsed<DatabaseLimits> {
    const given = words.flatMap((word) => word.split(/[ \t]/)).filter(Boolean);
    return given.length === 0 ? { value: NO_LIMITS } : mergePairs(previous, given);
  },
  format: (limits) => formatPairs(limits, String),
  rewrite(name, limits) {
    const pairs = formatPairs(limits, formatMemory);
    return [{ text: `${name} ${pairs || '""'}`, force: pairs !== '' }];
  },
};
