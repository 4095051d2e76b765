/** Changes of role, primary and shard, for this node and for others. */

import { check } from '../../../base/check.js';
import { BITMAP_BYTES, Flag } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';

const EVERY_SLOT = new Uint8Array(BITMAP_BYTES).fill(0xff);

export class Roles {
  constructor(private readonly context: BusContext) {}

  /**
   * Whether to follow the new owner of our shard's last slot. Not during a key-by-key import, because the
   * imported keys exist only in this shard.
   */
  get mayLeaveEmptyShard(): boolean {
    const { settings, table } = this.context;
    return settings.allowReplicaMigration && table.importing.size === 0;
  }

  /** Marks a replica, possibly this node, as a primary. */
  setAsPrimary(node: ClusterNode): void {
    const { context } = this;
    if (node.isPrimary) return;
    context.notice(`Reconfiguring node ${context.name(node)} as primary for shard ${node.shardId}`);
    if (node.primary !== null) {
      node.primary.removeReplica(node);
      if (node !== context.myself) node.flags |= Flag.migrateTo;
    }
    node.flags &= ~Flag.replica;
    node.flags |= Flag.primary;
    node.primary = null;
    if (node === context.myself) {
      node.flags &= ~Flag.myPrimaryFail;
      context.world.becomePrimary();
    }
    context.changed('status');
  }

  /**
   * Makes this node a replica of `primary`. Within our shard, the replication history is shared, and open slots
   * stay open because a partial resync would not bring them back.
   */
  follow(primary: ClusterNode, shard: 'same-shard' | 'other-shard'): void {
    const { context } = this;
    const { myself } = context;
    if (myself.isPrimary) {
      check(myself.slots.count === 0, 'a primary that becomes a replica owns no slots');
      myself.flags &= ~(Flag.primary | Flag.migrateTo);
      myself.flags |= Flag.replica;
    } else {
      myself.primary?.removeReplica(myself);
    }
    myself.flags &= ~Flag.myPrimaryFail;
    if (primary.failed) myself.flags |= Flag.myPrimaryFail;
    if (shard === 'other-shard') context.table.closeSlots();
    myself.primary = primary;
    this.updateShard(myself, primary.shardId);
    primary.addReplica(myself);
    this.replicate(primary, shard === 'other-shard' ? 'full-sync' : 'resume');
    context.manual.reset();
    context.election.at = 0;
  }

  /**
   * Follows `node` if it has replaced our primary. A node that joined our shard while we were down or
   * unreachable may claim the shard's slots before we learn that this was a failover.
   */
  followIfSuccessor(node: ClusterNode): void {
    const { context } = this;
    const old = context.myPrimary;
    if (old === null || old.slots.count > 0 || !node.votes || node.configEpoch <= old.configEpoch) return;
    context.notice(`Node ${context.name(node)} leads my shard now. Reconfiguring myself as its replica.`);
    // We may have deleted the keys of the lost slots, so our offset does not describe our data. Force a full
    // sync.
    this.follow(node, 'other-shard');
  }

  replicate(primary: ClusterNode, how: 'resume' | 'full-sync' | 'new-address'): void {
    const port = this.context.settings.tlsReplication ? primary.tlsPort : primary.tcpPort;
    this.context.world.replicate(
      { id: primary.id, host: primary.ip, port },
      how === 'full-sync',
      how === 'new-address',
    );
  }

  /** Applies the shard ID that a node reports. A replica always stays in its primary's shard. */
  updateShard(node: ClusterNode, shardId: string): void {
    const { context } = this;
    const { myself, table } = context;
    if (node.isReplica && node.primary !== null && node.primary.shardId !== shardId) {
      context.notice(
        `Shard id ${shardId} update request for node id ${node.id} diverges from existing primary shard id ` +
          `${node.primary.shardId}, rejecting!`,
      );
      return;
    }
    if (node.shardId !== shardId) {
      table.joinShard(node, shardId);
      context.changed('node');
    }
    if (node !== myself && myself.primary === node && myself.shardId !== shardId)
      table.joinShard(myself, shardId);
  }

  /** After a failover within a shard, moves the old primary's slots to the new one, and redirects open slots to it. */
  moveSlots(from: ClusterNode, to: ClusterNode): { slots: number; importing: number; migrating: number } {
    const { context } = this;
    const { table } = context;
    const { count } = from.slots;
    for (const [first, last] of from.slots.ranges()) {
      // We learned of the failover from the old primary. The new one may since have handed some of these
      // slots to another shard, so mark them unclaimed until it claims them.
      context.setOwnersUnclaimed(first, last, to);
    }
    const redirect = (map: Map<number, ClusterNode>, line: (slot: number) => string) => {
      let count = 0;
      for (const [slot, node] of map) {
        if (node !== from) continue;
        context.log('verbose', `${line(slot)} to node ${context.name(to)} in shard ${to.shardId}.`);
        map.set(slot, to);
        count++;
      }
      return count;
    };
    const importing = redirect(
      table.importing,
      (slot) => `Failover occurred in migration source. Update importing source for slot ${slot}`,
    );
    const migrating = redirect(
      table.migrating,
      (slot) => `Failover occurred in migration target. Slot ${slot} is now being migrated`,
    );
    return { slots: count, importing, migrating };
  }

  /** Resolves a config epoch collision: the primary with the smaller ID takes a new epoch. */
  resolveCollision(other: ClusterNode): void {
    const { context } = this;
    const { myself } = context;
    if (other.configEpoch !== myself.configEpoch || !other.isPrimary || !myself.isPrimary) return;
    if (other.id <= myself.id || context.frozen) return;
    // After a start, a stall or a partition we may have been replaced. A new epoch would take back slots that other nodes now own.
    if (!context.safeToVote || context.mayBeReplaced) return;
    context.currentEpoch++;
    myself.configEpoch = context.currentEpoch;
    context.notice(
      `configEpoch collision with node ${context.name(other)}. configEpoch set to ${myself.configEpoch}`,
    );
  }

  /**
   * Reconciles keys and slots after a load or a promotion: claims unassigned slots that have keys, and deletes the keys in
   * other nodes' slots.
   */
  verifySlots(): void {
    const { context } = this;
    const { table, myself, world } = context;
    if (myself.isReplica) return;
    const foreignSlots: number[] = [];
    for (const slot of world.slotsWithKeys(myself.slots.missing(EVERY_SLOT))) {
      if (table.importing.has(slot)) continue;
      const owner = table.owner(slot);
      if (owner === null) {
        context.notice(`I have keys for unassigned slot ${slot}. Taking responsibility for it.`);
        context.setOwner(slot, myself);
      } else {
        foreignSlots.push(slot);
      }
    }
    if (foreignSlots.length > 0) {
      const cause = 'but the slot is assigned to another node. Deleting keys in the slot.';
      world.deleteKeys(foreignSlots, (slot) => `I have keys for slot ${slot}, ${cause}`);
    }
  }

  /** Promotes this node and takes its primary's slots. The caller has already set the new epoch. */
  takeOver(): void {
    const { context } = this;
    const { myself } = context;
    const old = myself.primary;
    if (myself.isPrimary || old === null) return;
    context.notice(
      `Setting myself to primary in shard ${myself.shardId} after failover; my old primary is ${context.name(old)}`,
    );
    this.setAsPrimary(myself);
    const unclaimed = [...context.table.unclaimedOf(old), ...this.#slotsOfPredecessors()];
    for (const [first, last] of old.slots.ranges()) context.setOwners(first, last, myself);
    context.slots.holdInDoubt(unclaimed);
    context.manual.reset();
    this.verifySlots();
    context.election.at = 0;
  }

  /**
   * Slots that a former primary of our shard has left unclaimed. Our current primary may have held them in
   * doubt (doubtful.ts) without telling us.
   */
  #slotsOfPredecessors(): number[] {
    const { table, myself } = this.context;
    const shard = table.shards.get(myself.shardId) ?? [];
    return shard.filter((node) => node.isReplica).flatMap((node) => table.unclaimedOf(node));
  }
}
