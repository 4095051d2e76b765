/** The benchmark's own C++ programs (native/bench). */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ServerProgram } from './server.js';

/** Returns the program's path: built by cmake, or compiled into .cache/bench when missing or older than its sources. */
function findOrBuild(root: string, name: string, ...folders: string[]): string {
  const files = folders
    .map((folder) => join(root, 'native', folder))
    .flatMap((folder) => readdirSync(folder).map((f) => join(folder, f)))
    .filter((f) => /\.(cc|h)$/.test(f) && !f.endsWith('_test.cc'));
  const newest = Math.max(...files.map((f) => statSync(f).mtimeMs));
  const target = join(root, '.cache', 'bench', name);
  for (const built of [target, join(root, 'build', 'native', 'bench', name)]) {
    if (existsSync(built) && statSync(built).mtimeMs >= newest) return built;
  }
  mkdirSync(join(root, '.cache', 'bench'), { recursive: true });
  const compiler = process.env.CXX ?? 'c++';
  const units = files.filter((f) => f.endsWith('.cc'));
  const fresh = `${target}.${process.pid}`;
  const out = spawnSync(compiler, ['-std=c++23', '-O2', '-o', fresh, ...units], { encoding: 'utf8' });
  if (out.error || out.status !== 0) {
    throw new Error(`compiling ${name} with ${compiler}: ${out.error?.message ?? out.stderr}`);
  }
  renameSync(fresh, target);
  return target;
}

export function findOrBuildOwnLoad(root: string): string {
  return findOrBuild(root, 'kvasir-load', 'bench', 'addon/load');
}

export function findOrBuildPageCacheLimit(root: string): string {
  return findOrBuild(root, 'kvasir-page-cache', 'bench/page_cache');
}

/** A server that only answers GET and SET. */
export function findOrBuildFloor(root: string): ServerProgram {
  return { id: 'floor', path: findOrBuild(root, 'kvasir-floor', 'bench/floor'), version: '' };
}
