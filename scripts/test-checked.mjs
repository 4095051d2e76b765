/**
 * `npm run test:checked`: runs tests on the checked build, which is the addon with AddressSanitizer,
 * UndefinedBehaviorSanitizer and DCHECK. Any report by any process fails the run, even if no test notices.
 *
 *   npm run test:checked -- [vitest arguments]
 *   npm run test:checked -- --torture [arguments of the torture test]
 *   npm run test:checked -- --exec PROGRAM [arguments]
 *   npm run test:checked -- --build
 *
 * The sanitizers' runtime has to be loaded before the C library. LD_PRELOAD would also put it into Valkey, compilers and
 * browsers, and tests set that variable themselves. So the tests run on a copy of Node that is linked with the runtime.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { availableParallelism, machine, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { buildTypeScript } from './build.mjs';
import { findProgram, findTool, root, run, withProgress } from './native.mjs';
import { checkNodeVersion, installDependencies, main } from './setup.mjs';

/** The `sanitizers` section of .ci/run builds the C++ tests in the same tree. */
const TREE = join(root, 'build-ci/sanitizers');
const NODE_DIRECTORY = join(TREE, `node-${process.version}`);

const ASAN_OPTIONS = [
  // Node frees little before it exits.
  'detect_leaks=0',
  // The server answers some failed allocations with an error.
  'allocator_may_return_null=1',
  // Signals keep their usual effect. The crash handler reports them.
  'handle_segv=0:handle_sigbus=0:handle_sigfpe=0',
  // A test may preload a library of its own.
  'verify_asan_link_order=0',
];

/** Warnings of the runtime that are not findings. */
const HARMLESS = /WARNING: (ASan doesn't fully support makecontext|AddressSanitizer failed to allocate)/;

async function execute(...command) {
  const { code, output } = await run(command);
  if (code !== 0) throw new Error(`${output}\n${command.join(' ')} failed with exit code ${code}`);
  return output.trim();
}

async function buildAddon() {
  await execute(
    ...['cmake', '-S', root, '-B', TREE, '-G', 'Ninja', '-DCMAKE_CXX_COMPILER=clang++'],
    ...['-DKVASIR_SANITIZE=address,undefined', '-DKVASIR_ADDON=ON', '-DKVASIR_TESTS=ON'],
    `-DCMAKE_CXX_COMPILER_LAUNCHER=${findProgram('ccache') ?? ''}`,
    `-DCMAKE_LIBRARY_OUTPUT_DIRECTORY=${join(TREE, 'build/Release')}`,
  );
  await execute('ninja', '-C', TREE, '-j', `${availableParallelism()}`, 'kvasir');
}

async function linkNode() {
  const node = join(NODE_DIRECTORY, 'node');
  if (existsSync(node)) return;
  const names = [`libclang_rt.asan-${machine()}.so`, 'libclang_rt.asan.so'];
  const paths = await Promise.all(names.map((name) => execute('clang++', `-print-file-name=${name}`)));
  const runtime = paths.find((path) => existsSync(path));
  if (runtime === undefined)
    throw new Error('clang has no AddressSanitizer runtime: install libclang-rt-dev.');
  mkdirSync(NODE_DIRECTORY, { recursive: true });
  await execute('patchelf', '--add-needed', runtime, '--output', `${node}.new`, process.execPath);
  await execute('chmod', '+x', `${node}.new`);
  renameSync(`${node}.new`, node);
}

function commandFor([first, ...rest]) {
  if (first === '--exec') return rest;
  if (first === '--torture') return ['npm', 'run', 'test:torture', '--', ...rest];
  const vitest = join(findTool('vitest/package.json'), '../vitest.mjs');
  return ['node', vitest, 'run', ...(first === undefined ? [] : [first]), ...rest];
}

/** Returns the exit code. Each process writes its findings to a file in `reports`. */
async function runChecked([program, ...args], reports) {
  const logPath = `log_path=${join(reports, 'report')}`;
  const env = {
    ...process.env,
    PATH: `${NODE_DIRECTORY}${delimiter}${process.env.PATH}`,
    // node-gyp-build looks for build/Release in this folder instead of the package.
    KVASIR_PREBUILD: TREE,
    KVASIR_SANITIZED: '1',
    ASAN_OPTIONS: [...ASAN_OPTIONS, logPath, process.env.ASAN_OPTIONS ?? ''].join(':'),
    UBSAN_OPTIONS: `halt_on_error=1:print_stacktrace=1:${logPath}`,
  };
  const [code] = await once(spawn(program, args, { cwd: root, env, stdio: 'inherit' }), 'exit');
  return code ?? 1;
}

/** Prints the reports that hold a finding, and returns their number. */
function printFindings(reports) {
  let count = 0;
  for (const name of readdirSync(reports)) {
    const file = join(reports, name);
    const lines = readFileSync(file, 'utf8').split('\n');
    if (lines.every((line) => line === '' || HARMLESS.test(line))) continue;
    console.log(`\nFAIL sanitizer report ${file}\n${lines.slice(0, 60).join('\n')}`);
    count++;
  }
  return count;
}

await main(async () => {
  const args = process.argv.slice(2);
  checkNodeVersion();
  const missing = ['clang++', 'cmake', 'ninja', 'patchelf'].filter((name) => findProgram(name) === null);
  if (missing.length > 0) throw new Error(`The checked build needs ${missing.join(', ')}.`);
  await installDependencies();
  await withProgress('Compiling the checked build', () => Promise.all([buildAddon(), linkNode()]));
  if (args[0] === '--build') return;
  await buildTypeScript();
  const reports = mkdtempSync(join(tmpdir(), 'kvasir-checked-'));
  process.exitCode = await runChecked(commandFor(args), reports);
  const findings = printFindings(reports);
  if (findings > 0) throw new Error(`Processes with a sanitizer report or a failed assertion: ${findings}`);
  rmSync(reports, { recursive: true });
});
