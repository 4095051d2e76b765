/** Turns the options of the tools into the pieces to restore. Every function throws ToolError or BackupError. */

import { type Catalog, readCatalog } from '../../backup/archive/catalog.js';
import { type ChainSummary, formatTime, startOfChain } from '../../backup/archive/manifest.js';
import { type Piece, type Plan, Timeline } from '../../backup/archive/timeline.js';
import { openStore } from '../../backup/store/open.js';
import type { Store } from '../../backup/store/store.js';
import { type Slots, subtract } from '../../base/slots.js';
import { ToolError } from '../../client/errors.js';
import { backupDestination } from '../../config/validate.js';
import type { Report } from '../report.js';
import { describeTime, parseTime } from './time.js';

export interface SelectOptions {
  readonly deployment?: string;
  readonly chain?: string;
  readonly at?: string;
  readonly beforeFlush?: boolean;
  /** --before-flush ignores the flushes of other databases. */
  readonly db?: { readonly from: number };
}

export interface Archive extends Catalog {
  readonly store: Store;
}

/** Shards whose data differ in age by more than this get a warning. */
const SPREAD_MS = 60_000;
const SHOWN_RANGES = 8;

export function formatSlots(slots: Slots): string {
  const ranges = slots
    .slice(0, SHOWN_RANGES)
    .map(([first, last]) => (first === last ? first : `${first}-${last}`));
  return `slots ${ranges.join(',')}${slots.length > SHOWN_RANGES ? ' and more' : ''}`;
}

export const nameOfDeployment = (chains: readonly ChainSummary[]): string =>
  `${chains[0]!.kind} ${chains[0]!.id.slice(0, 12)}`;

/** Has only the deployments that the options name, and only those with something to restore. */
export async function openArchive(source: string, { deployment, chain }: SelectOptions): Promise<Archive> {
  const invalid = backupDestination(source);
  if (invalid !== null) throw new ToolError(`Invalid source: ${invalid}.`);
  const store = openStore(source);
  const catalog = await readCatalog(store);
  const isNamed = ({ id, name }: ChainSummary): boolean =>
    id.startsWith(deployment ?? '') || name === deployment;
  const unreadable = catalog.unreadable.filter(({ name }) => name === (chain ?? name));
  const deployments = catalog.deployments
    .filter((chains) => chains.some(isNamed))
    .map((chains) =>
      chain === undefined ? chains : chains.filter(({ name }) => name === chain).map(withoutOtherShards),
    )
    .filter((chains) => chains.some(({ spans }) => spans.length > 0));
  if (deployments.length > 0) return { store, deployments, unreadable };
  const hint =
    /^[\w-]/.test(source) && !source.startsWith('s3://') ? ' A bucket needs s3:// before its name.' : '';
  const what = (chain ?? deployment) ? `backup of '${chain ?? deployment}'` : 'backup';
  throw new ToolError(
    [
      ...unreadable.map(({ problem }) => problem),
      `There is no complete ${what} in ${store.location}.${hint}`,
    ].join('\n'),
  );
}

function withoutOtherShards(chain: ChainSummary): ChainSummary {
  return { ...chain, spans: chain.spans.map((span) => ({ ...span, assigned: span.slots })) };
}

export function onlyDeployment({ store, deployments }: Archive): readonly ChainSummary[] {
  if (deployments.length === 1) return deployments[0]!;
  const lines = deployments.map((chains) => {
    const end = chains.reduce((time, { spans }) => Math.max(time, spans.at(-1)?.to ?? 0), 0);
    return `  ${nameOfDeployment(chains)}, from ${formatTime(startOfChain(chains[0]!.name))} to ${formatTime(end)}`;
  });
  throw new ToolError(
    [
      `${store.location} has the backups of several deployments. Choose one with --deployment ID:`,
      ...lines,
    ].join('\n'),
  );
}

/** Also prints the instant that it understood. */
export function selectPieces(
  archive: Archive,
  chains: readonly ChainSummary[],
  options: SelectOptions,
  report: Report,
): readonly Piece[] {
  const time = parseTime(options.at ?? 'latest', Date.now());
  if (time !== Infinity) report.line(`'${options.at}' is ${describeTime(time)}.`);
  const timeline = new Timeline(chains);
  const plan = options.beforeFlush
    ? refuseClones(planBeforeFlush(chains, time, options.db?.from, report), timeline)
    : timeline.plan(time);
  const unreadable = archive.unreadable.filter(({ name }) => startOfChain(name) <= time);
  const problems = unreadable.map(({ problem }) => problem);
  if (plan.kind !== 'covered')
    throw new ToolError([...problems, ...explainRefusal(plan, timeline, time)].join('\n'));
  const times = plan.pieces.map((piece) => piece.time);
  const [oldest, newest] = [Math.min(...times), Math.max(...times)];
  // A damaged chain that began before all chosen ones has no newer data. A denied one may be the deployment that is meant.
  const begin = Math.min(...plan.pieces.map(({ chain }) => startOfChain(chain.name)));
  const doubts = unreadable.filter(({ name, isDenied }) =>
    isDenied ? options.deployment === undefined : startOfChain(name) >= begin,
  );
  if (doubts.length > 0 && oldest !== time)
    throw new ToolError(
      [
        ...problems,
        doubts.every(({ isDenied }) => isDenied)
          ? `That chain may have newer data. To do without it, add --deployment ${chains[0]!.id.slice(0, 12)}.`
          : 'That chain may have newer data. Give --at a time that other chains cover, or move its folder away.',
      ].join('\n'),
    );
  for (const { name, run, spans } of chains)
    if (
      spans.some(({ from, to }) => from < time && time <= to) &&
      plan.pieces.some(({ chain }) => chain.follows.includes(run))
    )
      report.warning(`The clock has shown that time twice. For the first time, add --chain ${name}.`);
  for (const problem of problems) report.warning(problem);
  for (const { name, spans } of time === Infinity && !options.beforeFlush ? chains : [])
    if (spans.length === 0 && startOfChain(name) > oldest)
      report.warning(`The later chain ${name} is not used, because its base is incomplete.`);
  const isSnapshot = plan.pieces.every(({ chain }) => chain.snapshotIntervalMs !== null);
  const until = formatTime(oldest) === formatTime(newest) ? '' : ` to ${describeTime(newest)}`;
  report.line(
    `Using the ${isSnapshot ? 'snapshot' : 'data'} of ${nameOfDeployment(chains)} as of ${describeTime(oldest)}${until}.`,
  );
  for (const piece of plan.pieces.filter(({ time }) => time < newest - SPREAD_MS))
    report.warning(
      `The data of ${formatSlots(piece.slots)} are older than the rest: ${describeTime(piece.time)}.`,
    );
  return plan.pieces;
}

/** That of the oldest piece, in milliseconds. */
export const ageOf = (pieces: readonly Piece[]): number =>
  Date.now() - Math.min(...pieces.map(({ time }) => time));

/** The last flush may be a clone's. */
function refuseClones(plan: Plan, timeline: Timeline): Plan {
  const atFlush = plan.kind === 'covered' ? timeline.plan(plan.pieces[0]!.time) : plan;
  return atFlush.kind === 'unclear' ? atFlush : plan;
}

/** In a cluster, the plan has only the shards that were flushed in the second of the last flush. */
function planBeforeFlush(
  chains: readonly ChainSummary[],
  time: number,
  db: number | undefined,
  report: Report,
): Plan {
  // The flushes of one second count as one, because --at cannot tell them apart.
  const candidates = chains
    .flatMap((chain) => {
      const flushes = chain.flushes.filter((flush) => db === undefined || (flush.db ?? db) === db);
      const second = flushes.findLast((flush) => flush.second * 1000 <= time)?.second;
      const [flush, ...later] = flushes.filter((one) => one.second === second);
      return flush === undefined ? [] : [{ chain, flush, later, until: chain.spans.at(-1)!.to }];
    })
    .sort((a, b) => a.flush.second - b.flush.second || a.later.length - b.later.length || a.until - b.until)
    .reverse();
  const [last] = candidates;
  if (last === undefined)
    throw new ToolError(
      `The backup has no flush${db === undefined ? '' : ` of database ${db}`}${time === Infinity ? '' : ' up to that time'}.`,
    );
  const { flush, later } = last;
  const to = flush.second * 1000;
  report.line(
    `Stopping just before the ${flush.db === null ? 'FLUSHALL' : 'FLUSHDB'} at ${describeTime(to)}.`,
  );
  if (later.length > 0) report.line(`It is the first of ${later.length + 1} flushes in that second.`);
  const pieces: Piece[] = [];
  const notTaken = (all: Slots): Slots => pieces.reduce((left, { slots }) => subtract(left, slots), all);
  for (const {
    chain,
    flush: { second, offset },
  } of candidates) {
    if (second !== flush.second) break;
    const span = chain.spans.find(({ end }) => end > offset)!;
    const slots = notTaken(span.slots);
    if (slots.length > 0 || pieces.length === 0)
      pieces.push({ chain, span: { ...span, to, end: offset }, slots, time: to, isSpanEnd: true });
  }
  return { kind: 'covered', pieces };
}

/**
 * Refuses a `piece` of --before-flush unless `at` is the second of its flush. The last flush in a backup may not be the one
 * that is meant: that one may be in a gap or wait for its upload, and a restore with --flush adds another.
 */
export function requireNamedFlush({ time }: Piece, at = 'latest'): void {
  if (parseTime(at, Date.now()) === time) return;
  throw new ToolError(
    '--replace and --flush need the time of the flush, because one in a gap or after the last upload is not listed. ' +
      `See "kvasir backup list", and give --at ${formatTime(time)} if this is the one to undo. Nothing was written.`,
  );
}

/** The databases that were emptied in the second of a `piece` of --before-flush. Null for FLUSHALL. */
export function flushedDatabases({ chain, time }: Piece): number[] | null {
  const databases = [
    ...new Set(chain.flushes.filter(({ second }) => second * 1000 === time).map(({ db }) => db)),
  ];
  return databases.every((db) => db !== null) ? databases : null;
}

function explainRefusal(
  plan: Exclude<Plan, { kind: 'covered' }>,
  timeline: Timeline,
  time: number,
): string[] {
  const ranges = timeline.ranges();
  const nearest = [
    ranges.findLast(({ last }) => last < time)?.last,
    ranges.find(({ first }) => first > time)?.first,
  ];
  const times = nearest.filter((one) => one !== undefined).map(formatTime);
  const advice = times.length === 0 ? [] : [`The nearest that can be restored: ${times.join(' and ')}.`];
  if (plan.kind === 'unclear')
    return [
      `Two chains claim the same data at that time: ${plan.chains.join(' and ')}. Choose one with --chain.`,
      '"kvasir backup list --chains" shows their times.',
      ...advice,
    ];
  if (plan.slots.length === 0)
    return [`The backup does not cover ${time === Infinity ? 'any time' : formatTime(time)}.`, ...advice];
  return [
    `The backup does not cover ${formatSlots(plan.slots)}${time === Infinity ? '' : ` at ${formatTime(time)}`}.`,
    ...advice,
  ];
}
