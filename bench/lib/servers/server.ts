import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { portsOf } from '../../../test/support/port-range.js';
import { infoField, RespClient } from './resp.js';

export interface ServerProgram {
  id: string;
  path: string;
  version: string;
}

const START_TIMEOUT_MS = 30_000;
/** A start is polled each millisecond for this long. */
const EXACT_START_MS = 500;
const LOAD_TIMEOUT_MS = 300_000;
const running = new Set<BenchServer>();
const starting = new Set<ChildProcess>();

/** Kills every server that is still running. Called on signals and at exit. */
export function killAllServers(): void {
  for (const child of starting) child.kill('SIGKILL');
  for (const server of running) server.kill();
}

export function describeProgram(id: string, path: string): ServerProgram {
  const out = spawnSync(path, ['--version'], { encoding: 'utf8' });
  if (out.error || out.status !== 0)
    throw new Error(`${path} --version: ${out.error?.message ?? out.stderr}`);
  return { id, path, version: out.stdout.trim() };
}

export const freePort = portsOf(24_000, 8000);

/**
 * A server process with all threads pinned to one core, without persistence. It is paused with SIGSTOP while another one is
 * measured, so that its timers and cache footprint do not interfere.
 */
export class BenchServer {
  private constructor(
    readonly program: ServerProgram,
    readonly port: number,
    readonly pid: number,
    private readonly child: ChildProcess,
    private readonly folder: string,
    readonly client: RespClient,
    /** From the spawn to the first PONG. */
    readonly firstReplyMs: number,
    /** The value of `--requirepass`, with which `client` and kvasir-load log in. */
    readonly password: string | undefined,
  ) {}

  /**
   * @param core a CPU or a list of CPUs, in taskset's syntax
   * @param args further arguments; without `--port`, the server gets a free port
   * @param data a folder with files to load, which the server then owns
   * @param namespace a command prefix, such as one that enters a network namespace; `client` then uses a Unix socket
   */
  static async start(
    program: ServerProgram,
    core: number | string,
    args: readonly string[],
    data?: string,
    namespace: readonly string[] = [],
  ): Promise<BenchServer> {
    const folder = data ?? mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
    const port = args.includes('--port') ? Number(args[args.indexOf('--port') + 1]) : await freePort();
    const password = args.includes('--requirepass') ? args[args.indexOf('--requirepass') + 1] : undefined;
    const log = join(folder, 'log');
    const socket = namespace.length > 0 ? join(folder, 'socket') : null;
    const fd = openSync(log, 'w');
    const spawnedAt = performance.now();
    const child = spawn(
      'taskset',
      ['-c', String(core), ...namespace, program.path, '--port', String(port), '--dir', folder]
        .concat(socket === null ? ['--bind', '127.0.0.1'] : ['--unixsocket', socket])
        .concat(program.id === 'kvrocks' ? [] : ['--save', '', '--appendonly', 'no'])
        .concat(['--maxclients', '4000'])
        .concat(args),
      { stdio: ['ignore', fd, fd] },
    );
    starting.add(child);
    let died: string | null = null;
    child.once('error', (error) => {
      died = error.message;
    });
    child.once('exit', (code, signal) => {
      died ??= `ended with ${signal ?? code}`;
    });
    const deadline = Date.now() + (data === undefined ? START_TIMEOUT_MS : LOAD_TIMEOUT_MS);
    try {
      while (true) {
        if (died !== null) throw new Error(died);
        const client = await RespClient.open(socket ?? port).catch(() => null);
        if (password !== undefined) await client?.command('AUTH', password);
        if (client && (await client.command('PING').catch(() => '')) === 'PONG') {
          const firstReplyMs = performance.now() - spawnedAt;
          const pid = Number(infoField(await client.command('INFO', 'server'), 'process_id') ?? child.pid);
          const server = new BenchServer(program, port, pid, child, folder, client, firstReplyMs, password);
          running.add(server);
          return server;
        }
        client?.close();
        if (Date.now() > deadline) throw new Error('does not answer PING');
        await sleep(performance.now() - spawnedAt < EXACT_START_MS ? 1 : 20);
      }
    } catch (error) {
      child.kill('SIGKILL');
      const tail = readFileSync(log, 'utf8').split('\n').slice(-12).join('\n');
      rmSync(folder, { recursive: true, force: true });
      throw new Error(`${program.path}: ${error instanceof Error ? error.message : error}\n${tail}`);
    } finally {
      starting.delete(child);
    }
  }

  pause(): void {
    process.kill(this.pid, 'SIGSTOP');
  }

  resume(): void {
    process.kill(this.pid, 'SIGCONT');
  }

  /** Gives the main thread one core, and all other threads a core or a list of them. */
  pinThreads(mainCore: number, otherCores: number | string): void {
    execFileSync('taskset', ['-a', '-cp', `${otherCores}`, `${this.pid}`]);
    execFileSync('taskset', ['-cp', `${mainCore}`, `${this.pid}`]);
  }

  /** Resident memory in bytes, now or at its peak. */
  residentBytes(field: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
    const match = new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(
      readFileSync(`/proc/${this.pid}/status`, 'utf8'),
    );
    if (!match) throw new Error(`no ${field}`);
    return Number(match[1]) * 1024;
  }

  /** Resident memory once it stopped changing: background rehashing and freeing have ended. */
  async settledResidentBytes(): Promise<number> {
    let last = this.residentBytes();
    for (let i = 0; i < 40; i++) {
      await sleep(500);
      const now = this.residentBytes();
      if (Math.abs(now - last) <= 64 * 1024) return now;
      last = now;
    }
    return last;
  }

  /** CPU time and time spent waiting for a CPU so far, by default of all live threads, in microseconds. */
  usage(threads: readonly string[] = readdirSync(`/proc/${this.pid}/task`)): {
    cpuUs: number;
    waitedUs: number;
  } {
    let cpu = 0;
    let waited = 0;
    for (const task of threads) {
      const [ran, wait] = readFileSync(`/proc/${this.pid}/task/${task}/schedstat`, 'utf8').split(' ');
      cpu += Number(ran);
      waited += Number(wait);
    }
    return { cpuUs: cpu / 1000, waitedUs: waited / 1000 };
  }

  get log(): string {
    return readFileSync(join(this.folder, 'log'), 'utf8');
  }

  /** Kills the server and returns its data folder, which the caller then owns. */
  keepData(): string {
    this.kill(true);
    return this.folder;
  }

  /** As keepData(), but waits until the process has given back its memory and disk space. */
  async stop(): Promise<string> {
    const exited = once(this.child, 'exit');
    this.kill(true);
    await exited;
    return this.folder;
  }

  /** Kills the server with SIGKILL. Safe to call twice. */
  kill(keep = false): void {
    if (!running.delete(this)) return;
    this.client.close();
    this.child.kill('SIGKILL');
    if (this.pid !== this.child.pid) {
      try {
        process.kill(this.pid, 'SIGKILL');
      } catch {
        // It was a child of the process killed above and is gone already.
      }
    }
    if (!keep) rmSync(this.folder, { recursive: true, force: true });
  }
}
