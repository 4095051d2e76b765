/** `npm run release`: builds and tries the files of a release, in a new clone of HEAD. It publishes nothing. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { findOutdatedResults } from './results.js';

/** npm runs its scripts in the package's root. */
const root = process.cwd();
const OUTPUT = join(root, 'build-release');
const CHART = 'deploy/helm/kvasir';
const COMPILERS = ['x86_64-conda-linux-gnu-g++', 'aarch64-conda-linux-gnu-g++', 'zig'];
const PROGRAMS = ['git', 'npm', 'helm', 'cmake', 'strip', 'readelf', ...COMPILERS];
const PREBUILDS = [
  'linux-x64/kvasir.glibc.node',
  'linux-x64/kvasir.musl.node',
  'linux-arm64/kvasir.glibc.node',
];
const NPM_OPTIONS = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];

/** Kvasir's own variables could select another addon, or record another commit. */
const ENV = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('KVASIR_')));

function run(cwd: string, [program, ...args]: [string, ...string[]], env: NodeJS.ProcessEnv = {}): void {
  console.log(`> ${program} ${args.join(' ')}`);
  execFileSync(program, args, { cwd, env: { ...ENV, ...env }, stdio: 'inherit' });
}

const git = (...args: string[]): string =>
  execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd();

const findProgram = (name: string): string | undefined =>
  process.env.PATH?.split(':')
    .map((folder) => join(folder, name))
    .find(existsSync);

function checkPreconditions(version: string, tag: string | undefined): void {
  if (tag !== undefined && tag !== `v${version}`)
    throw new Error(`The tag ${tag} does not name version ${version}.`);
  const missing = PROGRAMS.filter((name) => findProgram(name) === undefined);
  if (missing.length > 0)
    throw new Error(`A release needs ${missing.join(', ')} on the PATH. See docs/internals/releasing.md.`);
  const changes = git('status', '--porcelain');
  if (changes !== '')
    throw new Error(`A release needs a clean commit. Commit or remove these changes:\n${changes}`);
  const outdated = findOutdatedResults(root);
  if (outdated.length > 0)
    throw new Error(
      `These results are older than the previous release: ${outdated.join(', ')}. Run npm run bench:published.`,
    );
  const chart = readFileSync(join(root, CHART, 'Chart.yaml'), 'utf8').split('\n');
  for (const line of [`version: ${version}`, `appVersion: ${version}`]) {
    if (!chart.includes(line)) throw new Error(`${CHART}/Chart.yaml lacks "${line}".`);
  }
}

/** Helm gives the chart the same file name that npm gives the package, so the chart is renamed. */
function packChart(source: string, version: string, target: string): void {
  run(source, ['helm', 'package', CHART, '--destination=.cache']);
  cpSync(join(source, `.cache/kvasir-${version}.tgz`), target);
  for (const mode of ['server', 'group', 'cluster']) {
    run(source, [
      'helm',
      'lint',
      '--strict',
      '--quiet',
      target,
      `--set=image.repository=kvasir,alerts.enabled=true,mode=${mode}`,
    ]);
  }
}

/** Installs the tarball with only node, npm and sh on the PATH, and runs it. */
function tryTarball(tarball: string, project: string, source: string, version: string): void {
  const PATH = join(project, 'path');
  mkdirSync(PATH, { recursive: true });
  for (const name of ['node', 'npm', 'sh']) symlinkSync(findProgram(name)!, join(PATH, name));
  writeFileSync(join(project, 'package.json'), '{"private":true}');
  run(project, ['npm', 'install', ...NPM_OPTIONS, tarball], { PATH });
  const missing = PREBUILDS.filter(
    (file) => !existsSync(join(project, 'node_modules/kvasir/prebuilds', file)),
  );
  if (missing.length > 0) throw new Error(`The tarball lacks ${missing.join(', ')}.`);
  run(source, [
    'node_modules/.bin/esbuild',
    'scripts/release/trial.ts',
    '--log-level=error',
    `--outfile=${project}/trial.mjs`,
  ]);
  run(project, ['node', 'trial.mjs', version], { PATH });
}

function checksums(folder: string): string {
  return readdirSync(folder)
    .map(
      (name) =>
        `${createHash('sha256')
          .update(readFileSync(join(folder, name)))
          .digest('hex')}  ${name}\n`,
    )
    .join('');
}

function release(work: string): void {
  const { tag } = parseArgs({ options: { tag: { type: 'string' } } }).values;
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  checkPreconditions(version, tag);
  const commit = git('rev-parse', 'HEAD');
  const source = join(work, 'source');
  const files = join(work, 'files');
  rmSync(OUTPUT, { recursive: true, force: true });
  mkdirSync(files);
  run(work, ['git', 'clone', '--quiet', '--shared', '--no-checkout', root, source]);
  run(source, ['git', 'checkout', '--quiet', '--detach', commit]);
  packChart(source, version, join(files, `kvasir-chart-${version}.tgz`));
  run(source, ['npm', 'ci', '--include=dev', ...NPM_OPTIONS]);
  run(source, ['npm', 'run', 'build:prebuilds']);
  run(source, ['npm', 'pack', '--loglevel=warn', '--ignore-scripts=false', `--pack-destination=${files}`]);
  tryTarball(join(files, `kvasir-${version}.tgz`), join(work, 'project'), source, version);
  const sums = checksums(files);
  writeFileSync(join(files, 'SHA256SUMS'), sums);
  cpSync(files, OUTPUT, { recursive: true });
  console.log(`\n${sums}\nKvasir ${version} (${commit}) is in ${OUTPUT}. Nothing was published.`);
}

const work = mkdtempSync(join(tmpdir(), 'kvasir-release-'));
try {
  release(work);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}
