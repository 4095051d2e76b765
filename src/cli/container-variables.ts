/** The variables that configure the images of Valkey, Redis Stack and Bitnami, which a Compose file may still set. */
import type { Log } from '../base/log.js';

const APPLIED = 'VALKEY_EXTRA_FLAGS';

/** Bitnami's, after `REDIS_` or `VALKEY_`. Applications and Kubernetes set others, such as REDIS_URL and REDIS_MASTER_PORT. */
const BITNAMI_SETTINGS = [
  'ACLFILE',
  'ALLOW_REMOTE_CONNECTIONS',
  'AOF_ENABLED',
  'CLUSTER_(CREATOR|REPLICAS|DYNAMIC_IPS|ANNOUNCE_\\w+|PREFERRED_ENDPOINT_TYPE)',
  'DATA_DIR',
  'DISABLE_COMMANDS',
  'EXTRA_FLAGS',
  'IO_THREADS(_DO_READS)?',
  '(MASTER|PRIMARY)_(HOST|PASSWORD|PORT_NUMBER|SET)',
  'NODES',
  'OVERRIDES_FILE',
  'PASSWORD',
  'PORT_NUMBER',
  'RDB_POLICY(_DISABLED)?',
  'REPLICA_(IP|PORT)',
  'REPLICATION_MODE',
  'SENTINEL_(HOST|MASTER_NAME|PRIMARY_NAME|PORT_NUMBER)',
  'TLS_\\w+',
];
const OF_BITNAMI = new RegExp(
  `^(ALLOW_EMPTY_PASSWORD|(REDIS|VALKEY)_(${BITNAMI_SETTINGS.join('|')})(_FILE)?)$`,
);
const OF_REDIS_STACK = /^REDIS(EARCH|JSON|TIMESERIES|BLOOM|GRAPH)?_ARGS$/;

/**
 * Appends the variable's arguments, unless a shell command or a restart has put them into `args` already. Valkey's image splits
 * the variable at white space too, and gives quotes no meaning.
 */
export function withExtraArguments(args: readonly string[], env: NodeJS.ProcessEnv): readonly string[] {
  const extra = (env[APPLIED] ?? '').split(/[ \t\n]+/).filter((word) => word !== '');
  const isIncluded = args.some((_, at) => extra.every((word, i) => args[at + i] === word));
  return isIncluded ? args : [...args, ...extra];
}

/** The variables that would give another image's server a password. */
export function findIgnoredPasswords(env: NodeJS.ProcessEnv): string[] {
  const givesPassword = (name: string, value: string): boolean =>
    /^(REDIS|VALKEY)_(PASSWORD|ACLFILE)(_FILE)?$/.test(name) ||
    (/^REDIS_(ARGS|EXTRA_FLAGS)$/.test(name) && /\b(requirepass|aclfile|user\s+["']?default)\b/i.test(value));
  return Object.keys(env)
    .filter((name) => env[name] && givesPassword(name, env[name]))
    .sort();
}

/** Logs no values, because they may be passwords. */
export function warnOfIgnoredVariables(env: NodeJS.ProcessEnv, log: Log): void {
  const names = Object.keys(env).filter(
    (name) => name !== APPLIED && env[name] !== '' && (OF_BITNAMI.test(name) || OF_REDIS_STACK.test(name)),
  );
  if (names.length === 0) return;
  log.warning(
    `WARNING: This image ignores ${names.sort().join(', ')}. ` +
      `Give the password in KVASIR_PASSWORD, and other settings as arguments or in ${APPLIED}.`,
  );
}
