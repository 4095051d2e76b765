/**
 * Writes a server's backup to one destination (docs/internals/backup.md).
 *
 *   Archiver ──► Recorder ──► Chain ──► Publisher ┄┄► upload thread ──► Store
 *   role, slots  AOF or       open      retries,      compression,
 *                snapshots    files     limits        manifest
 *
 * Commands do no work for it: the main thread only samples the size of the AOF and the commit offset.
 */
import { randomBytes } from 'node:crypto';
import type { InfoField } from '../base/info-field.js';
import { type NativeServer, openAddon } from '../native/addon.js';
import type { Rdb } from '../persistence/rdb.js';
import { AofRecorder } from './aof-recorder.js';
import { newChainName, type Origin } from './archive/manifest.js';
import type { Tenure } from './chain.js';
import { Publisher, type PublisherDependencies } from './publisher.js';
import type { Recorder, RecorderContext } from './recorder.js';
import { SnapshotRecorder } from './snapshot-recorder.js';
import { BackupStatus, type Duty } from './status.js';
import { BackupError } from './store/store.js';

const SAMPLE_INTERVAL_MS = 100;
/** A node that was stopped for longer may have been replaced meanwhile, so it claims none of that time. */
const LONGEST_STALL_MS = 2000;
/** A smaller step back of the clock is waited out. */
const LONGEST_CLOCK_STEP_MS = 2000;
const REMEMBERED_CLOCK_STEPS = 16;

export interface ArchiverDependencies extends PublisherDependencies {
  readonly native: NativeServer;
  readonly rdb: Rdb;
  /** The data set is partly loaded, or a script is partly executed. */
  readonly isDatasetInconsistent: () => boolean;
}

interface Run {
  readonly id: string;
  readonly origin: Origin;
  readonly mode: Duty['mode'];
  readonly recorder: Recorder;
  tenure: Tenure | null;
}

/** The clock of the AOF's timestamps. An embedding application may have replaced `Date`. */
const systemTime = (): number => openAddon().systemTimeMs();

export class Archiver {
  readonly #deps: ArchiverDependencies;
  readonly #status: BackupStatus;
  readonly #publisher: Publisher;
  #run: Run | null = null;
  #primarySince: number | null = null;
  #sampledAt = 0;
  #follows: readonly string[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(location: string, deps: ArchiverDependencies) {
    this.#deps = deps;
    this.#status = new BackupStatus(deps.log, systemTime);
    this.#publisher = new Publisher(location, this.#status, deps);
    this.#schedule();
  }

  get isStalled(): boolean {
    return this.#publisher.isStalled;
  }

  infoFields(): InfoField[] {
    const { config } = this.#deps;
    const since = this.#primarySince;
    const mode = this.#mode;
    const intervalMs =
      mode === 'aof'
        ? config.int('backup-upload-interval-ms')
        : config.int('backup-snapshot-interval') * 1000;
    return this.#status.fields(
      since === null ? null : { id: this.#run?.origin.id ?? '', mode, since, intervalMs },
    );
  }

  /** Records the writes so far, and starts the uploads that are due. */
  tick(): void {
    try {
      this.#sample();
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      this.#status.failed(error.message);
    }
    this.#publisher.tick();
  }

  /** Stops recording at once, and waits up to `waitMs` for the store to have what was recorded. */
  close(waitMs: number): Promise<void> {
    clearTimeout(this.#timer);
    this.#endRun();
    return this.#publisher.close(waitMs);
  }

  get #mode(): Duty['mode'] {
    return this.#deps.config.bool('appendonly') ? 'aof' : 'snapshots';
  }

  /** Samples follow the wall clock, so that one falls just after each whole second. */
  #schedule(): void {
    const tick = this.#deps.boundary.wrap('the backup', 'continue', () => {
      this.#schedule();
      this.tick();
    });
    this.#timer = setTimeout(tick, SAMPLE_INTERVAL_MS + 1 - (systemTime() % SAMPLE_INTERVAL_MS)).unref();
  }

  #sample(): void {
    const { shard, isDatasetInconsistent } = this.#deps;
    const now = systemTime();
    if (!shard.isPrimary()) {
      this.#primarySince = null;
      this.#endRun();
      return;
    }
    const elapsedMs = now - this.#sampledAt;
    if (isDatasetInconsistent() || (elapsedMs < 0 && elapsedMs >= -LONGEST_CLOCK_STEP_MS)) return;
    this.#sampledAt = now;
    this.#primarySince = Math.min(now, this.#primarySince ?? now);
    if (elapsedMs < 0) this.#clockWentBack(-elapsedMs);
    const origin = shard.origin();
    if (this.#run?.origin.id !== origin.id || this.#run.mode !== this.#mode) this.#endRun();
    this.#run ??= this.#startRun(origin);
    const run = this.#run;
    const claim = shard.claim();
    this.#status.setSlotsOpen(shard.hasOpenSlots());
    const wasStopped = origin.kind !== 'server' && elapsedMs > LONGEST_STALL_MS;
    if (wasStopped || JSON.stringify(claim) !== JSON.stringify(run.tenure?.claim))
      run.tenure = claim && { claim, since: now };
    run.recorder.sample(now, run.tenure);
    // The owner of the lowest slot applies retention for all shards.
    if (claim !== null && claim.slots[0]?.[0] === claim.assigned[0]?.[0])
      this.#publisher.prune(origin.id, now);
  }

  #clockWentBack(ms: number): void {
    this.#status.noteError(
      `The clock went back by ${Math.round(ms / 1000)} s, so a new backup chain starts.`,
    );
    if (this.#run !== null) this.#follows = [...this.#follows, this.#run.id].slice(-REMEMBERED_CLOCK_STEPS);
    this.#endRun();
    this.#deps.aof.restartTimestamps();
  }

  #startRun(origin: Origin): Run {
    const run = randomBytes(8).toString('hex');
    const context: RecorderContext = {
      ...this.#deps,
      startChain: (contents) =>
        this.#publisher.startChain({
          name: newChainName(this.#sampledAt),
          ...origin,
          run,
          follows: this.#follows,
          ...contents,
        }),
      giveUp: (chain, reason) => this.#publisher.giveUp(chain, reason),
    };
    const mode = this.#mode;
    const recorder = mode === 'aof' ? new AofRecorder(context) : new SnapshotRecorder(context);
    return { id: run, origin, mode, recorder, tenure: null };
  }

  #endRun(): void {
    this.#run?.recorder.stop();
    this.#run = null;
  }
}
