/** The paragraphs of the result pages of --costs and --sweep. */

import { markdownTable, provenance, significant, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { type Rounds, ratioCell, VERDICT_LEGEND, type Verdict, verdictOf } from '../../report/verdict.js';
import { NOT_SWEPT } from './sweep-requests.js';
import type { CostSettings } from './workload.js';

export const SWEEP_SIZES = [100, 1000];
/** The sweep lists the requests whose cost is over this many times that in Valkey. */
const SLOW_RATIO = 2;

/** Microseconds per operation. */
export interface Cost {
  readonly ours: Rounds;
  readonly theirs: Rounds;
}

export interface CostRow extends Cost {
  readonly title: string;
}

interface SweepRow {
  readonly title: string;
  /** One cost for each of SWEEP_SIZES. */
  readonly costs: readonly Cost[];
}

const ratio = ({ ours, theirs }: Cost): number => median(ours) / median(theirs);
const isSlow = (cost: Cost): boolean => ratio(cost) > SLOW_RATIO;
/** Below a microsecond, the servers' different ways of timing decide. */
const isClearLoss = ({ ours, theirs }: Cost): boolean =>
  median(theirs) >= 1 && verdictOf('lower', ours, theirs) === 'loss';
const excess = ({ costs }: SweepRow): number =>
  Math.max(...costs.map(({ ours, theirs }) => median(ours) - median(theirs)));

function caption(mode: string, { programs, only, rounds, seconds }: CostSettings): string {
  const selection = only.length === 0 ? '' : ` --only '${only.join()}'`;
  return `${provenance(`${mode} --rounds ${rounds} --seconds ${seconds}${selection}`)}; ${versions(programs)}.`;
}

export function costsPage(settings: CostSettings, warmUpRounds: number, rows: readonly CostRow[]): string[] {
  return [
    "# The cost of Valkey 9's commands, administration, the cluster bus and scripts",
    caption('--costs', settings),
    'CPU time of all threads of the server per operation, unless a row names the main thread; medians of alternating rounds ' +
      `after ${warmUpRounds} rounds of warm-up. The rows for a new server and for memory start a server in each round. ` +
      VERDICT_LEGEND,
    markdownTable(
      rows.map((row) => ({
        operation: row.title,
        'Kvasir, µs': significant(median(row.ours)),
        'Valkey, µs': significant(median(row.theirs)),
        ratio: ratioCell('lower', row.ours, row.theirs),
      })),
    ),
  ];
}

function sweepCells({ title, costs }: SweepRow): Record<string, string> {
  const cells: Record<string, string> = { request: title };
  for (const [i, cost] of costs.entries()) {
    cells[`size ${SWEEP_SIZES[i]}: Kvasir / Valkey`] =
      `${significant(median(cost.ours))} / ${significant(median(cost.theirs))}`;
    cells[`ratio at ${SWEEP_SIZES[i]}`] = ratioCell('lower', cost.ours, cost.theirs);
  }
  return cells;
}

export function sweepPage(settings: CostSettings, calls: number, rows: readonly SweepRow[]): string[] {
  const summary = SWEEP_SIZES.map((size, i) => {
    const costs = rows.map((row) => row.costs[i]!);
    const count = (verdict: Verdict): string =>
      `${costs.filter(({ ours, theirs }) => verdictOf('lower', ours, theirs) === verdict).length}`;
    return {
      size: `${size}`,
      requests: `${costs.length}`,
      'median ratio': median(costs.map(ratio)).toFixed(2),
      wins: count('win'),
      ties: count('tie'),
      losses: count('loss'),
      [`above ${SLOW_RATIO}`]: `${costs.filter(isSlow).length}`,
    };
  });
  const listed = rows
    .filter(({ costs }) => settings.only.length > 0 || costs.some(isSlow) || costs.some(isClearLoss))
    .sort((a, b) => excess(b) - excess(a));
  return [
    '# The time inside each command',
    caption('--sweep', settings),
    `µs per call from INFO commandstats, medians of alternating rounds of ${calls} calls. Ratios are Kvasir ÷ Valkey, ` +
      'and say little below 1 µs: Kvasir times a pipelined command from the end of the previous one, which includes its dispatch. ' +
      'The size counts keys, elements and string bytes.',
    markdownTable(summary),
    `${VERDICT_LEGEND} A request is listed if a ratio is above ${SLOW_RATIO}, if it loses where Valkey takes 1 µs or more, or if \`--only\` selects it. ` +
      'The largest excess comes first. Keys with `~` are restored before each call.',
    listed.length === 0 ? `No ratio is above ${SLOW_RATIO}.` : markdownTable(listed.map(sweepCells)),
    'Not measured:',
    NOT_SWEPT.map(([reason, patterns]) => `- ${reason}: \`${patterns}\`.`).join('\n'),
  ];
}
