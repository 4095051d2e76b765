/** Serves the requests that the main thread sends to the upload thread. */
import { DamageError } from '../archive/chain-reader.js';
import { Retention, removeChain } from '../archive/retention.js';
import { BackupError, type Store } from '../store/store.js';
import { ChainWriter, ManifestRefusedError } from './chain-writer.js';
import type { Request, Result } from './protocol.js';

export class UploadService {
  readonly #writers = new Map<string, ChainWriter>();
  readonly #retention: Retention;

  constructor(private readonly store: Store) {
    this.#retention = new Retention(store);
  }

  /** Never rejects. */
  serve(request: Request): Promise<Result> {
    return this.#run(request).catch((error: Error) => {
      if (error instanceof ManifestRefusedError) return { kind: 'refused', error: error.message };
      const canRetry = error instanceof BackupError && !(error instanceof DamageError);
      return { kind: canRetry ? 'failed' : 'broken', error: error.message };
    });
  }

  async #run(request: Request): Promise<Result> {
    const { store } = this;
    switch (request.type) {
      case 'publish': {
        const { name } = request.header;
        if (!this.#writers.has(name)) this.#writers.set(name, new ChainWriter(store));
        await this.#writers.get(name)!.publish(request);
        return { kind: 'done', device: store.device?.() };
      }
      case 'close': {
        const writer = this.#writers.get(request.name);
        this.#writers.delete(request.name);
        if (writer?.mayBeRestorable === false) await removeChain(store, request.name);
        return { kind: 'done' };
      }
      case 'prune':
        return { kind: 'done', pruned: await this.#retention.prune(request) };
    }
  }
}
