/** The README's chart: requests a second of the headline scenarios, with their p99. */

import { GENERATORS } from '../load/generator.js';
import { CHART_ROWS, headlineName } from '../scenarios/headlines.js';
import { serverName, significant, versions } from './format.js';
import type { BenchResults, ScenarioResult } from './results.js';

const WIDTH = 900;
const LABEL = 140;
/** Width reserved for the label after the longest bar. */
const FIGURES = 200;
const BAR = 17;
const TOP = 76;
const SERVERS = ['kvasir', 'valkey', 'redis', 'floor'] as const;
const COLOUR = { kvasir: '#1f6feb', valkey: '#8c959f', redis: '#d0d7de', floor: '#f2e2b6' };

export function text(x: number, y: number, content: string, size = 13): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return `<text x="${x.toFixed(1)}" y="${y}" font-size="${size}" fill="#1f2328">${escaped}</text>`;
}

function bars(result: ScenarioResult, x: number, top: number, scale: number): string[] {
  return SERVERS.filter((id) => result[id]).flatMap((id, i) => {
    const sample = result[id]!.median;
    const [y, width] = [top + i * BAR, sample.throughput! * scale];
    const label = `${serverName(id)} ${significant(sample.throughput! / 1000)} k, p99 ${(sample.p99Us! / 1000).toFixed(2)} ms`;
    return [
      `<rect x="${x}" y="${y}" width="${width.toFixed(1)}" height="${BAR - 1}" fill="${COLOUR[id]}"/>`,
      text(x + width + 6, y + 12, label, 12),
    ];
  });
}

/** One panel for each load generator that measured all rows of the chart; null if none did. */
export function svgChart({ scenarios, servers, host, date }: BenchResults): string | null {
  const panels = GENERATORS.map((generator) =>
    CHART_ROWS.flatMap((row) => scenarios.find(({ name }) => name === headlineName(row, generator)) ?? []),
  ).filter((rows) => rows.length === CHART_ROWS.length);
  const [rows] = panels;
  if (!rows) return null;
  const panelWidth = (WIDTH - LABEL) / panels.length;
  const rowHeight = BAR * (SERVERS.filter((id) => rows[0]![id]).length + 1);
  const title = 'Requests a second on one core, 50 clients';
  const height = TOP + rows.length * rowHeight + 24;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" font-family="Helvetica, Arial, sans-serif" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" rx="8" fill="#ffffff"/>`,
    text(20, 34, title, 18),
    ...panels.map((panel, i) => text(LABEL + i * panelWidth, TOP - 12, `Load from ${panel[0]!.load}`)),
    ...rows.flatMap((row, at) => {
      const y = TOP + at * rowHeight;
      const results = panels.map((panel) => panel[at]!);
      const fastest = Math.max(...results.flatMap((r) => SERVERS.map((id) => r[id]?.median.throughput ?? 0)));
      return [
        text(20, y + rowHeight / 2 - 4, row.title),
        ...results.flatMap((r, i) => bars(r, LABEL + i * panelWidth, y, (panelWidth - FIGURES) / fastest)),
      ];
    }),
    text(
      20,
      height - 14,
      `Each row has its own scale. The floor only answers. ${versions(servers)}; ${host.cpu}, ${host.cores} cores; ${date}`,
      11,
    ),
    '</svg>',
    '',
  ].join('\n');
}
