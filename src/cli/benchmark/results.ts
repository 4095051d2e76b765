/** The results of a benchmark, as --json prints them. */
import { type Load, type Plan, titleOf } from './options.js';
import {
  type Better,
  median,
  NOISY_WAIT,
  type Ratio,
  ratioOf,
  VERDICT_ROUNDS,
  type Verdict,
  verdictOf,
} from './statistics.js';

/** A server that serves less than this share of --rate has fallen behind. */
const KEPT_UP = 0.9;
/** A thread of the generator that is this busy could not have sent more. */
const SATURATED = 0.9;

export const METRICS = {
  rate: 'higher',
  p50Us: 'lower',
  p99Us: 'lower',
  cpuUs: 'lower',
} as const satisfies Record<string, Better>;
export type Metric = keyof typeof METRICS;

/** One round on one server. */
export interface Sample {
  /** Requests a second. */
  readonly rate: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** The server's CPU time per request. Null if it reports none. */
  readonly cpuUs: number | null;
  /** See LoadOutcome. */
  readonly generatorBusy: number;
  readonly generatorWaited: number;
}

export interface ServerDescription {
  readonly address: string;
  readonly product: string;
  readonly settings: Readonly<Record<string, string>>;
}

export interface Figure {
  /** By server. Null unless every round has measured it. */
  readonly medians: readonly (number | null)[];
  /** The first server over the second. Its verdict is null if the rounds are too few. */
  readonly comparison: (Ratio & { readonly verdict: Verdict | null }) | null;
}

export type LoadResult = Load &
  Readonly<Record<Metric, Figure>> & {
    /** By server, and then by round. */
    readonly rounds: readonly (readonly Sample[])[];
  };

export interface Results {
  readonly plan: Plan;
  readonly servers: readonly ServerDescription[];
  /** Of the strings, measured once. Null if no load uses strings. */
  readonly bytesPerKey: Figure | null;
  /** The same for the other data, by what they consist of, such as `job`. */
  readonly bytesPerItem: Readonly<Record<string, Figure>>;
  readonly loads: readonly LoadResult[];
  readonly notes: readonly string[];
}

/** @param values by server, and then by round */
export function figureOf(better: Better, values: readonly (readonly (number | null)[])[]): Figure {
  const complete = values.map((rounds) => (rounds.every((value) => value !== null) ? rounds : null));
  const medians = complete.map((rounds) => rounds && median(rounds));
  const [ours, theirs] = complete;
  if (!ours || !theirs) return { medians, comparison: null };
  const verdict = ours.length < VERDICT_ROUNDS ? null : verdictOf(better, ours, theirs);
  return { medians, comparison: { ...ratioOf(ours, theirs), verdict } };
}

export function summarize(load: Load, rounds: readonly (readonly Sample[])[]): LoadResult {
  const of = (metric: Metric): Figure =>
    figureOf(
      METRICS[metric],
      rounds.map((samples) => samples.map((sample) => sample[metric])),
    );
  return { ...load, rate: of('rate'), p50Us: of('p50Us'), p99Us: of('p99Us'), cpuUs: of('cpuUs'), rounds };
}

/** The products, or the addresses if those are the same. */
export function labelsOf(servers: readonly ServerDescription[]): string[] {
  return servers.map(({ product, address }) =>
    servers[0]!.product === servers[1]?.product ? address : product,
  );
}

/** Says where the figures are the generator's or its host's rather than the server's, and where `rate` was not reached. */
export function generatorNotes(
  servers: readonly ServerDescription[],
  loads: readonly LoadResult[],
  rate: number | null,
): string[] {
  const exceeds = (
    samples: readonly Sample[],
    field: 'generatorBusy' | 'generatorWaited',
    share: number,
  ): boolean => median(samples.map((sample) => sample[field])) > share;
  const notes = labelsOf(servers).flatMap((label, side) => {
    // The generator polls between requests, so it is always busy at a high rate.
    if (rate !== null) {
      const behind = loads.filter((load) => load.rate.medians[side]! < KEPT_UP * rate);
      return behind.length === 0
        ? []
        : `${label}, or the generator, did not reach --rate in: ${behind.map(titleOf).join('; ')}. ` +
            'Those latencies would go on growing in a longer round.';
    }
    const limited = loads.filter(({ rounds }) => exceeds(rounds[side]!, 'generatorBusy', SATURATED));
    return limited.length === 0
      ? []
      : `The generator was the limit, so ${label} may be faster in: ${limited.map(titleOf).join('; ')}. ` +
          'Compare the CPU time, or give it more cores and --threads.';
  });
  if (loads.some(({ rounds }) => rounds.some((samples) => exceeds(samples, 'generatorWaited', NOISY_WAIT))))
    notes.push('The generator had to wait for a core, which distorts rates and latencies.');
  return notes;
}
