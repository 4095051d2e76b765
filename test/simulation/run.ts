/**
 * Runs the cluster simulator in one of three modes: random faults per seed, the same with slot migrations under write load, or
 * one large cluster that loses half of its primaries.
 *
 *   npm run test:simulation -- --nodes 30 --seeds 1-100 [--time 60000]
 *   npm run test:simulation -- --migrations --seeds 1-100 [--time 60000] [--malice 0.15]
 *   npm run test:simulation -- --massacre --shards 1000 --replicas 1 [--seed 1] [--timeout 15000] [--settle 15000] [--steady 30000]
 *
 * `--record bench/results/simulation.md` also puts the summary on that page. If an invariant is violated, it prints the seed
 * and exits with 1.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { massacre } from './massacre.js';
import { type MigrationOutcome, runMigrations } from './migration-scenario.js';
import { withResult } from './record.js';
import { type Outcome, runSeed } from './scenario.js';

type Reportable = Pick<Outcome, 'seed' | 'violation' | 'faults'>;

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '30' },
    seeds: { type: 'string', default: '1-20' },
    time: { type: 'string', default: '60000' },
    migrations: { type: 'boolean', default: false },
    malice: { type: 'string', default: '0.15' },
    massacre: { type: 'boolean', default: false },
    shards: { type: 'string', default: '1000' },
    replicas: { type: 'string', default: '1' },
    seed: { type: 'string', default: '1' },
    timeout: { type: 'string', default: '15000' },
    settle: { type: 'string', default: '15000' },
    steady: { type: 'string', default: '30000' },
    record: { type: 'string' },
    verbose: { type: 'boolean', default: false },
  },
});

// With the default size, every third message would allocate a new Buffer pool.
Buffer.poolSize = 2 ** 18;

const [first, last = first] = values.seeds.split('-').map(Number) as [number, number?];
const count = last - first + 1;
const begin = Date.now();
const seconds = () => ((Date.now() - begin) / 1000).toFixed(1);

const summary: string[] = [];
// Read the file now, so that a wrong path fails before the run instead of after it.
if (values.record !== undefined) readFileSync(values.record);
// HEAD can move during a long run.
const commit =
  values.record && execFileSync('git', ['rev-parse', '--short=8', 'HEAD'], { encoding: 'utf8' }).trim();

function report(line: string): void {
  summary.push(line);
  console.log(line);
}

function record(path: string): void {
  const options = process.argv
    .slice(2)
    .join(' ')
    .replace(/ ?--record[ =]\S+/, '')
    .trim();
  const date = new Date().toISOString().slice(0, 10);
  writeFileSync(path, withResult(readFileSync(path, 'utf8'), options, `${date}, Kvasir ${commit}`, summary));
}

function seeds(): void {
  const converged: number[] = [];
  const recovered: number[] = [];
  let violations = 0;
  for (let seed = first; seed <= last; seed++) {
    const outcome = runSeed(seed, Number(values.nodes), Number(values.time));
    if (outcome.converged !== null) converged.push(outcome.converged);
    if (outcome.recovered !== null) recovered.push(outcome.recovered);
    if (reportViolation(outcome)) violations++;
  }
  report(`${count} seeds of ${values.nodes} nodes in ${seconds()} s`);
  report(`violations: ${violations}`);
  report(`converged within (ms): ${spread(converged)}`);
  report(`recovered within (ms): ${spread(recovered)}`);
  if (violations > 0) process.exitCode = 1;
}

/** Reports a violation. Returns true if there was one. */
function reportViolation({ seed, violation, faults }: Reportable): boolean {
  if (violation === null) return false;
  report(`seed ${seed}: ${violation}`);
  if (values.verbose) for (const fault of faults) console.log(`  ${fault}`);
  return true;
}

function migrations(): void {
  const outcomes: MigrationOutcome[] = [];
  let violations = 0;
  for (let seed = first; seed <= last; seed++) {
    const outcome = runMigrations(seed, Number(values.time), Number(values.malice));
    outcomes.push(outcome);
    if (reportViolation(outcome)) violations++;
  }
  const sum = (of: (outcome: MigrationOutcome) => number) =>
    outcomes.reduce((total, outcome) => total + of(outcome), 0);
  report(`${count} seeds of migrations in ${seconds()} s`);
  report(`violations: ${violations}`);
  report(
    `migrations: ${sum(({ begun }) => begun)} begun, ${sum(({ handovers }) => handovers)} taken over, ` +
      `${sum(({ succeeded }) => succeeded)} known to their sources as done; faults ${sum(({ faults }) => faults.length)}`,
  );
  report(
    `writes: ${sum(({ acknowledged }) => acknowledged)} acknowledged, of ${sum(({ keys }) => keys)} keys; ` +
      `excused: ` +
      `${sum(({ excuses }) => excuses.doomed)} doomed, ${sum(({ excuses }) => excuses.handover)} handover, ` +
      `${sum(({ excuses }) => excuses.files)} files, ` +
      `${sum(({ excuses }) => excuses.empty)} empty, ${sum(({ excuses }) => excuses.stale)} stale`,
  );
  report(`at rest within (ms): ${spread(outcomes.flatMap(({ settleMs }) => settleMs ?? []))}`);
  if (violations > 0) process.exitCode = 1;
}

function spread(values: number[]): string {
  if (values.length === 0) return '-';
  const sorted = [...values].sort((a, b) => a - b);
  const at = (part: number) =>
    Math.round(sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))]!);
  return `median ${at(0.5)}, 90% ${at(0.9)}, 99% ${at(0.99)}, most ${at(1)}`;
}

if (values.massacre) {
  const outcome = massacre({
    seed: Number(values.seed),
    shards: Number(values.shards),
    replicas: Number(values.replicas),
    nodeTimeout: Number(values.timeout),
    settle: Number(values.settle),
    steady: Number(values.steady),
    say: (line) => console.log(line),
  });
  if (outcome === null || outcome.recovered === null) {
    report('the cluster did not form or did not recover');
    process.exitCode = 1;
  } else {
    report(
      `idle: each node sends ${Math.round(outcome.bytes)} bytes in ${outcome.messages.toFixed(1)} messages a second`,
    );
    report(
      `all slots served: ${outcome.recovered} ms after the kill, ${outcome.sinceSuspicion} ms after the first PFAIL`,
    );
    report(`the run took ${seconds()} s and ${Math.round(process.resourceUsage().maxRSS / 1024)} MB`);
  }
} else if (values.migrations) {
  migrations();
} else {
  seeds();
}
if (values.record !== undefined) record(values.record);
