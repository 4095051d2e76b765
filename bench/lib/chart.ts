/** The README's chart: requests a second of the headline scenarios, with their p99. */
import { significant } from './report.js';
import type { BenchResults, Sample } from './results.js';

/** Scenario names and their labels. */
export const HEADLINES: Readonly<Record<string, string>> = {
  'set-c50-p1': 'SET, no pipelining',
  'get-c50-p1': 'GET, no pipelining',
  'set-c50-p32': 'SET, pipeline of 32',
  'get-c50-p32': 'GET, pipeline of 32',
  'set-c50-p64': 'SET, pipeline of 64',
  'get-c50-p64': 'GET, pipeline of 64',
};

const WIDTH = 820;
const LABEL = 160;
const PLOT = 450;
const BAR = 16;
const ROW = 46;
const TOP = 56;
const COLOUR = { Kvasir: '#1f6feb', Valkey: '#afb6bf' };

function text(x: number, y: number, content: string, size = 13): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return `<text x="${x.toFixed(1)}" y="${y}" font-size="${size}" fill="#1f2328">${escaped}</text>`;
}

/** Null unless the run measured every headline scenario. */
export function svgChart({ scenarios, host, date }: BenchResults): string | null {
  const rows = scenarios.filter(({ name }) => name in HEADLINES);
  if (rows.length < Object.keys(HEADLINES).length) return null;
  const fastest = Math.max(
    ...rows.flatMap((r) => [r.kvasir.median.throughput!, r.valkey.median.throughput!]),
  );
  const bar = (server: keyof typeof COLOUR, { throughput, p99Us }: Sample, y: number): string[] => {
    const width = (throughput! / fastest) * PLOT;
    const label = `${server} ${significant(throughput! / 1000)} k, p99 ${(p99Us! / 1000).toFixed(1)} ms`;
    return [
      `<rect x="${LABEL}" y="${y}" width="${width.toFixed(1)}" height="${BAR}" fill="${COLOUR[server]}"/>`,
      text(LABEL + width + 6, y + 12, label, 12),
    ];
  };
  const title = 'Requests a second on one core, 50 clients';
  const height = TOP + rows.length * ROW + 28;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" font-family="Helvetica, Arial, sans-serif" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" rx="8" fill="#ffffff"/>`,
    text(20, 34, title, 18),
    ...rows.flatMap(({ name, kvasir, valkey }, i) => {
      const y = TOP + i * ROW;
      return [
        text(20, y + BAR + 5, HEADLINES[name]!),
        ...bar('Kvasir', kvasir.median, y),
        ...bar('Valkey', valkey.median, y + BAR + 1),
      ];
    }),
    text(20, height - 14, `${host.cpu}, ${host.cores} cores; load from ${rows[0]!.load}; ${date}`, 11),
    '</svg>',
    '',
  ].join('\n');
}
