/** The state of an election and of a manual failover. Times are in ms; 0 means none. */
import type { ClusterNode, Link } from '../../view/node.js';
import type { BusWorld } from '../world.js';

interface Barrier {
  answered(link: Link | null): boolean;
}

/** A replica's election. */
export class Election {
  /** When the vote request is due, or was sent. */
  at = 0;
  asked = false;
  /** The manual failover that started this election has timed out, so the election can no longer be won. */
  abandoned = false;
  epoch = 0;
  /** A replica of another shard has asked for votes in our epoch or a later one, so voters may have refused us. */
  isContested = false;
  /**
   * The shards that have voted for us. Shards are counted instead of nodes because, while a shard changes its primary, the old
   * and the new one may both vote in an epoch, which would allow two winners.
   */
  readonly voters = new Set<string>();
  /** Consecutive elections without a winner. */
  split = 0;
  /** Our rank among our primary's replicas, by replication offset. */
  rank = 0;
  /** Our primary's rank among the failed primaries. */
  primaryRank = 0;
}

/** The state of a manual failover, on the replica or the primary. `end` is its deadline. */
export class ManualFailover {
  end = 0;
  /** On the replica: it has caught up and may request votes. */
  canStart = false;
  /** On the replica: the offset at which the primary paused; null until it is reported. */
  primaryOffset: number | null = null;
  /** On the replica: the primary requested the failover at shutdown, and is not yet known to have exited. */
  exitCheck: { readonly began: number; readonly barrier: Barrier; ticksLeft: number } | null = null;
  /** On the primary: the replica that takes over. */
  replica: ClusterNode | null = null;
  /** On the primary, after the timeout: writes stay paused until the replica has answered, or until `until`. */
  outcome: { readonly until: number; readonly barrier: Barrier } | null = null;

  constructor(private readonly world: BusWorld) {}

  /** Started and not timed out. Reads the clock, because the process may have been frozen since the last tick. */
  get active(): boolean {
    return this.end !== 0 && this.world.now() <= this.end;
  }

  /** It is active, or has timed out and is not cleaned up yet. */
  get pending(): boolean {
    return this.end !== 0;
  }

  /** Clears the state, whatever the outcome. A primary resumes writes. */
  reset(): void {
    if (this.replica !== null) this.world.resumeWrites();
    this.end = 0;
    this.canStart = false;
    this.primaryOffset = null;
    this.exitCheck = null;
    this.replica = null;
    this.outcome = null;
  }
}
