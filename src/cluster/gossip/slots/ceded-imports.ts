/**
 * Slots that we import key by key, and that the source stopped claiming before CLUSTER SETSLOT assigned them to us. We take
 * them, unless another node may own them: our new epoch would make that node delete its keys.
 */

import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';
import { isReplyRequired } from './doubtful.js';

export class CededImports {
  /** The pending round of pings that checks whether any primary owns one of these slots. */
  #inquiry: { readonly slots: ReadonlySet<number>; readonly barrier: PingBarrier } | null = null;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /** Called at the end of every turn of the bus (core.ts). */
  proceed(): void {
    const { context } = this;
    const { table, myself } = context;
    const imports = myself.isPrimary && table.importing.size > 0;
    const ceded = imports ? [...table.importing].filter((entry) => this.#isCeded(...entry)) : [];
    if (ceded.length === 0) {
      this.#inquiry = null;
      return;
    }
    if (this.#inquiry === null || ceded.some(([slot]) => !this.#inquiry!.slots.has(slot))) {
      const slots = new Set(ceded.map(([slot]) => slot));
      this.#inquiry = { slots, barrier: new PingBarrier(context, this.sender) };
    }
    const { barrier } = this.#inquiry;
    const silent = table.nodes.filter(
      (node) => node.isPrimary && node !== myself && !barrier.answered(node.link),
    );
    if (context.mayBeReplaced || context.frozen || silent.some((node) => isReplyRequired(context, node)))
      return;
    for (const [slot, source] of ceded) {
      context.notice(
        `Slot ${slot} is no longer being imported from node ${context.name(source)} in shard ${source.shardId}; Clear ` +
          'my importing source for the slot.',
      );
      table.importing.delete(slot);
    }
    context.slots.serve(ceded.map(([slot]) => [slot, slot]));
    context.bumpEpoch();
  }

  #isCeded(slot: number, source: ClusterNode): boolean {
    const { table } = this.context;
    return table.owner(slot) === source && table.isUnclaimed(slot) && !source.withholds;
  }
}
