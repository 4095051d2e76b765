/** Decides which chain holds each slot of a deployment at a given time. A server or a group owns all slots. */
import { intersect, overlaps, type Slots, subtract, union } from '../../base/slots.js';
import type { Manifest, Span } from './manifest.js';

/** How late the next snapshot may be before the time since the last one counts as a gap. */
const SNAPSHOT_SLACK_MS = 60_000;
const VIEW_LAG_MS = 60_000;

interface Entry {
  readonly chain: Manifest;
  readonly span: Span;
}

/** One chain's share of a restore. */
export interface Piece extends Entry {
  readonly slots: Slots;
  /** The data are those of this time: a whole second within the span, or the span's end. */
  readonly time: number;
  readonly isSpanEnd: boolean;
}

export type Plan =
  | { readonly kind: 'covered'; readonly pieces: readonly Piece[] }
  /** `slots` is empty if no chain covers the time at all. */
  | { readonly kind: 'gap'; readonly slots: Slots }
  | { readonly kind: 'unclear'; readonly chains: readonly [string, string] };

/** Whole seconds in milliseconds, inclusive. */
export interface TimeRange {
  readonly first: number;
  readonly last: number;
}

const nextSecond = (time: number): number => (Math.floor(time / 1000) + 1) * 1000;

function lastCovered({ chain, span }: Entry): number {
  return span.to + (chain.snapshotIntervalMs === null ? 0 : chain.snapshotIntervalMs + SNAPSHOT_SLACK_MS);
}

export class Timeline {
  /** The latest end first. */
  readonly #entries: readonly Entry[];

  constructor(chains: readonly Manifest[]) {
    this.#entries = chains
      .flatMap((chain) => chain.spans.map((span) => ({ chain, span })))
      .sort((a, b) => b.span.to - a.span.to || b.span.from - a.span.from);
  }

  /** `time` is a whole second, or Infinity for the newest data of each slot. */
  plan(time: number): Plan {
    const outdated = new Set(time === Infinity ? this.#entries.flatMap(({ chain }) => chain.follows) : []);
    const begun = this.#entries.filter(({ chain, span }) => span.from < time && !outdated.has(chain.run));
    const candidates = time === Infinity ? begun : begun.filter((entry) => lastCovered(entry) >= time);
    const pieces: Piece[] = [];
    // Nodes learn of newly assigned slots at different times, so every recent view counts.
    const recent = Math.min(time, (candidates[0]?.span.to ?? 0) - VIEW_LAG_MS);
    const required = union(
      candidates.flatMap(({ span }) => (span.to >= recent ? span.assigned : [])),
      [],
    );
    let found: Slots = [];
    for (const { chain, span } of candidates) {
      let slots = subtract(intersect(span.slots, required), found);
      if (slots.length === 0) continue;
      // A deposed primary may go on claiming its slots until it hears of its successor. In a cluster, a claim that
      // ended earlier does not count, because CLUSTER ADDSLOTS can give its slots to a node with a lower epoch.
      for (const { span: other } of begun)
        if (other.term > span.term && (chain.kind !== 'cluster' || other.to > span.from))
          slots = subtract(slots, other.slots);
      if (slots.length === 0) continue;
      const rival = candidates.find(
        ({ chain: { run }, span: other }) =>
          run !== chain.run &&
          other.term === span.term &&
          other.to > span.from &&
          other.from < span.to &&
          overlaps(other.slots, slots),
      );
      if (rival !== undefined) return { kind: 'unclear', chains: [chain.name, rival.chain.name] };
      pieces.push({ chain, span, slots, time: Math.min(time, span.to), isSpanEnd: time > span.to });
      found = union(found, slots);
    }
    const missing = subtract(required, found);
    return pieces.length > 0 && missing.length === 0
      ? { kind: 'covered', pieces }
      : { kind: 'gap', slots: missing };
  }

  /** The times that can be restored, in order. A snapshot appears as the one second that follows it. */
  ranges(): TimeRange[] {
    const edges = this.#entries.flatMap((entry) => [entry.span.from, entry.span.to, lastCovered(entry)]);
    const times = [...new Set(edges.map(nextSecond))].sort((a, b) => a - b);
    const ranges: { first: number; last: number }[] = [];
    for (const [i, first] of times.entries()) {
      const plan = this.plan(first);
      if (plan.kind !== 'covered' || plan.pieces.every(({ time }) => time < first - 1000)) continue;
      const last = plan.pieces.some(({ time }) => time === first) ? times[i + 1]! - 1000 : first;
      const previous = ranges.at(-1);
      if (previous?.last === first - 1000) previous.last = last;
      else ranges.push({ first, last });
    }
    return ranges;
  }
}
