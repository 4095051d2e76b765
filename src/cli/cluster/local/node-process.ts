/** One supervised server process of a local cluster. */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, createReadStream, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { monotonicMs } from '../../../base/clock.js';
import { packageRoot } from '../../../base/package-root.js';
import { formatAddress } from '../../../client/address.js';
import { ToolError } from '../../../client/errors.js';
import { semiSpaceFlags } from '../../launch/semi-space-flag.js';
import type { Report } from '../../report.js';
import type { NodeLayout } from './layout.js';
import { prepareConfig } from './node-config.js';

const FIRST_RESTART_DELAY_MS = 100;
const MAX_RESTART_DELAY_MS = 30_000;
const LOG_TAIL_LINES = 5;
const ENTRY = join(packageRoot, 'dist/bundle/cluster-node.cjs');

export class NodeProcess {
  readonly name: string;
  readonly logFile: string;
  /** Resolves when the node first serves. Never rejects: a failed start rejects `ended`. */
  readonly ready: Promise<void>;
  /** Resolves when the node has exited for good, with whether it shut down cleanly. */
  readonly ended: Promise<boolean>;
  #child: ChildProcess | null = null;
  #stopping = false;
  #hasServed = false;
  #logStart = 0;
  #resolveReady = (): void => {};
  #cancelDelay = (): void => {};

  constructor(
    readonly layout: NodeLayout,
    private readonly report: Report,
  ) {
    this.name = formatAddress(layout.address);
    this.logFile = join(layout.directory, 'kvasir.log');
    this.ready = new Promise((resolve) => {
      this.#resolveReady = resolve;
    });
    this.ended = this.#supervise();
  }

  /** Undefined while the process is not running. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Sends the signal and disables automatic restarts. */
  stop(signal: 'SIGTERM' | 'SIGKILL'): void {
    this.#stopping = true;
    this.#cancelDelay();
    this.#child?.kill(signal);
  }

  async #supervise(): Promise<boolean> {
    let delayMs = FIRST_RESTART_DELAY_MS;
    while (!this.#stopping) {
      const started = monotonicMs();
      const failure = await this.#run().catch((error: Error) => error.message);
      this.#child = null;
      // Death by SIGTERM counts as clean, because that signal kills a server only before it has opened its
      // data.
      if (this.#stopping) return failure === null || failure === 'SIGTERM';
      if (!this.#hasServed)
        throw new ToolError(`${this.name} did not start (${failure}). ${await this.#logTail()}`);
      if (failure === null) {
        this.report.line(`${this.name} was shut down and is not restarted.`);
        return true;
      }
      if (monotonicMs() - started > MAX_RESTART_DELAY_MS) delayMs = FIRST_RESTART_DELAY_MS;
      this.report.warning(
        `${this.name} crashed (${failure}); restarting in ${delayMs} ms. See ${this.logFile}`,
      );
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, delayMs);
        this.#cancelDelay = () => resolve(clearTimeout(timer));
      });
      delayMs = Math.min(2 * delayMs, MAX_RESTART_DELAY_MS);
    }
    return false;
  }

  /** Runs the process once. Resolves with null for exit code 0, or else with the cause. */
  #run(): Promise<string | null> {
    return new Promise((resolve, reject) => {
      const { directory, configFile, overrides } = this.layout;
      const configText = prepareConfig(configFile, overrides);
      const log = openSync(this.logFile, 'a');
      this.#logStart = fstatSync(log).size;
      // Detached, so that Ctrl+C reaches only the supervisor. Standard input keeps passwords out of the process list.
      const child = spawn(process.execPath, [...semiSpaceFlags(), ENTRY, configFile, '-'], {
        cwd: directory,
        detached: true,
        stdio: ['pipe', log, log, 'ipc'],
      });
      closeSync(log);
      this.#child = child;
      child.on('error', reject);
      child.once('exit', (code, signal) => resolve(code === 0 ? null : (signal ?? `exit code ${code}`)));
      child.once('message', () => {
        if (this.#hasServed) this.report.ok(`${this.name} restarted, pid ${child.pid}`);
        this.#hasServed = true;
        this.#resolveReady();
      });
      child.stdin?.on('error', () => {}).end(configText, 'latin1');
    });
  }

  async #logTail(): Promise<string> {
    const log = await text(createReadStream(this.logFile, { start: this.#logStart }));
    return [`${this.logFile} ends with:`, ...log.trim().split('\n').slice(-LOG_TAIL_LINES)].join('\n  ');
  }
}
