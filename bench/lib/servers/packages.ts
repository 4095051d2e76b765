/** Installs the npm packages that only a benchmark needs. As development dependencies they would slow every install. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

/**
 * Installs the packages below `root`/.cache, unless they are there, and returns their folder. Install scripts run only with
 * `buildFor`, the Node program whose addons they are to build.
 */
export function installPackages(
  root: string,
  name: string,
  packages: readonly string[],
  buildFor?: string,
): string {
  const folder = join(root, '.cache/bench/packages', [name, ...packages].join('+').replaceAll('/', '-'));
  const done = join(folder, 'installed');
  if (existsSync(done)) return folder;
  mkdirSync(folder, { recursive: true });
  const flags = ['--prefix', folder, '--no-audit', '--no-fund', '--prefer-offline', '--loglevel=error'];
  const env = { ...process.env };
  if (buildFor === undefined) {
    flags.push('--ignore-scripts');
  } else {
    env.PATH = `${dirname(buildFor)}${delimiter}${env.PATH}`;
    env.npm_config_nodedir = join(buildFor, '../..');
  }
  execFileSync('npm', ['install', ...flags, ...packages], { env, stdio: ['ignore', 2, 2] });
  writeFileSync(done, '');
  return folder;
}
