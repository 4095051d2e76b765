import { REDIS_VERSION } from '../../base/version.js';
import {
  bool,
  bytes,
  choice,
  DEBUG,
  DENY_LOADING,
  flagSet,
  HIDDEN,
  IMMUTABLE,
  INT_MAX,
  int,
  PROTECTED,
  special,
  text,
} from '../parameter.js';
import * as s from '../special.js';
import { hashSeed, shutdownFlags, titleTemplate, versionNumber } from '../validate.js';

const supervisors = ['upstart', 'systemd', 'auto', 'no'] as const;
const shutdownFlagNames = ['default', 'save', 'nosave', 'now', 'force', 'safe', 'failover'] as const;
const oomModes = ['no', 'yes', 'absolute'] as const;

export const server = [
  special('dir', s.dir, { description: 'Folder of the data files.', flags: PROTECTED | DENY_LOADING }),
  int('databases', 1, INT_MAX, 16, {
    description: 'Numbered databases of a standalone server.',
    flags: IMMUTABLE,
  }),
  int('first-whole-database', -1, 16383, -1, {
    description:
      'Every database from this number on is whole: it has its own channels and, in a cluster, one slot. -1 for none.',
    origin: 'kvasir',
    flags: IMMUTABLE | HIDDEN,
    variable: 'core.keyspace.whole.first',
  }),
  bool('daemonize', false, { description: 'Detach from the terminal.', flags: IMMUTABLE }),
  choice('supervised', supervisors, 'no', {
    description: 'Service manager to notify. Under one, `daemonize` is ignored.',
    flags: IMMUTABLE,
  }),
  text('pidfile', null, { description: 'File for the process ID.', flags: IMMUTABLE }),
  int('shutdown-timeout', 0, INT_MAX, 10, {
    description: 'Seconds that a shutdown waits for lagging replicas.',
  }),
  flagSet('shutdown-on-sigint', shutdownFlagNames, {
    description: 'SHUTDOWN options for SIGINT.',
    valid: shutdownFlags,
  }),
  flagSet('shutdown-on-sigterm', shutdownFlagNames, {
    description: 'SHUTDOWN options for SIGTERM.',
    valid: shutdownFlags,
  }),
  int('hz', 0, INT_MAX, 10, {
    description: 'Housekeeping runs per second, kept between 1 and 500.',
    clamp: { min: 1n, max: 500n, atLoad: true },
  }),
  bytes('availability-zone', '', {
    description: 'Zone name reported to clients. The cluster tools spread each shard over zones.',
    variable: 'core.settings.availability_zone',
  }),
  text('machine-name', '', {
    description:
      'The machine of a node with its own address, such as a pod. The cluster tools spread each shard over machines, and the controller its voters.',
    origin: 'kvasir',
  }),
  bool('extended-redis-compatibility', false, {
    description: 'Identify as Redis in HELLO and INFO.',
    variable: 'core.settings.extended_redis_compat',
  }),
  text('reported-redis-version', REDIS_VERSION, {
    description:
      'The Redis version in INFO and HELLO, for libraries that choose features by it. It changes no command.',
    origin: 'kvasir',
    valid: versionNumber,
  }),
  bytes('hash-seed', null, {
    description: 'Fixed seed, for the same SCAN order on several servers.',
    flags: IMMUTABLE,
    valid: hashSeed,
  }),
  bool('import-mode', false, {
    description: 'Suspend expiry and eviction while a tool copies data in.',
    flags: DEBUG,
  }),
  int('import-mode-client', 0, Number.MAX_SAFE_INTEGER, 0, {
    description:
      'The ID of a client whose disconnection ends `import-mode`; 0 for none. `kvasir import` sets it. Unless it is 0, `CONFIG REWRITE` stores neither parameter.',
    origin: 'kvasir',
  }),
  text('locale-collate', '', { description: 'Locale of SORT ALPHA.' }),
  bool('set-proc-title', true, { description: 'Change the title that `ps` shows.', flags: IMMUTABLE }),
  text('proc-title-template', '{title} {listen-addr} {server-mode}', {
    description: 'That title.',
    valid: titleTemplate,
  }),
  bool('disable-thp', true, {
    description: 'Turn transparent huge pages off for the process if the system has `always`.',
    flags: IMMUTABLE,
  }),
  choice('oom-score-adj', oomModes, 'no', {
    description: "Adjust the OOM killer's score by role.",
    synonyms: { relative: 'yes' },
  }),
  special('oom-score-adj-values', s.oomScores, {
    description: 'Scores as a primary and as a replica. The third is unused.',
  }),
  text('server-cpulist', null, {
    description: 'CPUs of the server, such as `0-3`.',
    flags: IMMUTABLE,
    alias: 'server_cpulist',
  }),
  text('bio-cpulist', null, {
    description: 'CPUs of background threads.',
    flags: IMMUTABLE,
    alias: 'bio_cpulist',
  }),
  text('bgsave-cpulist', null, {
    description: 'CPUs of the thread that writes an RDB file.',
    flags: IMMUTABLE,
    alias: 'bgsave_cpulist',
  }),
  text('aof-rewrite-cpulist', null, {
    description: 'CPUs of the thread that rewrites the AOF.',
    flags: IMMUTABLE,
    alias: 'aof_rewrite_cpulist',
  }),
] as const;
