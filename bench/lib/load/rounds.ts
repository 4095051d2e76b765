/**
 * The order in which the compared servers (the "sides") run. The speed of a shared host drifts, so no server
 * may always run first.
 */

/** The sides in the order of a round: reversed in every other round. */
export function inRoundOrder<T>(sides: readonly T[], round: number): T[] {
  return round % 2 === 0 ? [...sides] : sides.toReversed();
}

/**
 * Takes one value from each side per round until all sides have ended. After an error, closes the other
 * sides.
 */
export async function alternate<T>(sides: readonly AsyncGenerator<T, void>[]): Promise<T[][]> {
  const values = sides.map((): T[] => []);
  try {
    for (let round = 0; values.some((list) => list.length === round); round++) {
      for (const [i, side] of inRoundOrder([...sides.entries()], round)) {
        const next = await side.next();
        if (!next.done) values[i]!.push(next.value);
      }
    }
    return values;
  } finally {
    for (const side of sides) await side.return();
  }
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
