/**
 * Compares Kvasir with Valkey on slot migration under load: its duration, the latency of writes to the
 * migrating slots, whether it completes, and whether every acknowledged write survives.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../../filter.js';
import { alternate } from '../../load/rounds.js';
import { markdownTable, provenance, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { type Better, ratioCell, VERDICT_LEGEND } from '../../report/verdict.js';
import type { ServerProgram } from '../../servers/server.js';
import { BREAKDOWN_METHOD, type Breakdown, BreakdownRecorder } from './breakdown.js';
import { withFloor } from './floor.js';
import type { LoadStats } from './load.js';
import { LoadProcess } from './load-process.js';
import { MOVING_SLOTS, Pair } from './pair.js';

interface Scenario {
  name: string;
  title: string;
  perTag: number;
  valueBytes: number;
  collections: number;
  /** Writes per second; 0: unthrottled. */
  rate: number;
  tries: number;
}

interface Attempt extends LoadStats {
  /** null if the migration failed or timed out. */
  ms: number | null;
  /** Keys that lost their last acknowledged write; 0 if the writers failed, since nothing can be verified then. */
  wrong: number;
  /** These two are for Kvasir's migrations. */
  breakdown?: Breakdown;
  floor?: Attempt;
}

const writesPerSecond = ({ acknowledged, seconds }: LoadStats) => Math.round(acknowledged / seconds);

const CONNECTIONS = 16;
const DEPTH = 32;
const LIMIT_SECONDS = 60;
/** Stop after this many incomplete migrations in a row. */
const MAX_INCOMPLETE = 5;
/** How long the load runs before and after a migration. */
const AROUND_MS = 200;

function scenarios(tries: number, rounds: number): Scenario[] {
  const small = { perTag: 2000, valueBytes: 200, collections: 0, tries };
  return [
    {
      ...{ name: 'values-16k', title: '1 GB of 16 KB strings, 5,000 writes a second' },
      ...{ perTag: 64, valueBytes: 16_384, collections: 0, rate: 5000, tries: rounds },
    },
    {
      ...{ name: 'collections', title: '1 GB of small keys and collections, 20,000 writes a second' },
      ...{ perTag: 4200, valueBytes: 100, collections: 315, rate: 20_000, tries: rounds },
    },
    { ...small, name: 'rate-30k', title: '2 M strings of 200 B, 30,000 writes a second', rate: 30_000 },
    { ...small, name: 'rate-60k', title: '2 M strings of 200 B, 60,000 writes a second', rate: 60_000 },
    { ...small, name: 'rate-most', title: '2 M strings of 200 B, unthrottled writes', rate: 0 },
  ];
}

async function underLoad(
  load: LoadProcess,
  rate: number,
  work: () => Promise<number | null>,
): Promise<Attempt> {
  await load.order({ order: 'start', connections: CONNECTIONS, depth: DEPTH, rate });
  await sleep(AROUND_MS);
  const ms = await work();
  await sleep(AROUND_MS);
  const figures = await load.order({ order: 'stop' });
  const wrong = figures.failure === null ? await load.order({ order: 'verify' }) : 0;
  return { ...figures, ms, wrong };
}

async function runAttempt(pair: Pair, load: LoadProcess, from: 0 | 1, rate: number): Promise<Attempt> {
  const [source, target] = [pair.servers[from], pair.servers[1 - from]!];
  const recorder = new BreakdownRecorder(source, target);
  const attempt = await underLoad(load, rate, () =>
    recorder.record(() => pair.move(from, LIMIT_SECONDS, () => recorder.sample())),
  );
  if (source.program.id === 'kvasir' && attempt.ms !== null) attempt.breakdown = await recorder.result();
  return attempt;
}

/**
 * Yields each attempt once the servers are idle again. They are never paused, which would trigger failure
 * detection.
 */
async function* measure(
  program: ServerProgram,
  scenario: Scenario,
  cores: [number, number],
  log: (text: string) => void,
): AsyncGenerator<Attempt, void> {
  const pair = await Pair.start(program, cores);
  const load = new LoadProcess(cores[1]);
  try {
    const ports = pair.servers.map(({ port }) => port) as [number, number];
    const { perTag, valueBytes, collections } = scenario;
    await load.order({ order: 'fill', ports, tags: await pair.tags(), perTag, valueBytes, collections });
    const bytes = await pair.usedMemory(0);
    log(`${program.id}: ${(bytes / 2 ** 30).toFixed(2)} GB in ${MOVING_SLOTS} slots`);
    const tries: Attempt[] = [];
    let from: 0 | 1 = 0;
    for (let i = 0; i < scenario.tries; i++) {
      pair.pin(from, cores);
      const one = await runAttempt(pair, load, from, scenario.rate);
      tries.push(one);
      log(`${program.id} ${i + 1}: ${describe(one)}`);
      if (one.ms !== null) from = from === 0 ? 1 : 0;
      // Wait until the server without the slots has deleted their keys. That is the old source, or the target
      // of a failed move.
      if (one.failure === null) await pair.cleared(from === 0 ? 1 : 0);
      if (one.breakdown !== undefined) {
        pair.pin(from, cores);
        one.floor = await withFloor(bytes, cores, (copy) => underLoad(load, scenario.rate, copy));
        log(`floor ${i + 1}: ${describe(one.floor)}`);
      }
      yield one;
      const incomplete = tries.slice(-MAX_INCOMPLETE).filter(({ ms }) => ms === null).length;
      if (one.failure !== null || incomplete === MAX_INCOMPLETE) return;
    }
  } finally {
    load.end();
    pair.end();
  }
}

const formatValue = (value: number) => (value < 10 ? value.toFixed(1) : value.toFixed(0));

function describe(one: Attempt): string {
  const took = one.ms === null ? 'not completed' : `${formatValue(one.ms)} ms`;
  return (
    `${took}, p99 ${formatValue(one.p99Ms)} ms, longest gap ${formatValue(one.gapMs)} ms (of the load itself ` +
    `${formatValue(one.stallMs)}), ${writesPerSecond(one)} writes/s, ${one.failure ?? `${one.wrong} wrong`}`
  );
}

/** A row of the table for one server. */
function row(scenario: Scenario, id: string, tries: readonly Attempt[]): string {
  const ended = tries.filter(({ ms }) => ms !== null);
  const of = (values: number[]) =>
    values.length === 0
      ? '-'
      : `${formatValue(median(values))} (${formatValue(Math.min(...values))}–${formatValue(Math.max(...values))})`;
  const cells = [
    scenario.title,
    id,
    of(ended.map(({ ms }) => ms!)),
    of(tries.map(({ p99Ms }) => p99Ms)),
    of(tries.map(({ gapMs }) => gapMs)),
    `${median(tries.map(writesPerSecond))}`,
    `${ended.length} of ${tries.length}`,
    `${tries.reduce((sum, { wrong }) => sum + wrong, 0)}`,
  ];
  return `| ${cells.join(' | ')} |`;
}

function breakdownRows(title: string, tries: readonly Attempt[]): Record<string, string>[] {
  const all = tries.map(({ breakdown }) => breakdown).filter((one) => one !== undefined);
  if (all.length === 0) return [];
  const medians = Object.keys(all[0]!).map((name) => [name, median(all.map((one) => one[name]!)).toFixed(0)]);
  return [
    {
      'Kvasir, ms': title,
      ...Object.fromEntries(medians),
      'first handover': `${all[0]!.handover}`,
      "writers' own longest stall": formatValue(median(tries.map(({ stallMs }) => stallMs))),
    },
  ];
}

/** The ratios of Kvasir's medians to a peer's. */
function ratios(title: string, ours: readonly Attempt[], theirs: readonly Attempt[]): Record<string, string> {
  const ratio = (better: Better, of: (one: Attempt) => number | null): string => {
    const figures = (tries: readonly Attempt[]): number[] => tries.flatMap((one) => of(one) ?? []);
    return ratioCell(better, figures(ours), figures(theirs));
  };
  return {
    'Kvasir ÷ Valkey': title,
    'writes/s': ratio('higher', writesPerSecond),
    p99: ratio('lower', ({ p99Ms }) => p99Ms),
    duration: ratio('lower', ({ ms }) => ms),
  };
}

interface MigrationSettings {
  programs: readonly ServerProgram[];
  cores: [number, number];
  only: readonly string[];
  tries: number;
  rounds: number;
  folder: string;
}

export function migrationBench(settings: MigrationSettings): Promise<void> {
  return publishScenarios('migration', scenarios(settings.tries, settings.rounds), settings);
}

export function handoverBench(settings: MigrationSettings): Promise<void> {
  const scenario = {
    ...{ name: 'pause', title: '1 M strings of 64 B, 10,000 writes a second' },
    ...{ perTag: 1000, valueBytes: 64, collections: 0, rate: 10_000, tries: settings.tries },
  };
  return publishScenarios('handover', [scenario], settings);
}

/** `mode` names the option and the page. */
async function publishScenarios(mode: string, all: Scenario[], settings: MigrationSettings): Promise<void> {
  const { programs, cores, only, tries, rounds, folder } = settings;
  const chosen = named(all, only);
  const rows: string[] = [];
  const summary: Record<string, string>[] = [];
  const breakdowns: Record<string, string>[] = [];
  const results: { scenario: Scenario; server: string; tries: Attempt[] }[] = [];
  for (const scenario of chosen) {
    process.stderr.write(`${scenario.title}\n`);
    const log = (text: string) => process.stderr.write(`  ${text}\n`);
    const lists = await alternate(programs.map((program) => measure(program, scenario, cores, log)));
    summary.push(ratios(scenario.title, lists[0]!, lists[1]!));
    for (const [i, program] of programs.entries()) {
      const list = lists[i]!;
      results.push({ scenario, server: program.version, tries: list });
      rows.push(row(scenario, program.id, list));
    }
    const floors = lists[0]!.flatMap(({ floor }) => floor ?? []);
    if (floors.length > 0) rows.push(row(scenario, 'floor', floors));
    breakdowns.push(...breakdownRows(scenario.title, lists[0]!));
  }
  const text = [
    `# ${MOVING_SLOTS} slots move while they are written to`,
    '',
    `${provenance(`--${mode}${only.length > 0 ? ` --only ${only.join()}` : ''} --rounds ${rounds} --tries ${tries}`)}; ${versions(programs)}. The source is on core ${cores[0]}, and the target and the writers are on core ${cores[1]}. ` +
      `Medians (range) of tries that alternate between the servers. Writers: ${CONNECTIONS} connections, SET to keys of these slots.`,
    '',
    markdownTable(summary),
    '',
    VERDICT_LEGEND,
    '',
    '| scenario | server | ms | p99 ms | longest gap ms | writes/s | completed | acknowledged writes lost |',
    '|---|---|---:|---:|---:|---:|---:|---:|',
    ...rows,
    '',
    "The floor moves no slots. Beside Kvasir and the same writers, a process on the source's core sends as many bytes as " +
      "the source has in memory, and one on the target's core keeps them.",
    '',
    '## Where the time goes',
    '',
    markdownTable(breakdowns),
    '',
    BREAKDOWN_METHOD,
    '',
  ].join('\n');
  process.stdout.write(`\n${text}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, `${mode}.md`), text);
  writeFileSync(join(folder, `${mode}.json`), `${JSON.stringify(results, null, 2)}\n`);
}
