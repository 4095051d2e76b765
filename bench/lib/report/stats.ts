import { median, NOISY_WAIT, ratioOf } from '../../../src/cli/benchmark/statistics.js';
import { EMPTY_SAMPLE, type Metric, type Sample, type ScenarioResult, type SideResult } from './results.js';

export { median, NOISY_WAIT };

/** Samples further apart than this share of their median make a scenario count as noisy. */
export const NOISY_SPREAD = 0.15;

/** One field of each round in which it was measured. */
export function valuesOf(samples: readonly Sample[], field: keyof Sample): number[] {
  return samples.flatMap((sample) => sample[field] ?? []);
}

/** The median of each field separately; null where a field was not measured. */
export function medianSample(samples: readonly Sample[]): Sample {
  const out: Sample = { ...EMPTY_SAMPLE };
  for (const field of Object.keys(out) as (keyof Sample)[]) {
    const values = valuesOf(samples, field);
    if (values.length > 0) out[field] = median(values);
  }
  return out;
}

function required(sample: Sample | undefined, metric: Metric): number {
  const value = sample?.[metric];
  if (value === null || value === undefined || !(value > 0))
    throw new Error(`no usable ${metric} was measured`);
  return value;
}

function spreadOf(side: SideResult, metric: Metric): number {
  const values = side.samples.map((s) => required(s, metric));
  return (Math.max(...values) - Math.min(...values)) / required(side.median, metric);
}

/**
 * Compares the servers of one scenario. `samples` maps `kvasir` and one or more peers to their rounds, in the
 * same order. Among the peers other than `redis`, the one with the best median is reported as Valkey.
 */
export function compare(
  scenario: Pick<ScenarioResult, 'name' | 'section' | 'title' | 'metric' | 'load' | 'rate'>,
  samples: ReadonlyMap<string, readonly Sample[]>,
): ScenarioResult {
  const { metric } = scenario;
  const sides = new Map<string, SideResult>();
  for (const [id, list] of samples) sides.set(id, { samples: [...list], median: medianSample(list) });
  const kvasir = sides.get('kvasir');
  if (!kvasir) throw new Error('Kvasir was not measured');
  sides.delete('kvasir');
  const redis = sides.get('redis') ?? null;
  sides.delete('redis');
  const floor = sides.get('floor') ?? null;
  sides.delete('floor');
  const ranked = [...sides].sort((a, b) => required(a[1].median, metric) - required(b[1].median, metric));
  if (metric === 'throughput') ranked.reverse();
  const best = ranked[0];
  if (!best) throw new Error('nothing was measured to compare with');
  const [valkeyId, valkey] = best;
  const roundsOf = (side: SideResult): number[] =>
    kvasir.samples.map((_, i) => required(side.samples[i], metric));
  const spread = Math.max(spreadOf(kvasir, metric), spreadOf(valkey, metric));
  const waited = Math.max(kvasir.median.waited ?? 0, valkey.median.waited ?? 0);
  return {
    ...scenario,
    kvasir,
    valkey,
    valkeyId,
    redis,
    floor,
    others: Object.fromEntries(ranked.slice(1)),
    ...ratioOf(roundsOf(kvasir), roundsOf(valkey)),
    spread,
    noisy: spread > NOISY_SPREAD || waited > NOISY_WAIT,
  };
}

/** Compares one row of a benchmark mode by throughput. `samples` is in the order of `programs`. */
export function compareRates(
  title: string,
  programs: readonly { id: string }[],
  samples: readonly Sample[][],
): ScenarioResult {
  return compare(
    {
      name: title,
      section: '',
      title,
      metric: 'throughput',
      load: 'valkey-benchmark',
      rate: null,
    },
    new Map(samples.map((list, i) => [programs[i]!.id, list])),
  );
}
