/** The points of the curve of `--threads`, the cores on which they are measured, and its plot. */
import { significant } from '../report/format.js';

const THREAD_COUNTS = [1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128, 256];

export interface CorePlan {
  /** The values of io-threads. */
  readonly counts: readonly number[];
  readonly ioCores: readonly number[];
  readonly loadCores: readonly number[];
}

/** The server gets half of the cores, because a request costs the load about as much. */
export function planCores(loadCore: number, spareCores: readonly number[]): CorePlan {
  const half = Math.min(Math.ceil(spareCores.length / 2), THREAD_COUNTS.at(-1)! - 1);
  const ioCores = half === 0 ? [loadCore] : spareCores.slice(0, half);
  return {
    counts: [...THREAD_COUNTS.filter((count) => count <= ioCores.length), ioCores.length + 1],
    ioCores,
    loadCores: [loadCore, ...spareCores.slice(half)],
  };
}

export interface Panel {
  readonly title: string;
  /** By server, then by number of threads. */
  readonly values: readonly (readonly number[])[];
}

const [PANEL_WIDTH, PANEL_HEIGHT, LEGEND] = [450, 240, 56];
const [LEFT, RIGHT, TOP, BOTTOM] = [70, 420, 36, 196];
const COLOURS = ['#1f6feb', '#cf222e', '#1a7f37'];

/** Two panels in each row, each with its own scale from 0. */
export function plotThreads(
  caption: string,
  names: readonly string[],
  counts: readonly number[],
  panels: readonly Panel[],
): string {
  const x = (i: number): number =>
    Math.round(LEFT + (Math.log(counts[i]!) / Math.log(counts.at(-1)!)) * (RIGHT - LEFT));
  const draw = ({ title, values }: Panel, at: number): string[] => {
    const highest = Math.max(...values.flat());
    const y = (value: number): number => Math.round(BOTTOM - (value / highest) * (BOTTOM - TOP));
    return [
      `<g transform="translate(${(at % 2) * PANEL_WIDTH} ${LEGEND + (at >> 1) * PANEL_HEIGHT})">`,
      `<text x="${LEFT}" y="20" font-size="15">${title}</text>`,
      ...[0, highest / 2, highest].flatMap((value) => [
        `<path d="M${LEFT} ${y(value)}H${RIGHT}" stroke="#d0d7de"/>`,
        `<text x="${LEFT - 8}" y="${y(value) + 4}" text-anchor="end">${value && significant(value)}</text>`,
      ]),
      ...counts.map(
        (count, i) => `<text x="${x(i)}" y="${BOTTOM + 18}" text-anchor="middle">${count}</text>`,
      ),
      `<text x="${(LEFT + RIGHT) / 2}" y="${BOTTOM + 34}" text-anchor="middle">io-threads</text>`,
      ...values.map((line, server) => {
        const points = line.map((value, i) => `${x(i)},${y(value)}`).join(' ');
        return `<polyline points="${points}" fill="none" stroke="${COLOURS[server]}" stroke-width="2"/>`;
      }),
      '</g>',
    ];
  };
  const height = LEGEND + Math.ceil(panels.length / 2) * PANEL_HEIGHT;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${2 * PANEL_WIDTH} ${height}" font-family="sans-serif" font-size="13">`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    `<text x="${LEFT}" y="22">${caption}</text>`,
    ...names.map((name, i) => `<text x="${LEFT + 80 * i}" y="44" fill="${COLOURS[i]}">${name}</text>`),
    ...panels.flatMap(draw),
    '</svg>\n',
  ].join('\n');
}
