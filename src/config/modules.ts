/** The lines of Valkey's and Redis's configuration files that concern modules, and the data types that Kvasir lacks. */
import { basename } from 'node:path';
import type { ParameterName } from './parameters.js';

export interface BuiltIn {
  readonly feature: string;
  /** The module follows Redis's rules, where Valkey has other ones. */
  readonly isRedisDialect?: true;
  /** The parameter that each argument of its `loadmodule` line sets. */
  readonly arguments?: ModuleArguments;
}

type ModuleArguments = Readonly<Record<string, ParameterName>>;

const SERIES_ARGUMENTS: ModuleArguments = {
  CHUNK_SIZE_BYTES: 'ts-chunk-size-bytes',
  CHUNK_TYPE: 'ts-encoding',
  COMPACTION_POLICY: 'ts-compaction-policy',
  DUPLICATE_POLICY: 'ts-duplicate-policy',
  ENCODING: 'ts-encoding',
  IGNORE_MAX_TIME_DIFF: 'ts-ignore-max-time-diff',
  IGNORE_MAX_VAL_DIFF: 'ts-ignore-max-val-diff',
  RETENTION_POLICY: 'ts-retention-policy',
};

const BLOOM_ARGUMENTS: ModuleArguments = {
  BF_ERROR_RATE: 'bf.bloom-fp-rate',
  BF_EXPANSION_FACTOR: 'bf.bloom-expansion',
  BF_INITIAL_SIZE: 'bf.bloom-capacity',
  CF_BUCKET_SIZE: 'cf-bucket-size',
  CF_EXPANSION_FACTOR: 'cf-expansion-factor',
  CF_INITIAL_SIZE: 'cf-initial-size',
  CF_MAX_EXPANSIONS: 'cf-max-expansions',
  CF_MAX_ITERATIONS: 'cf-max-iterations',
  ERROR_RATE: 'bf.bloom-fp-rate',
  INITIAL_SIZE: 'bf.bloom-capacity',
};

/** By file name, without `lib`, separators, version and extension. */
const BUILT_IN: readonly [RegExp, BuiltIn][] = [
  [/^(valkey)?json$/, { feature: 'JSON' }],
  [/^(re|redis)json$/, { feature: 'JSON', isRedisDialect: true }],
  [/^(valkey)?bloom$/, { feature: 'Bloom filters' }],
  [/^(re|redis)bloom$/, { feature: 'Bloom filters', isRedisDialect: true, arguments: BLOOM_ARGUMENTS }],
  [/^(valkey|redis?)?search$/, { feature: 'search' }],
  [/^(redis)?timeseries$/, { feature: 'time series', arguments: SERIES_ARGUMENTS }],
  [/^(vset|vectorsets?)$/, { feature: 'vector sets' }],
  [/^(valkey)?lua$/, { feature: 'Lua' }],
  [/^(valkey|redis)?tls$/, { feature: 'TLS' }],
];

const LACKING: readonly [RegExp, string][] = [[/ldap/, 'LDAP authentication']];

/** What stands in for the module at `path`, or the reason why a server cannot start with it. */
export function findModule(path: string): BuiltIn | string {
  const name = basename(path)
    .toLowerCase()
    .replace(/^lib|[-_]v?\d.*|\..*|[-_]/g, '');
  const lacking = LACKING.find(([pattern]) => pattern.test(name))?.[1] ?? basename(path);
  return (
    BUILT_IN.find(([pattern]) => pattern.test(name))?.[1] ??
    `Kvasir lacks ${lacking}, and cannot load modules. Remove the line if you do not need it.`
  );
}

/** What a `loadmodule` line sets, given the words after its path. A value is undefined if the line ends before it. */
export function moduleSettings(module: BuiltIn, words: readonly string[]) {
  const settings = new Map<ParameterName, string | undefined>();
  let hasOthers = false;
  if (module.isRedisDialect) settings.set('module-dialect', 'redis');
  for (let i = 0; i < words.length; i++) {
    const name = module.arguments?.[words[i]!.toUpperCase().replaceAll('-', '_')];
    if (name === undefined) hasOthers = true;
    else settings.set(name, words[++i]);
  }
  return { settings, hasOthers };
}

/** Redis 8's own redis.conf sets these. They tune a data type that no command can create here. */
export const ARRAY_SETTINGS: readonly string[] = [
  'array-slice-size',
  'array-sparse-kmax',
  'array-sparse-kmin',
];

const SETTING_OWNERS: readonly [RegExp, string][] = [
  [/^(search|json|bf|cf|ts)[.-]/, 'The module is built in, but has no such setting'],
  [/^ldap\./, 'Kvasir lacks LDAP authentication'],
];

/** Why a name that is no parameter is refused, if it belongs to a known module. */
export function moduleSettingRefusal(name: string): string | null {
  const reason = SETTING_OWNERS.find(([pattern]) => pattern.test(name))?.[1];
  return reason === undefined ? null : `${reason}. Remove the line.`;
}
