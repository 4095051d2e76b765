/** `npm run test:valkey`: Valkey's own test suite against Kvasir. Runs in the package root. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { VALKEY_PEER } from '../peers.js';
import { Harness, type HarnessOptions, installHarnessTools, linkPrograms, MAX_JOBS } from './harness.js';
import { installPeer } from './peer.js';
import type { UnitResult } from './results.js';
import { runsAlone, selectUnits, type Unit } from './units.js';

interface Options {
  quick?: true;
  tls?: true;
  reference?: true;
  install?: true;
  only?: string;
  arg?: string[];
  jobs: number;
  limit: number;
}

function integerUpTo(max: number): (text: string) => number {
  return (text) => {
    if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
  };
}

async function runUnits(units: readonly Unit[], jobs: number, options: HarnessOptions): Promise<UnitResult> {
  const total: UnitResult = { passed: 0, failures: [], excluded: [] };
  const runJob = async (harness: Harness, queue: Iterable<Unit>): Promise<void> => {
    for (const unit of queue) {
      const started = performance.now();
      const { passed, failures, excluded } = await harness.run(unit);
      const seconds = Math.round((performance.now() - started) / 1000);
      const label = unit.tls ? `${unit.name} (TLS)` : unit.name;
      console.log(
        `${label}: ${passed} passed, ${failures.length} failed, ${excluded.length} excluded, ${seconds} s`,
      );
      total.passed += passed;
      total.failures.push(...failures.map((failure) => `FAIL ${label} ${failure}`));
      total.excluded.push(...excluded);
    }
  };
  const harnesses = Array.from({ length: jobs }, (_, job) => new Harness(job, options));
  const shared = units.filter((unit) => !runsAlone(unit)).values();
  await Promise.all(harnesses.map((harness) => runJob(harness, shared)));
  await runJob(harnesses[0]!, units.filter(runsAlone));
  return total;
}

/** The common skip list, and that of the peer's version. */
function readSkipLists(): string {
  const header = readFileSync(join(VALKEY_PEER, 'src/src/version.h'), 'utf8');
  const series = /VALKEY_VERSION "(\d+\.\d+)/.exec(header)?.[1];
  const lists = ['test/valkey-suite.skip', `test/valkey-suite.${series}.skip`].filter(existsSync);
  return lists.map((list) => readFileSync(list, 'utf8')).join('\n');
}

function reportUnusedSkips(excluded: readonly string[]): void {
  for (const line of readSkipLists().split('\n')) {
    if (/^(?!#|\/|unit\/|integration\/)./.test(line) && !excluded.includes(line))
      console.log(`note: no case matches "${line}" of the skip list`);
  }
}

async function runSuite(names: string[], options: Options): Promise<void> {
  installHarnessTools();
  const whyNoSource = installPeer();
  if (options.install) return;
  if (whyNoSource !== undefined) {
    console.log(`unavailable: Valkey's suite needs its source tree in ${VALKEY_PEER}/src. ${whyNoSource}`);
    return;
  }
  const skipped = options.reference ? [] : readSkipLists().split('\n');
  const units = selectUnits(join(VALKEY_PEER, 'src/tests'), names, options).filter(
    ({ name }) => !skipped.includes(name),
  );
  const logs = mkdtempSync(join(tmpdir(), 'kvasir-suite-logs-'));
  const programs = join(options.reference ? VALKEY_PEER : logs, 'bin');
  const args = [...(options.arg ?? [])];
  if (options.only !== undefined) args.push('--only', `/${options.only}`);
  if (!options.reference) {
    linkPrograms(programs, resolve('bin/kvasir-server'));
    writeFileSync(join(logs, 'skip'), readSkipLists());
    args.push('--skipfile', join(logs, 'skip'));
    // The tests change users, and then expect ACL LOAD to bring back those of the file.
    args.push('--config', 'acl-autosave', 'no');
  }
  const { passed, failures, excluded } = await runUnits(units, options.jobs, {
    programs,
    isKvasir: !options.reference,
    logs,
    limitSeconds: options.limit,
    args,
  });
  if (names.length === 0 && !options.quick && !options.reference) reportUnusedSkips(excluded);
  if (passed === 0 && failures.length === 0) failures.push('FAIL no case ran');
  for (const failure of failures) console.log(failure);
  console.log(
    `note: ${excluded.length} cases or groups excluded by the skip list, tags or filters; logs in ${logs}`,
  );
  console.log(`${passed} passed, ${failures.length} failed`);
  if (failures.length > 0) process.exitCode = 1;
}

// An orderly exit lets each harness stop its servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

const program: Command = new Command('npm run test:valkey --')
  .description("Runs Valkey's test suite against Kvasir. Installs Valkey first if it is missing.")
  .argument('[units...]', 'test files or folders, such as unit/dump or unit/cluster (default: all)')
  .option('--quick', 'select from the short units that .ci/run uses')
  .option('--tls', 'run every selected unit over TLS')
  .option('--only <regex>', 'run only the cases whose name matches')
  .option('--reference', 'test Valkey itself, without the skip list')
  .option('--jobs <count>', 'units to run at once', integerUpTo(MAX_JOBS), 2)
  .option('--limit <seconds>', 'time limit for one unit', integerUpTo(86_400), 900)
  .option(
    '--arg <argument>',
    'pass an argument to the Tcl harness; repeatable',
    (arg: string, all: string[] = []) => [...all, arg],
  )
  .option('--install', 'install Valkey and run nothing')
  .action(runSuite);
await program.parseAsync().catch((error: Error) => program.error(error.message));
