/** The rules for a shard's primary, in-sync set and candidates. */
import { type ChangeOf, type CommandOf, type Refusal, STALE } from './changes.js';
import type { Draft } from './draft.js';
import { holdersOf, isLedBy, type NodeRecord, type ShardRecord } from './state.js';

export const NOT_IN_SYNC =
  'This replica is not in sync, and may lack acknowledged writes. Wait for it, or use CLUSTER FAILOVER TAKEOVER';

export function without(ids: readonly string[], ...removed: readonly string[]): string[] {
  return ids.filter((id) => !removed.includes(id));
}

export function newShard(id: string, primary: string, epoch: number): ShardRecord {
  return {
    id,
    nodes: [primary],
    primary,
    led: true,
    term: 1,
    version: 1,
    epoch,
    inSync: [primary],
    candidates: [],
    slots: [],
    ceded: [],
    unconfirmed: [],
    inherited: { term: 0, version: 0 },
  };
}

/** Begins a term without a primary, in which the shard's nodes disconnect and report their offsets. */
export function endTerm(draft: Draft, id: string): void {
  const shard = draft.shards.get(id)!;
  if (shard.led) draft.updateShard(id, { led: false, term: shard.term + 1 });
}

/** Begins a term with this primary. The holders outside `inSync` become candidates, if `holders` lists them. */
export function beginTerm(
  draft: Draft,
  shard: ShardRecord,
  primary: string,
  inSync: readonly string[],
  holders: readonly string[] = holdersOf(shard),
): void {
  const members = [primary, ...without(inSync, primary)];
  draft.updateShard(shard.id, {
    primary,
    led: true,
    term: shard.term + 1,
    epoch: primary === shard.primary ? shard.epoch : draft.nextEpoch(),
    inSync: members,
    candidates: without(holders, ...members),
    unconfirmed: [],
  });
}

export function setInSync(draft: Draft, sender: NodeRecord, change: ChangeOf<'set-in-sync'>): Refusal {
  const shard = draft.shardOf(sender);
  if (!isLedBy(shard, sender.id) || shard.id !== change.shard || shard.version !== change.version)
    return STALE;
  for (const { id, incarnation } of change.replicas) {
    const node = draft.nodes.get(id);
    if (node?.shard !== shard.id || node.incarnation !== incarnation || id === sender.id) return STALE;
  }
  const inSync = [sender.id, ...new Set(change.replicas.map(({ id }) => id))];
  const candidates = change.belowMinimum ? without(holdersOf(shard), ...inSync) : [];
  const { slow = [] } = change;
  draft.updateShard(shard.id, { inSync, candidates, ...((slow.length > 0 || shard.slow) && { slow }) });
  return null;
}

/** Lets a replica discard its data, or join as a new copy. The primary must be up, or this might be the last copy. */
export function renew(draft: Draft, sender: NodeRecord, { incarnation, term }: ChangeOf<'renew'>): Refusal {
  const shard = draft.shardOf(sender);
  if (sender.incarnation !== incarnation || shard.term !== term || !shard.led) return STALE;
  if (shard.primary === sender.id || draft.nodes.get(shard.primary)!.health !== 'up') return STALE;
  draft.updateNode(sender.id, { incarnation: incarnation + 1 });
  draft.updateShard(shard.id, {
    inSync: without(shard.inSync, sender.id),
    candidates: without(shard.candidates, sender.id),
  });
  return null;
}

export function switchPrimary(draft: Draft, sender: NodeRecord, change: ChangeOf<'switch'>): Refusal {
  const shard = draft.shardOf(sender);
  if (!isLedBy(shard, sender.id) || shard.id !== change.shard || shard.term !== change.term) return STALE;
  if (change.version !== shard.version) return STALE;
  if (change.to === sender.id || !shard.inSync.includes(change.to)) return STALE;
  // The primary ends its pause when the target begins to stop, so its log may have grown past the target's.
  if (draft.nodes.get(change.to)!.description.leaving) return STALE;
  beginTerm(draft, shard, change.to, shard.inSync);
  return null;
}

/** CLUSTER FAILOVER FORCE. The old primary becomes a candidate, because it may be ahead. */
export function force(draft: Draft, sender: NodeRecord, command: CommandOf<'force'>): Refusal {
  const shard = draft.shardOf(sender);
  if (isLedBy(shard, sender.id)) return null;
  if (sender.incarnation !== command.incarnation) return STALE;
  if (!command.complete || !holdersOf(shard).includes(sender.id)) return NOT_IN_SYNC;
  beginTerm(draft, shard, sender.id, without(shard.inSync, shard.primary));
  return null;
}

/** CLUSTER FAILOVER TAKEOVER: the sender's data becomes the shard's, whatever it lacks. */
export function takeOver(draft: Draft, sender: NodeRecord, { incarnation }: CommandOf<'take-over'>): Refusal {
  if (sender.incarnation !== incarnation) return STALE;
  const shard = draft.shardOf(sender);
  if (!isLedBy(shard, sender.id) || shard.unconfirmed.length > 0) beginTerm(draft, shard, sender.id, [], []);
  return null;
}
