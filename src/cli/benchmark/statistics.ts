/** How servers (the "sides") take turns, and how their rounds are compared. `npm run bench` shares all but the verdict. */

/** The direction in which a figure is better. */
export type Better = 'higher' | 'lower';
export type Verdict = 'win' | 'tie' | 'loss';
/** One figure of one server, for each round. */
export type Rounds = readonly number[];

export const MARGIN_PERCENT = 5;
export const CONFIDENCE_PERCENT = 99;
export const VERDICT_ROUNDS = 3;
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

/** Student's t for a two-sided interval of CONFIDENCE_PERCENT, from this many rounds on. */
const T_BY_ROUNDS = [
  [3, 9.925],
  [4, 5.841],
  [5, 4.604],
  [6, 4.032],
  [7, 3.707],
  [8, 3.5],
  [10, 3.25],
  [15, 2.977],
  [30, 2.756],
] as const;

/**
 * A tie, unless the whole confidence interval of the rounds' ratio lies beyond the margin. The interval covers the noise of
 * single rounds. The margin covers what differs between two processes of one program, which more rounds do not average out.
 * Both servers have the same number of positive figures, at least VERDICT_ROUNDS.
 */
export function verdictOf(better: Better, ours: Rounds, theirs: Rounds): Verdict {
  const logs = ours.map((value, round) => Math.log(value / theirs[round]!));
  const rounds = logs.length;
  const mean = logs.reduce((sum, log) => sum + log, 0) / rounds;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (rounds - 1);
  const [, t] = T_BY_ROUNDS.findLast(([least]) => rounds >= least)!;
  const isClear = Math.abs(mean) - t * Math.sqrt(variance / rounds) > Math.log1p(MARGIN_PERCENT / 100);
  if (!isClear) return 'tie';
  return mean > 0 === (better === 'higher') ? 'win' : 'loss';
}
