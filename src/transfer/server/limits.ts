/** Keeps the limits of a target's databases from refusing or evicting what a transfer writes. */
import { ReplyError } from '../../base/reply-reader.js';
import { LIMITS } from '../../client/cluster/limits.js';
import { NodeError } from '../../client/errors.js';
import type { Shard } from './shard.js';

/** Valkey and earlier releases have neither the command nor the limits. @throws NodeError if a limit would apply */
export async function exemptFromLimits(shard: Shard): Promise<void> {
  const dbstats = String(await shard.request(['INFO', 'dbstats']));
  if (!dbstats.startsWith('# Dbstats')) return;
  const reply = await shard.request(['CLIENT', 'NO-LIMIT', 'ON']);
  if (!(reply instanceof ReplyError)) return;
  // A user without CONFIG GET sees the limits of the databases in use.
  if ((await shard.setting(LIMITS)) || /maxmemory=[1-9]/.test(dbstats))
    throw new NodeError(
      shard.name,
      `${LIMITS} could refuse or evict the keys. Give the user +client|no-limit. Nothing was written.`,
    );
}
