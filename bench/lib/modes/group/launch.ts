/** Runs a trial on fresh hosts, in namespaces of its own. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { UNSHARE_ARGUMENTS } from '../../../../test/support/namespaces.js';
import type { Setup } from './hosts.js';
import type { Trials } from './trial-process.js';

export async function launchTrial<Name extends keyof Trials>(
  name: Name,
  setup: Omit<Setup, 'folder'>,
  argument: Parameters<Trials[Name]>[1],
): Promise<Awaited<ReturnType<Trials[Name]>>> {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  const main = fileURLToPath(new URL('trial-process.js', import.meta.url));
  const args = [
    ...UNSHARE_ARGUMENTS,
    process.execPath,
    main,
    JSON.stringify([name, { ...setup, folder }, argument]),
  ];
  const { stdout } = await promisify(execFile)('unshare', args).catch(({ stderr }) => {
    throw new Error(`the trial '${name}' of ${setup.program.id}, with logs in ${folder}:\n${stderr}`);
  });
  rmSync(folder, { recursive: true });
  return JSON.parse(stdout);
}
