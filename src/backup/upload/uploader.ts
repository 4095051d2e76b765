/** The main thread's handle on an upload thread (worker.ts). */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { monotonicMs } from '../../base/clock.js';
import { packageRoot } from '../../base/package-root.js';
import type { Request, Result } from './protocol.js';

const STALL_MS = 1000;
/** V8 would let it grow to 48 MB in a long upload. */
const YOUNG_GENERATION_MB = 3;

export class Uploader {
  readonly #worker: Worker;
  readonly #pending = new Map<number, (result: Result) => void>();
  #nextId = 0;
  #busySince = 0;
  /** The result of every request once the thread has ended. */
  #ended: Result | null = null;

  constructor(location: string) {
    this.#worker = new Worker(join(packageRoot, 'dist/bundle/backup/upload/worker.js'), {
      workerData: location,
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
    });
    this.#worker.on('message', ([id, result]: [number, Result]) => {
      this.#pending.get(id)?.(result);
      this.#pending.delete(id);
    });
    this.#worker.on('error', (error: Error) => this.#end(`The upload thread failed: ${error.message}`));
    this.#worker.on('exit', () => this.#end('The upload thread has ended.'));
    this.#worker.unref();
  }

  get hasEnded(): boolean {
    return this.#ended !== null;
  }

  /** The thread may be in a call to a hung mount, which close() cannot interrupt. */
  get isStalled(): boolean {
    return this.#pending.size > 0 && monotonicMs() - this.#busySince > STALL_MS;
  }

  /** Never rejects. */
  send(request: Request): Promise<Result> {
    return new Promise((resolve) => {
      if (this.#ended !== null) return resolve(this.#ended);
      if (this.#pending.size === 0) this.#busySince = monotonicMs();
      this.#pending.set(++this.#nextId, resolve);
      this.#worker.postMessage([this.#nextId, request]);
    });
  }

  close(): void {
    void this.#worker.terminate();
  }

  #end(error: string): void {
    this.#ended ??= { kind: 'broken', error };
    for (const resolve of this.#pending.values()) resolve(this.#ended);
    this.#pending.clear();
  }
}
