/** The election in which a replica replaces its primary, after a failure or in a manual failover. */

import { Flag } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import { type BusContext, sameShard } from '../context.js';
import { FAIL_UNDONE_AFTER } from '../membership/failures.js';
import type { Sender } from '../sender.js';
import type { Roles } from './roles.js';

/** The minimum time to wait for votes, in ms. */
const SHORTEST_ELECTION = 2000;
const MAX_SPLIT = 4;
const LONGEST_DELAY = 500;
/** The extra election delay of a replica without data, in ms. */
const NO_DATA_DELAY = 500;
/**
 * How long elections wait after another node's TAKEOVER, in ms: the operator may be about to promote more
 * replicas.
 */
const TAKEOVER_GRACE = 1000;
/** The maximum interval between ticks of an idle bus, in ms. */
const LONGEST_TICK = 1000;
/** The minimum interval between identical log lines, in ms. */
const LOG_PERIOD = 1000;

type Obstacle =
  'frozen' | 'none' | 'diverged' | 'incomplete' | 'empty' | 'age' | 'delay' | 'expired' | 'votes';

const OBSTACLES: Record<Exclude<Obstacle, 'none'>, string> = {
  age:
    'Disconnected from primary for longer than allowed. Please check the ' +
    "'cluster-replica-validity-factor' configuration option.",
  frozen: 'The cluster is changing to durable-replication.',
  diverged: 'My data have diverged from my primary.',
  empty:
    "Replication offset is 0, so I have received no data from my primary, and 'cluster-replica-no-failover' is 'if-empty'.",
  incomplete: 'My data are not completely loaded.',
  delay: 'Waiting the delay before I can start a new failover.',
  expired: 'Failover attempt expired.',
  votes: 'Waiting for votes, but majority still not reached.',
};

export class Failover {
  #obstacle: Obstacle = 'none';
  #obstacleLogged = 0;
  /** We start no election before this time (see TAKEOVER_GRACE). */
  #takeoverGraceEnd = 0;
  #tickedAt = 0;
  /** When we last came out of a stall, or were in a minority. */
  #isolatedAt = 0;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    private readonly roles: Roles,
  ) {}

  /** Called on every tick, on primaries and replicas. */
  tick(): void {
    if (this.#wasRecentlyIsolated) this.#isolatedAt = this.context.now;
    this.#tickedAt = this.context.now;
  }

  get #wasRecentlyIsolated(): boolean {
    const { now, settings, reachesMajority } = this.context;
    return !reachesMajority || now - this.#tickedAt > settings.nodeTimeout + LONGEST_TICK;
  }

  /**
   * Whether the voters may have seen the primary recover. A FAIL message has no timestamp, and can wait in a
   * socket buffer during a stall or a partition. Forced votes would then replace a working primary with a
   * replica that lacks its recent writes.
   */
  #mayHaveRecovered(primary: ClusterNode): boolean {
    const { now, settings } = this.context;
    if (primary.pongReceived > primary.failTime) return true;
    return this.#wasRecentlyIsolated || now - this.#isolatedAt < settings.nodeTimeout;
  }

  /** Advances the election as far as possible. */
  proceed(): void {
    const { context } = this;
    const { now, myself, settings, election, manual } = context;
    context.pendingWork.failover = false;
    const wanted = manual.active && manual.canStart;
    const primary = myself.isReplica ? myself.primary : null;
    if (primary === null || (!wanted && (!primary.failed || settings.replicaNoFailover))) {
      this.#obstacle = 'none';
      return;
    }
    if (context.frozen) {
      this.#logCantFailover('frozen');
      return;
    }
    if (context.world.diverged()) {
      this.#logCantFailover('diverged');
      return;
    }
    if (context.world.dataIncomplete()) {
      this.#logCantFailover('incomplete');
      return;
    }
    if (!wanted && settings.noFailoverIfEmpty && context.world.offset() === 0) {
      this.#logCantFailover('empty');
      return;
    }
    if (!wanted && this.#dataTooOld()) {
      this.#logCantFailover('age');
      return;
    }
    if (election.abandoned) election.at = 0;
    const timeout = Math.max(2 * settings.nodeTimeout, SHORTEST_ELECTION);
    const mayBeSplit = election.isContested && !wanted && election.voters.size < context.quorum;
    const retryAfter = Math.min(mayBeSplit ? SHORTEST_ELECTION * 2 ** election.split : Infinity, 2 * timeout);
    const isUnderWay = election.asked && now - election.at <= Math.min(timeout, retryAfter);
    if (!wanted && !isUnderWay && now < this.#takeoverGraceEnd) {
      election.at = 0;
      this.#logCantFailover('delay');
      return;
    }
    if (now - election.at > retryAfter) {
      // An election without a winner probably had split votes.
      election.split = election.asked && now - election.at < 3 * timeout ? election.split + 1 : 0;
      this.#schedule(primary, now);
      if (now < election.at) return;
    } else if (!election.asked && !manual.active && election.at !== now) {
      this.#reschedule(primary, now);
    }
    if (now < election.at) {
      this.#logCantFailover('delay');
    } else if (now - election.at > timeout) {
      this.#logCantFailover('expired');
    } else if (!election.asked) {
      this.#ask(primary);
    } else if (election.voters.size < context.quorum) {
      this.#logCantFailover('votes');
    } else {
      this.#win();
    }
  }

  #dataTooOld(): boolean {
    const { settings, world } = this.context;
    if (settings.replicaValidityFactor === 0) return false;
    let age = world.dataAge();
    // Discount the time that it took to detect the primary's failure.
    if (age > settings.nodeTimeout) age -= settings.nodeTimeout;
    return age > settings.replicaPingPeriod + settings.nodeTimeout * settings.replicaValidityFactor;
  }

  /** Delays the election so that FAIL can propagate, and better-ranked replicas and shards can go first. */
  #schedule(primary: ClusterNode, now: number): void {
    const { context } = this;
    const { myself, election, manual, world } = context;
    const delay = this.#delay;
    election.voters.clear();
    election.asked = false;
    election.abandoned = false;
    election.isContested = false;
    election.rank = this.#rank(primary);
    election.primaryRank = this.#primaryRank();
    election.at =
      now + delay + (delay > 0 && context.debug.failoverDelay === undefined ? world.random(delay) : 0);
    election.at += election.rank * 2 * delay + election.primaryRank * delay;
    if (world.offset() === 0) election.at += NO_DATA_DELAY;
    if (manual.active) {
      election.at = now;
      election.rank = 0;
      election.primaryRank = 0;
    } else if (this.#isBest(primary)) {
      election.at = now;
      context.notice('This is the best ranked replica and can initiate the election immediately.');
    }
    const { replicaPriority } = context.settings;
    const priority = replicaPriority === 0 ? '' : `, replica priority ${replicaPriority}`;
    context.notice(
      `Start of election delayed for ${election.at - now} milliseconds (rank #${election.rank}, primary rank ` +
        `#${election.primaryRank}, offset ${world.offset()}${priority}).`,
    );
    // Send our offset to the sibling replicas, so that they can compute their ranks.
    this.sender.broadcastPong(
      (node) =>
        node.isReplica && node.primary !== null && (node.primary === myself || node.primary === primary),
    );
  }

  /** Updates the delay, because messages received since #schedule() may have changed the ranks. */
  #reschedule(primary: ClusterNode, now: number): void {
    const { context } = this;
    const { election } = context;
    const delay = this.#delay;
    const rank = this.#rank(primary);
    if (rank !== election.rank) {
      const added = (rank - election.rank) * 2 * delay;
      election.at += added;
      election.rank = rank;
      context.notice(`Replica rank updated to #${rank}, added ${added} milliseconds of delay.`);
    }
    const primaryRank = this.#primaryRank();
    if (primaryRank !== election.primaryRank) {
      // The shards ahead of us keep their turns, however long the finished elections have taken.
      const earliest = now + (primaryRank + 2 * rank) * delay;
      const added = Math.max((primaryRank - election.primaryRank) * delay, earliest - election.at);
      election.at += added;
      election.primaryRank = primaryRank;
      context.notice(`Failed primary rank updated to #${primaryRank}, added ${added} milliseconds of delay.`);
    }
    if (this.#isBest(primary)) {
      election.at = now;
      context.notice('Myself become the best ranked replica, initiate the election immediately.');
    }
  }

  /**
   * The unit of the election delay. With a short node timeout, the delay between two ranks is shorter than a
   * tick, so unlike in Valkey the unit grows with each election that had no winner.
   */
  get #delay(): number {
    const { debug, settings, election } = this.context;
    if (debug.failoverDelay !== undefined) return debug.failoverDelay;
    const spacing = 1 + Math.min(election.split, MAX_SPLIT);
    return Math.floor(Math.min((settings.nodeTimeout / 30) * spacing, LONGEST_DELAY));
  }

  /** The number of sibling replicas ranked ahead of us: by greater offset, then lower priority, then smaller ID. */
  #rank(primary: ClusterNode): number {
    const { myself, settings, world } = this.context;
    const offset = world.offset();
    let rank = 0;
    for (const replica of primary.replicas) {
      if (replica === myself || replica.is(Flag.nofailover)) continue;
      const lead = replica.offset - offset || settings.replicaPriority - replica.replicaPriority;
      if (lead > 0 || (lead === 0 && replica.id < myself.id)) rank++;
    }
    return rank;
  }

  /**
   * The number of failed primaries in shards with smaller IDs. Simultaneous elections would split the votes. Suspected
   * primaries count too, because the FAIL messages of one outage arrive in any order.
   */
  #primaryRank(): number {
    const { now, table, myself, settings } = this.context;
    let rank = 0;
    for (const node of table.nodes) {
      if (
        !node.is(Flag.fail | Flag.pfail) ||
        !node.votes ||
        node.replicas.length === 0 ||
        node.shardId >= myself.shardId
      )
        continue;
      const age = node.failed ? now - node.failTime : 0;
      if (settings.replicaValidityFactor > 0 && age > settings.nodeTimeout * settings.replicaValidityFactor)
        continue;
      rank++;
    }
    return rank;
  }

  /** Whether we rank first and the siblings' offsets are final, because they all know that the primary has failed. */
  #isBest(primary: ClusterNode): boolean {
    const { manual, election, world } = this.context;
    if (manual.active || world.offset() === 0 || election.rank !== 0 || election.primaryRank !== 0)
      return false;
    if (this.#mayHaveRecovered(primary)) return false;
    return primary.replicas.every((replica) => replica.is(Flag.myPrimaryFail));
  }

  #ask(primary: ClusterNode): void {
    const { context } = this;
    const { election, manual, myself } = context;
    context.currentEpoch++;
    election.epoch = context.currentEpoch;
    context.notice(
      `Starting a failover election for epoch ${context.currentEpoch}, node config epoch is ${myself.epoch}`,
    );
    // Force the vote in a manual failover, or if we are the best candidate, because voters may not have heard
    // yet that our primary failed. After a longer time, they may have seen it return.
    const isNews = context.now - primary.failTime <= context.settings.nodeTimeout * FAIL_UNDONE_AFTER;
    this.sender.requestVotes({ force: manual.active || (isNews && this.#isBest(primary)) });
    election.asked = true;
  }

  #win(): void {
    const { context } = this;
    const { myself, election } = context;
    context.notice("Failover election won: I'm the new primary.");
    if (myself.configEpoch < election.epoch) {
      myself.configEpoch = election.epoch;
      context.notice(`configEpoch set to ${myself.configEpoch} after successful failover`);
    }
    this.roles.takeOver();
  }

  /** Logs why no failover is possible, when the reason changes and periodically. */
  #logCantFailover(obstacle: Exclude<Obstacle, 'none'>): void {
    const { context } = this;
    const { now, election } = context;
    const isPersistent = obstacle !== 'delay' && obstacle !== 'expired' && obstacle !== 'votes';
    const period = isPersistent ? 10 * LOG_PERIOD : LOG_PERIOD;
    if (obstacle === this.#obstacle && now - this.#obstacleLogged < period) return;
    this.#obstacle = obstacle;
    this.#obstacleLogged = now;
    context.notice(`Currently unable to failover: ${OBSTACLES[obstacle]}`);
    if (obstacle === 'votes' || obstacle === 'expired') {
      context.notice(
        `Needed quorum: ${context.quorum}. Number of votes received so far: ${election.voters.size}`,
      );
    }
  }

  /** Counts a primary's vote. `epoch` is the voter's current epoch. */
  voted(voter: ClusterNode, epoch: number): void {
    const { election } = this.context;
    // Late votes for an election that was given up do not count for the next one.
    if (!voter.votes || !election.asked || epoch < election.epoch) return;
    election.voters.add(voter.shardId);
    this.context.notice(
      `Failover auth ACK from ${this.context.name(voter)} for epoch ${epoch} (ACKs ${election.voters.size}, quorum ${this.context.quorum})`,
    );
    this.context.pendingWork.failover = true;
  }

  /** Another replica has asked for votes in `epoch`. */
  rivalAsked(rival: ClusterNode, epoch: number): void {
    const { election, myself } = this.context;
    if (election.asked && epoch >= election.epoch && !sameShard(rival, myself)) election.isContested = true;
  }

  /** Restarts our election if a primary has claimed an equal or higher epoch, because we can no longer win it. */
  overtaken(claimer: ClusterNode): void {
    const { context } = this;
    const { election } = context;
    if (election.at === 0 || !election.asked || claimer.configEpoch < election.epoch) return;
    election.at = 0;
    context.warn(
      `Failover election in progress for epoch ${election.epoch}, but received a claim from node ` +
        `${context.name(claimer)} with an equal or higher epoch ${claimer.configEpoch}. Resetting the election since we ` +
        'cannot win an election in the past.',
    );
    context.pendingWork.failover = true;
  }

  /**
   * A replica has become a primary with `epoch`. If it requested no votes, an operator promoted it. After a disaster, operators
   * promote replicas one by one, and the first may restore the majority that elections need. Unlike in Valkey, elections then
   * wait briefly: otherwise they would race with the operator's commands and make them fail.
   */
  promoted(replica: ClusterNode, epoch: number): void {
    const { context } = this;
    if (epoch > replica.candidacy) this.#takeoverGraceEnd = context.now + TAKEOVER_GRACE;
    // Our shard may be next. Failed shards take turns, so waits for the next tick would add up.
    if (context.myself.primary?.failed) context.pendingWork.failover = true;
  }
}
