/** `kvasir backup list` */
import { formatTime, type Manifest } from '../../backup/archive/manifest.js';
import { Timeline } from '../../backup/archive/timeline.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../cluster/screen.js';
import { formatSlots, nameOfDeployment, openArchive, type SelectOptions } from './select.js';

export interface ListOptions extends SelectOptions {
  readonly chains?: boolean;
  readonly json?: boolean;
}

export type Summary = ReturnType<typeof summarize>;

const megabytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MB`;

export async function list(source: string, options: ListOptions, report: Report): Promise<void> {
  const { deployments, unreadable } = await openArchive(source, options);
  if (options.json) report.line(JSON.stringify(deployments.map(summarize), null, 2));
  else for (const chains of deployments) print(chains, options, report);
  const problems = unreadable.map(({ problem }) => problem).join('\n');
  if (unreadable.some(({ isPrivate }) => !isPrivate)) throw new ToolError(problems);
  if (problems !== '') report.screen.err(`${problems}\n`);
}

function summarize(chains: readonly Manifest[]) {
  const { id, kind } = chains[0]!;
  const restorable = new Timeline(chains)
    .ranges()
    .map(({ first, last }) => ({ from: formatTime(first), to: formatTime(last) }));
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
  const described = chains.flatMap(({ name, spans, storedBytes }) =>
    spans.slice(-1).map(({ to, slots }) => ({
      name,
      from: formatTime(spans[0]!.from),
      to: formatTime(to),
      slots,
      storedBytes,
    })),
  );
  return {
    id,
    kind,
    restorable,
    flushes: flushes.sort((a, b) => a.time.localeCompare(b.time)),
    chains: described,
  };
}

function print(manifests: readonly Manifest[], options: ListOptions, report: Report): void {
  const { kind, restorable, flushes, chains } = summarize(manifests);
  const isCluster = kind === 'cluster';
  report.line(
    `${nameOfDeployment(manifests)}, ${megabytes(chains.reduce((sum, chain) => sum + chain.storedBytes, 0))}`,
  );
  if (restorable.length === 0) report.line('  No whole second is covered.');
  for (const [i, { from, to }] of restorable.entries()) {
    const previous = restorable[i - 1];
    if (previous !== undefined && manifests.some(({ snapshotIntervalMs }) => snapshotIntervalMs === null))
      report.line(`  gap         ${(Date.parse(from) - Date.parse(previous.to)) / 1000 - 1} s`);
    report.line(`  restorable  ${from === to ? from : `${from} to ${to}`}`);
  }
  for (const { time, command, db, node } of flushes)
    report.line(
      `  ${command.padEnd(10)}  ${time}${db === null ? '' : ` in database ${db}`}${isCluster ? ` on node ${node.slice(0, 12)}` : ''}`,
    );
  for (const { name, from, to, slots, storedBytes } of options.chains ? chains : [])
    report.line(
      `  chain       ${name}: ${from} to ${to}, ${megabytes(storedBytes)}${isCluster ? `, ${formatSlots(slots)}` : ''}`,
    );
}
