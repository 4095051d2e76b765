/**
 * The headline scenarios: the workloads that a new user tries first. They run against Redis as well as Valkey,
 * and all but the cache under both load generators.
 */
import { type Dataset, numbered, oneCommandEach, strings } from '../load/dataset.js';
import { GENERATORS } from '../load/generator.js';
import type { LoadScenario } from './types.js';

const LARGE_VALUES = 10_000;
const LARGE_VALUE_BYTES = 16_384;
const LISTS = 1000;
/** More than any of the servers needs for a key and its TTL. */
const KEY_OVERHEAD_BYTES = 128;

/** The rows of the README's chart. */
export const CHART_ROWS = ['get-c50', 'set-c50', 'get-p32', 'set-p32'];

export function headlineName(row: string, generator: string): string {
  return `headline-${row}${generator === 'kvasir-load' ? '-own' : ''}`;
}

/** A cache as it is deployed: a memory limit that is not reached, a TTL on every key, and a password. */
export function cacheScenarios(keys: number, valueSize: number): LoadScenario[] {
  const commands = {
    get: ['GET', 'key:__rand_int__'],
    set: ['SET', 'key:__rand_int__', '__data__', 'EX', '3600'],
  };
  const maxmemory = Math.max(2 ** 30, 4 * keys * (valueSize + KEY_OVERHEAD_BYTES));
  return [1, 32].flatMap((pipeline) =>
    Object.entries(commands).map(
      ([name, send]): LoadScenario => ({
        kind: 'load',
        name: `headline-cache-${name}-p${pipeline}`,
        section: 'Headlines of a cache with maxmemory, TTLs and a password',
        title: `${name === 'get' ? 'GET' : 'SET with EX'}, ${pipeline === 1 ? '50 clients' : `depth ${pipeline}`}`,
        standard: true,
        headline: 'kvasir-load',
        clients: 50,
        pipeline,
        work: { send, keyspace: keys, valueSize },
        dataset: {
          name: `${keys} strings of ${valueSize} B with TTLs`,
          keys,
          steps: [oneCommandEach(keys, commands.set, valueSize)],
        },
        serverArgs: `--maxmemory ${maxmemory} --maxmemory-policy allkeys-lfu --requirepass benchmark`.split(
          ' ',
        ),
      }),
    ),
  );
}

export function headlineScenarios(keys: number, valueSize: number): LoadScenario[] {
  const small = (send: string): Pick<LoadScenario, 'work' | 'dataset'> => ({
    work: { send, keyspace: keys, valueSize },
    dataset: strings(keys, valueSize),
  });
  const lists: Dataset = {
    name: 'lists of 100',
    keys: LISTS,
    steps: [oneCommandEach(LISTS, ['RPUSH', 'list:__rand_int__', ...numbered(100, () => ['__data__'])], 32)],
  };
  const rows = [
    ...[1, 4, 50, 500].flatMap((clients) =>
      ['get', 'set'].map((command) => ({
        name: `${command}-c${clients}`,
        title: `${command.toUpperCase()}, ${clients} client${clients === 1 ? '' : 's'}`,
        clients,
        ...small(command),
      })),
    ),
    {
      name: 'get-16k',
      title: 'GET of 16 KB',
      work: { send: 'get', keyspace: LARGE_VALUES, valueSize: LARGE_VALUE_BYTES },
      dataset: strings(LARGE_VALUES, LARGE_VALUE_BYTES),
    },
    {
      name: 'lrange-100',
      title: 'LRANGE of 100 × 32 B',
      work: { send: ['LRANGE', 'list:__rand_int__', '0', '99'], keyspace: LISTS, valueSize: 0 },
      dataset: lists,
    },
    { name: 'get-p32', title: 'GET, depth 32', pipeline: 32, ...small('get') },
    { name: 'set-p32', title: 'SET, depth 32', pipeline: 32, ...small('set') },
  ];
  return GENERATORS.flatMap((generator) =>
    rows.map(
      (row): LoadScenario => ({
        kind: 'load',
        section: `Headlines with ${generator}`,
        standard: true,
        clients: 50,
        pipeline: 1,
        serverArgs: [],
        ...row,
        name: headlineName(row.name, generator),
        headline: generator,
      }),
    ),
  );
}
