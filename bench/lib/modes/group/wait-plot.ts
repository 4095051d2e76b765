/** Plots a writer's waits over time, with a panel for each fault. */
import { BUCKET_MS, LEAD_MS } from './wait-trial.js';

export interface Panel {
  readonly title: string;
  /** By store; see Waits. */
  readonly waits: readonly (readonly number[])[];
}

const [WIDTH, LEFT, RIGHT, PANEL, DECADE] = [900, 80, 780, 170, 28];
const POWERS = [0, 1, 2, 3, 4];
const COLOURS = ['#1f6feb', '#cf222e', '#1a7f37'];

export function plotWaits(names: readonly string[], panels: readonly Panel[]): string {
  const span = BUCKET_MS * Math.max(...panels.flatMap(({ waits }) => waits.map(({ length }) => length)));
  const x = (ms: number) => Math.round(LEFT + (ms / span) * (RIGHT - LEFT));
  const drawPanel = ({ title, waits }: Panel, at: number): string[] => {
    const bottom = (at + 1) * PANEL - 24;
    const y = (ms: number) => Math.round(bottom - DECADE * Math.log10(Math.max(1, ms)));
    const points = (list: readonly number[]) =>
      list.flatMap((ms, i) => (ms > 0 ? `${x(i * BUCKET_MS)},${y(ms)}` : []));
    return [
      `<text x="${LEFT}" y="${at * PANEL + 24}" font-size="15">${title}: a writer's longest wait</text>`,
      ...POWERS.map((power) => 10 ** power).flatMap((ms) => [
        `<path d="M${LEFT} ${y(ms)}H${RIGHT}" stroke="#d0d7de"/>`,
        `<text x="${LEFT - 8}" y="${y(ms) + 4}" text-anchor="end">${ms} ms</text>`,
      ]),
      ...Array.from(
        { length: Math.ceil((span - LEAD_MS) / 1000) },
        (_, s) => `<text x="${x(LEAD_MS + s * 1000)}" y="${bottom + 16}" text-anchor="middle">${s} s</text>`,
      ),
      ...waits.map(
        (list, i) =>
          `<polyline points="${points(list).join(' ')}" fill="none" stroke="${COLOURS[i]}" stroke-width="2"/>`,
      ),
    ];
  };
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${panels.length * PANEL}" font-family="sans-serif" font-size="13">`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...names.map(
      (name, i) => `<text x="${RIGHT + 20}" y="${40 + 22 * i}" fill="${COLOURS[i]}">${name}</text>`,
    ),
    ...panels.flatMap(drawPanel),
    '</svg>\n',
  ].join('\n');
}
