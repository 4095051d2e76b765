/**
 * Chooses the replicas that a primary does not wait for, because they lag behind the quickest one and the others suffice
 * (docs/internals/controller.md). It decides only when a removal is requested, so a wrong time cannot lose a write.
 */
import { LEVELS, siteOf, spansDomains } from '../../metadata/domains.js';
import type { NodeRecord } from '../../metadata/state.js';
import type { ControllerSettings } from '../world.js';

/** How long a removed replica must keep up before it joins again, in ms. A short node timeout shortens that. */
const PROBATION = 10_000;
/** The share of the allowed lag that it may have meanwhile. */
const CALM = 0.8;
/** A member without a connection gets this multiple of the allowed lag to reconnect. */
const RECONNECT_FACTOR = 4;

export interface WatchedReplica {
  /** Its key in the in-sync set. */
  readonly key: string;
  readonly node: NodeRecord;
  readonly state: 'member' | 'joining' | 'outside';
  /** Null without a connection. */
  readonly ackOffset: number | null;
  /** A switch or a stop of the primary needs it. */
  readonly isWanted: boolean;
}

interface Watch {
  /** An offset that the quickest replica has and this one lacks, or -1. */
  mark: number;
  /** For how long it has lacked that. */
  lag: number;
  /** `neededSince`: since when the members do not suffice. */
  probation: { until: number; neededSince: number | null } | null;
}

type Settings = Pick<ControllerSettings, 'minReplicas' | 'nodeTimeout' | 'replicaMaxLag'>;

export class SlowReplicas {
  /** The keys of those that must leave the in-sync set, or stay out. */
  readonly excluded = new Set<string>();
  /** When a replica on probation must next be measured. The core wakes the primary for a member. */
  dueAt = Infinity;
  #watches = new Map<string, Watch>();
  #updatedAt = 0;

  /** `removed`: the keys of those that an earlier primary has removed early. */
  constructor(removed: readonly string[]) {
    for (const key of removed)
      this.#watches.set(key, { mark: -1, lag: 0, probation: { until: 0, neededSince: null } });
  }

  /** The keys of those that were removed early. */
  get onProbation(): string[] {
    return [...this.#watches].filter(([, { probation }]) => probation !== null).map(([key]) => key);
  }

  /** How far the replica is behind the quickest one, in ms. */
  lagOf(key: string): number {
    return this.#watches.get(key)?.lag ?? 0;
  }

  /** Since when a replica that was removed early has been needed again, or null. */
  neededSince(key: string): number | null {
    return this.#watches.get(key)?.probation?.neededSince ?? null;
  }

  update(
    now: number,
    lastWrite: number,
    primary: NodeRecord,
    replicas: readonly WatchedReplica[],
    settings: Settings,
  ): void {
    const limit = settings.replicaMaxLag;
    this.excluded.clear();
    this.dueAt = Infinity;
    // A long gap is our own stall, after which acknowledgements may be waiting to be read.
    this.#measure(Math.min(now - this.#updatedAt, limit / 2), lastWrite, limit === 0 ? [] : replicas);
    this.#updatedAt = now;
    if (limit === 0) return;
    const staying = replicas
      .filter(
        ({ key, node, state, ackOffset }) =>
          state === 'member' &&
          ackOffset !== null &&
          this.lagOf(key) < limit &&
          node.health === 'up' &&
          !node.description.leaving,
      )
      .map(({ node }) => node);
    // With the primary, these are a majority of the shard, so a majority of its nodes always has a member.
    const least = Math.max(1, settings.minReplicas, Math.floor((replicas.length + 1) / 2));
    const until = now + Math.min(PROBATION, settings.nodeTimeout);
    for (const { key, node, state, ackOffset, isWanted } of replicas) {
      const watch = this.#watches.get(key)!;
      const isSpare = () => !isWanted && suffice(primary, staying, node, least);
      if (state !== 'outside') {
        const isSlow = watch.lag >= (ackOffset === null ? RECONNECT_FACTOR * limit : limit) && isSpare();
        watch.probation = isSlow && ackOffset !== null ? { until, neededSince: null } : null;
        if (isSlow) this.excluded.add(key);
      }
      const { probation } = watch;
      if (probation === null) continue;
      probation.neededSince = isSpare() ? null : (probation.neededSince ?? now);
      if (ackOffset === null) continue;
      if (watch.lag >= CALM * limit) probation.until = until;
      if (probation.neededSince === null && now < probation.until) this.excluded.add(key);
      const isTiming = watch.mark >= 0 && watch.lag < limit;
      this.dueAt = Math.min(this.dueAt, now + (isTiming ? limit / 4 : limit / 2));
    }
  }

  #measure(elapsed: number, lastWrite: number, replicas: readonly WatchedReplica[]): void {
    const quickest = Math.min(lastWrite, Math.max(-1, ...replicas.map(({ ackOffset }) => ackOffset ?? -1)));
    const old = this.#watches;
    this.#watches = new Map();
    for (const { key, ackOffset } of replicas) {
      const watch = old.get(key) ?? { mark: -1, lag: 0, probation: null };
      const offset = ackOffset ?? -1;
      if (offset < watch.mark) watch.lag += elapsed;
      else Object.assign(watch, { mark: offset < quickest ? quickest : -1, lag: 0 });
      this.#watches.set(key, watch);
    }
  }
}

/** Whether the shard survives as much with `staying` alone as with `other` too, as far as one fault goes. */
function suffice(
  primary: NodeRecord,
  staying: readonly NodeRecord[],
  other: NodeRecord,
  least: number,
): boolean {
  const mayLead = ({ description }: NodeRecord) => !description.noFailover;
  const sites = [primary, ...staying].map(siteOf);
  return (
    staying.length >= least &&
    (staying.some(mayLead) || !mayLead(other)) &&
    LEVELS.every((level) => spansDomains(sites, level) || !spansDomains([...sites, siteOf(other)], level))
  );
}
