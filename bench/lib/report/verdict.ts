/** Marks a difference between Kvasir and a peer as a win, a loss or a tie. */
import {
  type Better,
  MARGIN_PERCENT,
  median,
  type Rounds,
  type Verdict,
  verdictOf,
} from '../../../src/cli/benchmark/statistics.js';

export { type Better, type Rounds, type Verdict, verdictOf };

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
