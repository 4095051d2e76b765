/** Both sides of a manual failover, up to the start of its election (failover.ts). */

import type { Header } from '../../../bus/wire/codec.js';
import { MessageFlag, MessageType } from '../../../bus/wire/wire.js';
import type { ClusterNode, Link } from '../../view/node.js';
import type { BusContext } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';

/** A primary's write pause during a manual failover, in manual failover timeouts. */
const PAUSE_TIMEOUTS = 2;
/**
 * After a shutdown request, a primary that stays silent for this many ticks counts as exited. Ticks are used
 * instead of time because they do not advance while we are stalled.
 */
const EXIT_CHECK_TICKS = 10;

export class ManualSteps {
  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /** One of our replicas requests a manual failover. Pauses writes so that it can catch up. */
  requested(replica: ClusterNode, link: Link): void {
    const { context } = this;
    const { manual, settings, now } = context;
    if (replica.primary !== context.myself) return;
    manual.reset();
    manual.end = now + settings.manualFailoverTimeout;
    manual.replica = replica;
    context.world.pauseWrites(now + settings.manualFailoverTimeout * PAUSE_TIMEOUTS);
    context.notice(`Manual failover requested by replica ${context.name(replica)}.`);
    this.sender.ping(link, MessageType.ping);
  }

  /** Our primary has restarted with older data than ours (recovery.ts). */
  takeOverRequested(primary: ClusterNode): void {
    const { context } = this;
    const { manual, myself, settings, now } = context;
    if (myself.primary !== primary || settings.replicaNoFailover || context.frozen) return;
    context.notice(
      `Primary ${context.name(primary)} has restarted with older data. Starting a manual failover.`,
    );
    manual.reset();
    manual.end = now + settings.manualFailoverTimeout;
    this.sender.startManualFailover(primary);
  }

  /**
   * Our primary has named us as its successor at shutdown. The request may be stale: we were stalled, or read it from a
   * backlog. A forced failover would then lose the writes of a running primary, so it starts only once the primary has exited.
   */
  requestedByShutdown(): void {
    const { context } = this;
    const barrier = new PingBarrier(context, this.sender);
    context.manual.exitCheck = { began: context.now, barrier, ticksLeft: EXIT_CHECK_TICKS };
  }

  /** Called every 100 ms. */
  checkPrimaryExit(): void {
    const { context } = this;
    const { manual, myself } = context;
    const check = manual.exitCheck;
    if (check === null || !manual.active || manual.canStart) return;
    if (check.barrier.answered(myself.primary?.link ?? null)) {
      context.notice('Ignoring the failover that was ordered at a shutdown: my primary is running.');
      manual.reset();
    } else if (--check.ticksLeft === 0) {
      this.allowElection();
    }
  }

  linkLost(link: Link): void {
    const { manual, myself } = this.context;
    const check = manual.exitCheck;
    if (check === null || !manual.active || manual.canStart) return;
    if (link === myself.primary?.link && link.createdAt >= check.began && link.pongs === 0)
      this.allowElection();
  }

  /** Records the offset at which our primary paused. */
  recordPausedOffset(primary: ClusterNode, header: Header): void {
    const { context } = this;
    const { manual, myself } = context;
    if (!manual.active || manual.canStart || manual.primaryOffset !== null) return;
    if (myself.primary !== primary || (header.messageFlags & MessageFlag.paused) === 0) return;
    manual.primaryOffset = primary.offset;
    context.pendingWork.manualFailover = true;
    context.notice(`Received replication offset for paused primary manual failover: ${primary.offset}`);
  }

  /**
   * Makes the manual failover wait for a new pause if our primary no longer reports its writes as paused.
   * That can happen before our deadline if the primary has restarted or has a shorter timeout.
   */
  checkStillPaused(sender: ClusterNode, header: Header): void {
    const { manual, myself } = this.context;
    if (manual.primaryOffset === null || myself.primary !== sender) return;
    if ((header.messageFlags & MessageFlag.paused) !== 0) return;
    manual.primaryOffset = null;
    manual.canStart = false;
  }

  /** Starts the manual failover once our offset has reached the one at which the primary paused. */
  proceed(): void {
    const { context } = this;
    const { manual, world } = context;
    context.pendingWork.manualFailover = false;
    if (!manual.active || manual.canStart || manual.primaryOffset === null) return;
    if (manual.primaryOffset !== world.offset()) return;
    // A primary can have data at offset 0, which is also the offset of a replica before its first sync.
    if (manual.primaryOffset === 0 && world.dataAge() === Infinity) return;
    this.allowElection();
    context.notice('All primary replication stream processed, manual failover can start.');
  }

  allowElection(): void {
    const { context } = this;
    const { election, manual } = context;
    if (election.at !== 0) {
      // An earlier election, in progress or expired, would delay this one.
      election.at = 0;
      context.warn(
        `Failover election in progress for epoch ${election.epoch}, but received a new manual failover. Resetting the ` +
          'election.',
      );
    }
    manual.canStart = true;
    context.pendingWork.failover = true;
  }

  /**
   * The replica may have won just before its deadline, with its claim still on the way. So the primary resumes writes only
   * when the replica has answered after the deadline, or after a second timeout.
   */
  checkTimeout(): void {
    const { context } = this;
    const { manual, now, settings } = context;
    if (!manual.pending || manual.active) return;
    if (manual.outcome === null) {
      context.warn('Manual failover timed out.');
      // Late votes must not decide the election after a later failure, in which another replica may rank first.
      if (manual.canStart && !context.myself.primary?.failed) context.election.abandoned = true;
      const until = manual.end + settings.manualFailoverTimeout * (PAUSE_TIMEOUTS - 1);
      manual.outcome = { until, barrier: new PingBarrier(context, this.sender) };
    }
    const { replica, outcome } = manual;
    if (replica === null || now >= outcome.until || outcome.barrier.answered(replica.link)) manual.reset();
  }
}
