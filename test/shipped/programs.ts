import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { packageRoot } from '../../src/base/package-root.js';

export const QUIET_INSTALL = ['--no-audit', '--no-fund', '--prefer-offline'];

/** Returns the standard output. @throws with all output unless the exit code is 0 */
export async function run(
  cwd: string,
  [program, ...args]: readonly string[],
  env = process.env,
): Promise<string> {
  const { stdout } = await promisify(execFile)(program!, args, { cwd, env, maxBuffer: 1 << 26 }).catch(
    (error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    },
  );
  return stdout;
}

export function createProject(folder: string): string {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"private":true}');
  return folder;
}

/** Installs a version of Node or npm, for any processor, and returns the package's folder. */
export async function installTool(name: string, version: number): Promise<string> {
  const project = createProject(join(packageRoot, 'build-ci/tools', `${name}-${version}`));
  await run(project, [
    'npm',
    'install',
    '--force',
    '--ignore-scripts',
    ...QUIET_INSTALL,
    `${name}@${version}`,
  ]);
  return join(project, 'node_modules', name);
}
