/** A server under callgrind. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { RespClient } from '../servers/resp.js';

const WAIT_MS = 600_000;
const CALLGRIND = [
  '--tool=callgrind',
  '--instr-atstart=no',
  '--compress-strings=no',
  '--smc-check=all-non-file',
];

export async function waitFor<T>(what: string, attempt: () => Promise<T | null | false>): Promise<T> {
  for (const deadline = Date.now() + WAIT_MS; Date.now() < deadline; await sleep(100)) {
    const result = await attempt();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${what}`);
}

/** Sums the costs in a callgrind profile. The line after `calls=` repeats the callee's cost. */
export function countInstructions(profile: string): number {
  const node = `ob=${realpathSync(process.execPath)}`;
  let total = 0;
  let counted = false;
  let previous = '';
  for (const line of profile.split('\n')) {
    if (line.startsWith('ob=')) counted = line !== node && line !== 'ob=???';
    else if (counted && /^[-+*\d]/.test(line) && !previous.startsWith('calls='))
      total += Number(line.split(' ')[1]);
    previous = line;
  }
  return total;
}

export class ProfiledServer {
  readonly #folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  readonly #child: ChildProcess;
  #dumps = 0;

  constructor(
    readonly path: string,
    readonly port: number,
    /** The default bus port lies in the kernel's ephemeral range, where it may be taken. */
    readonly busPort: number,
    parameters: readonly string[],
  ) {
    const options = `--port ${port} --cluster-port ${busPort} --bind 127.0.0.1 --busy-poll-us 0 --activedefrag no --repl-diskless-sync-delay 0 --auto-aof-rewrite-percentage 0`;
    const server = [
      process.execPath,
      // Without it the server would exec, and leave valgrind.
      '--max-semi-space-size=8',
      path,
      '--dir',
      this.#folder,
      '--save',
      '',
      // Periodic work is counted too, and grows with the duration of a run on a busy machine.
      '--hz',
      '1',
      ...options.split(' '),
      ...parameters,
    ];
    this.#child = spawn(
      'valgrind',
      [...CALLGRIND, `--callgrind-out-file=${join(this.#folder, 'profile')}`, ...server],
      { stdio: 'ignore' },
    );
  }

  /** Call once, right after the constructor. */
  async connect(): Promise<RespClient> {
    await once(this.#child, 'spawn');
    return waitFor('the server', () => {
      const end = this.#child.exitCode ?? this.#child.signalCode;
      if (end !== null) throw new Error(`${this.path} ended with ${end} under valgrind`);
      return RespClient.open(this.port).catch(() => null);
    });
  }

  /** Returns the profile of what the server does during `work`. */
  async profile(warmUp: () => Promise<void>, work: () => Promise<void>): Promise<string> {
    await this.#control('instrumentation', 'on');
    await warmUp();
    await this.#control('zero');
    await work();
    await this.#control('dump');
    await this.#control('instrumentation', 'off');
    return readFileSync(join(this.#folder, `profile.${++this.#dumps}`), 'latin1');
  }

  kill(): void {
    this.#child.kill('SIGKILL');
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  }

  async #control(...command: string[]): Promise<void> {
    await promisify(execFile)('vgdb', [`--pid=${this.#child.pid}`, ...command]);
  }
}
