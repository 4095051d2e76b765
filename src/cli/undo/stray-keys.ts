/** Keys that a cluster node has in slots that it does not own. No command reads or restores them, but FLUSHALL deletes them. */
import { SLOTS } from '../../base/slots.js';
import type { Deployment, KeyName, Reply, Shard } from '../import/deployment.js';
import { describeKey } from '../import/key-state.js';

type SlotStats = [slot: number, fields: [name: Reply, keys: number]];

export const STRAY_REMEDY = '"kvasir cluster fix --search-multiple-owners" moves it to the owner.';

export const describeStray = (shard: Shard, name: KeyName): string =>
  `Key ${describeKey(name)} is on ${shard.name}, which does not own its slot.`;

/** Redis 8 leaves them out of SCAN and of the slots' counts, but not out of INFO. */
export async function countHiddenKeys(shard: Shard, target: Deployment): Promise<number> {
  if (!target.clustered || target.info.valkey_version !== undefined) return 0;
  // Sent in one write, so that no other client adds a key in between.
  const [slots, databases] = await Promise.all([
    shard.request(['CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', 0, SLOTS - 1]),
    shard.databases(),
  ]);
  if (!Array.isArray(slots)) return 0;
  const owned = (slots as SlotStats[]).reduce((sum, [, [, keys]]) => sum + keys, 0);
  return databases.reduce((sum, [, keys]) => sum + keys, 0) - owned;
}
