/** What test-dev.ts and test-checked.ts share: building the addon in a tree of its own, and running tests on it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { buildFrom, NATIVE_INPUTS } from './native.mjs';
import { findOnPath } from './peers.js';

export function requirePrograms(...names: string[]): void {
  const missing = names.filter((name) => findOnPath(name) === undefined);
  if (missing.length > 0)
    throw new Error(`This build needs ${missing.join(', ')}. '.ci/run packages' installs all tools.`);
}

/** Returns the exit code. */
async function run([program, ...args]: readonly string[], env = process.env): Promise<number> {
  const [code] = await once(spawn(program!, args, { env, stdio: 'inherit' }), 'exit');
  return code ?? 1;
}

export async function execute(...command: string[]): Promise<void> {
  const code = await run(command);
  if (code !== 0) throw new Error(`${command.join(' ')} failed with exit code ${code}`);
}

/** `tree` is an absolute path, and also gets the C++ tests as targets. */
export async function buildAddon(tree: string, ...options: string[]): Promise<void> {
  requirePrograms('cmake');
  // CMake reads these only for a new tree, which then keeps its compiler and its generator.
  const preferred = [
    ...(findOnPath('clang++') && !process.env.CXX ? ['CXX=clang++'] : []),
    ...(findOnPath('ninja') && !process.env.CMAKE_GENERATOR ? ['CMAKE_GENERATOR=Ninja'] : []),
  ];
  await execute(
    ...['env', ...preferred, 'cmake', '-S', '.', '-B', tree, '--log-level=WARNING'],
    `-DCMAKE_LIBRARY_OUTPUT_DIRECTORY=${join(tree, 'build/Release')}`,
    ...['-DKVASIR_ADDON=ON', '-DKVASIR_TESTS=ON', ...options],
  );
  const build = ['cmake', '--build', tree, '-j', `${availableParallelism()}`, '--target', 'kvasir'];
  await buildFrom(NATIVE_INPUTS, () => execute(...build), '.');
}

function commandFor(args: readonly string[]): readonly string[] {
  if (args[0] === '--exec') {
    if (args.length === 1) throw new Error('--exec needs a program.');
    return args.slice(1);
  }
  if (args[0] === '--torture') return ['npm', 'run', 'test:torture', '--', ...args.slice(1)];
  return ['node', 'node_modules/vitest/vitest.mjs', 'run', ...args];
}

/** Runs vitest, `--torture` or `--exec PROGRAM` on the addon in `tree`. Returns the exit code. */
export function runOn(tree: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  // node-gyp-build looks for build/Release in this folder instead of the package.
  return run(commandFor(args), { ...process.env, ...env, KVASIR_PREBUILD: tree });
}

/** Sets the exit code. An error is printed without a stack trace. */
export async function main(work: (args: string[]) => Promise<number>): Promise<void> {
  try {
    process.exitCode = await work(process.argv.slice(2));
  } catch (error) {
    console.error((error as Error).message);
    process.exitCode = 1;
  }
}
