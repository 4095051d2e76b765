/**
 * Runs a cluster round in a process with network, mount and PID namespaces of its own. Its addresses and names collide with
 * no other run's, and the kernel removes its servers and their namespaces when it ends, even by SIGKILL.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UNSHARE_ARGUMENTS } from '../../support/namespaces.js';
import type { Counts } from './history.js';
import type { RoundSettings } from './plan.js';

export interface RoundResult {
  readonly statistics: string[];
  readonly counts: Counts;
  readonly findings: string[];
  /** The last lines of the round's log of faults and events. */
  readonly progress: string[];
}

export const RESULT_FILE = 'result.json';

export async function launchRound(settings: RoundSettings): Promise<RoundResult> {
  const main = fileURLToPath(new URL('main.js', import.meta.url));
  // The round exits when its standard input closes, so it does not outlive this process.
  const child = spawn('unshare', [...UNSHARE_ARGUMENTS, process.execPath, main, JSON.stringify(settings)], {
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const [code, signal] = await once(child, 'exit');
  const file = join(settings.directory, RESULT_FILE);
  if (!existsSync(file)) throw new Error(`the round's process ended with ${code ?? signal} and no result`);
  return JSON.parse(readFileSync(file, 'utf8'));
}
