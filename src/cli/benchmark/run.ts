/** `kvasir benchmark`: checks every server before it writes to any, measures them, and removes its keys however that ends. */
import { availableParallelism, constants } from 'node:os';
import { counted } from '../../base/counted.js';
import { withoutControls } from '../../base/printable.js';
import { ToolError } from '../../client/errors.js';
import { megabytes } from '../../client/room.js';
import { accessArguments, withAskedPassword } from '../access.js';
import { STOP_SIGNALS } from '../interruption.js';
import { Progress, processScreen } from '../report.js';
import { type Naming, newNaming } from './keys.js';
import type { Location } from './node.js';
import { type BenchmarkOptions, loadsOf, type Plan, titleOf } from './options.js';
import { startOwnServers } from './own-servers.js';
import {
  type Figure,
  figureOf,
  generatorNotes,
  type LoadResult,
  type Results,
  summarize,
} from './results.js';
import { compareSettings, describeServer } from './settings.js';
import { Side } from './side.js';
import { sampleRounds } from './statistics.js';
import { formatResults } from './table.js';
import {
  locationOf,
  type Named,
  namedByOptions,
  openTarget,
  parseNamed,
  requireDistinct,
  requireEmpty,
  type Target,
  withoutNeedlessPassword,
} from './target.js';
import { datasetsOf } from './workloads.js';

const MAX_DEFAULT_THREADS = 8;
/** Threads keep their own timetables, so more of them than a rate needs would send in bursts. */
const RATE_PER_THREAD = 25_000;
const MIN_ROUND_REQUESTS = 10;
/** The generator and the server may each have to hold all requests in flight. */
const MAX_BYTES_IN_FLIGHT = 1 << 30;

/** A server's reply to a command that it does not know repeats the arguments, and those of AUTH are secret. */
const withoutArguments = (text: string): string => text.replace(/, with args beginning with:.*/g, '');
const say = (text: string): void => processScreen.err(`${withoutControls(withoutArguments(text))}\n`);

/** On standard error, which leaves standard output to the results. */
function showProgress(total: number, unit: string): Progress {
  const columns = (): number | null => (process.stderr.isTTY ? process.stderr.columns || 80 : null);
  return new Progress({ ...processScreen, out: processScreen.err, columns }, total, unit);
}

function planOf(options: BenchmarkOptions): Plan {
  const { workload: workloads = [], rate = null, clients, keys, valueSize, rounds, seconds } = options;
  const commands = options.commands ?? (workloads.length > 0 ? [] : ['GET', 'SET']);
  const pipeline = options.pipeline ?? (workloads.length > 0 || rate !== null ? [1] : [1, 32]);
  if (rate !== null && rate * seconds < MIN_ROUND_REQUESTS)
    throw new ToolError(`A round needs at least ${MIN_ROUND_REQUESTS} requests. Raise --rate or --seconds.`);
  const inFlight = clients * Math.max(...pipeline) * (valueSize + 100);
  if (inFlight > MAX_BYTES_IN_FLIGHT)
    throw new ToolError(
      `${megabytes(inFlight)} would be in flight, and the limit is 1 GB. Lower --clients, --pipeline or --value-size.`,
    );
  const needed = rate === null ? MAX_DEFAULT_THREADS : Math.ceil(rate / RATE_PER_THREAD);
  const threads =
    options.threads ?? Math.min(MAX_DEFAULT_THREADS, needed, Math.ceil(availableParallelism() / 2));
  return {
    commands,
    workloads,
    pipeline,
    rate,
    clients,
    threads: Math.min(threads, clients),
    keys,
    valueSize,
    rounds,
    seconds,
  };
}

/** Outlasts the run: it allows for a slow fill, and for the wait for a save after every round. */
const ttlOf = (plan: Plan, sides: number): number =>
  Math.ceil(
    300 +
      sides *
        ((datasetsOf(plan).length * plan.keys * (plan.valueSize + 1000)) / 1e7 +
          loadsOf(plan).length * plan.rounds * (2 * plan.seconds + 11)),
  );

async function locate(texts: readonly string[], given: BenchmarkOptions): Promise<Location[]> {
  const servers = [...namedByOptions(given), ...texts.map(parseNamed)];
  if (servers.length > 2)
    throw new ToolError('Name at most two servers. For a cluster, name one of its nodes.');
  if (servers.length === 0 && (accessArguments(given).length > 0 || given.db !== undefined))
    throw new ToolError('Users, passwords, databases and TLS options need the URL of a server.');
  if (servers.length > 0 && given.persistence !== undefined)
    throw new ToolError(
      '--persistence is for the servers that kvasir benchmark starts. It changes no other.',
    );
  const options = await withAskedPassword(given);
  const locations = servers.map((server) => locationOf(server, options));
  const isGiven = ({ password }: Named): boolean =>
    Boolean(options.user) || (options.password ?? password) !== undefined;
  return Promise.all(locations.map((one, i) => (isGiven(servers[i]!) ? one : withoutNeedlessPassword(one))));
}

/** Later signals do not cut the removal of the keys short: npx and sudo pass on a Ctrl+C that the process has also received. */
function watchSignals(): AbortSignal {
  const stop = new AbortController();
  for (const signal of STOP_SIGNALS)
    process.on(signal, () => {
      say(stop.signal.aborted ? 'Still cleaning up.' : '\nInterrupted. Cleaning up.');
      process.exitCode = 128 + constants.signals[signal];
      stop.abort();
    });
  return stop.signal;
}

async function measure(sides: readonly Side[], plan: Plan, notes: readonly string[]): Promise<Results> {
  const servers = await Promise.all(sides.map(({ target }) => describeServer(target)));
  for (const { product, address } of servers) say(`${product} at ${address}`);
  let progress = showProgress(
    sides.reduce((sum, { items }) => sum + items, 0),
    'items',
  );
  try {
    const bytesPer: Record<string, Figure> = {};
    for (const dataset of datasetsOf(plan)) {
      const memory: (number | null)[][] = [];
      for (const side of sides) memory.push([await side.fill(dataset, (items) => progress.advance(items))]);
      bytesPer[dataset.noun] = figureOf('lower', memory);
    }
    const { key: bytesPerKey = null, ...bytesPerItem } = bytesPer;
    progress.end();
    progress = showProgress(sides.length * loadsOf(plan).length * plan.rounds, 'rounds');
    const loads: LoadResult[] = [];
    for (const load of loadsOf(plan)) {
      progress.note(titleOf(load));
      const rounds = await sampleRounds(sides, plan.rounds, async (side, round) => {
        const sample = await side.measure(load, round);
        progress.advance(1);
        return sample;
      });
      loads.push(summarize(load, rounds));
    }
    return {
      plan,
      servers,
      bytesPerKey,
      bytesPerItem,
      loads,
      notes: [...notes, ...compareSettings(servers), ...generatorNotes(servers, loads, plan.rate)],
    };
  } finally {
    progress.end();
  }
}

async function removeKeys(side: Side, { prefix, ttlSeconds }: Naming): Promise<void> {
  const failures = await side.removeKeys();
  if (failures.length === 0 && !side.hasUnanswered) return;
  for (const failure of failures) say(`Cannot remove the keys: ${failure}`);
  const minutes = counted(Math.ceil(ttlSeconds / 60), 'minute');
  say(`Keys named ${prefix}* may remain on ${side.target.name}. They expire within ${minutes}.`);
  process.exitCode ??= 1;
}

async function run(
  named: readonly Location[],
  options: BenchmarkOptions,
  plan: Plan,
  signal: AbortSignal,
): Promise<void> {
  const isOwn = named.length === 0;
  const naming = newNaming(ttlOf(plan, named.length || 2));
  await using closer = new AsyncDisposableStack();
  const locations = isOwn
    ? await startOwnServers(options.persistence ?? 'none', options.timeout, closer)
    : named;
  const targets: Target[] = [];
  for (const location of locations) targets.push(await openTarget(location, closer));
  requireDistinct(targets);
  if (!options.allowData)
    for (const primary of targets.flatMap(({ primaries }) => primaries)) await requireEmpty(primary);
  const sides = targets.map((target) => new Side(target, plan, naming, signal));
  for (const side of sides) await side.requireReady();
  if (!isOwn) for (const side of sides) closer.defer(() => removeKeys(side, naming));
  const notes = isOwn && sides.length === 1 ? ['There is no valkey-server on the PATH to compare with.'] : [];
  const results = await measure(sides, plan, notes);
  processScreen.out(options.json ? `${JSON.stringify(results)}\n` : formatResults(results));
}

/** @throws ToolError */
export async function runBenchmark(servers: readonly string[], options: BenchmarkOptions): Promise<void> {
  const plan = planOf(options);
  const locations = await locate(servers, options);
  const signal = watchSignals();
  try {
    await run(locations, options, plan, signal);
  } catch (error) {
    // A terminal's Ctrl+C also ends the servers that were started here, which can cause any error.
    if (signal.aborted) return;
    throw error instanceof ToolError ? new ToolError(withoutArguments(error.message)) : error;
  }
}
