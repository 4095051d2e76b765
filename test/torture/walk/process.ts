/** One run of a Kvasir or Valkey server, from its start to its exit. */
import { type ChildProcess, spawn } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type RespArgument, RespClient, RespError, type RespValue } from '../../support/resp-client.js';
import { type Info, parseInfo } from '../server.js';

export interface Program {
  readonly kind: 'kvasir' | 'valkey';
  readonly path: string;
}

export type Parameters = Record<string, string | number>;

export interface Launch {
  readonly name: string;
  readonly program: Program;
  /** A command prefix for the server's command line. It must exec the server. */
  readonly wrapper?: readonly string[];
  readonly host?: string;
  readonly port: number;
  readonly directory: string;
  readonly parameters: Parameters;
  readonly logFile: string;
  readonly patienceMs: number;
  readonly extraOptions?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/** A violated guarantee. */
export class Finding extends Error {}

/** The reply to a request whose connection was lost. */
export const DISCONNECTED = new RespError('DISCONNECTED');

const SANITIZER_REPORT = /^.*(?:ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|: runtime error: ).*$/m;
const FAILED_ASSERTION = /^.*ASSERTION FAILED.*$/m;

/** Whether a client's error means that the peer has gone. A timeout or a malformed reply does not. */
export const isDisconnection = (error: unknown): boolean =>
  error instanceof Error && ('code' in error || error.message === 'connection closed');

/** Polls `holds` until it is true. Reports a hang after `patienceMs`. */
export async function eventually(
  what: () => string,
  patienceMs: number,
  holds: () => Promise<boolean> | boolean,
): Promise<void> {
  let waited = 0;
  for (let pause = 5; ; pause = Math.min(2 * pause, 100)) {
    const started = performance.now();
    if (await holds()) return;
    if (waited > patienceMs) throw new Finding(`hang: ${what()}`);
    await sleep(pause);
    // Count at most a second per poll, so that a stall of the whole machine does not use up the timeout.
    waited += Math.min(performance.now() - started, 1000);
  }
}

const running = new Set<ServerProcess>();
process.on('exit', () => {
  for (const server of running) server.signal('SIGKILL');
});

export class ServerProcess {
  log = '';
  /** The exit code or the signal; undefined while the process runs. */
  ending: number | NodeJS.Signals | undefined;
  readonly exited: Promise<void>;
  control!: RespClient;
  readonly #child: ChildProcess;

  constructor(private readonly launch: Launch) {
    const { program, wrapper = [], host = '127.0.0.1', port, directory, extraOptions = [] } = launch;
    const parameters = { port, bind: host, dir: directory, save: '', ...launch.parameters };
    const options = Object.entries(parameters).flatMap(([name, value]) => [
      `--${name}`,
      ...`${value}`.split(' '),
    ]);
    const [command, ...args] =
      program.kind === 'kvasir'
        ? [...wrapper, process.execPath, program.path, ...options, ...extraOptions]
        : [...wrapper, program.path, ...options];
    const env = { ...process.env, ...launch.env, ...(program.kind === 'valkey' && { LD_PRELOAD: '' }) };
    // Its own process group, so that signals reach Valkey's children too.
    this.#child = spawn(command!, args, {
      cwd: directory,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    running.add(this);
    for (const output of [this.#child.stdout!, this.#child.stderr!]) {
      output.setEncoding('latin1').on('data', (text: string) => {
        this.log += text;
      });
    }
    this.exited = new Promise((resolve) => {
      this.#child.on('close', (code, signal) => {
        running.delete(this);
        this.ending = code ?? signal!;
        appendFileSync(launch.logFile, `${this.log}--- ended with ${this.ending}\n`, 'latin1');
        resolve();
      });
    });
  }

  get alive(): boolean {
    return this.ending === undefined;
  }

  /** The first line of a report by a sanitizer or an assertion. */
  get defect(): string | undefined {
    return (SANITIZER_REPORT.exec(this.log) ?? FAILED_ASSERTION.exec(this.log))?.[0];
  }

  get lastWarnings(): string {
    const warnings = this.log.match(/(?<= # )(?!WARNING).*/g) ?? [this.log.slice(-300)];
    return warnings.slice(-3).join(' | ').slice(0, 500);
  }

  /** Returns false if the process exits instead of serving. */
  async ready(): Promise<boolean> {
    const { name, patienceMs } = this.launch;
    await eventually(
      () => `${name} does not start`,
      patienceMs,
      () => !this.alive || this.log.includes('Ready to accept connections'),
    );
    await this.#reconnect();
    return this.alive;
  }

  connect(): Promise<RespClient> {
    const { host = '127.0.0.1', port, patienceMs } = this.launch;
    return RespClient.connect({ host, port, timeoutMs: patienceMs });
  }

  /** Returns `DISCONNECTED` only when the process has ended or the control connection has been replaced. */
  async send(...args: RespArgument[]): Promise<RespValue> {
    if (!this.alive) return DISCONNECTED;
    const { control } = this;
    try {
      return await control.send(...args);
    } catch (error) {
      if (!isDisconnection(error)) throw new Finding(`${this.launch.name}: ${args.join(' ')}: ${error}`);
      if (control === this.control) await this.#reconnect();
      return DISCONNECTED;
    }
  }

  /** @throws on an error reply */
  async call(...args: RespArgument[]): Promise<RespValue> {
    const reply = await this.send(...args);
    if (reply instanceof RespError)
      throw new Finding(`${this.launch.name}: ${args.join(' ')}: ${reply.message}`);
    return reply;
  }

  async info(...sections: string[]): Promise<Info> {
    return parseInfo(await this.call('INFO', ...sections));
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.alive) return;
    try {
      process.kill(signal === 'SIGTERM' ? this.#child.pid! : -this.#child.pid!, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  kill(): Promise<void> {
    this.signal('SIGKILL');
    return this.exited;
  }

  async #reconnect(): Promise<void> {
    const connected = async (): Promise<boolean> => {
      try {
        const control = await this.connect();
        // Exempt the control connection from maxmemory-clients. The reply also shows that the server is not
        // exiting.
        await control.send('CLIENT', 'NO-EVICT', 'on');
        this.control = control;
        return true;
      } catch (error) {
        if (isDisconnection(error)) return false;
        throw error;
      }
    };
    await eventually(
      () => `${this.launch.name} neither accepts connections nor exits`,
      this.launch.patienceMs,
      async () => !this.alive || (await connected()),
    );
  }
}
