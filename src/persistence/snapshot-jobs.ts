/**
 * Background snapshots: BGSAVE, AOF rewrites and full syncs. The core writes them (native/core/engine/persistence/background_save.h).
 *
 * A job ends exactly once, and each subscriber receives the outcome exactly once, whatever the cause.
 */

import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Cancel } from '../base/file-steps.js';
import type { NativeServer } from '../native/addon.js';
import type { SaveFailure, SaveFileOptions } from '../native/rdb.js';

export type CancelReason =
  /** BGSAVE CANCEL, or a CONFIG SET that ends an AOF rewrite. */
  | 'command'
  /** FLUSHALL, a foreground save or a full sync has superseded the snapshot or its file. */
  | 'replaced'
  /** The last replica that waited for the snapshot has disconnected. */
  | 'unneeded'
  | 'shutdown';

export type SnapshotOutcome =
  /** The file is complete, synced and installed, or the last byte is queued for the replicas. */
  | { readonly kind: 'done' }
  | { readonly kind: 'failed'; readonly failure: SaveFailure }
  /** Not an error: it must not stop writes or delay the next snapshot. */
  | { readonly kind: 'cancelled'; readonly reason: CancelReason };

/** A subscriber must not start another snapshot: a job can end in the middle of a command or script. */
export type SnapshotSubscriber = (outcome: SnapshotOutcome) => void;

export interface SnapshotJob {
  /** Subscribers are called in the order of subscription; at once if the job has ended. */
  onEnd(subscriber: SnapshotSubscriber): void;
  /** Delivers `cancelled` before it returns, and leaves the partial file. Does nothing if the job has ended. */
  cancel(reason: CancelReason): void;
}

/** Puts a complete file in its place, in the background. */
export type Install = (done: (failure: SaveFailure | null) => void) => Cancel;

/** For the default branch of a switch over outcomes: it does not compile if a case is missing. */
export function unknownOutcome(outcome: never): never {
  throw new Error(`Unknown snapshot outcome: ${JSON.stringify(outcome)}`);
}

/** The snapshot had no room for the old values of changed keys. That says nothing about the disk. */
export const isGivenUp = (failure: SaveFailure): boolean => failure.operation === 'given-up';

class Job implements SnapshotJob {
  /** Native events that must still arrive before the job is done. */
  pendingEvents: number;
  #outcome: SnapshotOutcome | null = null;
  readonly #subscribers: SnapshotSubscriber[] = [];

  constructor(
    pendingEvents: number,
    private readonly install: Install | undefined,
  ) {
    this.pendingEvents = pendingEvents;
  }

  onEnd(subscriber: SnapshotSubscriber): void {
    if (this.#outcome === null) this.#subscribers.push(subscriber);
    else subscriber(this.#outcome);
  }

  cancel(reason: CancelReason): void {
    this.end({ kind: 'cancelled', reason });
  }

  countEvent(): void {
    if (--this.pendingEvents > 0) return;
    const done = (failure: SaveFailure | null) =>
      this.end(failure ? { kind: 'failed', failure } : { kind: 'done' });
    if (this.install === undefined) done(null);
    else this.#subscribers.unshift(this.install(done));
  }

  end(outcome: SnapshotOutcome): void {
    if (this.#outcome !== null) return;
    this.#outcome = outcome;
    // An exception in one subscriber must not keep the outcome from the others.
    const errors: unknown[] = [];
    for (const subscriber of this.#subscribers.splice(0)) {
      try {
        subscriber(outcome);
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

export class SnapshotJobs {
  /** Jobs started since CONFIG RESETSTAT. */
  started = 0;
  /** How long starting the last job blocked the event loop. */
  lastStartUs = 0;
  readonly #native: NativeServer;
  /** By native ID. */
  readonly #running = new Map<number, Job>();
  /** The core has one pipe to replicas, so at most one job uses it. */
  #diskless: Job | null = null;

  constructor(
    native: NativeServer,
    private readonly boundary: ErrorBoundary,
  ) {
    this.#native = native;
  }

  /** Starts writing the current contents of all databases to a file. */
  startFile(path: string, options: SaveFileOptions, install?: Install): SnapshotJob | SaveFailure {
    const guarded: Install | undefined =
      install && ((done) => install(this.boundary.wrap('the end of a save', 'continue', done)));
    return this.#start(() => this.#native.rdb.beginSave(path, options), false, guarded);
  }

  /** Starts writing the current contents of all databases to the connections of replicas. */
  startDiskless(clients: readonly number[], options: SaveFileOptions): SnapshotJob | SaveFailure {
    if (this.#diskless !== null) return { operation: 'pipe', error: 'A diskless sync is already running' };
    return this.#start(() => this.#native.rdb.beginSync(clients, options), true);
  }

  /** Handles the event `saved`. */
  onSaved(id: number): void {
    this.#running.get(id)?.countEvent();
  }

  /** Handles the event `save-failed`. */
  onSaveFailed(id: number, failure: SaveFailure): void {
    this.#running.get(id)?.end({ kind: 'failed', failure });
  }

  /** Handles the event `dataset-read`, which may come before or after `saved`. */
  onPipeDrained(): void {
    this.#diskless?.countEvent();
  }

  #start(begin: () => number | SaveFailure, diskless: boolean, install?: Install): SnapshotJob | SaveFailure {
    const before = performance.now();
    const id = begin();
    if (typeof id !== 'number') return id;
    this.lastStartUs = Math.ceil((performance.now() - before) * 1000);
    this.started++;
    const job = new Job(diskless ? 2 : 1, install);
    this.#running.set(id, job);
    if (diskless) this.#diskless = job;
    this.#updateAofSaving();
    job.onEnd(() => {
      this.#running.delete(id);
      if (diskless) {
        this.#diskless = null;
        // Close the pipe first, because the writer thread may be blocked on it.
        this.#native.replication.closeDatasetPipe();
      }
      this.#native.rdb.cancelSave(id);
      this.#updateAofSaving();
    });
    return job;
  }

  /**
   * Tells the AOF whether a snapshot is being written to disk, for no-appendfsync-on-rewrite. A diskless sync
   * does not count.
   */
  #updateAofSaving(): void {
    this.#native.aof.setSaving([...this.#running.values()].some((job) => job !== this.#diskless));
  }
}
