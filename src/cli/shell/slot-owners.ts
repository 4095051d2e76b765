/** Checks that a scan of a cluster's primaries has seen every slot. */
import { isReplica, parseNodes } from '../../client/cluster/nodes-text.js';
import type { Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { isRunning, listMigrations } from '../../client/moves/atomic.js';

/** What a primary says of itself. */
interface Claim {
  readonly slots: string;
  readonly slotCount: number;
  readonly epoch: number;
  /** The slots that have any owner, as far as it knows. */
  readonly assigned: number;
}

export interface SlotOwners {
  /** @throws ToolError if a slot is moving, or has moved since readSlotOwners() */
  requireUnchanged(): Promise<void>;
}

async function readClaim(primary: Connection): Promise<Claim> {
  // In this order, a migration that ends between the two requests is seen by one of them.
  const migration = (await listMigrations(primary))?.find(isRunning);
  if (migration !== undefined) throw new NodeError(primary.name, `slots ${migration.slotRanges} are moving.`);
  const lines = parseNodes(String(await primary.ask(['CLUSTER', 'NODES'])));
  const myself = lines.find(({ flags }) => flags.has('myself'))!;
  if (isReplica(myself)) throw new NodeError(primary.name, 'its slots have moved, and it is a replica now.');
  const [open] = [...myself.migrating.keys(), ...myself.importing.keys()];
  if (open !== undefined)
    throw new NodeError(
      primary.name,
      `slot ${open} is open. Let its migration end, or run "kvasir cluster fix".`,
    );
  return {
    slots: String(myself.slots.ranges()),
    slotCount: myself.slots.count,
    epoch: myself.epoch,
    assigned: lines.reduce((sum, { slots }) => sum + slots.count, 0),
  };
}

/** @throws ToolError if a slot is moving, or `primaries` do not own all the assigned slots */
export async function readSlotOwners(primaries: readonly Connection[]): Promise<SlotOwners> {
  const before = await Promise.all(primaries.map(readClaim));
  const owned = before.reduce((sum, { slotCount }) => sum + slotCount, 0);
  if (before.some(({ assigned }) => assigned !== owned))
    throw new ToolError('A slot is moving or has just moved: the primaries disagree about the owners.');
  // A slot that has left and come back shows only in the epoch. But equal epochs change without a move.
  const areEpochsSettled = new Set(before.map(({ epoch }) => epoch)).size === before.length;
  return {
    async requireUnchanged() {
      for (const [i, { slots, epoch }] of (await Promise.all(primaries.map(readClaim))).entries()) {
        if (slots !== before[i]!.slots || (areEpochsSettled && epoch !== before[i]!.epoch))
          throw new NodeError(primaries[i]!.name, 'slots have moved during the scan.');
      }
    },
  };
}
