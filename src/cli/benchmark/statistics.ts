/** How servers (the "sides") take turns, and how their rounds are compared. `npm run bench` uses the same rules. */

/** The direction in which a figure is better. */
export type Better = 'higher' | 'lower';
export type Verdict = 'win' | 'tie' | 'loss';
/** One figure of one server, for each round. */
export type Rounds = readonly number[];

export const MARGIN_PERCENT = 5;
/** A measurement is disturbed if a thread waited for a core for more than this share of the time. */
export const NOISY_WAIT = 0.05;

/** Reversed in every other round. The speed of a shared host drifts, so no server may always run first. */
export function inRoundOrder<T>(sides: readonly T[], round: number): T[] {
  return round % 2 === 0 ? [...sides] : sides.toReversed();
}

/** Measures every side once per round. Returns the samples of each side. */
export async function sampleRounds<Side, T>(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side, round: number) => Promise<T>,
): Promise<T[][]> {
  const samples = sides.map((): T[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, side] of inRoundOrder([...sides.entries()], round))
      samples[i]!.push(await measure(side, round));
  }
  return samples;
}

/** The middle value, or the mean of the two middle ones. The list must not be empty. */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new Error('median of nothing');
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

export interface Ratio {
  /** Of the medians. */
  readonly ratio: number;
  /** The extremes among the ratios of single rounds. */
  readonly ratioMin: number;
  readonly ratioMax: number;
}

/** `theirs` has a positive figure for each round of `ours`. */
export function ratioOf(ours: Rounds, theirs: Rounds): Ratio {
  const perRound = ours.map((value, round) => value / theirs[round]!);
  return {
    ratio: median(ours) / median(theirs),
    ratioMin: Math.min(...perRound),
    ratioMax: Math.max(...perRound),
  };
}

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
