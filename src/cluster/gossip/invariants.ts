/** The invariants of a node's gossip state between two turns. */
import { check } from '../../base/check.js';
import { Flag } from '../../bus/wire/wire.js';
import type { ClusterNode } from '../view/node.js';
import type { BusContext } from './context.js';

export function verify(context: BusContext): void {
  verifyMyself(context);
  context.slots.verify();
  for (const node of context.table.nodes) verifyNode(context, node);
  for (const [first, last] of context.table.unclaimed.cachedRanges()) {
    const hasOwners = context.table.owner(first) !== null && context.table.owner(last) !== null;
    check(hasOwners, 'an unclaimed slot has an owner');
  }
}

function verifyMyself({ myself, table, currentEpoch, lastVoteEpoch }: BusContext): void {
  check(table.find(myself.id) === myself, 'this node is in its table');
  check(myself.isPrimary !== myself.isReplica, 'this node is either a primary or a replica');
  check(!myself.is(Flag.pfail | Flag.fail | Flag.handshake), 'this node never suspects itself');
  check(myself.configEpoch <= currentEpoch, 'our config epoch is at most the current epoch');
  check(lastVoteEpoch <= currentEpoch, 'we have not voted in a future epoch');
  if (myself.isPrimary) {
    check(myself.primary === null, 'a primary has no primary');
    return;
  }
  check(myself.slots.count === 0, 'a replica owns no slots');
  check((myself.primary ?? myself).shardId === myself.shardId, "a replica is in its primary's shard");
}

function verifyNode({ myself, table }: BusContext, node: ClusterNode): void {
  check(node.is(Flag.myself) === (node === myself), 'only this node has the flag myself');
  check(node.is(Flag.pfail) === table.pfail.has(node), 'the PFAIL set has exactly the suspected nodes');
  check(node.primary?.replicas.includes(node) ?? true, 'a primary lists its replica');
  for (const replica of node.replicas) check(replica.primary === node, 'a listed replica has that primary');
  check(
    node.link === null || (node.link.node === node && !node.link.closed),
    "a node's outbound link is open",
  );
  check(
    node.inbound === null || (node.inbound.node === node && !node.inbound.closed),
    "a node's inbound link is open",
  );
  for (const [first, last] of node.slots.cachedRanges())
    check(table.owner(first) === node && table.owner(last) === node, "a node's slots have it as their owner");
}
