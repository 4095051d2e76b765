/** The benchmark's command line. */
import { parseArgs } from 'node:util';
import { MODES, type Mode, type ModeName } from './modes/index.js';
import { FLAGS, type Flags, type Settings } from './options.js';

const MODE_NAMES = Object.keys(MODES) as ModeName[];

function describeMode(name: ModeName): string {
  const { measures, times }: Mode = MODES[name];
  const defaults = times === undefined ? '' : ` (--rounds ${times.rounds} --seconds ${times.seconds})`;
  return `  --${name.padEnd(16)} ${measures}${defaults}`;
}

export const USAGE = `Usage: npm run bench -- [options]

Compares Kvasir with Valkey: the server on one core, the load on another, alternating.

  --quick            build, then measure the README's chart alone, in three short rounds
  --only NAMES       comma-separated scenario names, * for anything
  --section NAMES    comma-separated prefixes of section titles, such as lists,sets
  --except NAMES     leave out the sections with these prefixes
  --full             every scenario, not only the standard ones
  --list             show the scenarios and modes, how long they take, and exit
  --kvasir PATH      Kvasir's server (bin/kvasir-server)
  --valkey PATH      Valkey's server (from $VALKEY_PEER/bin or ~/.cache/valkey-peer/bin, then PATH; installed if missing)
  --valkey2 PATH     another build of Valkey: the faster of the two counts
  --redis-server PATH  the headlines' second peer, or none (from $REDIS_PEER/bin or ~/.cache/redis-peer/bin; installed if missing)
  --load NAME        valkey-benchmark (the default where there is one) or own; without this option, headlines run with both
  --rounds N         alternating rounds (5)
  --seconds S        measured time of each run (1); valkey-benchmark rounds it to whole seconds
  --warmup S         unmeasured time before each run (0.25)
  --expiry-seconds S period over which hash fields expire (60)
  --keys N           default number of keys (1000000)
  --saved-keys N     keys of the data sets that are saved, loaded and prefetched (5000000)
  --value-size N     default value size in bytes (64)
  --server-core N    CPU of the server (0)
  --load-core N      CPU of the load generator (1)
  --tries N          for --migration and --handover: migrations per write rate (20)
  --nodes N          the nodes of --scale and --processes, half of them replicas (2000 and 100)
  --trace FILE       for --misses: replay up to --keys requests of this file instead of generated loads; may be repeated
  --policy NAME      for --pressure: Kvasir's maxmemory-policy in the rows that evict (allkeys-lru)
  --values FILE      for --compression: its lines, or a folder's files, instead of generated records; may be repeated
  --json-module PATH the library of valkey-json, which Valkey loads for --json
  --bloom-module PATH  the library of RedisBloom, which Redis loads for --types
  --time-series-module PATH  the library of RedisTimeSeries, likewise
  --results FOLDER   folder whose results are overwritten (bench/results)

A mode measures something else in place of the scenarios:

${MODE_NAMES.map(describeMode).join('\n')}
`;

function numberOption(name: string, text: string | number, low: number, high: number, whole = true): number {
  const value = Number(text);
  if (!Number.isFinite(value) || value < low || value > high || (whole && !Number.isInteger(value))) {
    throw new Error(`--${name} must be ${whole ? 'a whole number' : 'a number'} from ${low} to ${high}`);
  }
  return value;
}

export function parseOptions(argv: readonly string[]): {
  flags: Flags;
  mode: ModeName | undefined;
  settings: Settings;
} {
  const modeFlags = Object.fromEntries(MODE_NAMES.map((name) => [name, { type: 'boolean' } as const]));
  const { values } = parseArgs({ args: [...argv], options: { ...modeFlags, ...FLAGS } });
  const [mode, second] = MODE_NAMES.filter((name) => name in values);
  const conflict =
    second ?? (['quick', 'section', 'except', 'full', 'load'] as const).find((name) => values[name]);
  if (mode && conflict) throw new Error(`--${mode} cannot be combined with --${conflict}`);
  if (values.trace && mode !== 'misses') throw new Error('--trace needs --misses');
  if (values.values && mode !== 'compression') throw new Error('--values needs --compression');
  if (values.policy && mode !== 'pressure') throw new Error('--policy needs --pressure');
  if (values.quick && (values.only || values.section || values.full))
    throw new Error('--quick cannot be combined with --only, --section or --full');
  if (values.except !== undefined && (values.quick || values.only))
    throw new Error('--except cannot be combined with --quick or --only');
  if (values.load !== undefined && values.load !== 'own' && values.load !== 'valkey-benchmark') {
    throw new Error('--load must be own or valkey-benchmark');
  }
  const time = values.quick
    ? { rounds: 3, seconds: 0.5, warmup: 0.1 }
    : { rounds: 5, seconds: 1, warmup: 0.25, ...(mode && (MODES[mode] as Mode).times) };
  const settings = {
    rounds: numberOption('rounds', values.rounds ?? time.rounds, 1, 1000),
    seconds: numberOption('seconds', values.seconds ?? time.seconds, 0.1, 3600, false),
    warmup: numberOption('warmup', values.warmup ?? time.warmup, 0, 3600, false),
    expirySeconds: numberOption('expiry-seconds', values['expiry-seconds'], 1, 3600, false),
    ...(values.policy && { policy: values.policy }),
    tries: numberOption('tries', values.tries, 1, 1000),
    nodes: numberOption('nodes', values.nodes ?? (mode === 'scale' ? '2000' : '100'), 6, 2000),
    keys: numberOption('keys', values.keys, 1, 1e9),
    savedKeys: numberOption('saved-keys', values['saved-keys'], 1000, 1e9),
    valueSize: numberOption(
      'value-size',
      values['value-size'] ?? (mode === 'tier' ? '1024' : '64'),
      0,
      2 ** 29,
    ),
    serverCore: numberOption('server-core', values['server-core'], 0, 1023),
    loadCore: numberOption('load-core', values['load-core'], 0, 1023),
  };
  if (settings.nodes % 2 !== 0) throw new Error('--nodes must be even: each primary has one replica');
  return { flags: values, mode, settings };
}
