/** `npm run bench:published`: measures the published set at the current commit. It runs in the package root. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { VALKEY_PEER } from '../../../scripts/peers.js';
import { findOrInstallImageNode } from './image-node.js';
import { maxLoadBefore, measureRemaining, PUBLISHED_RUNS, PUBLISHED_SCRIPTS } from './runs.js';

const WINDOW_MS = 3000;
const MAX_BUSY_CORES = 0.1;

const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trimEnd();
const succeeds = (program: string, ...args: string[]): boolean =>
  spawnSync(program, args, { stdio: 'inherit' }).status === 0;
const busyMs = (): number =>
  cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);

async function waitUntilIdle(maxLoad: number): Promise<void> {
  console.log('Waiting until the machine is idle.');
  execFileSync('sync');
  while (true) {
    const before = busyMs();
    await sleep(WINDOW_MS);
    if (busyMs() - before < MAX_BUSY_CORES * WINDOW_MS && loadavg()[0]! <= maxLoad) return;
  }
}

async function main(): Promise<void> {
  const { values: sets = [] } = parseArgs({ options: { values: { type: 'string', multiple: true } } }).values;
  if (sets.length === 0 || !sets.every((path) => existsSync(path)))
    throw new Error('Name each set of values to compress with --values PATH. The path must exist.');
  // Otherwise --features would leave out Multipath TCP, and count as done.
  if (spawnSync('unshare', ['--net', 'sh', '-c', 'ip link && nft list ruleset']).status !== 0)
    throw new Error('The published set needs root, iproute2 and nftables.');
  const changes = git('status', '--porcelain', '--', '.', ':!bench/results', ':!docs');
  if (changes !== '') throw new Error(`Results name a commit, so commit these changes first:\n${changes}`);
  const journal = `.cache/bench/published-${git('rev-parse', 'HEAD')}`;
  // The build records its commit only when it bundles. After the first run, it would record the results as changes.
  if (!existsSync(journal)) rmSync('dist/build-info.json', { force: true });
  if (!succeeds(process.execPath, 'scripts/build.mjs')) throw new Error('The build has failed.');
  mkdirSync('.cache/bench', { recursive: true });
  const node = findOrInstallImageNode();
  // bin/kvasir-server takes Node from the PATH, and `kvasir benchmark` takes Valkey from there.
  process.env.PATH = [dirname(node), join(VALKEY_PEER, 'bin'), process.env.PATH].join(delimiter);
  const failed = await measureRemaining([...PUBLISHED_SCRIPTS, ...PUBLISHED_RUNS], journal, async (run) => {
    console.log(`\n> ${run}`);
    await waitUntilIdle(maxLoadBefore(run));
    if (PUBLISHED_SCRIPTS.includes(run)) return succeeds('npm', 'run', run);
    const inputs = run.startsWith('--compression ') ? sets.flatMap((path) => ['--values', path]) : [];
    return succeeds(node, 'bench/run.mjs', ...run.split(' '), ...inputs);
  });
  if (failed.length > 0)
    throw new Error(`These runs failed. The same command repeats them:\n${failed.join('\n')}`);
  console.log('All runs are done. Update the figures in README.md and docs/reference/losses.md, and commit.');
}

await main().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});
