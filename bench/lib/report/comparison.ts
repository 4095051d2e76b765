/**
 * The table that compares Kvasir with its peers: ratios first, then the measured values, then a list of the
 * rows in which a peer wins.
 */
import { joinFigures, markdownTable, significant } from './format.js';
import type { Metric, Sample, ScenarioResult } from './results.js';
import { valuesOf } from './stats.js';
import { type Better, hasRatio, type Rounds, ratioCell, VERDICT_LEGEND, verdictOf } from './verdict.js';

export const METRIC_LABEL: Record<Metric, string> = {
  throughput: 'req/s',
  commandUs: 'µs/call',
  p99Us: 'p99 µs',
  p999Us: 'p99.9 µs',
  maxUs: 'max µs',
  bytesPerKey: 'B/key',
  bytesPerElement: 'B/element',
  residentMb: 'MB',
  taskSeconds: 's',
  extraPercent: '% of the data',
};

export const LEGEND =
  'K, V, R: Kvasir, Valkey, Redis. The floor is a server that only answers, and shows what the kernel and the load generator allow. Ratios are Kvasir ÷ peer, of medians: higher is better for req/s, lower for the rest. ' +
  `${VERDICT_LEGEND} The ratio to the floor is never marked. ` +
  'busy: CPU time of the server over elapsed time; well below 100%, the load generator or the round trip is the limit. ' +
  'rounds: the range of the ratio over single rounds, for the metric or else for req/s K ÷ V. ~: noisy samples.';

type Peer = 'valkey' | 'redis';

const betterOf = (metric: Metric): Better => (metric === 'throughput' ? 'higher' : 'lower');

function roundsBeside(peer: Peer, r: ScenarioResult, metric: Metric): [ours: Rounds, theirs: Rounds] {
  return [valuesOf(r.kvasir.samples, metric), valuesOf(r[peer]?.samples ?? [], metric)];
}

function cells(r: ScenarioResult): Record<string, string> {
  const medians = [r.kvasir, r.valkey, r.redis].flatMap((side) => side?.median ?? []);
  const sides = r.redis ? 'K / V / R' : 'K / V';
  const floor = r.floor?.median;
  const figures = (field: keyof Sample, scale = 1): string => joinFigures(medians, field, scale);
  const ratio = (peer: Peer, metric: Metric): string =>
    ratioCell(betterOf(metric), ...roundsBeside(peer, r, metric));
  const byRate = r.metric === 'throughput';
  return {
    Scenario: r.title + (r.rate === null ? '' : ` at ${r.rate} req/s`),
    'req/s K ÷ V': ratio('valkey', 'throughput'),
    'p99 K ÷ V': ratio('valkey', 'p99Us'),
    'req/s K ÷ R': ratio('redis', 'throughput'),
    'p99 K ÷ R': ratio('redis', 'p99Us'),
    'req/s K ÷ floor': floor ? (r.kvasir.median.throughput! / floor.throughput!).toFixed(2) : '',
    'floor: k req/s, CPU µs/req': floor
      ? `${significant(floor.throughput! / 1000)}, ${significant(floor.cpuUs)}`
      : '',
    [`k req/s ${sides}`]: figures('throughput', 1e-3),
    [`p99 µs ${sides}`]: r.metric === 'p99Us' ? '' : figures('p99Us'),
    'CPU µs/req': figures('cpuUs'),
    'resident MB': r.metric === 'residentMb' ? '' : figures('residentMb'),
    'above idle ÷ used': figures('residentRatio'),
    'longest PING µs': r.metric === 'residentMb' ? figures('maxUs') : '',
    'busy %': figures('busy', 100),
    metric: byRate ? '' : METRIC_LABEL[r.metric],
    [sides]: byRate ? '' : figures(r.metric),
    ratio: byRate || r.metric === 'p99Us' ? '' : ratio('valkey', r.metric),
    rounds: `${r.ratioMin.toFixed(2)}..${r.ratioMax.toFixed(2)}${r.noisy ? ' ~' : ''}`,
  };
}

/** A list item for each peer that is ahead in this row. */
function losses(r: ScenarioResult): string[] {
  return (['valkey', 'redis'] as const).flatMap((peer) => {
    const lost = [...new Set<Metric>(['throughput', 'p99Us', r.metric])].flatMap((metric) => {
      const rounds = roundsBeside(peer, r, metric);
      if (!hasRatio(...rounds) || verdictOf(betterOf(metric), ...rounds) !== 'loss') return [];
      const [ours, theirs] = [r.kvasir, r[peer]!].map(({ median }) => significant(median[metric]));
      return `${METRIC_LABEL[metric]} ${ours} against ${theirs}`;
    });
    return lost.length === 0
      ? []
      : `- ${r.title}, to ${peer === 'redis' ? 'Redis' : 'Valkey'}: ${lost.join('; ')}`;
  });
}

export function comparisonTable(results: readonly ScenarioResult[], format = markdownTable): string {
  const lost = results.flatMap(losses);
  return format(results.map(cells)) + (lost.length === 0 ? '' : `\n\nKvasir loses:\n\n${lost.join('\n')}`);
}
