/** The torture test's command line. See docs/internals/torture-test.md. */
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { KVASIR_SERVER } from '../support/kvasir-process.js';
import { namespaceObstacle } from '../support/namespaces.js';
import { findValkeyServer } from '../support/valkey.js';
import { type Counts, describeCounts, noCounts } from './cluster-rounds/history.js';
import { launchRound } from './cluster-rounds/launch.js';
import { megabytes } from './memory.js';
import { Round, type Settings } from './round.js';
import { COVERAGE, SCENARIOS, type Scenario } from './scenarios.js';
import { Difference } from './state.js';
import { Coverage } from './walk/coverage.js';
import { Finding } from './walk/process.js';
import { ACTIONS, takeSteps } from './walk/steps.js';
import { Walk } from './walk/walk.js';

/**
 * Round 0 checks the command generator. Rounds 10, 20, ... are scripted (scenarios.ts), rounds 5, 15, ...
 * test a cluster (cluster-rounds/), and the others are walks of random actions (walk/).
 */
const SCRIPTED_EVERY = 10;
const FIRST_CLUSTER = 5;
const WALK = 'walk';
const CLUSTER = 'cluster';
/**
 * The number of periods of faults in a cluster round. `short` is for the single cluster round of a mixed run.
 */
const EPISODES = { full: 8, short: 2 };

/** A round of any kind. */
interface Trial {
  /** Returns statistics for the report. */
  run(): Promise<string[]>;
  close(): Promise<void>;
  /** Lines that say how far the round had come. */
  progress(): string[];
  /** The recorded commands on the given keys. */
  history(labels: readonly string[]): string[];
}

function wholeNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a whole number of up to 9 digits.');
  return Number(text);
}

const command = new Command('npm run test:torture --')
  .option('--seconds <n>', 'run rounds for this long', wholeNumber, 60)
  .option('--seed <n>', 'seed of the settings, commands and actions (default: random)', wholeNumber)
  .addOption(
    new Option('--round <n>', 'run only this round')
      .argParser(wholeNumber)
      .conflicts(['seconds', 'scenario']),
  )
  .addOption(
    new Option('--scenario <name>', 'run only this kind of round').choices([
      WALK,
      CLUSTER,
      ...SCENARIOS.map(({ name }) => name),
    ]),
  )
  .addOption(
    new Option('--without <actions...>', 'leave out actions, to look past a known fault').choices(
      ACTIONS.map(({ name }) => name),
    ),
  )
  .addOption(new Option('--durable', 'cluster rounds with durable-replication: no loss is allowed'))
  .addOption(new Option('--strict', 'the same check without durable-replication').conflicts('durable'))
  .addOption(
    new Option('--valkey', 'the same check on Valkey, with WAIT after each write').conflicts([
      'durable',
      'strict',
    ]),
  )
  .addOption(
    new Option('--group', 'the same check on a failover group').conflicts(['durable', 'strict', 'valkey']),
  )
  .option('--walks <n>', 'walks at a time', wholeNumber, 3)
  .option(
    '--patience <seconds>',
    'the wait after which a walk or cluster round reports a hang',
    wholeNumber,
    120,
  )
  .option('--max-failures <n>', 'stop after this many; each leaves its files on disk', wholeNumber, 10)
  .option('--server <path>', 'the kvasir-server to test', KVASIR_SERVER)
  .argument('[server options...]', 'after "--": options for every Kvasir server under test')
  .parse();
const options = command.opts<{
  seconds: number;
  seed?: number;
  round?: number;
  scenario?: string;
  without?: string[];
  durable?: true;
  strict?: true;
  valkey?: true;
  group?: true;
  walks: number;
  patience: number;
  maxFailures: number;
  server: string;
}>();
for (const [name, value] of Object.entries({
  walks: options.walks,
  patience: options.patience,
  'max-failures': options.maxFailures,
})) {
  if (value === 0) command.error(`error: --${name} must be at least 1`);
}
const settings: Settings = {
  seed: options.seed ?? randomInt(1e9),
  program: resolve(options.server),
  serverOptions: command.args,
  without: options.without ?? [],
  valkey: findValkeyServer(),
  patienceMs: options.patience * 1000,
  deadline: options.round === undefined ? performance.now() + options.seconds * 1000 : Infinity,
};
const clusterMode =
  (['durable', 'strict', 'valkey', 'group'] as const).find((mode) => options[mode]) ?? 'default';
const onlyClusters = (options.round === undefined ? options.scenario : nameOf(options.round)) === CLUSTER;
if (clusterMode !== 'default' && !onlyClusters)
  command.error(`error: --${clusterMode} needs --scenario cluster, or the --round of a cluster (5, 15, ...)`);
if (clusterMode === 'valkey' && settings.valkey === undefined)
  command.error('error: valkey-server was not found');
const clusterCounts = noCounts();
const coverage = new Coverage(ACTIONS);
const totals = { passed: 0, failed: 0, walks: 0 };

/**
 * Returns the scenario of a scripted round, or undefined for other rounds. The seed decides which scenario
 * comes first, since a short run does not reach them all.
 */
function scenarioOf(index: number): Scenario | undefined {
  if (index === 0) return COVERAGE;
  if (index % SCRIPTED_EVERY !== 0) return undefined;
  return SCENARIOS[(settings.seed + index / SCRIPTED_EVERY) % SCENARIOS.length];
}

function nameOf(index: number): string {
  return scenarioOf(index)?.name ?? (index % SCRIPTED_EVERY === FIRST_CLUSTER ? CLUSTER : WALK);
}

function scriptedTrial(index: number, directory: string, scenario: Scenario): Trial {
  const round = new Round(settings, index, directory, scenario);
  return {
    async run() {
      await round.open();
      const statistics = await scenario.run(round);
      if (statistics) return statistics;
      const { commands, evictions } = round.shadow;
      return [
        `${commands} commands`,
        `${evictions} evictions`,
        `peak overhead ${megabytes(round.memory.peakOverhead)}`,
      ];
    },
    close: () => round.close(),
    progress: () => [`in step "${round.stepName}"`],
    history: (labels) => round.shadow.history(labels),
  };
}

function walkTrial(index: number, directory: string): Trial {
  const walk = new Walk(settings, index, directory);
  totals.walks++;
  return {
    async run() {
      await Promise.race([takeSteps(walk, coverage), walk.failed]);
      return [walk.nodes.map(({ name }) => name).join(' '), `${walk.history.size} writes`];
    },
    close: () => walk.close(),
    progress: () => [...walk.defects(), ...walk.events.slice(-5)],
    history: (labels) => walk.history.describe(labels),
  };
}

function clusterTrial(index: number, directory: string): Trial {
  let progress: string[] = [];
  return {
    async run() {
      const { seed, serverOptions, patienceMs, deadline } = settings;
      const result = await launchRound({
        seed,
        index,
        mode: clusterMode,
        program:
          clusterMode === 'valkey'
            ? { kind: 'valkey', path: settings.valkey! }
            : { kind: 'kvasir', path: settings.program },
        serverOptions,
        directory,
        patienceMs,
        episodes: onlyClusters ? EPISODES.full : EPISODES.short,
        deadline: deadline === Infinity ? undefined : Date.now() + deadline - performance.now(),
      });
      for (const [name, count] of Object.entries(result.counts)) clusterCounts[name as keyof Counts] += count;
      progress = result.progress;
      if (result.findings.length === 0) return result.statistics;
      throw new Finding([result.statistics.join(', '), ...result.findings].join('\n  '));
    },
    close: async () => {},
    progress: () => progress,
    history: () => [],
  };
}

function describeFailure(error: unknown, trial: Trial, directory: string): string[] {
  if (error instanceof Finding) return [error.message];
  if (!(error instanceof Difference)) return [(error as Error).stack ?? String(error)];
  const history = trial.history(error.labels);
  writeFileSync(join(directory, 'history.txt'), history.join('\n'));
  const shown = history.length > 12 ? [...history.slice(0, 4), '...', ...history.slice(-8)] : history;
  return [error.message, ...shown.map((line) => `  ${line}`)];
}

async function runRound(index: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-torture-'));
  const scenario = scenarioOf(index);
  const name = nameOf(index);
  const trial = scenario
    ? scriptedTrial(index, directory, scenario)
    : (name === CLUSTER ? clusterTrial : walkTrial)(index, directory);
  const title = `seed ${settings.seed} round ${index} (${name})`;
  const started = performance.now();
  try {
    const statistics = await trial.run();
    console.log(
      `ok   ${title}: ${[`${((performance.now() - started) / 1000).toFixed(1)} s`, ...statistics].join(', ')}`,
    );
    totals.passed++;
  } catch (error) {
    const lines = [
      ...describeFailure(error, trial, directory),
      ...trial.progress(),
      `logs and files: ${directory}`,
    ];
    console.log([`FAIL ${title}`, ...lines].join('\n  '));
    totals.failed++;
    return;
  } finally {
    await trial.close();
  }
  rmSync(directory, { recursive: true });
}

/** Runs the rounds of one kind, `concurrency` at a time. */
async function runRounds(
  kind: typeof WALK | typeof CLUSTER | 'scripted',
  concurrency: number,
): Promise<void> {
  const kindOf = (name: string) => (name === WALK || name === CLUSTER ? name : 'scripted');
  if (options.scenario !== undefined && kindOf(options.scenario) !== kind) return;
  let next = 0;
  const runInTurn = async (): Promise<void> => {
    while (performance.now() < settings.deadline && totals.failed < options.maxFailures) {
      const index = next++;
      const name = nameOf(index);
      if (kindOf(name) === kind && name === (options.scenario ?? name)) await runRound(index);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, runInTurn));
}

function canRunClusters(): boolean {
  const obstacle = namespaceObstacle();
  if (obstacle === undefined) return true;
  const message = `cluster rounds need root, iproute2 and network namespaces: ${obstacle}`;
  if (onlyClusters) command.error(`error: ${message}`);
  console.log(`note: no cluster round was run; ${message}`);
  return false;
}

// Exiting runs the handlers that kill the servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

if (settings.valkey === undefined) console.log('valkey-server was not found: Kvasir takes all of its roles');
const allKinds = options.round === undefined && options.scenario === undefined;
const withClusters = (onlyClusters || allKinds) && canRunClusters();
if (options.round !== undefined) {
  await runRound(options.round);
} else {
  await Promise.all([
    runRounds(WALK, options.walks),
    runRounds('scripted', 1),
    withClusters && (allKinds ? runRound(FIRST_CLUSTER) : runRounds(CLUSTER, 1)),
  ]);
  if (totals.walks > 0) console.log(coverage.report().join('\n'));
}
if (onlyClusters) console.log(`total (${clusterMode}): ${describeCounts(clusterCounts)}`);
console.log(`${totals.passed} passed, ${totals.failed} failed`);
// Exit explicitly, because the steps of a failed walk may still be waiting.
process.stdout.write('', () => process.exit(totals.failed === 0 && totals.passed > 0 ? 0 : 1));
