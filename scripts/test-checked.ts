/**
 * `npm run test:checked`: runs tests on the checked build, which is the addon with AddressSanitizer,
 * UndefinedBehaviorSanitizer and DCHECK. Any report by any process fails the run, even if no test notices.
 * Runs in the package root, and takes the arguments of test-dev.ts.
 *
 * The sanitizers' runtime has to be loaded before the C library. LD_PRELOAD would also put it into Valkey, compilers and
 * browsers, and tests set that variable themselves. So the tests run on a copy of Node that is linked with the runtime.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { machine, tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { findOnPath } from './peers.js';
import { buildAddon, execute, main, requirePrograms, runOn } from './test-command.js';

/** The `sanitizers` section of .ci/run builds the C++ tests in the same tree. */
const TREE = resolve('build-ci/sanitizers');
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

async function linkNode(): Promise<void> {
  const node = join(NODE_DIRECTORY, 'node');
  if (existsSync(node)) return;
  const runtime = [`libclang_rt.asan-${machine()}.so`, 'libclang_rt.asan.so']
    .map((name) => execFileSync('clang++', [`-print-file-name=${name}`], { encoding: 'utf8' }).trim())
    .find((path) => existsSync(path));
  if (runtime === undefined)
    throw new Error('clang has no AddressSanitizer runtime: install libclang-rt-22-dev.');
  mkdirSync(NODE_DIRECTORY, { recursive: true });
  await execute('patchelf', '--add-needed', runtime, '--output', `${node}.new`, process.execPath);
  chmodSync(`${node}.new`, 0o755);
  renameSync(`${node}.new`, node);
}

/** Makes each process write its findings to a file in `reports`. */
function environment(reports: string): NodeJS.ProcessEnv {
  const logPath = `log_path=${join(reports, 'report')}`;
  return {
    PATH: `${NODE_DIRECTORY}${delimiter}${process.env.PATH}`,
    KVASIR_SANITIZED: '1',
    ASAN_OPTIONS: [...ASAN_OPTIONS, logPath, process.env.ASAN_OPTIONS ?? ''].join(':'),
    UBSAN_OPTIONS: `halt_on_error=1:print_stacktrace=1:${logPath}`,
  };
}

/** Prints the reports that hold a finding, and returns their number. */
function printFindings(reports: string): number {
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

await main(async (args) => {
  requirePrograms('clang++', 'ninja', 'patchelf');
  await linkNode();
  const launcher = `-DCMAKE_CXX_COMPILER_LAUNCHER=${findOnPath('ccache') ?? ''}`;
  await buildAddon(
    TREE,
    '-GNinja',
    '-DCMAKE_CXX_COMPILER=clang++',
    '-DKVASIR_SANITIZE=address,undefined',
    launcher,
  );
  if (args[0] === '--build') return 0;
  const reports = mkdtempSync(join(tmpdir(), 'kvasir-checked-'));
  const code = await runOn(TREE, args, environment(reports));
  const findings = printFindings(reports);
  if (findings > 0) throw new Error(`Processes with a sanitizer report or a failed assertion: ${findings}`);
  rmSync(reports, { recursive: true });
  return code;
});
