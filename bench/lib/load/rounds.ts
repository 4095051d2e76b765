/** Rounds in which the compared servers (the "sides") take turns. */
import { inRoundOrder, sampleRounds } from '../../../src/cli/benchmark/statistics.js';

export { inRoundOrder, sampleRounds };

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
