/** The latency monitor. */

/** [event, max ms, sum, count, samples]. A sample is [unix time s, ms]; the oldest comes first. */
export type LatencyRow = [string, number, number, number, [number, number][]];

export interface LatencyBinding {
  all(): LatencyRow[];
  /** Resets one event or all, and returns how many. */
  reset(event?: string): number;
  add(event: string, ms: number): void;
}
