/** Keeps the core's settings in step with the configuration. */

import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { VALKEY_VERSION } from '../base/version.js';
import { type Config, findParameter } from '../config/config.js';
import { limitOf } from '../config/database-limits.js';
import {
  checkDatabaseLimits,
  checkProtectedDatabases,
  checkWholeDatabases,
  databaseCount,
} from '../config/databases.js';
import { autoIoThreads } from '../config/io-threads.js';
import type {
  BoolName,
  ChoiceName,
  ChoiceValue,
  FlagSetName,
  IntName,
  ParameterName,
  SpecialName,
  SpecialValue,
} from '../config/parameters.js';
import { parseSubnets } from '../config/subnets.js';
import type { NativeServer } from '../native/addon.js';
import type { ParametersBinding } from '../native/settings.js';

type ValueOf<Name extends ParameterName> = Name extends BoolName
  ? boolean
  : Name extends IntName
    ? number
    : Name extends ChoiceName
      ? ChoiceValue<Name>
      : Name extends SpecialName
        ? SpecialValue<Name>
        : Name extends FlagSetName
          ? readonly string[]
          : string;

/** ParametersBinding is assignable to this only if each member names a parameter and accepts all its values. */
type ParameterSetters = {
  [Name in keyof ParametersBinding]: [ValueOf<Name>] extends Parameters<ParametersBinding[Name]>
    ? (value: never) => void
    : never;
};

/** For each COMMANDLOG type, by index: the parameters for its threshold and its maximum length. */
const COMMANDLOGS = [
  ['commandlog-execution-slower-than', 'commandlog-slow-execution-max-len'],
  ['commandlog-request-larger-than', 'commandlog-large-request-max-len'],
  ['commandlog-reply-larger-than', 'commandlog-large-reply-max-len'],
] as const;

/** Pushes all settings but io-threads now, and each one again when it changes. */
export function followConfig(native: NativeServer, config: Config, log: Log): void {
  pushParameters(native.parameters, config, Object.keys(native.parameters));
  native.settings.setServerVersion(VALKEY_VERSION);
  native.settings.setRedisVersion(config.str('reported-redis-version'));
  pushDatabaseLimits(native, config);
  pushOutputLimits(native, config);
  pushPrioritySubnets(native, config);
  pushHotKeys(native, config);
  pushSpillDirectory(native, config);
  pushAofTimestamps(native, config);
  native.settings.setEmergencyLog(log.settings.logfile);
  selectLocale(native, config.str('locale-collate'), log);
  config.onApply('locale-collate', () =>
    native.settings.setCollation(config.str('locale-collate')) ? undefined : 'Invalid locale name',
  );
  config.onApply('noeviction-databases', () => checkProtectedDatabases(config) ?? undefined);
  config.onApply('durable-replication', () => checkWholeDatabases(config) ?? undefined);
  const checkLimits = (): string | undefined => checkDatabaseLimits(config) ?? undefined;
  config.onApply('database-maxmemory', checkLimits);
  config.onApply('maxmemory', checkLimits);
  // A hook, because reading the CPU quota can fail.
  config.onApply('io-threads', () => {
    pushIoThreads(native, config);
    return undefined;
  });
  config.onChange((names) => {
    pushParameters(native.parameters, config, names);
    if (names.includes('database-maxmemory')) pushDatabaseLimits(native, config);
    if (names.includes('client-output-buffer-limit')) pushOutputLimits(native, config);
    if (names.includes('priority-subnets')) pushPrioritySubnets(native, config);
    if (names.some((name) => name.startsWith('hotkeys-'))) pushHotKeys(native, config);
    if (names.includes('aof-timestamp-enabled') || names.includes('backup-to'))
      pushAofTimestamps(native, config);
    if (names.includes('reported-redis-version'))
      native.settings.setRedisVersion(config.str('reported-redis-version'));
    if (names.includes('dir')) {
      pushSpillDirectory(native, config);
      native.settings.setEmergencyLog(log.settings.logfile);
    }
    trimCommandlogs(native, config, names);
    if (names.includes('maxmemory')) warnOfEviction(native, config.int('maxmemory'), log);
  });
}

export function pushIoThreads(native: NativeServer, config: Config): void {
  native.parameters['io-threads'](
    config.text('io-threads') === 'auto' ? autoIoThreads() : config.int('io-threads'),
  );
}

/** A backup finds a time by the AOF's timestamps. */
function pushAofTimestamps(native: NativeServer, config: Config): void {
  native.parameters['aof-timestamp-enabled'](
    config.bool('aof-timestamp-enabled') || config.str('backup-to') !== '',
  );
}

function pushParameters(setters: ParameterSetters, config: Config, names: readonly string[]): void {
  for (const name of names) {
    const set = setters[name as keyof ParameterSetters];
    if (set === undefined || name === 'io-threads') continue;
    const value = config.raw(findParameter(name)!);
    set((typeof value === 'bigint' ? Number(value) : (value ?? '')) as never);
  }
}

function pushDatabaseLimits(native: NativeServer, config: Config): void {
  const limits = config.value('database-maxmemory');
  native.settings.setDatabaseLimits(
    Array.from({ length: databaseCount(config) }, (_, db) => limitOf(limits, db)),
  );
}

function pushOutputLimits(native: NativeServer, config: Config): void {
  const { normal, replica, pubsub } = config.value('client-output-buffer-limit');
  native.settings.setOutputLimits(
    [normal, replica, pubsub].map((l) => [Number(l.hard), Number(l.soft), l.softSeconds]),
  );
}

function pushPrioritySubnets(native: NativeServer, config: Config): void {
  native.settings.setPrioritySubnets(parseSubnets(config.str('priority-subnets'))!);
}

function pushHotKeys(native: NativeServer, config: Config): void {
  native.settings.setHotKeys(
    config.int('hotkeys-top-k'),
    config.int('hotkeys-sampling-percentage'),
    config.int('hotkeys-window-seconds'),
  );
}

/** Sets the directory in which the core spills data to disk. A server that keeps no files never spills. */
function pushSpillDirectory(native: NativeServer, { directory }: Config): void {
  native.settings.setSpillDirectory(directory.scratch === null ? directory.path : '');
}

/**
 * Sets the collation locale. An unknown configured locale is an error. An unknown locale from the environment
 * only logs a warning.
 */
function selectLocale(native: NativeServer, locale: string, log: Log): void {
  if (native.settings.setCollation(locale)) return;
  if (locale !== '') {
    throw new ServerError(
      'ERR_KVASIR_CONFIG',
      `Failed to configure LOCALE for invalid locale name: '${locale}'.`,
    );
  }
  log.warning(
    "Warning: Failed to configure LOCALE derived from the environment variables, using the default locale 'C'.",
  );
}

/**
 * Drops the oldest entries of a command log whose maximum length was reduced. A log that was switched off
 * keeps its entries.
 */
function trimCommandlogs(native: NativeServer, config: Config, changed: readonly ParameterName[]): void {
  for (const [type, [threshold, length]] of COMMANDLOGS.entries()) {
    if (!changed.includes(threshold) && !changed.includes(length)) continue;
    if (config.int(threshold) < 0 || config.int(length) === 0) continue;
    native.commandlog.trim(type, config.int(length));
  }
}

function warnOfEviction(native: NativeServer, limit: number, log: Log): void {
  const { used } = native.memory.stats(0, 0);
  if (limit === 0 || limit >= used) return;
  log.warning(
    `WARNING: the new maxmemory value set via CONFIG SET (${limit}) is smaller than the current memory usage ` +
      `(${used}). This will result in key eviction and/or the inability to accept new write commands depending on ` +
      'the maxmemory-policy.',
  );
}
