/** Measures several sides in alternating rounds, for one row of a table. */
import { significant } from './format.js';
import { median } from './stats.js';

/** For each figure, the medians as "first / second". The first figure also gets their ratio. */
export async function compareSides<Side>(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side) => Promise<Record<string, number>>,
): Promise<Record<string, string>> {
  const measured = sides.map((side) => ({ side, samples: [] as Record<string, number>[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { side, samples } of round % 2 === 0 ? measured : measured.toReversed())
      samples.push(await measure(side));
  }
  const cells: Record<string, string> = {};
  for (const name of Object.keys(measured[0]!.samples[0]!)) {
    const medians = measured.map(({ samples }) => median(samples.map((sample) => sample[name]!)));
    cells[name] = medians.map(significant).join(' / ');
    cells.Ratio ??= (medians[0]! / medians[1]!).toFixed(2);
  }
  return cells;
}
