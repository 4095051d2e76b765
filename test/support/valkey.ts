/** Runs the real Valkey server, for differential tests. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from './kvasir.js';
import { RespClient } from './resp-client.js';
import { WAIT_MS } from './timeouts.js';

export { findValkeyServer } from '../../scripts/peers.js';

/** The version of a server program, such as `9.1.2`. Empty without a program. */
export function valkeyVersion(binary: string | undefined): string {
  if (binary === undefined) return '';
  return /v=(\S+)/.exec(spawnSync(binary, ['--version'], { encoding: 'latin1' }).stdout)![1]!;
}

export interface RunningValkey {
  readonly port: number;
  /** The server's working directory, removed at the end. */
  readonly directory: string;
  connect(options?: { timeoutMs?: number; statuses?: boolean }): Promise<RespClient>;
  /** Stops the server with SIGTERM, or SIGKILL for `kill`, and starts it again on the same files. */
  restart(how?: 'shutdown' | 'kill'): Promise<void>;
  stop(): Promise<void>;
}

/** Starts a server with nothing on disk, on a free port of the loopback interface, and waits until it serves. */
export async function startValkey(binary: string, options: readonly string[] = []): Promise<RunningValkey> {
  const port = await freePort();
  const directory = mkdtempSync(join(tmpdir(), 'valkey-peer-'));
  const args = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', directory, '--save', '', ...options];
  let child: ChildProcess;
  const start = async () => {
    child = spawn(binary, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    await ready(child);
  };
  const end = async (signal: 'SIGTERM' | 'SIGKILL') => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const exited = new Promise((resolve) => child.once('exit', resolve));
    child.kill(signal);
    await exited;
  };
  const stop = async () => {
    await end('SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  };
  const restart = async (how: 'shutdown' | 'kill' = 'shutdown') => {
    await end(how === 'kill' ? 'SIGKILL' : 'SIGTERM');
    await start();
  };
  try {
    await start();
  } catch (error) {
    await stop();
    throw error;
  }
  const connect: RunningValkey['connect'] = (clientOptions) => RespClient.connect({ port, ...clientOptions });
  return { port, directory, connect, restart, stop };
}

function ready(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    const timer = setTimeout(() => reject(new Error(`valkey-server does not serve:\n${output}`)), WAIT_MS);
    const settle = (settled: () => void) => {
      clearTimeout(timer);
      settled();
    };
    const read = (chunk: Buffer) => {
      output += chunk.toString();
      if (output.includes('Ready to accept connections')) settle(resolve);
    };
    child.stdout!.on('data', read);
    child.stderr!.on('data', read);
    child.once('error', (error) => settle(() => reject(error)));
    child.once('exit', () => settle(() => reject(new Error(`valkey-server has ended:\n${output}`))));
  });
}
