/**
 * A primary that is frozen or partitioned for a node timeout may be replaced without knowing it. So it holds a write lease,
 * which the native core enforces (native/core/state/cluster/write_lease.h). Pongs from a majority of primaries renew it.
 *
 * Once the lease has expired, only answers to new pings count: older ones may have waited in a socket during the freeze. The
 * other primaries' answers do not show which node owns our slots now, so our replicas are pinged too.
 */

import { Flag, MessageType } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';
import { rejoinDelay } from '../state.js';

/** The minimum lease in ms. Ticks could not renew a shorter one in time. */
const SHORTEST_LEASE = 1000;
const UNLIMITED = Number.POSITIVE_INFINITY;

interface Inquiry {
  readonly began: number;
  readonly barrier: PingBarrier;
  /** The cluster's current epoch at the last renewal before the inquiry. */
  readonly epoch: number;
  /** When a majority had answered; 0: not yet. */
  majorityAt: number;
}

export class WriteLease {
  #renewedAt: number;
  /** The current epoch at the last renewal. */
  #epoch: number;
  #inquiry: Inquiry | null = null;

  /** `restarted`: this node may have been replaced while it was down. */
  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    restarted: boolean,
  ) {
    this.#renewedAt = context.now;
    this.#epoch = context.currentEpoch;
    if (restarted) this.#inquire(0);
  }

  get #duration(): number {
    const { nodeTimeout, pingInterval } = this.context.settings;
    return Math.max(nodeTimeout, 2 * pingInterval, SHORTEST_LEASE);
  }

  /** Whether renew() has work to do at `time`, apart from the regular renewal once a second. */
  isDue(time: number): boolean {
    return this.#inquiry !== null || time > this.context.leaseUntil - this.#duration / 4;
  }

  renew(): void {
    const { context } = this;
    const { now, myself, world } = context;
    const wasFrozen = now - this.#renewedAt > this.#duration;
    this.#renewedAt = now;
    if (!myself.votes || context.size <= 1) {
      this.#inquiry = null;
      context.leaseUntil = UNLIMITED;
    } else if (this.#inquiry === null && now <= context.leaseUntil) {
      this.#extend();
    } else {
      if (this.#inquiry === null)
        context.notice('Pausing writes until a majority of primaries has answered.');
      if (this.#inquiry === null || wasFrozen) this.#inquire(now);
      if (this.#isConfirmed(this.#inquiry!)) this.#extend();
    }
    // While the cluster is down, writers get an error and do not wait.
    const until = context.up ? context.leaseUntil : UNLIMITED;
    // Withholding the reply to an executed write closes the client's connection. So do that only after a full
    // lease without renewal, and only if we have a replica that could replace us.
    const replaceable = until !== UNLIMITED && myself.replicas.length > 0;
    world.setWriteLease(until, replaceable ? now + this.#duration : UNLIMITED);
  }

  #inquire(began: number): void {
    const barrier = new PingBarrier(this.context, this.sender);
    this.#inquiry = { began, barrier, epoch: this.#epoch, majorityAt: 0 };
    this.context.leaseUntil = 0;
  }

  #otherVoters(): ClusterNode[] {
    const { table, myself } = this.context;
    return table.nodes.filter((node) => node.votes && node !== myself);
  }

  /**
   * Pong times from gossip make most pings unnecessary in large clusters, but keep arriving in a one-way
   * partition. So at least one pong must answer our own ping.
   */
  #extend(): void {
    const { context, sender } = this;
    const { now, lastPong, quorum } = context;
    const voters = this.#otherVoters();
    const pongTimes = Float64Array.from(voters, (node) => node.pongReceived).sort();
    const until = Math.min(pongTimes[pongTimes.length - (quorum - 1)] ?? 0, lastPong) + this.#duration;
    // Cap the existing lease, because the node timeout may have been lowered since the last renewal.
    const granted = Math.min(context.leaseUntil, now + this.#duration);
    context.leaseUntil = context.leaseUntil === UNLIMITED ? until : Math.max(granted, until);
    this.#epoch = context.currentEpoch;
    this.#inquiry = null;
    if (now - lastPong < this.#duration / 2) return;
    const link = voters.find((node) => node.link?.up && node.pingSent === 0)?.link;
    if (link) sender.ping(link, MessageType.ping);
  }

  #isConfirmed(inquiry: Inquiry): boolean {
    const { context } = this;
    const { now, myself, settings } = context;
    const answered = ({ link }: ClusterNode) =>
      link !== null && link.createdAt >= inquiry.began ? link.pongs > 0 : inquiry.barrier.answered(link);
    // An election raises the epoch on a majority of primaries. If the epoch has not grown, a replica that was
    // down cannot have been promoted.
    const mayBeElected = context.currentEpoch > inquiry.epoch;
    const unsettled = myself.replicas.filter(
      (node) =>
        (!answered(node) || node.is(Flag.myPrimaryFail)) &&
        (mayBeElected || !node.is(Flag.fail | Flag.pfail)),
    );
    if (this.#otherVoters().filter(answered).length + 1 < context.quorum) return false;
    inquiry.majorityAt ||= now;
    return unsettled.length === 0 || now - inquiry.majorityAt >= rejoinDelay(settings);
  }
}
