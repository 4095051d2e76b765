/**
 * The table that compares Kvasir with its peers: ratios first, then the measured values, then a list of the
 * rows in which a peer wins.
 */
import { joinFigures, markdownTable, significant } from './format.js';
import type { Metric, Sample, ScenarioResult } from './results.js';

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
  '▼: Kvasir loses. busy: CPU time of the server over elapsed time; well below 100%, the load generator or the round trip is the limit. ' +
  'rounds: the range of the ratio over single rounds, for the metric or else for req/s K ÷ V. ~: noisy samples.';

/** Compares the ratio as printed: the measurement resolves only two decimals. */
export function meets(metric: Metric, ratio: number, limit: number): boolean {
  const printed = Number(ratio.toFixed(2));
  return metric === 'throughput' ? printed >= limit : printed <= limit;
}

/** The ratio, marked if it is worse than the limit. */
export function ratioCell(metric: Metric, ratio: number | null, limit = 1): string {
  if (ratio === null) return '';
  return `${meets(metric, ratio, limit) ? '' : '▼ '}${ratio.toFixed(2)}`;
}

function ratioTo(peer: 'valkey' | 'redis' | 'floor', r: ScenarioResult, metric: Metric): number | null {
  const [ours, theirs] = [r.kvasir.median[metric], r[peer]?.median[metric]];
  return ours === null || !theirs ? null : ours / theirs;
}

function cells(r: ScenarioResult): Record<string, string> {
  const medians = [r.kvasir, r.valkey, r.redis].flatMap((side) => side?.median ?? []);
  const sides = r.redis ? 'K / V / R' : 'K / V';
  const floor = r.floor?.median;
  const figures = (field: keyof Sample, scale = 1): string => joinFigures(medians, field, scale);
  const byRate = r.metric === 'throughput';
  return {
    Scenario: r.title + (r.rate === null ? '' : ` at ${r.rate} req/s`),
    'req/s K ÷ V': ratioCell('throughput', ratioTo('valkey', r, 'throughput')),
    'p99 K ÷ V': ratioCell('p99Us', ratioTo('valkey', r, 'p99Us')),
    'req/s K ÷ R': ratioCell('throughput', ratioTo('redis', r, 'throughput')),
    'p99 K ÷ R': ratioCell('p99Us', ratioTo('redis', r, 'p99Us')),
    'req/s K ÷ floor': ratioTo('floor', r, 'throughput')?.toFixed(2) ?? '',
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
    ratio: byRate || r.metric === 'p99Us' ? '' : ratioCell(r.metric, r.ratio),
    rounds: `${r.ratioMin.toFixed(2)}..${r.ratioMax.toFixed(2)}${r.noisy ? ' ~' : ''}`,
  };
}

/** A list item for each peer that is ahead in this row. */
function losses(r: ScenarioResult): string[] {
  return (['valkey', 'redis'] as const).flatMap((peer) => {
    const lost = [...new Set<Metric>(['throughput', 'p99Us', r.metric])].flatMap((metric) => {
      const ratio = ratioTo(peer, r, metric);
      if (ratio === null || meets(metric, ratio, 1)) return [];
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
