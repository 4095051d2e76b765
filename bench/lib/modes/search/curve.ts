/** Queries a second as a function of recall, and its plot. */

export interface Point {
  readonly recall: number;
  /** Queries a second. */
  readonly rate: number;
}

/** The measurements of one server or library on one data set. */
export interface Curve {
  readonly name: string;
  readonly buildSeconds: number;
  /** By increasing EF. */
  readonly points: readonly Point[];
  /** Only servers have these. */
  readonly bytesPerVector?: number;
  readonly restartSeconds?: number;
}

/** Interpolates the logarithm of the rate. Null if the curve never reaches the recall. */
export function rateAt({ points }: Pick<Curve, 'points'>, recall: number): number | null {
  const at = points.findIndex((point) => point.recall >= recall);
  if (at < 0) return null;
  const [below, above] = [points[at - 1], points[at]!];
  if (below === undefined) return above.rate;
  const share = (recall - below.recall) / (above.recall - below.recall);
  return below.rate ** (1 - share) * above.rate ** share;
}

const [WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM] = [900, 460, 70, 700, 50, 410];
const COLOURS = ['#1f6feb', '#54aeff', '#8250df', '#cf222e', '#ff8182', '#1a7f37', '#9a6700'];
const LEAST_RECALL = 0.8;

/** Rates are on a logarithmic axis. Points below a recall of 0.8 are left out. */
export function plot(title: string, curves: readonly Curve[]): string {
  const shown = curves.map(({ points }) => points.filter(({ recall }) => recall >= LEAST_RECALL));
  const powers = shown.flat().map(({ rate }) => Math.log10(rate));
  const [low, high] = [Math.floor(Math.min(3, ...powers)), Math.ceil(Math.max(4, ...powers))];
  const x = (recall: number) =>
    Math.round(LEFT + ((recall - LEAST_RECALL) / (1 - LEAST_RECALL)) * (RIGHT - LEFT));
  const y = (power: number) => Math.round(BOTTOM - ((power - low) / (high - low)) * (BOTTOM - TOP));
  const text = (left: number, top: number, content: string, attributes = '') =>
    `<text x="${left}" y="${top}" ${attributes}>${content}</text>`;
  const grid = (path: string) => `<path d="${path}" stroke="#d0d7de"/>`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13">`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff"/>`,
    text(LEFT, 28, `${title}: queries a second by recall, on one core`, 'font-size="15"'),
    ...[0.8, 0.85, 0.9, 0.95, 0.99, 1].flatMap((recall) => [
      grid(`M${x(recall)} ${TOP}V${BOTTOM}`),
      text(x(recall), BOTTOM + 20, `${recall}`, 'text-anchor="middle"'),
    ]),
    ...Array.from({ length: high - low + 1 }, (_, i) => low + i).flatMap((power) => [
      grid(`M${LEFT} ${y(power)}H${RIGHT}`),
      text(LEFT - 8, y(power) + 4, (10 ** power).toLocaleString('en-US'), 'text-anchor="end"'),
    ]),
    ...shown.flatMap((points, i) => {
      const line = points.map(({ recall, rate }) => `${x(recall)},${y(Math.log10(rate))}`).join(' ');
      return [
        `<polyline points="${line}" fill="none" stroke="${COLOURS[i]}" stroke-width="2"/>`,
        text(RIGHT + 20, TOP + 12 + 22 * i, curves[i]!.name, `fill="${COLOURS[i]}"`),
      ];
    }),
    '</svg>\n',
  ].join('\n');
}
