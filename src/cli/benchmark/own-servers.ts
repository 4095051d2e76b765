/** The servers of a benchmark that names none. Each has a temporary directory and a random password. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorCode } from '../../base/errno.js';
import { packageRoot } from '../../base/package-root.js';
import { ToolError } from '../../client/errors.js';
import type { Location } from './node.js';
import type { Persistence } from './options.js';

const HOST = '127.0.0.1';
const START_TIMEOUT_MS = 60_000;
const LOG_TAIL = 1000;
const EQUAL = ['save ""', 'activedefrag no'];
const SETTINGS: Readonly<Record<Persistence, readonly string[]>> = {
  none: [...EQUAL, 'appendonly no'],
  aof: [...EQUAL, 'appendonly yes', 'appendfsync everysec'],
  defaults: [],
};

async function freePort(): Promise<number> {
  await using server = createServer().listen(0, HOST);
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Removes the server and its directory if this process is killed, which closes the shell's input. */
function watchOver(server: ChildProcess, directory: string): void {
  const script = 'read _; kill -KILL "$0"; command -p rm -rf "$1"';
  const watcher = spawn('/bin/sh', ['-c', script, `${server.pid}`, directory], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  server.once('exit', () => watcher.kill('SIGKILL'));
}

async function startServer(
  [program, ...args]: readonly string[],
  persistence: Persistence,
  timeoutMs: number,
  closer: AsyncDisposableStack,
): Promise<Location> {
  const [port, password] = [await freePort(), randomBytes(16).toString('hex')];
  const cwd = mkdtempSync(join(tmpdir(), 'kvasir-benchmark-'));
  // A forked child of the server may outlive it for a moment, and create a file.
  closer.defer(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 5 }));
  // Standard input keeps the password out of the process list.
  const child = spawn(program!, [...args, '-'], { cwd });
  await once(child, 'spawn');
  watchOver(child, cwd);
  const exited = once(child, 'exit');
  closer.defer(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  const config = [`bind ${HOST}`, `port ${port}`, `requirepass ${password}`, ...SETTINGS[persistence]];
  child.stdin.on('error', () => {}).end(`${config.join('\n')}\n`);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let log = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => {
      log = log.slice(-LOG_TAIL) + chunk;
      if (log.includes('Ready to accept connections')) resolve();
    });
  const fail = (): void => reject(new ToolError(`${args.at(-1) ?? program} did not start:\n${log.trim()}`));
  child.once('close', fail);
  const timer = setTimeout(fail, START_TIMEOUT_MS);
  await promise.finally(() => clearTimeout(timer));
  return { address: { host: HOST, port }, access: { user: null, password, timeoutMs }, db: undefined };
}

/** Kvasir, and Valkey if it is on the PATH. `closer` ends them. @throws ToolError */
export async function startOwnServers(
  persistence: Persistence,
  timeoutMs: number,
  closer: AsyncDisposableStack,
): Promise<Location[]> {
  const start = (...command: string[]): Promise<Location> =>
    startServer(command, persistence, timeoutMs, closer);
  const kvasir = await start(process.execPath, join(packageRoot, 'bin/kvasir-server'));
  try {
    return [kvasir, await start('valkey-server')];
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [kvasir];
    throw error;
  }
}
