import { markdownTable, serverName, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';

const OURS = ['kvasir', 'durable'];

/** The result of one round, by row title. Lower values are better. */
export type Figures = Readonly<Record<string, number>>;

/**
 * A table of medians and their ranges. `rounds` is in the order of `programs`: Kvasir, then its peers. Kvasir
 * is compared with the best peer.
 */
export function figuresTable(programs: readonly { id: string }[], rounds: readonly Figures[][]): string {
  const rows = Object.keys(rounds[0]![0]!).map((title) => {
    const sides = rounds.map((side) => side.map((figures) => figures[title]!));
    const row: Record<string, string> = { Measure: title };
    for (const [i, values] of sides.entries()) {
      const range = ` (${significant(Math.min(...values))} to ${significant(Math.max(...values))})`;
      row[serverName(programs[i]!.id)] = significant(median(values)) + (values.length > 1 ? range : '');
    }
    const medians = sides.map(median);
    const theirs = medians.filter((_, i) => !OURS.includes(programs[i]!.id));
    for (const [i, { id }] of programs.entries()) {
      if (!OURS.includes(id) || theirs.length === 0) continue;
      row[`${i === 0 ? '' : `${serverName(id)} `}÷ Valkey`] = (medians[i]! / Math.min(...theirs)).toFixed(2);
    }
    return row;
  });
  return markdownTable(rows);
}
