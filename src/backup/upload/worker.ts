/** The upload thread. It does all reading, compressing and waiting for the store. */
import { parentPort, workerData } from 'node:worker_threads';
import { DamageError } from '../archive/chain-reader.js';
import { prune, removeChain } from '../archive/retention.js';
import { openStore } from '../store/open.js';
import { BackupError } from '../store/store.js';
import { ChainWriter } from './chain-writer.js';
import type { Request, Result } from './protocol.js';

const store = openStore(workerData);
const writers = new Map<string, ChainWriter>();

/** Returns the chains that retention has removed. */
async function serve(request: Request): Promise<string[]> {
  switch (request.type) {
    case 'publish': {
      const { name } = request.header;
      if (!writers.has(name)) writers.set(name, new ChainWriter(store));
      await writers.get(name)!.publish(request);
      return [];
    }
    case 'close': {
      const writer = writers.get(request.name);
      writers.delete(request.name);
      if (writer?.mayBeRestorable === false) await removeChain(store, request.name);
      return [];
    }
    case 'prune':
      return prune(store, request);
  }
}

parentPort!.on('message', async ([id, request]: [number, Request]) => {
  let result: Result;
  try {
    result = { kind: 'done', removed: await serve(request) };
  } catch (error) {
    const canRetry = error instanceof BackupError && !(error instanceof DamageError);
    result = { kind: canRetry ? 'failed' : 'broken', error: (error as Error).message };
  }
  parentPort!.postMessage([id, result]);
});
