// The checks of the parameters that name databases, which need the whole configuration.

import { SLOTS } from '../base/slots.js';
import { isWholeDatabase, NO_WHOLE_DATABASE } from '../base/whole-databases.js';
import type { Config } from './config.js';

function countSetting(config: Config): 'cluster-databases' | 'databases' {
  return config.bool('cluster-enabled') ? 'cluster-databases' : 'databases';
}

export function databaseCount(config: Config): number {
  return config.int(countSetting(config));
}

export function isAnyWhole(config: Config): boolean {
  return config.int('first-whole-database') !== NO_WHOLE_DATABASE;
}

export function isWhole(config: Config, db: number): boolean {
  return isWholeDatabase(config.int('first-whole-database'), db);
}

function checkNumber(config: Config, parameter: string, highest: number | undefined): string | null {
  const count = databaseCount(config);
  return highest === undefined || highest < count
    ? null
    : `${parameter} names database ${highest}, but the highest is ${count - 1}. Remove that number, or start with a higher '${countSetting(config)}'`;
}

/** Returns why a server cannot run with these parameters, or null. */
export function checkProtectedDatabases(config: Config): string | null {
  const missing = config.value('noeviction-databases').find((number) => number >= databaseCount(config));
  return checkNumber(config, 'noeviction-databases', missing);
}

/** Whether a limit is rather a size that lacks its unit, or the second number in a list of databases. */
function isMistakenLimit(bytes: number, databases: number): boolean {
  return bytes < Math.max(1024, databases) && bytes % 1024 !== 0;
}

/** Returns why a server cannot run with these parameters, or null. */
export function checkDatabaseLimits(config: Config): string | null {
  const { others, ranges } = config.value('database-maxmemory');
  const hasLimit = others > 0n || ranges.some(({ bytes }) => bytes > 0n);
  if (hasLimit && config.int('maxmemory') === 0)
    return `database-maxmemory needs 'maxmemory'. Set that too, or remove the limits with database-maxmemory ""`;
  const mistaken = [others, ...ranges.map(({ bytes }) => bytes)].find((bytes) =>
    isMistakenLimit(Number(bytes), databaseCount(config)),
  );
  if (mistaken !== undefined)
    return (
      `database-maxmemory would limit a database to ${mistaken} bytes, and so evict its keys. Give a size of at least 1kb with its ` +
      'unit, after each database or range, as in "1-3 64mb 7 1gb"'
    );
  return checkNumber(config, 'database-maxmemory', ranges.at(-1)?.last);
}

/** Returns why a server cannot run with these parameters, or null. */
export function checkWholeDatabases(config: Config): string | null {
  const first = config.int('first-whole-database');
  if (first === NO_WHOLE_DATABASE) return null;
  if (config.bool('cluster-enabled') && !config.bool('durable-replication'))
    return "In a cluster, first-whole-database needs 'durable-replication yes'";
  if (databaseCount(config) > SLOTS)
    return `first-whole-database allows at most ${SLOTS} databases. Start with a lower '${countSetting(config)}'`;
  return checkNumber(config, 'first-whole-database', first);
}

/** Returns why a server cannot run with these parameters, or null. */
export function checkDatabasePorts(config: Config): string | null {
  for (const name of ['database-ports', 'database-tls-ports'] as const) {
    const databases = [...config.value(name).keys()];
    const [lowest] = databases;
    if (lowest !== undefined && !isWhole(config, lowest))
      return `${name} names database ${lowest}, which is not whole. Set first-whole-database to ${lowest} or lower`;
    const missing = checkNumber(config, name, databases.at(-1));
    if (missing !== null) return missing;
  }
  return null;
}
