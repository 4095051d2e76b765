/** cluster-allow-replica-migration: finds the primary that this node should replicate instead. */
import type { Slots } from '../metadata/slot-ranges.js';
import { overlaps } from '../metadata/slot-ranges.js';
import { isLedBy, type Metadata, type ShardRecord } from '../metadata/state.js';

/** The new owner of our shard's last slots, `lost`, if an entry has given them away. */
export function ownerOfLastSlots(state: Metadata, shard: ShardRecord, lost: Slots): string | null {
  if (shard.slots.length > 0 || !overlaps(shard.ceded, lost)) return null;
  for (const { slots, primary } of state.shards.values()) if (overlaps(slots, lost)) return primary;
  return null;
}

/** A primary whose replicas have all failed, if our shard can spare a replica and it is our turn. */
export function orphanedPrimary(state: Metadata, id: string, barrier: number): string | null {
  const isUp = (node: string) => state.nodes.get(node)!.health === 'up';
  const spare = (shard: ShardRecord) => shard.inSync.filter((node) => node !== shard.primary && isUp(node));
  const ours = state.shardOf(id)!;
  if (!ours.led || !isUp(ours.primary) || !spare(ours).includes(id) || spare(ours).length <= barrier)
    return null;
  const shards = [...state.shards.values()];
  const orphan = shards.find(
    (shard) =>
      shard.slots.length > 0 &&
      shard.nodes.length > 1 &&
      shard.nodes.every((node) =>
        isLedBy(shard, node) ? isUp(node) : state.nodes.get(node)!.health === 'failed',
      ) &&
      shard.led,
  );
  if (orphan === undefined) return null;
  const most = Math.max(...shards.map((shard) => spare(shard).length));
  const [first] = shards.flatMap((shard) => (spare(shard).length === most ? spare(shard) : [])).sort();
  return first === id ? orphan.primary : null;
}
