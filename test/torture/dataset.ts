/**
 * Initial values for the keys of the random command generator (test/interop/differential/grammar), so that
 * its commands meet every encoding and size.
 */
import { createHash } from 'node:crypto';
import type { Random } from '../interop/differential/random.js';
import { FAR_FUTURE_MS } from './determinism.js';
import { type Namespace, type Operation, onKey } from './operation.js';
import { MB, type Server } from './server.js';

export const TAGS = Array.from({ length: 6 }, (_, i) => `{t${i}}`);
export const DATABASES = [0, 1, 2, 15];
export const NAMESPACES: readonly Namespace[] = TAGS.flatMap((tag) => DATABASES.map((db) => ({ db, tag })));
/** Holds the large collections and the multi-megabyte strings. */
export const LARGE_NAMESPACE = NAMESPACES[0]!;
export const CACHE_KEYS_PER_NAMESPACE = 40;

const NOISE = createHash('shake128', { outputLength: 16 * MB })
  .digest()
  .toString('latin1');

/** Between `low` and `high` bytes, mostly incompressible. */
export function blob(random: Random, low: number, high: number): string {
  const length = random.int(low, high);
  if (random.chance(0.2)) return ''.padEnd(length, random.bytes(7));
  const start = random.int(0, NOISE.length - length);
  return NOISE.slice(start, start + length);
}

export const cacheValue = (random: Random): string => blob(random, 10_000, 100_000);

const KEY = 'template';
const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

/**
 * Commands that build a value of `size` elements, indexed by the letter that begins the key names of its
 * type.
 */
const BUILDERS: Record<string, (random: Random, size: number) => string[][]> = {
  k: (random, size) => [['SET', KEY, blob(random, size, size * 30)]],
  l: (random, size) => [['RPUSH', KEY, ...times(size, () => blob(random, 0, 60))]],
  s: (random, size) => {
    const prefix = random.pick(['m', '']);
    return [['SADD', KEY, ...times(size, (i) => prefix + i)]];
  },
  z: (random, size) => [
    ['ZADD', KEY, ...times(size, (i) => [`${random.int(-size, size) / 4}`, `m${i}`]).flat()],
  ],
  h: (random, size) => [
    ['HSET', KEY, ...times(size, (i) => [`f${i}`, i % 2 ? `${i}` : blob(random, 0, 60)]).flat()],
    ...times(size >> 5, (i) => ['HPEXPIREAT', KEY, `${FAR_FUTURE_MS + i}`, 'FIELDS', '1', `f${i * 7}`]),
  ],
  x: (random, size) => [
    ...times(Math.min(size, 3000), (i) => ['XADD', KEY, `12-${i}`, 'f', blob(random, 0, 20)]),
    ['XGROUP', 'CREATE', KEY, 'g0', '0'],
    ...['alice', 'bob'].map((name) => [
      ...['XREADGROUP', 'GROUP', 'g0', name],
      ...['COUNT', `${Math.min(Math.ceil(size / 3), 1000)}`, 'STREAMS', KEY, '>'],
    ]),
  ],
};

/** DUMP payloads. Restoring them refills the data set faster than building each value. */
export interface Templates {
  readonly values: readonly { letter: string; small: readonly string[]; large: string }[];
  readonly functions: string;
}

export const luaLibrary = (name: string, suffix: number): string =>
  `#!lua name=${name}\nserver.register_function('${name}', function(keys) return server.pcall('APPEND', keys[1], '${suffix}') end)`;

/** Leaves the server empty. */
export async function buildTemplates(
  server: Pick<Server, 'control' | 'call'>,
  random: Random,
): Promise<Templates> {
  const values = [];
  for (const [letter, build] of Object.entries(BUILDERS)) {
    const dump = async (size: number): Promise<string> =>
      (await server.control.pipeline([...build(random, size), ['DUMP', KEY], ['DEL', KEY]])).at(-2) as string;
    // Hashes of the middle size share their field names.
    const small = [await dump(1), await dump(random.int(6, 30)), await dump(random.int(100, 280))];
    values.push({ letter, small, large: await dump(random.int(2000, 12_000)) });
  }
  await server.call('FUNCTION', 'LOAD', luaLibrary('lib0', 0));
  const functions = (await server.call('FUNCTION', 'DUMP')) as string;
  await server.call('FUNCTION', 'FLUSH');
  return { values, functions };
}

/**
 * The operations that create the initial data. With `cache`, they write many medium strings instead of a few
 * huge ones, because huge values would make the check in eviction.ts imprecise.
 */
export function fill(random: Random, templates: Templates, cache: boolean): Operation[] {
  const operations = NAMESPACES.flatMap((namespace) => [
    ...templates.values.flatMap(({ letter, small, large }) =>
      times(2, (i) => {
        const payload = namespace === LARGE_NAMESPACE && i === 0 ? large : random.pick(small);
        return onKey(namespace, 'RESTORE', letter + i, '0', payload, 'REPLACE');
      }),
    ),
    ...times(cache ? CACHE_KEYS_PER_NAMESPACE : 0, (i) =>
      onKey(namespace, 'SET', `cache${i}`, cacheValue(random), 'PXAT', `${FAR_FUTURE_MS + i}`),
    ),
  ]);
  if (cache) return operations;
  return [
    ...operations,
    onKey(LARGE_NAMESPACE, 'SET', 'huge0', blob(random, 4 * MB, 14 * MB)),
    onKey(LARGE_NAMESPACE, 'SET', 'huge1', blob(random, MB, 3 * MB)),
  ];
}
