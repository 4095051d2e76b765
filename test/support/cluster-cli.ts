/** Runs `kvasir cluster …`, and starts Kvasir or Valkey nodes that are not in a cluster yet. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, CommanderError } from 'commander';
import { addClusterCommand } from '../../src/cli/cluster/command.js';
import { type Member, NODE_TIMEOUT, startMember } from './cluster.js';
import { type Finished, freePort } from './kvasir.js';
import type { RespClient } from './resp-client.js';
import { TEST_MS } from './timeouts.js';
import { startValkey } from './valkey.js';

const KVASIR = join(dirname(dirname(dirname(fileURLToPath(import.meta.url)))), 'bin/kvasir');

export interface CliNode {
  readonly address: string;
  readonly port: number;
  readonly bus: number;
  readonly id: string;
  readonly client: RespClient;
  stop(): Promise<void>;
}

export async function kvasirNode(...options: string[]): Promise<CliNode> {
  return cliNode(await startMember(...options));
}

export function cliNode({ server, client, id, bus }: Member): CliNode {
  const stop = () => server.kill();
  return { address: `127.0.0.1:${server.port}`, port: server.port, bus, id, client, stop };
}

export async function valkeyNode(binary: string, ...options: string[]): Promise<CliNode> {
  const bus = await freePort();
  const server = await startValkey(binary, [
    ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, '--cluster-node-timeout', `${NODE_TIMEOUT}`],
    ...['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes', '--daemonize', 'no'],
    ...options,
  ]);
  const client = await server.connect();
  const id = String(await client.send('CLUSTER', 'MYID'));
  return {
    address: `127.0.0.1:${server.port}`,
    port: server.port,
    bus,
    id,
    client,
    stop: () => server.stop(),
  };
}

export interface CliSettings {
  /** The whole of standard input. */
  stdin?: string;
  env?: NodeJS.ProcessEnv;
  /** Kill the process as soon as it prints this. */
  killAt?: string;
  /** Kill the process after this time. */
  timeoutMs?: number;
}

/** Runs in a child process if there are settings. Otherwise it runs in this process, which is faster. */
export function runCli(args: readonly string[], settings?: CliSettings): Promise<Finished> {
  return settings === undefined ? runHere(args) : runProgram(args, settings);
}

/** @param answer answers the command's questions; by default, the input has ended */
export async function runHere(
  args: readonly string[],
  answer = async (): Promise<string | null> => null,
): Promise<Finished> {
  const finished = { code: 0, signal: null, stdout: '', stderr: '' };
  const out = (text: string) => {
    finished.stdout += text;
  };
  const err = (text: string) => {
    finished.stderr += text;
  };
  const ask = async (question: string) => {
    out(`${question}\n`);
    return answer();
  };
  const program = new Command().exitOverride().configureOutput({ writeOut: out, writeErr: err });
  addClusterCommand(program, { out, err, ask, columns: () => null });
  try {
    await program.parseAsync(['cluster', ...args], { from: 'user' });
    finished.code = Number(process.exitCode ?? 0);
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    finished.code = error.exitCode;
  } finally {
    process.exitCode = undefined;
  }
  return finished;
}

async function runProgram(
  args: readonly string[],
  { stdin = '', env, killAt, timeoutMs = TEST_MS }: CliSettings,
): Promise<Finished> {
  const child = spawn(process.execPath, [KVASIR, 'cluster', ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
  });
  const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString();
    if (killAt !== undefined && stdout.includes(killAt)) child.kill('SIGKILL');
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  // A command that does not prompt may exit before its input is written.
  child.stdin.on('error', () => {});
  child.stdin.end(stdin);
  await once(child, 'close');
  clearTimeout(timer);
  return { code: child.exitCode, signal: child.signalCode, stdout, stderr };
}
