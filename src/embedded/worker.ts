/** The thread of a server with `worker: true`. */
import { parentPort, workerData } from 'node:worker_threads';
import { type InstanceSpec, LocalInstance } from './instance.js';
import { claim, toWireError, type WorkerMessage, type WorkerRequest } from './worker-protocol.js';

function post(message: WorkerMessage): void {
  parentPort!.postMessage(message);
}

async function handle(instance: LocalInstance, request: WorkerRequest): Promise<unknown> {
  if (request.method === 'ask') return instance.ask(request.name, ...(request.args as []));
  if (request.method !== 'stop') return instance[request.method]();
  return claim(request.ticket) ? instance.stop(request.save) : undefined;
}

export function serveInWorker(): void {
  const instance = new LocalInstance(workerData as InstanceSpec, true, (state) =>
    post({ type: 'replica', state }),
  );

  parentPort!.on('message', ([id, request]: [number, WorkerRequest]) => {
    handle(instance, request).then(
      (value) => post({ type: 'resolved', id, value }),
      (error: Error) => post({ type: 'rejected', id, error: toWireError(error) }),
    );
  });

  void instance.stopped.then((error) => {
    if (error !== null) post({ type: 'failed', error: toWireError(error) });
    // In a worker this ends only the thread.
    process.exit();
  });
}
