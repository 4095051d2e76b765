/** The upload thread. It does all reading, compressing and waiting for the store. */
import { parentPort, workerData } from 'node:worker_threads';
import { openStore } from '../store/open.js';
import type { Request } from './protocol.js';
import { UploadService } from './service.js';

const service = new UploadService(openStore(workerData));

parentPort!.on('message', async ([id, request]: [number, Request]) => {
  parentPort!.postMessage([id, await service.serve(request)]);
});
