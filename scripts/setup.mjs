/** Prepares a checkout: checks Node's version and installs the dependencies of package-lock.json. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram, root, run, withProgress } from './native.mjs';

function packagesOf(file) {
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')).packages ?? {}) : null;
}

/**
 * Whether node_modules matches the lock file.
 * @param {string} dir the package's root
 */
export function dependenciesAreFresh(dir = root) {
  const wanted = packagesOf(join(dir, 'package-lock.json'));
  const found = packagesOf(join(dir, 'node_modules/.package-lock.json'));
  if (wanted === null || found === null) return false;
  return Object.entries(wanted).every(
    ([path, entry]) =>
      path === '' ||
      entry.optional ||
      entry.devOptional ||
      entry.peer ||
      found[path]?.version === entry.version,
  );
}

export async function installDependencies() {
  if (dependenciesAreFresh()) return;
  const npm = process.env.npm_execpath;
  const command = npm?.endsWith('.js') ? [process.execPath, npm] : [findProgram('npm') ?? 'npm'];
  await withProgress('Installing dependencies (npm ci)', async () => {
    const { code, output } = await run([
      ...command,
      'ci',
      '--include=dev',
      '--no-fund',
      '--no-audit',
      '--no-dry-run',
    ]);
    if (code !== 0) throw new Error(`${output}\nnpm ci failed with exit code ${code}`);
  });
}

/** Enforces the Node version of package.json, since an older one fails with confusing errors. */
export function checkNodeVersion(version = process.versions.node) {
  if (Number.parseInt(version, 10) < 26)
    throw new Error(`Kvasir needs Node 26 or later; this is ${version}.`);
}

/** Runs a script. On failure, prints the message without a stack trace and sets exit code 1. */
export async function main(work) {
  try {
    await work();
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}
