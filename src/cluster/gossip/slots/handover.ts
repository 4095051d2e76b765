/**
 * The source's bus state while it hands slots over to another shard.
 *
 * Once slots are granted, no node of the source's shard may accept a write to them until it knows that the target has not
 * taken them. That includes this node after a restart, and a replica after any kind of failover. So slots are *offered*
 * before they are granted: nodes.conf lists them as doubtful, and pings to our replicas stop claiming them. The next primary
 * of the shard then starts with these slots in doubt (doubtful.ts).
 *
 * A *grant* is the source's permission for the target to take the slots (cluster/migration/export.ts).
 */

import type { Slots } from '../../../base/slots.js';
import { MessageType } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';
import type { ShardChanges } from '../shard-changes.js';

export class Handover {
  /** Replaced with every new offer. */
  #barrier: PingBarrier;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    private readonly shardChanges: ShardChanges,
  ) {
    this.#barrier = new PingBarrier(context, sender);
  }

  /** Offers the slots. Returns the reason why they cannot be granted yet, or null. Call it repeatedly until it returns null. */
  offer(slots: Slots, target: ClusterNode): string | null {
    const { context } = this;
    if (context.manual.pending) {
      this.revoke(slots);
      return 'a manual failover is in progress';
    }
    if (context.frozen) return 'the cluster is changing to durable-replication';
    const states = context.slots.kindsOf(slots);
    if (states.has(undefined)) return 'the slots are no longer owned by this node';
    if (states.has('in-doubt')) return 'the outcome of an earlier migration of these slots is unknown';
    if (states.has('served')) {
      context.slots.offer(slots);
      this.#barrier = new PingBarrier(context, this.sender);
    }
    const working = context.successors.filter(({ failed }) => !(failed && context.isInTouch));
    const [silent] = working.filter((node) => !this.#barrier.answered(node.link));
    if (!this.shareEpoch(target)) return 'the target does not answer on the cluster bus';
    if (silent !== undefined) return `replica ${silent.id} does not answer on the cluster bus`;
    return this.shardChanges.isPending ? 'the cluster configuration file is not saved yet' : null;
  }

  /**
   * Whether the target knows our epoch; pings the target if not. Otherwise the target could claim the slots
   * with an older epoch, which we would accept and all other nodes would reject.
   */
  shareEpoch(target: ClusterNode): boolean {
    if (target.currentEpoch >= this.context.myself.configEpoch) return true;
    if (target.link !== null && target.pingSent === 0) this.sender.ping(target.link, MessageType.ping);
    return false;
  }

  /** From now on a claim from the target's shard is accepted, even if we get a newer epoch meanwhile. */
  grant(slots: Slots, target: ClusterNode): void {
    this.context.slots.grant(slots, target);
  }

  /** Ends the offer and the grant. */
  revoke(slots: Slots): void {
    const { context } = this;
    if (!context.slots.revoke(slots)) return;
    this.sender.broadcastPong((node) => node.primary === context.myself);
  }
}
