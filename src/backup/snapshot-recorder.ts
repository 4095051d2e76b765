/** Records a server without an AOF: each chain is one snapshot. It does not touch `dbfilename`. */
import { close, openSync, unlinkSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { joinPath } from '../config/directory.js';
import type { SaveFailure } from '../native/rdb.js';
import { type SnapshotJob, unknownOutcome } from '../persistence/snapshot-jobs.js';
import type { Span } from './archive/manifest.js';
import type { Chain, Tenure } from './chain.js';
import type { Recorder, RecorderContext } from './recorder.js';

/** After a change of slots, a snapshot is taken once they have stayed the same for this long. */
const SETTLE_MS = 5000;
const FINISHED_JOB: SnapshotJob = { onEnd: (subscriber) => subscriber({ kind: 'done' }), cancel: () => {} };

interface Snapshot {
  readonly chain: Chain;
  readonly span: Span;
  readonly claim: string;
  readonly lastWrite: number;
  /** Null once it has ended. */
  job: SnapshotJob | null;
}

export class SnapshotRecorder implements Recorder {
  readonly #context: RecorderContext;
  #last: Snapshot | null = null;
  /** The last sample with a claim. A node without one accepts no writes. */
  #served: { readonly time: number; readonly tenure: Tenure } | null = null;

  constructor(context: RecorderContext) {
    this.#context = context;
  }

  sample(now: number, tenure: Tenure | null): void {
    const { aof, rdb } = this.#context;
    const last = this.#last;
    if (tenure !== null) this.#served = { time: now, tenure };
    if (last?.chain.isClosed) last.job?.cancel('unneeded');
    this.#commit();
    if (tenure === null || !this.#isDue(now, tenure) || rdb.saving || aof.rewriting) return;
    if (last === null || last.chain.isClosed) this.#start(now, tenure, (path) => rdb.startCopy(path));
    else if (last.chain.failures > 0)
      this.#context.giveUp(last.chain, 'A snapshot was not stored before the next was due.');
  }

  recordLastState(): void {
    if (this.#served === null) return;
    const { rdb, giveUp } = this.#context;
    const { time, tenure } = this.#served;
    this.stop();
    this.#start(
      Math.max(time, (this.#last?.span.to ?? 0) + 1),
      tenure,
      (path) => rdb.writeCopy(path) ?? FINISHED_JOB,
    );
    this.#commit();
    if (this.#last?.chain.isSealed === false) giveUp(this.#last.chain, 'The last writes were not committed.');
  }

  stop(): void {
    this.#last?.job?.cancel('unneeded');
    if (this.#last !== null) this.#last.chain.isSealed = true;
  }

  #commit(): void {
    const last = this.#last;
    if (last?.job !== null || last.chain.isSealed || !this.#context.shard.isCommitted(last.lastWrite)) return;
    last.chain.commit(last.span);
    last.chain.isSealed = true;
  }

  get #intervalMs(): number {
    return this.#context.config.int('backup-snapshot-interval') * 1000;
  }

  /** Snapshots are due at multiples of the interval, so that all shards take theirs together. */
  #isDue(now: number, { claim, since }: Tenure): boolean {
    const last = this.#last;
    if (last === null || (last.chain.isClosed && last.chain.publications === 0)) return true;
    if (Math.floor(now / this.#intervalMs) !== Math.floor(last.span.to / this.#intervalMs)) return true;
    const requested = this.#context.requestedTime();
    if (last.span.to < requested && requested <= now) return true;
    return now - since >= SETTLE_MS && JSON.stringify(claim) !== last.claim;
  }

  #start(now: number, tenure: Tenure, save: (path: string) => SnapshotJob | SaveFailure): void {
    const { config, shard } = this.#context;
    const chain = this.#context.startChain({ baseFormat: 'rdb', snapshotIntervalMs: this.#intervalMs });
    if (chain === null) return;
    const path = joinPath(config.directory.path, `temp-backup-${chain.header.name}.rdb`);
    let fd = -1;
    const discard = (error: string | null): void => {
      if (fd >= 0) close(fd, () => {});
      if (error === null) chain.close();
      else this.#context.giveUp(chain, `Cannot write ${toUtf8(path)}: ${error}`);
    };
    let job: SnapshotJob | SaveFailure;
    try {
      fd = openSync(toPath(path), 'wx+', 0o600);
      job = save(path);
      // Without a name, the file cannot outlast a crash.
      unlinkSync(toPath(path));
    } catch (error) {
      job = { operation: 'open', error: strerror(error) };
    }
    if ('operation' in job) {
      discard(job.error);
      return;
    }
    const span = chain.spanUntil(now, 0, tenure)!;
    const claim = JSON.stringify(tenure.claim);
    const snapshot: Snapshot = { chain, span, claim, lastWrite: shard.lastWrite(), job };
    this.#last = snapshot;
    job.onEnd((outcome) => {
      snapshot.job = null;
      switch (outcome.kind) {
        case 'done':
          return chain.isClosed ? discard(null) : chain.addBase(fd);
        case 'failed':
          return discard(outcome.failure.error);
        case 'cancelled':
          return discard(null);
        default:
          return unknownOutcome(outcome);
      }
    });
  }
}
