/** Scales a sample up to the database, and groups it by key prefix. */
import type { Bytes, SampledKey } from '../../http/api/contract.js';
import type { NodeSample } from './sampler.js';

/**
 * Matches a part of a key name that is an ID: a number, a hexadecimal string or a UUID, with or without the
 * braces of a hash tag.
 */
const IDENTIFIER = /^\{?(\d+|[\da-f-]{16,}|(?=[a-f]*\d)[\da-f]{8,})\}?$/i;
const ANY_IDENTIFIER = '<id>';
const MAX_SKIPPED_DEPTH = 8;

export interface WeightedKey extends SampledKey {
  /** How many keys of the database this one stands for. */
  readonly weight: number;
  readonly lfu: boolean;
}

export interface Totals {
  readonly keys: number;
  readonly memory: number;
  readonly sampled: number;
}

export interface PrefixGroup extends Totals {
  /** The parts of the prefix; empty for the names that have no separator. */
  readonly path: readonly Bytes[];
  /** Whether the key names have more parts after `path`. */
  readonly continues: boolean;
}

export function weigh(nodes: readonly NodeSample[]): WeightedKey[] {
  return nodes.flatMap(({ found, keys, complete, lfu }) => {
    const weight = complete ? 1 : Math.max(1, keys / found.size);
    return Array.from(found.values(), (key) => ({ ...key, weight, lfu }));
  });
}

export function sumOf(groups: readonly Totals[]): Totals {
  const sum = (name: keyof Totals): number => groups.reduce((total, group) => total + group[name], 0);
  return { keys: sum('keys'), memory: sum('memory'), sampled: sum('sampled') };
}

export function totalsOf({ weight, memory }: WeightedKey): Totals {
  return { keys: weight, memory: weight * memory, sampled: 1 };
}

/** The groups one level below `parent`, largest first. A level with only one group is skipped. */
export function groupByPrefix(
  keys: readonly WeightedKey[],
  separator: string,
  parent: readonly Bytes[],
): PrefixGroup[] {
  const depth = parent.length;
  const groups = new Map<string, PrefixGroup>();
  for (const key of keys) {
    const parts = key.name.bytes.split(separator, depth + 2);
    const continues = parts.length > depth + 1;
    const named = parts.slice(0, depth + 1).map((part) => (IDENTIFIER.test(part) ? ANY_IDENTIFIER : part));
    if (parts.length <= depth || parent.some((part, i) => part !== named[i])) continue;
    const path = depth === 0 && !continues ? [] : named;
    const id = `${continues}${path.at(-1) ?? ''}`;
    const before = groups.get(id);
    groups.set(id, { path, continues, ...(before ? sumOf([before, totalsOf(key)]) : totalsOf(key)) });
  }
  const [first, second] = groups.values();
  if (first?.continues && second === undefined && depth < MAX_SKIPPED_DEPTH)
    return groupByPrefix(keys, separator, first.path);
  return [...groups.values()].sort((a, b) => b.memory - a.memory);
}
