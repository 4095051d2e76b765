/**
 * Runs Kvasir as a child process, for tests over real sockets.
 *
 *   const server = await startKvasir(['--maxclients', '100']);   // a free port of the loopback interface
 *   const client = await server.connect();
 *   …
 *   await server.stop();                                         // SIGTERM; throws unless it exits with 0
 *
 * It needs the output of `npm run build`: dist/ and the addon.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, KVASIR_SERVER, KvasirProcess, type ProcessSettings } from './kvasir-process.js';
import type { RespClient, RespClientOptions } from './resp-client.js';
import { WAIT_MS } from './timeouts.js';

export { freePort, KVASIR_SERVER } from './kvasir-process.js';

const PORT_TAKEN = 'Failed listening on port';

export interface KvasirSettings extends Omit<ProcessSettings, 'path'> {
  /** Listen on a Unix socket (`path`) as well. */
  unix?: boolean;
}

export class RunningKvasir {
  #process: KvasirProcess;
  /** The output of the earlier processes. */
  #before = '';
  /** Resolves when the last restart has launched its process. */
  #relaunched: Promise<void> = Promise.resolve();

  private constructor(
    process: KvasirProcess,
    /** The Unix socket; '' without one. */
    readonly path: string,
    /** The server's working directory, removed at the end. */
    readonly directory: string,
    private readonly options: readonly string[],
    private readonly settings: ProcessSettings,
  ) {
    this.#process = process;
  }

  static async start(options: readonly string[], settings: KvasirSettings): Promise<RunningKvasir> {
    // Another process can take the port between the probe and the server's bind.
    for (let attempt = 1; ; attempt++) {
      const directory = mkdtempSync(join(tmpdir(), 'kvasir-'));
      const path = settings.unix ? join(directory, 'kvasir.sock') : '';
      const at = { ...settings, port: settings.port ?? (await freePort()), path };
      const process = await KvasirProcess.launch(directory, options, at);
      const server = new RunningKvasir(process, path, directory, options, at);
      try {
        await process.ready();
        return server;
      } catch (error) {
        await server.kill();
        if (settings.port !== undefined || attempt === 5 || !server.log.includes(PORT_TAKEN)) throw error;
      }
    }
  }

  get port(): number {
    return this.#process.port;
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** Everything the server has written to standard output and standard error, over all restarts. */
  get log(): string {
    return this.#before + this.#process.log;
  }

  connect(options: RespClientOptions = {}): Promise<RespClient> {
    return this.#process.connect(options);
  }

  /** Resolves when the log, from character `from` on, matches; a restart that is under way is waited for. */
  async logged(pattern: RegExp, from = 0, timeoutMs = WAIT_MS): Promise<RegExpExecArray> {
    const deadline = Date.now() + timeoutMs;
    for (;;) {
      const process = this.#process;
      const start = Math.max(0, from - this.#before.length);
      try {
        return await process.logged(pattern, start, deadline - Date.now());
      } catch (error) {
        await this.#relaunched;
        if (process === this.#process) throw error;
      }
    }
  }

  /** Stops the server with a signal. @throws unless it exits with code 0. */
  async stop(signal: 'SIGTERM' | 'SIGINT' = 'SIGTERM'): Promise<void> {
    await this.#end(signal);
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Sends SIGKILL and removes the directory. */
  async kill(): Promise<void> {
    await this.#process.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Stops the server and starts it again with the same address, options and directory. */
  async restart({ crash = false } = {}): Promise<void> {
    this.#relaunched = this.#relaunch(crash);
    await this.#relaunched;
    await this.#process.ready();
  }

  async #relaunch(crash: boolean): Promise<void> {
    await (crash ? this.#process.kill() : this.#end('SIGTERM'));
    this.#before = this.log;
    this.#process = await KvasirProcess.launch(this.directory, this.options, this.settings);
  }

  /** Resolves with [code, signal] once the server has exited by itself. */
  async exit(): Promise<[number | null, NodeJS.Signals | null]> {
    return [await this.#process.exited, this.#process.signal];
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const process = this.#process;
    const timer = setTimeout(() => void process.kill(), WAIT_MS);
    await process.kill(signal);
    clearTimeout(timer);
    const code = await process.exited;
    if (code !== 0) {
      throw new Error(`kvasir-server ended with ${process.signal ?? code} after ${signal}:\n${this.log}`);
    }
  }
}

/**
 * Starts a server with nothing on disk and waits until it serves.
 * @param options its command line, after address and directory
 */
export function startKvasir(
  options: readonly string[] = [],
  settings: KvasirSettings = {},
): Promise<RunningKvasir> {
  return RunningKvasir.start(options, settings);
}

export interface Finished {
  code: number | null;
  signal: NodeJS.Signals | null;
  stdout: string;
  stderr: string;
}

/** Runs the server until it exits by itself. Use it for --version, --help and invalid configurations. */
export async function runKvasir(
  args: readonly string[],
  { stdin = '', env = {}, cwd = tmpdir() }: { stdin?: string; env?: NodeJS.ProcessEnv; cwd?: string } = {},
): Promise<Finished> {
  const child = spawn(process.execPath, [KVASIR_SERVER, ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
    cwd,
  });
  const timer = setTimeout(() => child.kill('SIGKILL'), WAIT_MS);
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString('latin1');
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString('latin1');
  });
  // A program that reads no standard input may be gone before we have written it.
  child.stdin.on('error', () => {});
  child.stdin.end(stdin, 'latin1');
  await once(child, 'close');
  clearTimeout(timer);
  return { code: child.exitCode, signal: child.signalCode, stdout, stderr };
}
