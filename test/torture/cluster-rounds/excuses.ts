/**
 * Decides whether a lost write is one that docs/reference/guarantees.md allows without durable replication. An "excuse"
 * is the reason that allows a loss. It needs evidence from the episode (one period of faults, see round.ts):
 * an injected fault, or a log line. Log lines count too, because a slow machine causes failovers without any
 * injected fault.
 */

interface Place {
  readonly host: number;
  readonly shard: number;
}

type EventKind =
  // The node won an automatic or forced election, or the controller has promoted it.
  | 'elected'
  // The node won an election while its primary was paused for a manual failover.
  | 'handed-over'
  | 'handover-timed-out'
  | 'marked-failed'
  // The node was partitioned, stalled or stopped.
  | 'cut-off'
  // The node's process ended, and its files may lack writes that it had in memory.
  | 'lost-copy'
  | 'shut-down-unsaved'
  // The node restarted as a primary, and began to wait for its replicas.
  | 'asked-replicas'
  | 'gave-up-on-replicas';

export interface Event extends Place {
  readonly kind: EventKind;
  /** A `Date.now()` timestamp. */
  readonly time: number;
}

/** A reply that proves that a write existed. */
export interface Witness {
  /** The node that replied; undefined if the client library does not tell. */
  readonly node: Place | undefined;
  readonly sentAt: number;
  /** Every node of the shard had the write. */
  readonly confirmed: boolean;
}

export const isPromotion = ({ kind }: Event): boolean => kind === 'elected' || kind === 'handed-over';

const LOG_LINE = /^\d+:\w (\d+ \w+ \d+ [\d:.]+) . (.*)$/gm;
const MARKED_FAILED = /^(?:Marking node|FAIL message received from .* about) ([0-9a-f]{40})/;

/** Extracts the events from the log of one process run. `author` is the node that wrote the log. */
export function eventsInLog(log: string, author: Place, nodes: readonly (Place & { id: string })[]): Event[] {
  const events: Event[] = [];
  let primaryPaused = false;
  let isFollowing = false;
  for (const [, date, text] of log.matchAll(LOG_LINE)) {
    const add = (kind: Event['kind'], { host, shard } = author) =>
      events.push({ kind, host, shard, time: Date.parse(date!) });
    if (text!.startsWith('All primary replication stream processed')) primaryPaused = true;
    if (text!.startsWith('Failover election won')) add(primaryPaused ? 'handed-over' : 'elected');
    if (text!.startsWith('Leading ') && isFollowing) add('elected');
    if (/^(Following \w+|Leading shard \w+|Leading the group) in term/.test(text!))
      isFollowing = text!.startsWith('Following');
    if (text!.startsWith('Manual failover timed out')) add('handover-timed-out');
    if (/^(Failover election won|Manual failover timed out|Forced failover)/.test(text!))
      primaryPaused = false;
    if (text!.includes('Not serving until the replicas')) add('asked-replicas');
    if (text!.includes('Serving the loaded data')) add('gave-up-on-replicas');
    const failedId = MARKED_FAILED.exec(text!)?.[1];
    const failed = nodes.find(({ id }) => id === failedId);
    if (failed) add('marked-failed', failed);
  }
  return events;
}

export class Excuses {
  /** `primaries`: the hosts that were primaries when the episode began. */
  constructor(
    private readonly events: readonly Event[],
    private readonly primaries: readonly number[],
  ) {}

  /**
   * Returns the reason why the write is allowed to be lost, if there is one. `shards`: the shards that owned
   * its slot, or were a migration target for it, during the episode.
   */
  find(witness: Witness, shards: ReadonlySet<number>): string | undefined {
    for (const event of this.events.filter(({ shard }) => shards.has(shard))) {
      const excuse = this.#forAnyWrite(event, shards.size > 1) ?? this.#forUnconfirmed(event, witness);
      if (excuse !== undefined) return excuse;
    }
    return undefined;
  }

  #forAnyWrite(event: Event, migrated: boolean): string | undefined {
    const { kind, shard, time } = event;
    const own = this.events.filter(({ host }) => host === event.host);
    const happened = (wanted: Event['kind']) => own.some((other) => other.kind === wanted);
    const happenedBefore = (wanted: Event['kind']) =>
      own.some((other) => other.kind === wanted && other.time <= time);
    if (kind === 'elected') {
      if (happenedBefore('lost-copy')) return 'a replica was promoted after it had lost its data';
      if (migrated && (happened('marked-failed') || happenedBefore('cut-off')))
        return 'a replica that may have missed a slot handover was promoted';
    }
    if (kind !== 'lost-copy' || !this.#wasPrimary(event)) return undefined;
    if (happened('shut-down-unsaved')) return 'a primary was shut down without saving';
    const replicaFailed = this.events.some(
      (other) => other.kind === 'marked-failed' && other.shard === shard && other.host !== event.host,
    );
    const hadNoReplicaYet =
      (happenedBefore('elected') || happenedBefore('handed-over')) && !happened('asked-replicas');
    if (happened('gave-up-on-replicas') || replicaFailed || hadNoReplicaYet)
      return 'a primary crashed, and no replica could take over';
    return undefined;
  }

  #forUnconfirmed(event: Event, { node, sentAt, confirmed }: Witness): string | undefined {
    if (confirmed || (node !== undefined && node.shard !== event.shard)) return undefined;
    const sentBefore = sentAt <= event.time;
    if (event.kind === 'lost-copy' && sentBefore && this.#wasPrimary(event))
      return 'a primary crashed before replicating';
    if (!sentBefore && node?.host === event.host) return undefined;
    if (event.kind === 'elected') return 'automatic or forced failover';
    const timedOut = this.events.some(
      ({ kind, shard, host }) =>
        kind === 'handover-timed-out' && shard === event.shard && host !== event.host,
    );
    return event.kind === 'handed-over' && timedOut ? 'the primary gave up on a manual failover' : undefined;
  }

  #wasPrimary({ host, time }: Event): boolean {
    return (
      this.primaries.includes(host) ||
      this.events.some((other) => other.host === host && other.time <= time && isPromotion(other))
    );
  }
}
