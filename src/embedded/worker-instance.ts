/** Runs a LocalInstance on a worker thread (worker.ts) and forwards calls to it. */
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { packageRoot } from '../base/package-root.js';
import { ServerError } from '../base/server-error.js';
import { type Channel, SocketChannel } from './calls/channels.js';
import { wouldBlock } from './calls/synchronous.js';
import { closedError } from './errors.js';
import type { Endpoint, Instance, InstanceSpec, ReplicaListener } from './instance.js';
import type { AskKit } from './testing/control.js';
import {
  claim,
  fromWireError,
  toWireError,
  type WorkerMessage,
  type WorkerRequest,
} from './worker-protocol.js';

/** How long stop() waits for a thread that is stuck in a command, such as an endless script. */
const TERMINATE_AFTER_MS = 2000;
/** The same limit when there is data to save. stop() then gives up instead of terminating the thread. */
const GIVE_UP_AFTER_MS = 10_000;

export class WorkerInstance implements Instance {
  readonly stopped: Promise<Error | null>;
  endpoint: Endpoint | undefined;
  readonly #worker: Worker;
  readonly #usesFiles: boolean;
  readonly #pending = new Map<
    number,
    { resolve: (value: unknown) => void; reject: (error: Error) => void }
  >();
  #nextId = 0;
  #failure: Error | null = null;
  #exited = false;

  constructor(spec: InstanceSpec, usesFiles: boolean, onReplicaState: ReplicaListener) {
    this.#usesFiles = usesFiles;
    // The application's loaders and flags, such as --input-type, do not apply to this file.
    this.#worker = new Worker(join(packageRoot, 'dist/bundle/library-worker.cjs'), {
      workerData: spec,
      execArgv: [],
    });
    this.#worker.on('message', (message: WorkerMessage) =>
      message.type === 'replica' ? onReplicaState(message.state) : this.#onMessage(message),
    );
    this.#worker.on('error', (error: Error) => {
      this.#failure = fromWireError(toWireError(error));
    });
    this.stopped = new Promise((resolve) => {
      this.#worker.once('exit', () => {
        this.#exited = true;
        this.endpoint = undefined;
        for (const { reject } of this.#pending.values()) reject(this.#failure ?? closedError());
        resolve(this.#failure);
      });
    });
    this.#worker.unref();
  }

  async start(): Promise<Endpoint> {
    this.endpoint = (await this.#request({ method: 'start' })) as Endpoint;
    return this.endpoint;
  }

  connect(onNews: () => void): Channel {
    return new SocketChannel(this.connectSocket(), onNews);
  }

  connectSocket(): Promise<number> {
    return this.#request({ method: 'connectSocket' }) as Promise<number>;
  }

  callers(): never {
    throw wouldBlock('worker');
  }

  readonly ask: AskKit = (name, ...args) => this.#request({ method: 'ask', name, args }) as Promise<never>;

  stop(save: boolean): Promise<void> {
    const ticket = new Int32Array(new SharedArrayBuffer(4));
    const mustSave = save && this.#usesFiles;
    return new Promise((resolve, reject) => {
      const onStuck = (): void => {
        if (!claim(ticket)) return;
        if (mustSave) reject(busyError());
        else void this.#worker.terminate();
      };
      const timer = setTimeout(onStuck, mustSave ? GIVE_UP_AFTER_MS : TERMINATE_AFTER_MS);
      this.#request({ method: 'stop', save, ticket })
        .finally(() => clearTimeout(timer))
        .then(
          () => resolve(),
          (error: Error) => (this.#exited ? resolve() : reject(error)),
        );
    });
  }

  #request(request: WorkerRequest): Promise<unknown> {
    if (this.#exited) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#pending.set(id, { resolve, reject });
      this.#worker.postMessage([id, request]);
    });
  }

  #onMessage(message: WorkerMessage): void {
    if (message.type === 'failed') {
      this.#failure = fromWireError(message.error);
      return;
    }
    // Under `node --watch`, Node itself posts the files that the worker imports.
    if (message.type !== 'resolved' && message.type !== 'rejected') return;
    const { resolve, reject } = this.#pending.get(message.id)!;
    this.#pending.delete(message.id);
    if (message.type === 'resolved') resolve(message.value);
    else reject(fromWireError(message.error));
  }
}

function busyError(): ServerError {
  return new ServerError(
    'ERR_KVASIR_SHUTDOWN',
    'The data cannot be saved while a long command or script runs. The server is still running; ' +
      'close({ save: false }) closes it without saving.',
  );
}
