/** The torture test's command line. See docs/internals/torture-test.md. */
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { KVASIR_SERVER } from '../support/kvasir-process.js';
import { megabytes } from './memory.js';
import { Round, type Settings } from './round.js';
import { COVERAGE, SCENARIOS, type Scenario } from './scenarios.js';
import { Difference } from './state.js';

/** Each failed round leaves its files on disk. */
const MAX_FAILURES = 10;

function wholeNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a whole number of up to 9 digits.');
  return Number(text);
}

function describeFailure(error: unknown, round: Round, directory: string): string[] {
  if (!(error instanceof Difference)) return [String(error)];
  const history = round.shadow.history(error.labels);
  writeFileSync(join(directory, 'history.txt'), history.join('\n'));
  const shown = history.length > 12 ? [...history.slice(0, 4), '...', ...history.slice(-8)] : history;
  return [error.message, ...shown.map((line) => `  ${line}`)];
}

/** Prints the result and returns whether the round passed. */
async function runRound(settings: Settings, index: number, scenario: Scenario): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-torture-'));
  const round = new Round(settings, index, directory, scenario);
  const title = `seed ${settings.seed} round ${index} (${scenario.name})`;
  const started = performance.now();
  try {
    await round.open();
    await scenario.run(round);
  } catch (error) {
    const lines = [...describeFailure(error, round, directory), `logs and files: ${directory}`];
    console.log([`FAIL ${title}, step "${round.stepName}"`, ...lines].join('\n  '));
    return false;
  } finally {
    await round.close();
  }
  rmSync(directory, { recursive: true });
  const statistics = [`${((performance.now() - started) / 1000).toFixed(1)} s`];
  if (scenario !== COVERAGE) {
    const { commands, evictions } = round.shadow;
    statistics.push(
      `${commands} commands`,
      `${evictions} evictions`,
      `peak overhead ${megabytes(round.memory.peakOverhead)}`,
    );
  }
  console.log(`ok   ${title}: ${statistics.join(', ')}`);
  return true;
}

const command = new Command('npm run test:torture --')
  .option('--seconds <n>', 'start rounds for this long; every scenario runs at least once', wholeNumber, 60)
  .option('--seed <n>', 'seed of the commands and disturbances (default: random)', wholeNumber)
  .addOption(
    new Option('--round <n>', 'run only this round')
      .argParser(wholeNumber)
      .conflicts(['seconds', 'scenario']),
  )
  .addOption(
    new Option('--scenario <name>', 'run only this scenario').choices(SCENARIOS.map(({ name }) => name)),
  )
  .option('--server <path>', 'the kvasir-server to test', KVASIR_SERVER)
  .argument('[server options...]', 'after "--": options for every server but the shadow')
  .parse();
const options = command.opts<{
  seconds: number;
  seed?: number;
  round?: number;
  scenario?: string;
  server: string;
}>();
const settings: Settings = {
  seed: options.seed ?? randomInt(1e9),
  program: resolve(options.server),
  serverOptions: command.args,
};

const scenarioOf = (index: number): Scenario =>
  index === 0 ? COVERAGE : SCENARIOS[(index - 1) % SCENARIOS.length]!;

function* roundIndexes(): Iterable<number> {
  const end = performance.now() + options.seconds * 1000;
  for (let index = 0; index <= SCENARIOS.length || performance.now() < end; index++) {
    if (options.scenario === undefined || options.scenario === scenarioOf(index).name) yield index;
  }
}

// Exiting runs the handler that kills the servers.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const totals = { passed: 0, failed: 0 };
for (const index of options.round === undefined ? roundIndexes() : [options.round]) {
  totals[(await runRound(settings, index, scenarioOf(index))) ? 'passed' : 'failed']++;
  if (totals.failed === MAX_FAILURES) break;
}
console.log(`${totals.passed} passed, ${totals.failed} failed`);
process.exitCode = totals.failed === 0 ? 0 : 1;
