/** Decides which chain holds each slot of a deployment at a given time. A server or a group owns all slots. */
import { check } from '../../base/check.js';
import { contains, intersect, overlaps, type Slots, subtract, union } from '../../base/slots.js';
import { areOrdered, describeClones, findClones, type RunPeriod } from './clones.js';
import { describeFork, type Fork, findForks, shardOf } from './forks.js';
import {
  type ChainSpan,
  type ChainSummary,
  CLOCK_JUMP_MS,
  coveredUntil,
  MAX_CLOCK_SKEW_MS,
  type Span,
} from './manifest.js';

const VIEW_LAG_MS = 60_000;

interface Entry extends ChainSpan {
  /** It restores no later time. */
  until: number;
  /** Each takes its slots from this entry, for the times after `from` up to `to`. */
  readonly successors: Pick<Span, 'from' | 'to' | 'slots'>[];
}

/** One chain's share of a restore. */
export interface Piece extends ChainSpan {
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

const latestFirst = (a: Entry, b: Entry): number => b.span.to - a.span.to || b.span.from - a.span.from;

/**
 * Whether `later` has taken over the slots that both claim. A deposed primary may go on claiming them until it hears of its
 * successor, and its clock may be ahead. In a cluster, an unrelated claim that ended earlier does not count, because
 * CLUSTER ADDSLOTS can give its slots to a node with a lower epoch.
 */
function deposes(later: ChainSpan, { chain, span }: ChainSpan): boolean {
  if (later.span.term <= span.term) return false;
  if (chain.shard !== undefined && chain.shard === later.chain.shard) return true;
  return chain.kind !== 'cluster' || later.span.to > span.from || later.chain.replicated?.id === chain.id;
}

/** Whether `later` was written after `chain`, whatever their times say. Both have spans. */
export function supersedes(later: ChainSummary, chain: ChainSummary): boolean {
  const last = (of: ChainSummary): ChainSpan => ({ chain: of, span: of.spans.at(-1)! });
  return later.follows.includes(chain.run) || deposes(last(later), last(chain));
}

function endsSnapshot(later: Entry, snapshot: Entry): boolean {
  const { chain, span } = snapshot;
  if (chain.snapshotIntervalMs === null || later.span.from <= span.to) return false;
  return !deposes(snapshot, later) && !chain.follows.includes(later.chain.run);
}

function addSuccessor(entry: Entry, { chain, span }: Entry): void {
  const { from, slots } = span;
  if (!overlaps(slots, entry.span.slots)) return;
  // A clock that went back may be the wrong one, so its run takes from a log only the times that it covers itself.
  if (chain.follows.length > 0 && entry.chain.snapshotIntervalMs === null)
    entry.successors.push({ from, to: coveredUntil(chain, span), slots });
  else if (contains(slots, entry.span.slots)) entry.until = Math.min(entry.until, from);
  else entry.successors.push({ from, to: Infinity, slots });
}

/** One pass over entries in the order of their beginnings. */
function findSuccessors(entries: readonly Entry[]): void {
  let current: Entry[] = [];
  /** The highest term so far: of a group, or among the nodes that have replicated a cluster node. By its ID. */
  const highest = new Map<string, Entry>();
  for (const entry of entries) {
    const { chain, span } = entry;
    current = current.filter((other) => Math.max(other.until, other.span.to) >= span.from);
    for (const other of current) {
      if (deposes(entry, other) || endsSnapshot(entry, other)) addSuccessor(other, entry);
      else if (deposes(other, entry)) addSuccessor(entry, other);
    }
    current.push(entry);
    const promoted = highest.get(chain.id);
    if (
      promoted !== undefined &&
      span.from - promoted.span.to < MAX_CLOCK_SKEW_MS &&
      deposes(promoted, entry)
    )
      addSuccessor(entry, promoted);
    const id = chain.kind === 'cluster' ? chain.replicated?.id : chain.id;
    if (id !== undefined && chain.follows.length === 0 && span.term >= (highest.get(id)?.span.term ?? -1))
      highest.set(id, entry);
  }
}

/** Of a time that the clock has shown twice, the later one counts. */
function withoutFollowed(entries: readonly Entry[]): Entry[] {
  const followed = new Set<string>();
  for (const { chain } of entries) for (const run of chain.follows) followed.add(run);
  return entries.filter(({ chain }) => !followed.has(chain.run));
}

export class Timeline {
  readonly clones: readonly (readonly [RunPeriod, RunPeriod])[];
  readonly #forks: readonly Fork[];
  /** The earliest beginning first. */
  readonly #entries: readonly Entry[];

  constructor(chains: readonly ChainSummary[], now = Date.now()) {
    this.#entries = chains
      .flatMap((chain) =>
        chain.spans.map((span) => ({ chain, span, until: coveredUntil(chain, span), successors: [] })),
      )
      .sort((a, b) => a.span.from - b.span.from);
    findSuccessors(this.#entries);
    this.clones = findClones(chains);
    this.#forks = findForks(this.#entries, now);
  }

  /** Describes the writers between which only an operator can choose. */
  get conflicts(): string[] {
    return [...this.clones.map(describeClones), ...this.#forks.map(describeFork)];
  }

  /** `time` is a whole second, or Infinity for the newest data of each slot. */
  plan(time: number): Plan {
    if (time !== Infinity)
      return this.#planAmong(
        this.#entries.filter(({ span, until }) => span.from < time && time <= until),
        time,
      );
    const candidates = withoutFollowed(this.#entries);
    return this.#judge(chooseLast(candidates, time), candidates, time);
  }

  /** The last data of each slot before `time`, however old. Slots without any are left out. */
  lastBefore(time: number): readonly Piece[] {
    return chooseLast(withoutFollowed(this.#entries.filter(({ span }) => span.from < time)), time).pieces;
  }

  /**
   * Looks for gaps of over CLOCK_JUMP_MS in the lowest slot, whose owner applies retention. Returns the time of the last data
   * before the first one that reaches into `from` to `to`, or else `to`.
   */
  lastBeforeGap(from: number, to: number): number {
    const hasLowestSlot = ({ span }: ChainSpan): boolean => span.slots[0]?.[0] === span.assigned[0]?.[0];
    let covered = from - CLOCK_JUMP_MS;
    let gapEnd = to;
    for (const { span, until } of withoutFollowed(this.#entries).filter(hasLowestSlot)) {
      if (span.from > covered + CLOCK_JUMP_MS) {
        gapEnd = Math.min(span.from, to);
        break;
      }
      covered = Math.max(covered, until);
    }
    if (covered + CLOCK_JUMP_MS >= to) return to;
    return this.lastBefore(gapEnd).find(hasLowestSlot)?.time ?? gapEnd;
  }

  /** The times that can be restored, in order. A snapshot appears as the one second that follows it. */
  ranges(): TimeRange[] {
    return this.survey().ranges;
  }

  /** The ranges(), and the times between them that are refused. */
  survey(): { ranges: TimeRange[]; gaps: TimeRange[] } {
    const entries = this.#entries;
    const edges = new Set<number>();
    for (const { span, until } of entries)
      edges.add(nextSecond(span.from)).add(nextSecond(span.to)).add(nextSecond(until));
    for (const run of [...this.clones.flat(), ...this.#forks.map(({ lower }) => lower)])
      edges.add(nextSecond(run.coveredUntil));
    const times = Float64Array.from(edges).sort();
    const ranges: TimeRange[] = [];
    const gaps: TimeRange[] = [];
    let current: Entry[] = [];
    let next = 0;
    times.forEach((first, i) => {
      while (next < entries.length && entries[next]!.span.from < first) current.push(entries[next++]!);
      current = current.filter(({ until }) => until >= first);
      const last = (times[i + 1] ?? Infinity) - 1000;
      const plan = this.#planAmong(current, first);
      if (plan.kind !== 'covered') append(gaps, first, last);
      else if (plan.pieces.some(({ time }) => time === first)) append(ranges, first, last);
      else if (plan.pieces.some(({ time }) => time >= first - 1000)) append(ranges, first, first);
    });
    const isInner = ({ first, last }: TimeRange): boolean =>
      first > (ranges[0]?.first ?? Infinity) && last !== Infinity;
    return { ranges, gaps: gaps.filter(isInner) };
  }

  #planAmong(covering: readonly Entry[], time: number): Plan {
    const candidates = withoutFollowed(covering);
    const choice = choose(candidates, time, ({ successors }) =>
      successors.filter(({ from, to }) => from < time && time <= to),
    );
    return this.#judge(choice, candidates, time);
  }

  #judge({ pieces, missing }: Choice, candidates: readonly Entry[], time: number): Plan {
    for (const piece of pieces) {
      const { chain, span, slots } = piece;
      check(span.from <= piece.time && piece.time <= time, 'a piece has no data from after its time');
      const rival =
        candidates.find(
          (other) =>
            !areOrdered(other.chain, chain) &&
            other.span.term === span.term &&
            other.span.to > span.from &&
            other.span.from < span.to &&
            overlaps(other.span.slots, slots),
        ) ?? this.#cloneOf(piece, time);
      if (rival !== undefined) return { kind: 'unclear', chains: [chain.name, rival.chain.name] };
    }
    const fork = this.#forks.find((one) => isInDoubt(one, pieces, time));
    if (fork !== undefined) return { kind: 'unclear', chains: this.#choicesAt(fork, time) };
    return pieces.length > 0 && missing.length === 0
      ? { kind: 'covered', pieces }
      : { kind: 'gap', slots: missing };
  }

  /** The last chain before `time` on each side. Either side may have had failovers of its own. */
  #choicesAt({ lower }: Fork, time: number): [string, string] {
    const lastOf = (isHigher: boolean): string =>
      this.#entries.findLast(
        ({ chain, span }) =>
          span.from < time && shardOf(chain) === shardOf(lower.chain) && isHigher === span.term > lower.term,
      )!.chain.name;
    return [lastOf(false), lastOf(true)];
  }

  #cloneOf(piece: Piece, time: number): RunPeriod | undefined {
    for (const pair of this.clones) {
      const own = pair.findIndex(({ chain }) => chain.run === piece.chain.run);
      const other = pair[1 - own];
      if (other !== undefined && other.from < time && piece.time <= other.coveredUntil) return other;
    }
    return undefined;
  }
}

/** The newest data are in doubt, and so are the times that the higher term would hide. */
function isInDoubt({ lower, higher }: Fork, pieces: readonly Piece[], time: number): boolean {
  if (time === Infinity) return true;
  const isDisputed = Math.max(lower.from, higher.from) < time && time <= lower.coveredUntil;
  return isDisputed && !pieces.some(({ chain }) => chain.run === lower.chain.run);
}

interface Choice {
  readonly pieces: readonly Piece[];
  readonly missing: Slots;
}

/** Gives each slot to the latest candidate that has not lost it to a successor. Sorts `candidates`. */
function choose(
  candidates: Entry[],
  time: number,
  successorsOf: (entry: Entry) => Entry['successors'],
): Choice {
  candidates.sort(latestFirst);
  // Nodes learn of newly assigned slots at different times, so every recent view counts.
  const recent = Math.min(time, (candidates[0]?.span.to ?? 0) - VIEW_LAG_MS);
  let missing = candidates[0]?.span.assigned ?? [];
  for (const { span } of candidates)
    if (span.to >= recent && !contains(missing, span.assigned)) missing = union(missing, span.assigned);
  const pieces: Piece[] = [];
  for (const entry of candidates) {
    const { chain, span } = entry;
    if (!overlaps(span.slots, missing)) continue;
    let slots = intersect(span.slots, missing);
    for (const successor of successorsOf(entry)) slots = subtract(slots, successor.slots);
    if (slots.length === 0) continue;
    pieces.push({ chain, span, slots, time: Math.min(time, span.to), isSpanEnd: time > span.to });
    missing = subtract(missing, slots);
  }
  return { pieces, missing };
}

function chooseLast(begun: Entry[], time: number): Choice {
  return choose(begun, time, (entry) =>
    begun.filter((other) => deposes(other, entry)).map(({ span }) => span),
  );
}

function append(ranges: TimeRange[], first: number, last: number): void {
  const isAdjacent = ranges.at(-1)?.last === first - 1000;
  ranges.push({ first: isAdjacent ? ranges.pop()!.first : first, last });
}
