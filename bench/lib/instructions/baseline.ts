/** Compares instruction counts with the recorded ones. */
export type Counts = Record<string, number>;

const ALLOWED_GROWTH_PERCENT = 3;

/** Describes each row that has grown by the allowed percentage or more, or that has no recorded count. */
export function regressions(recorded: Counts, measured: Counts): string[] {
  return Object.entries(measured).flatMap(([row, count]) => {
    const before = recorded[row];
    if (before === undefined) return [`${row} has no recorded count`];
    const percent = ((count - before) * 100) / before;
    return percent < ALLOWED_GROWTH_PERCENT
      ? []
      : [`${row} grew by ${percent.toFixed(1)} %, from ${before} to ${count} instructions`];
  });
}
