/** Panels of curves, two in a row, with one legend. */
import { text } from './chart.js';
import { significant } from './format.js';

export interface Panel {
  readonly title: string;
  /** The labels of the points, which are evenly spaced. */
  readonly labels: readonly string[];
  /** In the order of the legend. */
  readonly curves: readonly (readonly number[])[];
}

const [WIDTH, HEIGHT, MARGIN] = [450, 220, 55];
const COLOURS = ['#1f6feb', '#80ccff', '#57606a', '#afb8c1', '#9a6700', '#eac54f'];

function drawPanel({ title, labels, curves }: Panel, at: number): string[] {
  const [left, top] = [(at % 2) * WIDTH + MARGIN, Math.floor(at / 2) * HEIGHT + MARGIN];
  const highest = Math.max(Number.MIN_VALUE, ...curves.flat());
  const x = (i: number) => left + (i * (WIDTH - 2 * MARGIN)) / Math.max(1, labels.length - 1);
  const y = (value: number) => Math.round(top + 15 + (1 - value / highest) * (HEIGHT - 70));
  const line = (values: readonly number[], colour: string, width: number) =>
    `<polyline fill="none" stroke="${colour}" stroke-width="${width}" points="${values.map((value, i) => `${x(i).toFixed(1)},${y(value)}`).join(' ')}"/>`;
  return [
    text(left, top, title),
    ...[0, highest / 2, highest].flatMap((level) => [
      line(
        labels.map(() => level),
        '#eaeef2',
        1,
      ),
      text(left - 45, y(level) + 4, level === 0 ? '0' : significant(level), 11),
    ]),
    ...labels.map((label, i) => text(x(i) - 18, y(0) + 16, label, 11)),
    ...curves.map((values, i) => line(values, COLOURS[i % COLOURS.length]!, 2)).reverse(),
  ];
}

export function linePlot(legend: readonly string[], panels: readonly Panel[]): string {
  const [width, height] = [2 * WIDTH, Math.ceil(panels.length / 2) * HEIGHT + 40];
  const step = (width - MARGIN) / legend.length;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="Helvetica, Arial, sans-serif" role="img">`,
    `<rect width="${width}" height="${height}" fill="#ffffff"/>`,
    ...legend.flatMap((name, i) => [
      `<rect x="${MARGIN + i * step}" y="14" width="12" height="12" fill="${COLOURS[i % COLOURS.length]}"/>`,
      text(MARGIN + i * step + 16, 25, name),
    ]),
    ...panels.flatMap(drawPanel),
    '</svg>\n',
  ].join('\n');
}
