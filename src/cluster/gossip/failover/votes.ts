/** A primary's side of an election. */

import type { Header } from '../../../bus/wire/codec.js';
import { MessageFlag } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import { rangesOf } from '../../view/slot-set.js';
import type { BusContext } from '../context.js';
import type { Sender } from '../sender.js';

export class Votes {
  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /** Handles a vote request. Votes at most once per epoch, and only if the replica may take its primary's slots. */
  handleVoteRequest(replica: ClusterNode, request: Header): void {
    const { context } = this;
    const { table } = context;
    replica.candidacy = request.currentEpoch;
    if (!context.myself.votes) return;
    const deny = (cause: string) => context.warn(`Failover auth denied to ${context.name(replica)}${cause}`);
    if (!context.safeToVote) {
      deny(': it is not safe to vote in this moment)');
      return;
    }
    if (request.currentEpoch < context.currentEpoch) {
      deny(`: reqEpoch (${request.currentEpoch}) < curEpoch(${context.currentEpoch})`);
      return;
    }
    if (context.lastVoteEpoch === context.currentEpoch) {
      deny(`: already voted for epoch ${context.currentEpoch}`);
      return;
    }
    const { primary } = replica;
    const forced = (request.messageFlags & MessageFlag.forceAck) !== 0;
    const isSteppingDown = primary === context.myself && context.recovering;
    if (replica.isPrimary || primary === null || (!primary.failed && !forced && !isSteppingDown)) {
      const up = primary === null ? "I don't know its primary" : 'its primary is up';
      deny(` for epoch ${request.currentEpoch}: ${replica.isPrimary ? 'it is a primary node' : up}`);
      return;
    }
    const newer = table.newerOwner(rangesOf(request.slots), request.configEpoch);
    if (newer !== null) {
      const { slot, owner } = newer;
      deny(`: slot ${slot} epoch (${owner.configEpoch}) > reqConfigEpoch (${request.configEpoch})`);
      // The replica cannot be elected until it has the newer slot configuration.
      this.sender.update(replica, owner);
      return;
    }
    // The replica does not know yet that its primary has any slots. If promoted, it would delete their keys.
    if (
      primary.configEpoch > request.configEpoch &&
      primary.slots.count > 0 &&
      rangesOf(request.slots).length === 0
    ) {
      deny(`: its primary's epoch (${primary.configEpoch}) > reqConfigEpoch (${request.configEpoch})`);
      this.sender.update(replica, primary);
      return;
    }
    context.lastVoteEpoch = context.currentEpoch;
    this.sender.vote(replica);
    context.notice(`Failover auth granted to ${context.name(replica)} for epoch ${context.currentEpoch}`);
  }
}
