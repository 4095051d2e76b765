/** Evaluates the cluster state (ok or fail) as this node sees it. */

import { SLOTS } from '../../base/slots.js';
import { Flag } from '../../bus/wire/wire.js';
import type { BusContext } from './context.js';
import type { BusSettings } from './world.js';

const LONGEST_REJOIN = 5000;
const SHORTEST_REJOIN = 500;
/** How long a newly started primary waits to learn whether it has been replaced, in ms. */
const WRITABLE_AFTER = 2000;

type Reason = 'none' | 'coverage' | 'minority' | 'recovery';

const REASONS: Record<Exclude<Reason, 'none'>, string> = {
  coverage:
    "At least one hash slot is not served by any available node. Please check the 'cluster-require-full-coverage' " +
    'configuration.',
  minority: 'I am part of a minority partition.',
  recovery: 'A replica of mine may have newer data than I have loaded.',
};

/** How long a primary that was partitioned waits to learn whether its slots were taken, in ms. */
export function rejoinDelay({ nodeTimeout }: BusSettings): number {
  return Math.min(Math.max(nodeTimeout, SHORTEST_REJOIN), LONGEST_REJOIN);
}

export class ClusterState {
  #firstEvaluatedAt = 0;
  #inMinority = 0;
  #reason: Reason = 'none';

  constructor(private readonly context: BusContext) {}

  update(): void {
    const { context } = this;
    const { now, myself } = context;
    context.pendingWork.state = false;
    let reachable = 0;
    context.size = 0;
    for (const node of context.table.nodes) {
      if (!node.votes) continue;
      context.size++;
      if (!node.is(Flag.fail | Flag.pfail)) reachable++;
    }
    context.reachesMajority = reachable >= context.quorum;
    // Count from the first evaluation rather than from startup, because loading the data takes time.
    if (this.#firstEvaluatedAt === 0) this.#firstEvaluatedAt = now;
    const starting = myself.isPrimary && !context.up && now - this.#firstEvaluatedAt < WRITABLE_AFTER;
    if (starting && !(context.settings.ephemeral && this.#covered())) {
      context.safeToVote = false;
      return;
    }
    context.safeToVote = true;

    let reason: Reason = context.settings.requireFullCoverage && !this.#covered() ? 'coverage' : 'none';
    if (context.recovering) reason = 'recovery';
    if (!context.reachesMajority) {
      reason = 'minority';
      this.#inMinority = now;
    }
    this.#setState(reason, now);
  }

  #covered(): boolean {
    const { table } = this.context;
    let covered = 0;
    for (const node of table.nodes) if (!node.failed) covered += node.slots.count;
    return covered === SLOTS;
  }

  #setState(reason: Reason, now: number): void {
    const { context } = this;
    const up = reason === 'none';
    if (up !== context.up) {
      const delay = rejoinDelay(context.settings);
      if (up && context.myself.isPrimary && now - this.#inMinority < delay) return;
      context.log(up ? 'notice' : 'warning', `Cluster state changed: ${up ? 'ok' : 'fail'}`);
      context.up = up;
      context.world.stateChanged(up);
    }
    if (reason !== 'none' && reason !== this.#reason)
      context.warn(`Cluster is currently down: ${REASONS[reason]}`);
    this.#reason = reason;
  }
}
