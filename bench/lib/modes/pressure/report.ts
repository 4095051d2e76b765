/** The table and the plot of --pressure. */
import { serverName, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { RECOVERY } from './timeline.js';
import type { Outcome } from './trial.js';

export interface Result {
  readonly name: string;
  /** By server, the rounds that did not fail. */
  readonly outcomes: readonly (readonly Outcome[])[];
}

type Column = readonly [heading: string, field: keyof Outcome];

const PLOTTED: readonly Column[] = [
  ['Goodput, %', 'goodputPercent'],
  ['Longest wait, ms', 'longestWaitMs'],
  ['Recovery, ms', 'recoveryMs'],
  ['Evicted keys', 'evictedKeys'],
  ['Peak memory, MB', 'peakMb'],
];
const COLUMNS: readonly Column[] = [...PLOTTED, ['Duration, s', 'seconds'], ['Own requests', 'ownRequests']];

const LOSS_FACTOR = 1.5;
/** Differences up to these are not marked as losses. */
const NOISE: Partial<Outcome> = { longestWaitMs: 10, recoveryMs: 200, peakMb: 10, seconds: 0.2 };

export const LEGEND =
  `▼ marks a figure over ${LOSS_FACTOR} times worse than Valkey's, unless they are within ${NOISE.longestWaitMs} ms of waiting, ` +
  `${NOISE.recoveryMs} ms of recovery, ${NOISE.peakMb} MB or ${NOISE.seconds} s of duration.`;

function medians({ outcomes }: Result, field: keyof Outcome): (number | null)[] {
  return outcomes.map((rounds) => {
    const values = rounds.flatMap((outcome) => outcome[field] ?? []);
    return values.length === 0 ? null : median(values);
  });
}

function label(value: number | null): string {
  if (value === null) return 'failed';
  if (value === Infinity) return `over ${RECOVERY.limitMs}`;
  return Number.isInteger(value) ? `${value}` : significant(value);
}

function isLoss(field: keyof Outcome, ours: number, theirs: number): boolean {
  const moreIsBetter = field === 'goodputPercent' || field === 'ownRequests';
  const [high, low] = moreIsBetter ? [theirs, ours] : [ours, theirs];
  return high > LOSS_FACTOR * low && high - low > (NOISE[field] ?? 0);
}

export function tableRow(result: Result): Record<string, string> {
  const cell = (field: keyof Outcome): string => {
    if (result.outcomes.flat().some((outcome) => outcome[field] === null)) return '';
    const values = medians(result, field);
    const [ours = null, ...peers] = values;
    const loses = peers.some((theirs) => theirs !== null && (ours === null || isLoss(field, ours, theirs)));
    return `${loses ? '▼ ' : ''}${values.map(label).join(' / ')}`;
  };
  return {
    Disturbance: `\`${result.name}\``,
    ...Object.fromEntries(COLUMNS.map(([heading, field]) => [heading, cell(field)])),
  };
}

const [LEFT, TOP, PANEL, LONGEST_BAR, BAR] = [150, 56, 150, 85, 11];
const COLOURS = ['#1f6feb', '#8c959f', '#9a6700'];

/** A panel for each figure, in which all rows have the same scale. */
export function plot(ids: readonly string[], results: readonly Result[]): string {
  const top = (row: number): number => TOP + row * (ids.length * BAR + 8);
  const drawPanel = ([heading, field]: Column, at: number): string[] => {
    const x = LEFT + at * PANEL;
    const rows = results.map((result) => medians(result, field));
    const size = (value: number | null): number =>
      value === Infinity ? RECOVERY.limitMs : Math.max(0, value ?? 0);
    const largest = Math.max(1, ...rows.flat().map(size));
    const bars = rows.flatMap((values, row) =>
      values.map((value, i) => {
        const [y, width] = [top(row) + i * BAR, 1 + Math.round((LONGEST_BAR * size(value)) / largest)];
        return (
          `<rect x="${x}" y="${y}" width="${width}" height="${BAR - 1}" fill="${COLOURS[i]}"/>` +
          `<text x="${x + width + 4}" y="${y + BAR - 2}" font-size="10">${label(value)}</text>`
        );
      }),
    );
    return [`<text x="${x}" y="${TOP - 10}">${heading}</text>`, ...bars];
  };
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${LEFT + PLOTTED.length * PANEL} ${top(results.length)}" font-family="sans-serif" font-size="12">`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...ids.map((id, i) => `<text x="${10 + 60 * i}" y="20" fill="${COLOURS[i]}">${serverName(id)}</text>`),
    ...results.map(({ name }, row) => `<text x="10" y="${top(row) + BAR + 3}">${name}</text>`),
    ...PLOTTED.flatMap(drawPanel),
    '</svg>\n',
  ].join('\n');
}
