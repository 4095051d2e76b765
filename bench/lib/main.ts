import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isExecutable } from '../../scripts/peers.js';
import { parseOptions, USAGE } from './command-line.js';
import { words } from './filter.js';
import { GENERATORS, killAllLoads, OwnLoad } from './load/generator.js';
import { MODES } from './modes/index.js';
import type { Flags, ModeSettings, Settings } from './options.js';
import { svgChart } from './report/chart.js';
import { markdownReport, sections, textReport } from './report/page.js';
import type { BenchResults } from './report/results.js';
import { allScenarios, selectScenarios } from './scenarios/catalog.js';
import { CHART_ROWS, headlineName } from './scenarios/headlines.js';
import { expectedSeconds, measure } from './scenarios/measure.js';
import { headlineOf, type Scenario } from './scenarios/types.js';
import { allowedCores, hostInfo } from './servers/host.js';
import { findOrBuildFloor, findOrBuildOwnLoad } from './servers/own-programs.js';
import { findBenchmark, findOrInstallValkey, requireBenchmark, secondPeer } from './servers/programs.js';
import { describeProgram, killAllServers } from './servers/server.js';

const minutes = (seconds: number): string => `about ${(seconds / 60).toFixed(1)} minutes`;

function duration(scenarios: readonly Scenario[], settings: Settings, flags: Flags): string {
  return minutes(
    expectedSeconds(scenarios, settings, flags.valkey2 ? 3 : 2, flags['redis-server'] !== 'none'),
  );
}

function select(all: readonly Scenario[], flags: Flags): Scenario[] {
  const chart = GENERATORS.flatMap((generator) => CHART_ROWS.map((row) => headlineName(row, generator)));
  const named = selectScenarios(all, flags.quick ? { only: chart.join(), full: false } : flags);
  const unwanted = flags.load === 'own' ? 'valkey-benchmark' : 'kvasir-load';
  const chosen = named.filter((s) => flags.load === undefined || headlineOf(s) !== unwanted);
  if (chosen.length === 0) throw new Error('no scenario is selected: add --full, or change --load');
  return chosen;
}

function list(all: readonly Scenario[], settings: Settings, flags: Flags): void {
  const scenarios = select(all, flags);
  for (const [section, members] of sections(all)) {
    const chosen = members.filter((s) => scenarios.includes(s));
    process.stdout.write(`${section}${chosen.length > 0 ? `: ${duration(chosen, settings, flags)}` : ''}\n`);
    for (const s of members)
      process.stdout.write(`${chosen.includes(s) ? '*' : ' '} ${s.name.padEnd(28)} ${s.title}\n`);
  }
  process.stdout.write(`\nThose with * are run, in ${duration(scenarios, settings, flags)}. Other modes:\n`);
  for (const [name, mode] of Object.entries(MODES))
    process.stdout.write(`  --${name}: ${minutes(mode.seconds(settings))}\n`);
}

/** Finds, installs or builds the programs. */
function prepare(settings: Settings, flags: Flags, root: string): ModeSettings {
  const cores = allowedCores();
  if (
    settings.serverCore === settings.loadCore ||
    !cores.has(settings.serverCore) ||
    !cores.has(settings.loadCore)
  ) {
    throw new Error(
      'server and load need two different cores that this process may use (--server-core, --load-core)',
    );
  }
  const kvasirPath = resolve(flags.kvasir ?? join(root, 'bin', 'kvasir-server'));
  if (!isExecutable(kvasirPath))
    throw new Error(`${kvasirPath} not found: run npm run build, or give a path with --kvasir`);
  const valkeyPath = resolve(flags.valkey ?? findOrInstallValkey());
  const programs = [describeProgram('kvasir', kvasirPath), describeProgram('valkey', valkeyPath)];
  if (flags.valkey2 !== undefined) programs.push(describeProgram('valkey2', resolve(flags.valkey2)));
  const own = new OwnLoad([findOrBuildOwnLoad(root)], settings.loadCore);
  // This program mostly waits, but when it does run it must not disturb the server's core.
  spawnSync('taskset', ['-a', '-cp', String(settings.loadCore), String(process.pid)]);
  return {
    ...settings,
    programs,
    own,
    root,
    cores: [settings.serverCore, settings.loadCore],
    spareCores: [...cores].filter((core) => core !== settings.serverCore && core !== settings.loadCore),
    only: flags.only === undefined ? [] : words(flags.only),
    folder: resolve(flags.results ?? join(root, 'bench', 'results')),
    writesManual: flags.results === undefined,
  };
}

async function runScenarios(
  all: readonly Scenario[],
  settings: Settings,
  flags: Flags,
  root: string,
): Promise<void> {
  let scenarios = select(all, flags);
  const prepared = prepare(settings, flags, root);
  const { programs, folder } = prepared;
  const benchmark = flags.load === 'own' ? null : (flags.load ? requireBenchmark : findBenchmark)(prepared);
  if (benchmark === null && flags.load === undefined) {
    process.stderr.write('No valkey-benchmark with --duration found: measuring with kvasir-load alone.\n');
    scenarios = select(all, { ...flags, load: 'own' });
  }
  const redis = scenarios.some(headlineOf) ? secondPeer(flags['redis-server']) : null;
  const started = Date.now();
  process.stderr.write(`${scenarios.length} scenarios, ${duration(scenarios, settings, flags)}\n`);
  const results: BenchResults = {
    format: 2,
    date: new Date().toISOString().slice(0, 10),
    host: hostInfo(),
    servers: redis ? [...programs, redis] : programs,
    settings,
    scenarios: await measure(scenarios, {
      ...prepared,
      benchmark,
      redis,
      floor: findOrBuildFloor(root),
      progress: (text) => {
        process.stderr.write(`${((Date.now() - started) / 1000).toFixed(0).padStart(5)} s  ${text}\n`);
      },
    }),
  };

  process.stdout.write(`\n${textReport(results)}\n`);
  mkdirSync(folder, { recursive: true });
  const write = (file: string, text: string): void => {
    writeFileSync(join(folder, file), text);
    process.stdout.write(`Updated ${join(folder, file)}\n`);
  };
  write('latest.json', `${JSON.stringify(results, null, 2)}\n`);
  const chart = svgChart(results);
  if (chart !== null) write('latest.svg', chart);
  // --quick measures only the chart's rows, so it must not overwrite the full tables in latest.md.
  if (flags.quick) return;
  const page = join(folder, 'latest.md');
  const previous = existsSync(page) ? readFileSync(page, 'utf8') : '';
  write('latest.md', markdownReport(results, [...sections(all).keys()], previous));
}

async function run(argv: readonly string[], root: string): Promise<void> {
  const { flags, mode, settings } = parseOptions(argv);
  if (flags.help) {
    process.stdout.write(USAGE);
  } else if (mode) {
    process.stderr.write(`--${mode}: ${minutes(MODES[mode].seconds(settings))} for all rows\n`);
    if (!flags.list) await MODES[mode].run(prepare(settings, flags, root), flags);
  } else {
    const all = allScenarios({
      ...settings,
      loadSeconds: settings.seconds + settings.warmup,
    });
    if (flags.list) list(all, settings, flags);
    else await runScenarios(all, settings, flags, root);
  }
}

/** Runs the benchmark and returns the program's exit status. A failed request makes it 1. */
export async function main(argv: readonly string[], root: string): Promise<number> {
  const stop = () => {
    killAllLoads();
    killAllServers();
  };
  const interrupted = () => {
    stop();
    process.exit(130);
  };
  process.on('SIGINT', interrupted);
  process.on('SIGTERM', interrupted);
  // The reader (head, less) may close the pipe early.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') interrupted();
    throw error;
  });
  try {
    await run(argv, root);
    return 0;
  } catch (error) {
    process.stderr.write(`bench: ${error instanceof Error ? error.message : error}\n`);
    return 1;
  } finally {
    stop();
    process.off('SIGINT', interrupted);
    process.off('SIGTERM', interrupted);
  }
}
