/** The shards are saved at different moments, so a slot that moves meanwhile can be in no shard's copy, even if it moves back. */

import { ToolError } from '../../client/errors.js';
import { isRunning, listMigrations } from '../../client/moves/atomic.js';
import type { Deployment } from '../server/deployment.js';
import { requireNoOpenSlots } from '../server/scan.js';
import { infoFields } from '../server/shard.js';

/** A text that every migration changes. @throws ToolError if one is running */
async function readMoves(target: Deployment): Promise<string> {
  if (!target.clustered) return '';
  await requireNoOpenSlots(target);
  const moves = await target.each(async (shard) => {
    const migrations = await listMigrations(shard);
    const cluster = infoFields(await shard.request(['CLUSTER', 'INFO']));
    // The field is Redis's.
    if (migrations?.some(isRunning) || Number(cluster.cluster_slot_migration_active_tasks) > 0)
      throw new ToolError('Slots of the target are being migrated. Try again when that has ended.');
    const statistics = infoFields(await shard.request(['INFO', 'commandstats']));
    // The epoch is the second choice, because it also changes while a new cluster settles.
    return [
      statistics['cmdstat_cluster|setslot'],
      migrations?.map(({ name }) => name) ?? cluster.cluster_my_epoch,
    ];
  });
  return moves.join();
}

/** Returns a function that throws if a slot has moved since this call, or since the tool connected. @throws ToolError */
export async function watchSlots(target: Deployment): Promise<() => Promise<void>> {
  const before = await readMoves(target);
  return async () => {
    await target.requireUnchangedOwners();
    if ((await readMoves(target)) !== before)
      throw new ToolError(
        'A slot of the target has moved during the copy. Try again when no slot is being moved.',
      );
  };
}
