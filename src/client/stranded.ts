/** Finds replicas that hold the last reachable copy of slots, because their primary is gone and no other has the slots. */
import { findings } from './check.js';
import { NodeError } from './errors.js';
import { readInfo } from './info.js';
import { totalKeys } from './keys.js';
import type { ClusterView, Member } from './view.js';

export interface StrandedReplica {
  readonly replica: Member;
  readonly keys: number;
}

/**
 * The replica with the newest data in each such shard. It deletes its keys as soon as it is reset, follows
 * another primary, or sees the slots assigned to another shard.
 * @throws NodeError, also while one of the replicas is loading its data
 */
export async function strandedReplicas(view: ClusterView): Promise<StrandedReplica[]> {
  const { uncovered } = findings(view.members, view.absent);
  const isStranded = ({ replica, primaryId, lines }: Member): boolean =>
    replica &&
    !view.primaries.some(({ id }) => id === primaryId) &&
    [...(lines.find(({ id }) => id === primaryId)?.slots ?? [])].some((slot) => uncovered.has(slot));
  const copies = await Promise.all(view.members.filter(isStranded).map(describeCopy));
  const ranked = copies
    .filter(({ keys }) => keys > 0)
    .sort((a, b) => Number(b.intact) - Number(a.intact) || b.offset - a.offset || b.keys - a.keys);
  return ranked.filter(
    (copy) => copy === ranked.find(({ replica }) => replica.primaryId === copy.replica.primaryId),
  );
}

async function describeCopy(replica: Member): Promise<StrandedReplica & { intact: boolean; offset: number }> {
  const { name, connection } = replica;
  if ((await readInfo(connection, 'persistence')).loading === '1')
    throw new NodeError(
      name,
      'this replica of an unreachable primary is loading its data. Try again afterwards.',
    );
  const info = await readInfo(connection, 'replication');
  return {
    replica,
    keys: await totalKeys(connection),
    intact: !(Number(info.replica_failed_commands) > 0),
    offset: Number(info.slave_repl_offset ?? 0),
  };
}
