/** Keeps the limits of a target's databases from refusing or evicting what a transfer writes. */
import { sumDatabases } from '../../base/database-stats.js';
import { ReplyError } from '../../base/reply-reader.js';
import { LIMITS } from '../../client/cluster/limits.js';
import { NodeError } from '../../client/errors.js';
import type { Deployment } from './deployment.js';
import type { Shard } from './shard.js';

/** Valkey and earlier releases have neither the command nor the limits. @throws NodeError if a limit would apply */
export async function exemptFromLimits(shard: Shard): Promise<void> {
  const dbstats = String(await shard.request(['INFO', 'dbstats']));
  if (!dbstats.startsWith('# Dbstats')) return;
  const reply = await shard.request(['CLIENT', 'NO-LIMIT', 'ON']);
  if (!(reply instanceof ReplyError)) return;
  // A user without CONFIG GET sees the limits of the databases in use.
  if (!(await shard.setting(LIMITS)) && !/maxmemory=[1-9]/.test(dbstats)) return;
  const isDatabasePort = (await shard.info('server')).port_database !== undefined;
  const remedy = isDatabasePort ? "Name the server's own port" : 'Give the user +client|no-limit';
  throw new NodeError(
    shard.name,
    `${LIMITS} could refuse or evict the keys. ${remedy}. Nothing was written.`,
  );
}

/** A warning for each database that clients would find above its limit. */
export async function findExcess(target: Deployment): Promise<string[]> {
  const only = target.confinement?.db;
  return sumDatabases(await target.each((shard) => shard.info('dbstats'))).flatMap(({ db, fullness }) =>
    fullness !== null && fullness > 1 && (only ?? db) === db
      ? `Database ${db} of the target has ${Math.ceil(100 * fullness)} % of its limit, so writes of clients would evict ` +
        `its keys or fail. Raise ${LIMITS}.`
      : [],
  );
}
