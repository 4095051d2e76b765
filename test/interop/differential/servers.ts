/** Runs the two servers that are compared. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../support/kvasir-process.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { Connection, type Endpoint } from './connection.js';

/** Both servers get exactly these, so that the configuration causes no difference. */
const OPTIONS = [
  ...['--bind', '127.0.0.1', '--save', '', '--appendonly', 'no', '--databases', '16'],
  ...['--enable-debug-command', 'yes', '--enable-protected-configs', 'yes', '--loglevel', 'notice'],
];

export class Server {
  private constructor(
    readonly endpoint: Endpoint,
    private readonly child: ChildProcess,
    readonly folder: string,
  ) {}

  /** Starts `binary` on a free port and waits until it answers PING. */
  static async start(binary: string, options: readonly string[] = []): Promise<Server> {
    const folder = mkdtempSync(join(tmpdir(), 'kvasir-differential-'));
    const endpoint = { host: '127.0.0.1', port: await freePort() };
    const log = join(folder, 'log');
    const child = spawn(
      binary,
      ['--port', String(endpoint.port), '--dir', folder, '--logfile', log, ...OPTIONS, ...options],
      {
        stdio: ['ignore', 'ignore', 'inherit'],
      },
    );
    let failure: string | null = null;
    child.once('error', (error) => {
      failure = error.message;
    });
    child.once('exit', (code, signal) => {
      failure = `exited with ${code ?? signal}`;
    });
    const server = new Server(endpoint, child, folder);
    const deadline = Date.now() + WAIT_MS;
    for (;;) {
      try {
        const probe = await Connection.open(endpoint);
        const reply = await probe.call('PING');
        probe.close();
        if (reply.value === 'PONG') return server;
      } catch {
        // Not listening yet.
      }
      if (failure !== null || Date.now() > deadline) {
        const tail = server.logTail();
        await server.stop();
        throw new Error(`${binary} did not start: ${failure ?? 'no answer to PING'}\n${tail}`);
      }
      await new Promise((next) => setTimeout(next, 25));
    }
  }

  get alive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** The last lines of the server's log, for reports. */
  logTail(lines = 30): string {
    const log = join(this.folder, 'log');
    return existsSync(log) ? readFileSync(log, 'latin1').split('\n').slice(-lines).join('\n') : '';
  }

  async stop(): Promise<void> {
    if (this.alive && this.child.pid !== undefined) {
      const gone = new Promise((resolve) => this.child.once('exit', resolve));
      this.child.kill('SIGKILL');
      await gone;
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}
