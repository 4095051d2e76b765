/** Finds replicas that hold the last reachable copy of keys, because their primary is gone and no other has them. */

import { NodeError } from '../errors.js';
import { readInfo, reportsFailure } from '../info.js';
import { findings } from './check.js';
import { hasKeys, totalKeys } from './keys.js';
import { type AbsentNode, type ClusterView, type Member, NOT_A_PEER } from './view.js';

/** What a replica reports if it does not know its offset, as after a start from an AOF. */
const NO_OFFSET = 1;

interface ReplicaCopy {
  readonly replica: Member;
  readonly keys: number;
}

export interface StrandedReplica extends ReplicaCopy {
  /** The other replicas of the shard that may be newer, because an offset is not known. */
  readonly rivals: readonly ReplicaCopy[];
}

/**
 * The replica with the newest data in each such shard. It deletes its keys as soon as it is reset, follows
 * another primary, or sees the slots assigned to another shard.
 * @throws NodeError, also while one of the replicas is loading its data
 */
export async function strandedReplicas(view: ClusterView): Promise<StrandedReplica[]> {
  const { uncovered } = findings(view.members, view.absent);
  // The target of a key-by-key move has keys before it has the slot.
  const migrations = view.members.flatMap(({ migrating }) => [...migrating]);
  const hasMovedKeys = ({ primaryId, importing }: Member): boolean =>
    [...importing, ...migrations.filter(([, target]) => target === primaryId)].some(
      ([slot]) => !view.primaries.some((primary) => primary.importing.has(slot)),
    );
  const hasUncoveredSlots = ({ primaryId, lines }: Member): boolean =>
    [...(lines.find(({ id }) => id === primaryId)?.slots ?? [])].some((slot) => uncovered.has(slot));
  const isStranded = (node: Member): boolean =>
    node.replica &&
    !view.primaries.some(({ id }) => id === node.primaryId) &&
    (hasUncoveredSlots(node) || hasMovedKeys(node));
  const copies = await Promise.all(view.members.filter(isStranded).map(describeCopy));
  const ranked = copies
    .filter(({ keys }) => keys > 0)
    .sort((a, b) => Number(b.intact) - Number(a.intact) || b.offset - a.offset || b.keys - a.keys);
  return ranked.flatMap((copy) => {
    const [newest, ...others] = ranked.filter(({ replica }) => replica.primaryId === copy.replica.primaryId);
    if (copy !== newest) return [];
    const rivals = others.filter(
      ({ intact, offset }) => intact === copy.intact && Math.min(offset, copy.offset) <= NO_OFFSET,
    );
    return [{ ...copy, rivals }];
  });
}

/**
 * Whether the replica may be ahead of a primary that is not serving. A restarted primary waits like that, and then hands
 * its shard to such a replica. @throws NodeError
 */
export async function isAwaited(view: ClusterView, replica: Member | AbsentNode): Promise<boolean> {
  if (!replica.replica || ('reason' in replica && replica.reason === NOT_A_PEER)) return false;
  const primary = view.primaries.find(({ id }) => id === replica.primaryId);
  if (primary !== undefined && !(await reportsFailure(primary.connection))) return false;
  // It cannot be compared, but it can be elected as long as the other nodes reach it.
  if (!('connection' in replica)) return view.memberReaching(replica.id) !== undefined;
  if (primary === undefined) return false;
  // The replica is read first, so one that follows a running primary is never ahead.
  const { slave_repl_offset } = await readInfo(replica.connection, 'replication');
  const { master_repl_offset } = await readInfo(primary.connection, 'replication');
  const isAhead = Number(slave_repl_offset) > Math.max(NO_OFFSET, Number(master_repl_offset));
  return isAhead && (await hasKeys(replica.connection));
}

async function describeCopy(replica: Member): Promise<ReplicaCopy & { intact: boolean; offset: number }> {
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
