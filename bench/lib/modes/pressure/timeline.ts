/** What the application and the bystander observe over time, in memory that their threads share. */

export const CLIENTS = 300;
/** Where there is TLS, one client in this many uses it. The handshakes of all would saturate the load's core. */
export const TLS_EVERY = 5;
export const PERIOD_MS = 100;
export const BUCKET_MS = 50;
export const TRIAL_LIMIT_MS = 40_000;
/** The application has recovered once its goodput over `windowMs` reaches `percent`. */
export const RECOVERY = { percent: 90, windowMs: 400, limitMs: 4000 };

export interface Timeline {
  readonly origin: bigint;
  /** By bucket: the application's attempts that succeeded, and those that failed. */
  readonly answered: Int32Array;
  readonly failed: Int32Array;
  /** By bucket: the longest wait of the bystander that ended in it. */
  readonly waitUs: Int32Array;
}

export function createTimeline(): Timeline {
  const bytes = (Int32Array.BYTES_PER_ELEMENT * TRIAL_LIMIT_MS) / BUCKET_MS;
  const series = (): Int32Array => new Int32Array(new SharedArrayBuffer(bytes));
  return { origin: process.hrtime.bigint(), answered: series(), failed: series(), waitUs: series() };
}

export function currentBucket({ origin }: Timeline): number {
  return Math.floor(Number(process.hrtime.bigint() - origin) / 1e6 / BUCKET_MS);
}

export function total(series: Int32Array, from: number, to?: number): number {
  return series.subarray(from, to).reduce((sum, count) => sum + count, 0);
}

/** The requests answered in the buckets [from, to), in percent of those on the clients' timetables. */
export function goodput({ answered }: Timeline, from: number, to: number): number {
  return (100 * total(answered, from, to)) / ((CLIENTS * (to - from) * BUCKET_MS) / PERIOD_MS);
}

/** The time from bucket `from` to the first good window that ends by `to`, or Infinity without one. */
export function recoveryMs(timeline: Timeline, from: number, to: number): number {
  const window = RECOVERY.windowMs / BUCKET_MS;
  for (let at = from; at + window <= to; at++) {
    if (goodput(timeline, at, at + window) >= RECOVERY.percent) return (at - from) * BUCKET_MS;
  }
  return Infinity;
}
