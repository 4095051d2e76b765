/**
 * Slots that our shard may have handed to another shard (handover.ts): we replaced the source, restarted, or got no answer to
 * a grant. If the target took them, it has accepted writes since. So we neither serve nor claim them until the grant has
 * expired and every primary has answered a ping without claiming them.
 */

import type { ClusterNode } from '../../view/node.js';
import { ranges } from '../../view/slot-set.js';
import { type BusContext, sameShard } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';

/** A grant is valid for at least this long, in ms. */
export const SHORTEST_GRANT = 2000;
/** The write pause of a handover, in units of cluster-manual-failover-timeout. A grant is valid until it ends. */
export const HANDOVER_PAUSE = 2;

/**
 * Whether we must wait for this primary's answer to our ping. We wait for a failed primary until a replica
 * has replaced it. We do not wait for one that has neither slots nor a working replica.
 */
export function isReplyRequired({ table }: BusContext, node: ClusterNode): boolean {
  if (!node.failed) return true;
  if (table.rivalEpoch(node) > node.configEpoch) return false;
  return node.slots.count > 0 || node.workingReplicas > 0;
}

export class DoubtfulSlots {
  /** null: no slot is in doubt. */
  #inquiry: { readonly notBefore: number; readonly barrier: PingBarrier } | null = null;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /** Puts slots in doubt whose grant has expired without an answer. */
  add(slots: readonly number[]): void {
    const { context } = this;
    context.slots.holdInDoubt(slots.filter((slot) => context.myself.slots.has(slot)));
    this.#inquire(this.#inquiry?.notBefore ?? context.now);
  }

  #inquire(notBefore: number): void {
    this.#inquiry = { notBefore, barrier: new PingBarrier(this.context, this.sender) };
    this.context.warn('Not serving the slots of an interrupted migration until every primary has answered.');
  }

  get isIdle(): boolean {
    return this.#inquiry === null && this.context.table.unclaimed.count === 0;
  }

  /** Called every 100 ms. */
  tick(): void {
    const { table, myself, now, settings } = this.context;
    const slots = this.context.slots.inDoubt;
    if (slots.length === 0 || myself.isReplica) {
      this.#inquiry = null;
    } else if (this.#inquiry === null) {
      this.#inquire(now + Math.max(HANDOVER_PAUSE * settings.manualFailoverTimeout, SHORTEST_GRANT));
    } else if (now >= this.#inquiry.notBefore && !this.context.mayBeReplaced && !this.context.frozen) {
      const { barrier } = this.#inquiry;
      const silent = table.nodes.filter(
        (node) => node.isPrimary && node !== myself && (!barrier.answered(node.link) || this.#mayHold(node)),
      );
      if (!silent.some((node) => isReplyRequired(this.context, node))) this.#reclaim(slots, silent);
    }
  }

  /**
   * Whether the node may hold our slots without claiming them. A target that took our slots may have them in
   * doubt itself, after an interrupted migration of its own. Such a target has a newer epoch than the grant.
   * Waiting only for newer epochs keeps two nodes from waiting for each other.
   */
  #mayHold(node: ClusterNode): boolean {
    return node.withholds && node.configEpoch > this.context.myself.configEpoch;
  }

  #reclaim(slots: readonly number[], silent: readonly ClusterNode[]): void {
    const { context } = this;
    const { myself } = context;
    context.notice(
      `No node has claimed ${slots.length} slot(s) of an interrupted migration. Serving them again.`,
    );
    if (silent.some((node) => !sameShard(node, myself))) {
      // A failed target may have saved a claim with the next epoch. Our epoch must be higher when it
      // restarts.
      context.currentEpoch++;
      context.bumpEpoch();
    }
    context.slots.serve(ranges(slots));
  }
}
