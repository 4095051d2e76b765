import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import type { BenchResults, Metric, Sample, ScenarioResult } from './results.js';

export const METRIC_LABEL: Record<Metric, string> = {
  cpuUs: 'CPU µs/req',
  wallUs: 'µs/req',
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

/** Three significant figures, without an exponent. */
export function significant(value: number | null): string {
  if (value === null) return '–';
  const magnitude = Math.abs(value);
  if (magnitude >= 100) return value.toFixed(0);
  return value.toFixed(magnitude >= 10 ? 1 : magnitude >= 1 ? 2 : 3);
}

/** Columns padded to their widest cell; the first to the left, the others to the right. */
export function alignedTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = header.map((h, i) =>
    Math.max(h.length, ...rows.map((r) => (r.length === 1 ? 0 : r[i]!.length))),
  );
  const line = (cells: readonly string[]) =>
    cells
      .map((c, i) => (i === 0 ? c.padEnd(widths[i]!) : c.padStart(widths[i]!)))
      .join('  ')
      .trimEnd();
  const rule = widths.map((w) => '─'.repeat(w)).join('──');
  // A row of one cell is a heading across the table.
  return [line(header), rule, ...rows.map((r) => (r.length === 1 ? r[0]! : line(r)))].join('\n');
}

function pair(result: ScenarioResult, field: keyof Sample, scale = 1): string {
  const [k, v] = [result.kvasir.median[field], result.valkey.median[field]];
  if (k === null || v === null) return '–';
  return `${significant(k * scale)} / ${significant(v * scale)}`;
}

const HEADER = [
  'Scenario',
  'k req/s K / V',
  'p99 µs K / V',
  'metric',
  'Kvasir',
  'Valkey',
  'ratio',
  'rounds',
  'target',
  'p50 µs K / V',
  'p99.9 µs K / V',
];

/** A target holds for the ratio as it is printed: the second decimal is all that a measurement resolves. */
export function meets(ratio: number, target: number): boolean {
  return Number(ratio.toFixed(2)) <= target;
}

function cells(r: ScenarioResult): string[] {
  return [
    r.title + (r.rate === null ? '' : ` at ${r.rate} req/s`),
    pair(r, 'throughput', 1e-3),
    pair(r, 'p99Us'),
    METRIC_LABEL[r.metric],
    significant(r.kvasir.median[r.metric]),
    significant(r.valkey.median[r.metric]),
    r.ratio.toFixed(2) + (r.noisy ? ' ~' : ''),
    `${r.ratioMin.toFixed(2)}..${r.ratioMax.toFixed(2)}`,
    r.target === null ? '' : `${r.target.toFixed(2)} ${meets(r.ratio, r.target) ? 'met' : 'missed'}`,
    pair(r, 'p50Us'),
    pair(r, 'p999Us'),
  ];
}

export function sections<T extends { section: string }>(results: readonly T[]): Map<string, T[]> {
  const out = new Map<string, T[]>();
  for (const r of results) {
    const list = out.get(r.section);
    if (list) list.push(r);
    else out.set(r.section, [r]);
  }
  return out;
}

const LEGEND =
  'K / V: Kvasir / Valkey. ratio: Kvasir / Valkey in the metric; above 1, Kvasir loses. ' +
  'rounds: range of that ratio over single rounds. ~: noisy samples.';

function caption(results: BenchResults): string[] {
  const { host, settings } = results;
  // Long scenarios run fewer rounds than --rounds asks for.
  const rounds = new Set(results.scenarios.map((s) => s.kvasir.samples.length));
  const lines = results.servers.map((s) => `${s.id}: ${s.version.replace(/ bits=.*/, '')}`);
  lines.push(
    `${host.cpu}, ${host.cores} cores, ${host.memoryGb} GB, Linux ${host.kernel}, Node ${host.node}, ${results.date}`,
    `Server on core ${settings.serverCore}, load on core ${settings.loadCore} (${[...new Set(results.scenarios.map((s) => s.load))].join(', ')}); ` +
      `medians of alternating rounds: ${[...rounds].join(' or ')}; ` +
      `${settings.keys} keys of 16 B with values of ${settings.valueSize} B unless the scenario has its own data set.`,
  );
  if (host.loadAverage > 0.5)
    lines.push(`The machine was not idle at the start (load average ${host.loadAverage}).`);
  return lines;
}

export function textReport(results: BenchResults): string {
  const rows: string[][] = [];
  for (const [section, list] of sections(results.scenarios)) {
    rows.push([section]);
    for (const r of list) {
      const [title, ...rest] = cells(r);
      rows.push([`  ${title}`, ...rest]);
    }
  }
  return `${alignedTable(HEADER, rows)}\n\n${caption(results).join('\n')}\n${LEGEND}\n`;
}

/** One section's table, without its empty columns, and the command and hardware that produced it. */
function markdownSection(title: string, results: BenchResults): string {
  const { scenarios, settings } = results;
  const rows = scenarios.map(cells);
  const used = HEADER.map((_, i) => rows.some((row) => row[i] !== '–' && row[i] !== ''));
  const line = (row: readonly string[]) =>
    `| ${row.flatMap((cell, i) => (used[i] ? cell.replaceAll('|', '\\|') : [])).join(' | ')} |`;
  const names = scenarios.map(({ name }) => name).join(',');
  return [
    `## ${title}`,
    '',
    ...[HEADER, HEADER.map((_, i) => (i === 0 ? ':--' : '--:')), ...rows].map(line),
    '',
    '<details><summary>Command and hardware</summary>',
    '',
    `- \`npm run bench -- --rounds ${settings.rounds} --seconds ${settings.seconds} --only ${names}\``,
    ...caption(results).map((text) => `- ${text}`),
    '',
    '</details>',
  ].join('\n');
}

/** The results page. Sections of the `previous` page are replaced if they were measured again, and kept otherwise. */
export function markdownReport(results: BenchResults, previous = ''): string {
  const page = new Map<string, string>();
  for (const section of previous.split(/^(?=## )/m).slice(1))
    page.set(section.slice('## '.length, section.indexOf('\n')), section.trimEnd());
  for (const [title, scenarios] of sections(results.scenarios))
    page.set(title, markdownSection(title, { ...results, scenarios }));
  return `${['# Kvasir compared with Valkey', LEGEND, ...page.values()].join('\n\n')}\n`;
}

/** The sentence that opens a results page of one of the separate benchmarks. */
export function provenance(options: string): string {
  const date = new Date().toISOString().slice(0, 10);
  return `\`npm run bench -- ${options}\`, ${date}, ${cpus()[0]?.model.trim()}, ${cpus().length} cores`;
}

/** Prints a page that ends with a table, and writes it to a file. head: its lines up to the first row. */
export function publishTable(
  folder: string,
  file: string,
  head: readonly string[],
  rows: readonly (readonly string[])[],
): void {
  const text = [...head, ...rows.map((cells) => `| ${cells.join(' | ')} |`), ''].join('\n');
  process.stdout.write(`\n${text}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, file), text);
}
