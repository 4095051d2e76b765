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
import { monotonicMs } from '../base/clock.js';
import type { InfoField } from '../base/info-field.js';
import { type NativeServer, openAddon } from '../native/addon.js';
import type { Rdb } from '../persistence/rdb.js';
import { AofRecorder } from './aof-recorder.js';
import { CLOCK_JUMP_MS, newChainName, type Origin } from './archive/manifest.js';
import type { Tenure } from './chain.js';
import { Publisher, type PublisherDependencies } from './publisher.js';
import type { Recorder, RecorderContext } from './recorder.js';
import { RunHistory } from './run-history.js';
import { SnapshotRecorder } from './snapshot-recorder.js';
import { BackupStatus, type Duty, LONGEST_CLOCK_STEP_MS } from './status.js';
import { BackupError } from './store/store.js';

const SAMPLE_INTERVAL_MS = 100;
/** A node that was stopped for longer may have been replaced meanwhile, so it claims none of that time. */
const LONGEST_STALL_SAMPLES = 20;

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
  /** The wall clock less the monotonic one. */
  #clockOffset = systemTime() - monotonicMs();
  #history: RunHistory | null = null;
  /** Undefined if the node has been a primary since its start, so that the history applies. */
  #standby: RunHistory['standby'];
  #timer: NodeJS.Timeout | undefined;

  constructor(
    location: string,
    deps: ArchiverDependencies,
    private readonly sampleIntervalMs = SAMPLE_INTERVAL_MS,
  ) {
    this.#deps = deps;
    this.#status = new BackupStatus(deps.log, systemTime);
    this.#publisher = new Publisher(location, this.#status, deps, ({ header, committedTo }) =>
      this.#history?.record(header.run, committedTo),
    );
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

  /** Has the present data stored soon. Returns the Unix second that `backup_restorable_time` then reaches; null on a standby. */
  request(): number | null {
    if (!this.#deps.shard.isPrimary()) return null;
    const second = Math.floor(systemTime() / 1000) + 1;
    this.#publisher.requestedTime = second * 1000;
    this.#publisher.forgetSetbacks();
    return second;
  }

  /** Without an AOF, takes a snapshot while the server is blocked. Call it between tick() and close(). */
  recordLastState(): void {
    this.#publisher.forgetSetbacks();
    if (!this.#deps.isDatasetInconsistent()) this.#run?.recorder.recordLastState?.();
  }

  /** Stops recording at once, and waits up to `waitMs` for the store to have what was recorded. */
  close(waitMs: number): Promise<void> {
    clearTimeout(this.#timer);
    this.#endRun();
    return this.#publisher.close(waitMs);
  }

  get gaps(): number {
    return this.#status.gaps;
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
    this.#timer = setTimeout(
      tick,
      this.sampleIntervalMs + 1 - (systemTime() % this.sampleIntervalMs),
    ).unref();
  }

  #sample(): void {
    const { shard, isDatasetInconsistent } = this.#deps;
    const now = systemTime();
    this.#detectClockJump(now);
    if (!shard.isPrimary()) {
      const standby = shard.standby();
      this.#standby = standby && { ...standby, until: now };
      this.#primarySince = null;
      this.#endRun();
      return;
    }
    const elapsedMs = now - this.#sampledAt;
    if (isDatasetInconsistent() || (elapsedMs < 0 && elapsedMs >= -LONGEST_CLOCK_STEP_MS)) return;
    if (elapsedMs < 0) this.#clockWentBack(-elapsedMs);
    this.#sampledAt = now;
    this.#primarySince = Math.min(now, this.#primarySince ?? now);
    const origin = shard.origin();
    const isSameWriter = this.#run?.origin.id === origin.id && this.#run.origin.shard === origin.shard;
    if (!isSameWriter || this.#run?.mode !== this.#mode) this.#endRun();
    this.#run ??= this.#startRun(origin);
    const run = this.#run;
    const claim = shard.claim();
    this.#status.setSlotsOpen(shard.hasOpenSlots());
    const wasStopped = origin.kind !== 'server' && elapsedMs > LONGEST_STALL_SAMPLES * this.sampleIntervalMs;
    if (wasStopped || JSON.stringify(claim) !== JSON.stringify(run.tenure?.claim))
      run.tenure = claim && { claim, since: now };
    run.recorder.sample(now, run.tenure);
    // The owner of the lowest slot applies retention for all shards.
    if (claim !== null && claim.slots[0]?.[0] === claim.assigned[0]?.[0])
      this.#publisher.prune(origin.id, now);
    else if (claim !== null) this.#status.setConflict(undefined);
  }

  #detectClockJump(now: number): void {
    const before = this.#clockOffset;
    this.#clockOffset = now - monotonicMs();
    if (this.#clockOffset - before <= CLOCK_JUMP_MS) return;
    this.#publisher.postponeRetention();
    if (this.#run !== null) this.#run.tenure = null;
  }

  #clockWentBack(ms: number): void {
    this.#status.clockWentBack(ms);
    this.#endRun();
    this.#deps.aof.restartTimestamps();
  }

  #startRun(origin: Origin): Run {
    const run = randomBytes(8).toString('hex');
    if (this.#history?.id !== origin.id)
      this.#history = new RunHistory(this.#deps.config.directory.path, origin.id);
    const last = this.#standby ?? this.#history.standby;
    // A node that was reset since that sample is in another shard, and may be in another cluster.
    const standby = last?.shard === origin.shard ? last : undefined;
    this.#history.standby = standby;
    const replicated =
      standby?.primary === undefined ? undefined : { id: standby.primary, until: standby.until };
    const follows = this.#history.runsAfter(this.#sampledAt + 1);
    const context: RecorderContext = {
      ...this.#deps,
      startChain: (contents) =>
        this.#publisher.startChain({
          name: newChainName(this.#sampledAt),
          ...origin,
          run,
          follows,
          replicated,
          otherShard: standby?.otherShard,
          ...contents,
        }),
      requestedTime: () => this.#publisher.requestedTime,
      giveUp: (chain, reason) => this.#publisher.giveUp(chain, reason),
    };
    const mode = this.#mode;
    const recorder = mode === 'aof' ? new AofRecorder(context) : new SnapshotRecorder(context);
    return { id: run, origin, mode, recorder, tenure: null };
  }

  #endRun(): void {
    if (this.#run === null) return;
    this.#history?.record(this.#run.id, this.#sampledAt);
    this.#run.recorder.stop();
    this.#run = null;
  }
}
