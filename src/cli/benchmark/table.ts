/** The results of a benchmark for a reader. The table is valid Markdown. */
import { counted } from '../../base/counted.js';
import { titleOf } from './options.js';
import { type Figure, labelsOf, type Metric, type Results } from './results.js';
import { CONFIDENCE_PERCENT, MARGIN_PERCENT, VERDICT_ROUNDS } from './statistics.js';

const TITLES: Readonly<Record<Metric, string>> = {
  rate: 'requests/s',
  p50Us: 'p50 µs',
  p99Us: 'p99 µs',
  cpuUs: 'CPU µs/request',
};

function formatNumber(value: number | null): string {
  if (value === null) return '-';
  return value < 100 ? value.toPrecision(3) : `${Math.round(value)}`.replace(/\B(?=(\d{3})+$)/g, ',');
}

function cellsOf({ medians, comparison }: Figure, rounds: number): string[] {
  const cells = medians.map(formatNumber);
  if (comparison === null) return cells;
  const { ratio, ratioMin, ratioMax, verdict } = comparison;
  const spread = rounds > 1 ? `${ratioMin.toFixed(2)} to ${ratioMax.toFixed(2)}` : '';
  return [...cells, ratio.toFixed(2), spread, verdict ?? ''];
}

/** The first two columns are text. */
function formatRows([header, ...rows]: readonly (readonly string[])[]): string {
  const widths = header!.map((title, i) => Math.max(title.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const rule = widths.map((width, i) => '-'.repeat(width - 1) + (i < 2 ? '-' : ':'));
  const line = (row: readonly string[]): string =>
    `| ${widths.map((width, i) => (row[i] ?? '')[i < 2 ? 'padEnd' : 'padStart'](width)).join(' | ')} |`;
  return [header!, rule, ...rows].map(line).join('\n');
}

export function formatResults({ plan, servers, loads, bytesPerKey, bytesPerItem, notes }: Results): string {
  const labels = labelsOf(servers);
  const isComparison = labels.length === 2;
  const table = formatRows([
    ['Load', 'Figure', ...labels, ...(isComparison ? ['Ratio', 'Spread', 'Verdict'] : [])],
    ...loads.flatMap((load) =>
      (Object.keys(TITLES) as Metric[]).map((metric, i) => [
        i === 0 ? titleOf(load) : '',
        TITLES[metric],
        ...cellsOf(load[metric], plan.rounds),
      ]),
    ),
    ...Object.entries({ ...(bytesPerKey && { key: bytesPerKey }), ...bytesPerItem }).map(
      ([noun, figure], i) => [i === 0 ? 'Memory' : '', `bytes/${noun}`, ...cellsOf(figure, 1)],
    ),
  ]);
  const data =
    plan.workloads.length === 0 ? counted(plan.keys, 'key') : `${counted(plan.keys, 'item')} of each kind`;
  const pace =
    plan.rate === null ? '' : `, ${plan.rate} requests a second with latencies from when each was due`;
  const method =
    `${data} with a TTL and values of ${plan.valueSize} B, ${counted(plan.clients, 'client')}${pace}; ` +
    `medians of ${counted(plan.rounds, 'round')} of ${plan.seconds} s.`;
  const legend =
    plan.rounds < VERDICT_ROUNDS
      ? `A verdict needs at least ${VERDICT_ROUNDS} rounds.`
      : `Verdicts are for ${labels[0]}: a tie, unless the rounds show a difference of over ${MARGIN_PERCENT}% with ${CONFIDENCE_PERCENT}% confidence.`;
  const remarks = [...(isComparison ? [legend] : []), ...notes].map((note) => `- ${note}\n`).join('');
  return `${method}\n\n${table}\n${remarks && `\n${remarks}`}`;
}
