/** Configuration that the core reads. */
import type { Int, Setter, Uint64 } from './types.js';

/** @cpp FsyncPolicy */
type FsyncPolicy = 'always' | 'everysec' | 'no';
/** @cpp ModuleDialect */
export type ModuleDialect = 'valkey' | 'redis';
type CommandAccess = 'yes' | 'no' | 'local';
type VersionCheck = 'strict' | 'relaxed';
type PropagationErrorBehavior = 'ignore' | 'panic' | 'panic-on-replicas';
type LogThreshold = 'debug' | 'verbose' | 'notice' | 'warning' | 'nothing';
export type OutputLimitRow = [hardBytes: Uint64, softBytes: Uint64, softSeconds: number];

export interface SettingsBinding {
  setServerVersion: Setter<string, 'core.settings.server_version'>;
  setRedisVersion: Setter<string, 'core.settings.redis_version'>;
  /** Where snapshots keep data above their memory limit; '' for nowhere. */
  setSpillDirectory(path: string): void;
  /** The file that gets the cause of a crash, such as a failed allocation; '' for none. */
  setEmergencyLog(path: string): void;
  /** The bytes of the machine, or of the cgroup if that is less. */
  setSystemMemory: Setter<number, 'core.settings.system_memory'>;
  /** The file memory.stat of that cgroup; '' for none. */
  setCgroupStatPath: Setter<string, 'core.spare_memory.cgroup_stat_path'>;
  /** Whether unsent copies of compressed or cold values have a bound, in place of `maxmemory-clients`. */
  setBoundsReplyCopies: Setter<boolean, 'core.settings.bounds_reply_copies'>;
  /** The bytes of each database; 0 for no limit. */
  setDatabaseLimits(bytes: readonly Uint64[]): void;
  /** In the order normal, replica, pubsub. */
  setOutputLimits(limits: readonly OutputLimitRow[]): void;
  setPrioritySubnets(subnets: readonly [address: string, prefixBits: Int][]): void;
  /** Starts a new window of hot key detection; `topK` 0 turns it off. */
  setHotKeys(topK: number, samplingPercent: number, windowSeconds: number): void;
  /** Sets the locale of SORT ALPHA; '' is the environment's. False if it does not exist. */
  setCollation(locale: string): boolean;
}

/**
 * The server calls the member with a parameter's name at start-up and after each change. The generator adds one for
 * each `variable` in src/config/parameters. Declared here are the parameters that need a conversion or more than an
 * assignment, and those whose value the control plane overrides.
 */
export interface ParametersBinding {
  'module-dialect': Setter<ModuleDialect, 'core.dialects.chosen'>;
  'replica-features'(names: readonly string[]): void;
  'aof-use-rdb-preamble'(enabled: boolean): void;
  'bf.bloom-capacity'(items: Uint64): void;
  'bf.bloom-expansion'(factor: number): void;
  'bf.bloom-fp-rate'(rate: string): void;
  'bf.bloom-tightening-ratio'(ratio: string): void;
  'bf.bloom-use-random-seed'(enabled: boolean): void;
  'bf.bloom-memory-usage-limit'(bytes: Uint64): void;
  'ts-duplicate-policy': Setter<string, 'core.settings.time_series.duplicate_policy'>;
  'ts-encoding': Setter<string, 'core.settings.time_series.encoding'>;
  activedefrag(enabled: boolean): void;
  'io-threads': Setter<number, 'core.settings.io_threads'>;
  'cluster-allow-reads-when-down': Setter<boolean, 'core.settings.cluster_allow_reads_when_down'>;
  'replica-ignore-disk-write-errors': Setter<boolean, 'core.settings.replica_ignore_disk_write_errors'>;
  'notify-keyspace-events': Setter<number, 'core.keyspace.interest_notify'>;
  'aof-timestamp-enabled': Setter<boolean, 'engine.aof.timestamps'>;
  'snapshot-memory-limit'(bytes: Uint64): void;
  rdbcompression(codec: string): void;
  'rdb-version-check'(check: VersionCheck): void;
  appendfsync(policy: FsyncPolicy): void;
  'latency-monitor-threshold'(ms: number): void;
  'enable-debug-command'(access: CommandAccess): void;
  'enable-module-command'(access: CommandAccess): void;
  maxmemory(bytes: number): void;
  'maxmemory-policy'(policy: string): void;
  'noeviction-databases'(numbers: readonly Int[]): void;
  'cluster-slot-stats-enabled'(enabled: boolean): void;
  'propagation-error-behavior'(behavior: PropagationErrorBehavior): void;
  loglevel(level: LogThreshold): void;
  'import-mode'(enabled: boolean): void;
}
