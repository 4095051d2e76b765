/** `kvasir backup list` */
import { type ChainSummary, formatTime } from '../../backup/archive/manifest.js';
import { Timeline, type TimeRange } from '../../backup/archive/timeline.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../report.js';
import { formatSlots, nameOfDeployment, openArchive, type SelectOptions } from './select.js';

export interface ListOptions extends SelectOptions {
  readonly chains?: boolean;
  readonly json?: boolean;
}

export type Summary = ReturnType<typeof summarize> & { chains: ReturnType<typeof describeChains> };

const megabytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MB`;

export async function list(source: string, options: ListOptions, report: Report): Promise<void> {
  const { deployments, unreadable } = await openArchive(source, options);
  if (options.json)
    report.line(
      JSON.stringify(
        deployments.map((chains) => ({ ...summarize(chains), chains: describeChains(chains) })),
        null,
        2,
      ),
    );
  else for (const chains of deployments) print(chains, options, report);
  const problems = unreadable.map(({ problem }) => problem).join('\n');
  if (unreadable.some(({ isDenied }) => !isDenied)) throw new ToolError(problems);
  if (problems !== '') report.screen.err(`${problems}\n`);
}

function summarize(chains: readonly ChainSummary[]) {
  const { id, kind } = chains[0]!;
  const timeline = new Timeline(chains);
  const { ranges, gaps } = timeline.survey();
  const format = ({ first, last }: TimeRange) => ({ from: formatTime(first), to: formatTime(last) });
  const all = chains.flatMap((chain) =>
    chain.flushes.map(({ second, db }) => ({
      time: formatTime(second * 1000),
      command: db === null ? 'FLUSHALL' : 'FLUSHDB',
      db,
      node: chain.id,
    })),
  );
  // A flush is in two chains if it came while the second one's base was copied.
  const flushes = [...new Map(all.map((flush) => [JSON.stringify(flush), flush])).values()];
  return {
    id,
    kind,
    restorable: ranges.map(format),
    gaps: gaps.map(format),
    flushes: flushes.sort((a, b) => a.time.localeCompare(b.time)),
    warnings: timeline.conflicts,
  };
}

function describeChains(chains: readonly ChainSummary[]) {
  return chains.flatMap(({ name, run, spans, storedBytes }) =>
    spans.slice(-1).map(({ to, slots }) => ({
      name,
      run,
      from: formatTime(spans[0]!.from),
      to: formatTime(to),
      slots,
      storedBytes,
    })),
  );
}

function print(chains: readonly ChainSummary[], options: ListOptions, report: Report): void {
  const { kind, restorable, gaps, flushes, warnings } = summarize(chains);
  const isCluster = kind === 'cluster';
  report.line(
    `${nameOfDeployment(chains)}, ${megabytes(chains.reduce((sum, chain) => sum + chain.storedBytes, 0))}`,
  );
  const rows = [
    ...restorable.map(({ from, to }) => ({
      from,
      text: `  restorable  ${from === to ? from : `${from} to ${to}`}`,
    })),
    ...gaps.map(({ from, to }) => ({
      from,
      text: `  gap         ${(Date.parse(to) - Date.parse(from)) / 1000 + 1} s`,
    })),
  ].sort((a, b) => (a.from < b.from ? -1 : 1));
  report.line(rows.map(({ text }) => text).join('\n') || '  No whole second is covered.');
  for (const warning of warnings) report.warning(warning);
  for (const { time, command, db, node } of flushes)
    report.line(
      `  ${command.padEnd(10)}  ${time}${db === null ? '' : ` in database ${db}`}${isCluster ? ` on node ${node.slice(0, 12)}` : ''}`,
    );
  for (const { name, run, from, to, slots, storedBytes } of options.chains ? describeChains(chains) : [])
    report.line(
      `  chain       ${name}: ${from} to ${to}, ${megabytes(storedBytes)}${isCluster ? `, ${formatSlots(slots)}` : ''}, run ${run}`,
    );
}
