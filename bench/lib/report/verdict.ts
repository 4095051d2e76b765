/** Marks a difference between Kvasir and a peer as a win, a loss or a tie. */
import {
  type Better,
  MARGIN_PERCENT,
  median,
  type Rounds,
  type Verdict,
} from '../../../src/cli/benchmark/statistics.js';

export type { Better, Rounds, Verdict };

/** Rounds are compared in pairs. After a failed round the pairs are unknown, so each is compared with all. */
function isAlwaysAbove(high: Rounds, low: Rounds): boolean {
  return high.length === low.length
    ? high.every((value, round) => value > low[round]!)
    : Math.min(...high) > Math.max(...low);
}

/** A tie, unless every round agrees and the medians differ by the margin. Both servers need at least one round. */
export function verdictOf(better: Better, ours: Rounds, theirs: Rounds): Verdict {
  const difference = median(ours) - median(theirs);
  if (100 * Math.abs(difference) < MARGIN_PERCENT * median(theirs)) return 'tie';
  if (isAlwaysAbove(ours, theirs)) return better === 'higher' ? 'win' : 'loss';
  if (isAlwaysAbove(theirs, ours)) return better === 'lower' ? 'win' : 'loss';
  return 'tie';
}

export const MARKS: Readonly<Record<Verdict, string>> = { win: '▲ ', tie: '', loss: '▼ ' };

export const VERDICT_LEGEND =
  `▲ marks a win for Kvasir and ▼ a loss: every round agrees, and the medians differ by at least ${MARGIN_PERCENT}%. ` +
  'Otherwise it is a tie.';

/** The rounds of the peer with the best median; empty if no peer has any. */
export function bestPeer(better: Better, peers: readonly Rounds[]): Rounds {
  const ascending = peers.filter((rounds) => rounds.length > 0).sort((a, b) => median(a) - median(b));
  return ascending.at(better === 'higher' ? -1 : 0) ?? [];
}

export function hasRatio(ours: Rounds, theirs: Rounds): boolean {
  return ours.length > 0 && theirs.length > 0 && median(theirs) > 0;
}

/** The ratio of the medians with its mark; empty if there is none. */
export function ratioCell(better: Better, ours: Rounds, theirs: Rounds): string {
  if (!hasRatio(ours, theirs)) return '';
  return MARKS[verdictOf(better, ours, theirs)] + (median(ours) / median(theirs)).toFixed(2);
}
