/** Files that the core writes from walks over the keyspace while the loop goes on (native/core/engine/background_save.h). */

import type { NativeServer } from '../native/addon.js';
import type { SaveFailure, SaveFileOptions } from '../native/rdb.js';
import { monotonicSeconds } from './effects.js';

/** `unstorable`: the version of the file cannot hold the value of a key, which `error` tells as "<db> <key>". */
export type WriteFailure = SaveFailure;

export interface RunningWrite {
  /** Ends it without a word; what has been written stays. */
  cancel(): void;
}

export class SnapshotFiles {
  /** How many have been begun. */
  begun = 0;
  /** How long starting the last one blocked the event loop. */
  lastStartUs = 0;
  /** When the last one began, in monotonic seconds. */
  lastBegan = 0;
  readonly #native: NativeServer;
  readonly #ended = new Map<number, (failure: WriteFailure | null) => void>();

  constructor(native: NativeServer) {
    this.#native = native;
  }

  get busy(): boolean {
    return this.#ended.size > 0;
  }

  /** Begins to write what all databases hold now; `ended` is called when it is synced, or has failed. */
  begin(
    path: string,
    options: SaveFileOptions,
    ended: (failure: WriteFailure | null) => void,
  ): RunningWrite | WriteFailure {
    return this.#start(() => this.#native.rdb.beginSave(path, options), ended);
  }

  /** The same into the connections of replicas. */
  beginSync(
    clients: readonly number[],
    options: SaveFileOptions,
    ended: (failure: WriteFailure | null) => void,
  ): RunningWrite | WriteFailure {
    return this.#start(() => this.#native.rdb.beginSync(clients, options), ended);
  }

  #start(
    begin: () => number | WriteFailure,
    ended: (failure: WriteFailure | null) => void,
  ): RunningWrite | WriteFailure {
    const native = this.#native;
    const before = performance.now();
    const id = begin();
    if (typeof id !== 'number') return id;
    this.lastStartUs = Math.ceil((performance.now() - before) * 1000);
    this.lastBegan = monotonicSeconds();
    this.begun++;
    this.#ended.set(id, ended);
    return {
      cancel: () => {
        this.#ended.delete(id);
        native.rdb.cancelSave(id);
      },
    };
  }

  /** Handles the end of a background save. */
  report(id: number, failure: WriteFailure | null): void {
    const ended = this.#ended.get(id);
    this.#ended.delete(id);
    ended?.(failure);
  }
}
