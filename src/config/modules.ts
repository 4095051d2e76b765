/** The lines of Valkey's and Redis's configuration files that concern modules, and the data types that Kvasir lacks. */
import { basename } from 'node:path';

export interface BuiltIn {
  readonly feature: string;
  /** The module follows Redis's rules, where Valkey has other ones. */
  readonly isRedisDialect?: true;
}

/** By file name, without `lib`, separators, version and extension. */
const BUILT_IN: readonly [RegExp, BuiltIn][] = [
  [/^(valkey)?json$/, { feature: 'JSON' }],
  [/^(re|redis)json$/, { feature: 'JSON', isRedisDialect: true }],
  [/^(valkey)?bloom$/, { feature: 'Bloom filters' }],
  [/^(re|redis)bloom$/, { feature: 'Bloom filters', isRedisDialect: true }],
  [/^(valkey|redis?)?search$/, { feature: 'search' }],
  [/^(redis)?timeseries$/, { feature: 'time series' }],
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
