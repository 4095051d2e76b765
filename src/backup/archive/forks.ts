/**
 * Finds shards whose terms and times disagree. Nodes that start on copies of a shard's volumes elect primaries of their own, so
 * the highest term may be a drill's, or that of a deployment which has been recovered from older volumes.
 */
import { overlaps, type Slots } from '../../base/slots.js';
import { type ChainSpan, type ChainSummary, CLOCK_JUMP_MS, coveredUntil } from './manifest.js';

/** A term may go on for so long after a higher one has begun. */
const USUAL_OVERLAP_MS = 2000;
/** An overlap up to this length counts as clock skew, once the higher terms have gone on alone for as long. */
const LONGEST_OVERLAP_MS = 60_000;

/** What one run has written in one term, without a gap. */
interface Period {
  /** Its last chain, and its last slots. */
  chain: ChainSummary;
  slots: Slots;
  readonly term: number;
  readonly from: number;
  to: number;
  coveredUntil: number;
}

/** `lower` has the lower term, but went on after `higher` had begun. */
export interface Fork {
  readonly lower: Readonly<Period>;
  readonly higher: Readonly<Period>;
}

export const shardOf = ({ shard, id }: ChainSummary): string => shard ?? id;

/** `spans` are in the order of their beginnings. A time after `now` shows a wrong clock, so the term decides. */
export function findForks(spans: readonly ChainSpan[], now: number): Fork[] {
  const followed = new Set(spans.flatMap(({ chain }) => chain.follows));
  const forks: Fork[] = [];
  for (const terms of periodsByShardAndTerm(spans).values()) {
    /** The first period of the terms so far, and the end of their last one. */
    let higher: Period | undefined;
    let higherEnd = -Infinity;
    for (const [, periods] of [...terms].sort(([a], [b]) => b - a)) {
      for (const lower of periods) {
        const isMisdated = followed.has(lower.chain.run) || lower.to > now + LONGEST_OVERLAP_MS;
        if (higher !== undefined && !isMisdated && disagree({ lower, higher }, higherEnd))
          forks.push({ lower, higher });
      }
      for (const period of periods) {
        higherEnd = Math.max(higherEnd, period.to);
        if (period.chain.follows.length === 0 && period.from < (higher?.from ?? Infinity)) higher = period;
      }
    }
  }
  return forks;
}

function disagree({ lower, higher }: Fork, higherEnd: number): boolean {
  const overlap = lower.to - higher.from;
  if (overlap <= USUAL_OVERLAP_MS || !overlaps(lower.slots, higher.slots)) return false;
  const isOutlived = higherEnd > lower.to + LONGEST_OVERLAP_MS;
  // If the higher terms began earlier and ended later, both terms and times speak for them.
  return !isOutlived || (lower.from < higher.from && overlap > LONGEST_OVERLAP_MS);
}

function periodsByShardAndTerm(spans: readonly ChainSpan[]): Map<string, Map<number, Period[]>> {
  const shards = new Map<string, Map<number, Period[]>>();
  const open = new Map<string, Period>();
  for (const { chain, span } of spans) {
    const { term, slots, from, to } = span;
    const end = { chain, slots, to, coveredUntil: coveredUntil(chain, span) };
    const last = open.get(chain.run);
    // A primary that wakes from a stop claims its old term until it hears from the other nodes.
    const isBrief = chain.snapshotIntervalMs === null && to - from <= USUAL_OVERLAP_MS;
    if (isBrief && last?.term === term && from > last.to + USUAL_OVERLAP_MS) continue;
    if (last?.term === term && from <= last.coveredUntil + CLOCK_JUMP_MS) {
      if (to >= last.to) Object.assign(last, end);
      continue;
    }
    const period = { term, from, ...end };
    const terms = shards.get(shardOf(chain)) ?? new Map<number, Period[]>();
    if (!terms.has(term)) terms.set(term, []);
    terms.get(term)!.push(period);
    shards.set(shardOf(chain), terms);
    open.set(chain.run, period);
  }
  return shards;
}

export function describeFork({ lower, higher }: Fork): string {
  return (
    `Chain ${lower.chain.name} (run ${lower.chain.run}) was written after a later primary had begun chain ${higher.chain.name} (run ${higher.chain.run}). ` +
    'One of them ran on copied volumes, or with a wrong clock. Give a copy another backup-to, and move the unwanted chains away; ' +
    '"kvasir backup list --chains" shows their runs.'
  );
}
