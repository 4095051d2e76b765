/**
 * Decides from the in-sync records whether votes, candidacies, full syncs and replica migration are allowed.
 */
import type { BusContext } from '../context.js';
import type { ClusterNode } from '../node.js';
import { memberKey, nodeOfMember } from './records.js';

/**
 * The record members that restrict which replicas of `primary` may be elected; none if it has
 * durable-replication off.
 */
function membersOf({ durable }: BusContext, primary: ClusterNode | null): readonly string[] {
  return primary === null || primary.durable === false
    ? []
    : durable.records.of(primary.shardId).record.members;
}

function keyOf({ myself, durable }: BusContext, node: ClusterNode): string {
  return memberKey(node.id, node === myself ? durable.copyId : node.copyId);
}

/** The replica is known to have every committed write. */
export function isMember(context: BusContext, replica: ClusterNode): boolean {
  return membersOf(context, replica.primary).includes(keyOf(context, replica));
}

/** Whether the replica may run for election and receive votes. */
export function mayBeElected(context: BusContext, replica: ClusterNode): boolean {
  return membersOf(context, replica.primary).length === 0 || isMember(context, replica);
}

/**
 * Whether a full sync may discard our data. A member's data may be the last copy, so a member syncs only from
 * the shard's leader.
 */
export function mayDiscardData(context: BusContext): boolean {
  const { myself, durable } = context;
  if (!isMember(context, myself)) return true;
  return durable.records.of(myself.shardId).record.ballot.node === myself.primary?.id;
}

/** Whether replica migration is allowed. The only replica that could be elected must stay in its shard. */
export function mayLeaveShard(context: BusContext): boolean {
  const { myself } = context;
  if (!isMember(context, myself)) return true;
  return myself.primary?.unsettled === false && membersOf(context, myself.primary).length > 2;
}

/** As a primary: the other nodes that could be elected. */
export function electableReplicas(context: BusContext): ClusterNode[] {
  const { myself, table } = context;
  return membersOf(context, myself)
    .flatMap((key) => table.find(nodeOfMember(key)) ?? [])
    .filter((node) => node !== myself);
}
