/**
 * A running application. Its programs know only the variable URL.
 *
 * A producer adds each line of its standard input as a job, and prints `OK` or else the error. A job that runs appends itself as
 * a line to the file in the variable DONE.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFailed, onTestFinished } from 'vitest';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { type Application, DIRECTORY, settingsInGuide } from './applications.js';

const PAUSE_MS = 250;
/** A producer waits while this many jobs do, so that a slow machine builds up no backlog. */
const MAX_WAITING = 10;

const hasEnded = ({ child }: ToolProcess): boolean => child.exitCode !== null || child.signalCode !== null;

/** An application that keeps adding jobs, which are named `job-DATABASE-NUMBER`. */
export class Tenant {
  readonly acknowledged: string[] = [];
  isPaused = false;
  readonly #doneFile = join(temporaryDirectory(), 'done');
  readonly #processes = new Set<ToolProcess>();
  readonly #url: string;
  #worker: ToolProcess | undefined;
  #adding: Promise<unknown> = Promise.resolve();

  constructor(
    readonly application: Application,
    readonly db: number,
    url: string,
  ) {
    writeFileSync(this.#doneFile, '');
    this.#url = url + settingsInGuide(application).query;
    this.startWorker();
    void this.#produce(this.#start(application.producer));
  }

  startWorker(): void {
    if (this.application.worker !== undefined) this.#worker = this.#start(this.application.worker);
  }

  async stopWorker(): Promise<void> {
    this.#processes.delete(this.#worker!);
    await this.#worker!.kill('SIGTERM');
  }

  /** @throws if one of its programs has ended */
  get done(): Set<string> {
    const ended = [...this.#processes].find(hasEnded);
    if (ended !== undefined) throw new Error(`${ended.child.spawnargs.join(' ')} has ended`);
    return new Set(this.#readDone());
  }

  /** Resolves once no job is being added. */
  async pause(): Promise<void> {
    this.isPaused = true;
    await this.#adding;
  }

  #readDone(): string[] {
    return readFileSync(this.#doneFile, 'utf8').match(/^.+(?=\n)/gm) ?? [];
  }

  #isAhead(): boolean {
    const done = new Set(this.#readDone());
    const latest = this.acknowledged.slice(-MAX_WAITING);
    return (
      !this.application.isBroadcast && latest.length === MAX_WAITING && !latest.some((job) => done.has(job))
    );
  }

  #start(command: string): ToolProcess {
    // In a session of its own, so that the children of a worker end with it.
    const program = new ToolProcess(['setsid', 'env', '-C', DIRECTORY, ...command.split(' ')], {
      URL: this.#url,
      RQ_REDIS_URL: this.#url,
      DONE: this.#doneFile,
    });
    this.#processes.add(program);
    onTestFailed(() => {
      const problems = `${program.stdout}${program.stderr}`.replace(/^OK\n/gm, '');
      console.log(`--- ${command}\n${problems.slice(-4000)}`);
    });
    onTestFinished(() => {
      if (!hasEnded(program)) process.kill(-program.child.pid!, 'SIGKILL');
    });
    return program;
  }

  async #produce(producer: ToolProcess): Promise<void> {
    const { child } = producer;
    const outcomes = createInterface(child.stdout)[Symbol.asyncIterator]();
    const add = async (job: string) => {
      child.stdin.write(`${job}\n`);
      if ((await outcomes.next()).value === 'OK') this.acknowledged.push(job);
    };
    for (let number = 0; !hasEnded(producer); await sleep(PAUSE_MS)) {
      if (!this.isPaused && !this.#isAhead()) this.#adding = add(`job-${this.db}-${number++}`);
      await this.#adding;
    }
  }
}
