/**
 * Runs the control plane of a cluster or group on a server: settles it, saves its files, tells the copy's keeper what happens to
 * the data, and departs. The simulator runs this class too, and replaces only the clock, the disk, the network and the core.
 */
import {
  type CopyEvent,
  type FileMark,
  type Lineage,
  NO_RETENTION,
  type ResumePoint,
  rdbMark,
  unknownCopy,
} from './copy.js';
import type { CopyKeeper } from './copy-keeper.js';
import type { ReplicationPlane, ShardCore } from './core.js';
import { type Recovered, recover, type Verdict } from './recover.js';

/** The wait before a failed save is repeated, in ms. */
const RETRY_SAVE = 1000;

/** Lets a node hand its duties to other nodes before it stops. */
export interface Departure {
  /** `failover`: SHUTDOWN FAILOVER. */
  begin(failover: boolean): void;
  isDone(): boolean;
  /** The other nodes would be worse off if this one stopped now. The wait then lasts up to `shutdown-timeout`. */
  isNeeded(): boolean;
  /** Undoes `begin`: the shutdown does not happen. */
  cancel(): void;
}

/** A node of the controller. */
export interface HostedNode {
  readonly copy: CopyKeeper;
  readonly departure: Departure;
  /** The shard that the state has it in. */
  readonly shard: string;
  /** The shard and term in which it replicates. */
  readonly following: Omit<Lineage, 'since'> | null;
  /** By the state, another node of its shard has every committed write. */
  readonly hasOtherCopy: boolean;
  /** Writes the controller's file anew. Returns false on failure. */
  rewriteFile(): boolean;
  /** Another server may use the files from now on. */
  closeFile(): void;
  /** Records that this process will send nothing more. */
  stopped(): void;
}

export interface HostedPlane {
  /** Null under gossip, and before a node has joined its group. */
  node(): HostedNode | null;
  /** Runs the pending work, and gives the core its result. */
  settle(): void;
  /** The time until settle() next has work, in ms; null if another timer sees to that. */
  wakeIn(): number | null;
}

export interface HostClock {
  /** Monotonic ms. */
  now(): number;
  /** Runs `work` after the input that has arrived was read. */
  soon(work: () => void): void;
  /** Sets the only timer; null clears it. */
  setTimer(delay: number | null, work: () => void): void;
}

export interface HostWorld {
  readonly clock: HostClock;
  readonly core: ShardCore;
  /** Writes nodes.conf or group.conf. Returns false on failure. */
  saveConf(): boolean;
  /** Writes nodes.conf without waiting for the disk. Returns false while an earlier such save runs. */
  saveConfInBackground?(failed: () => void): boolean;
  /** Sends the queued messages. */
  flush(): void;
  /** Stops the server if `work` throws, because its role or files might then contradict what it tells other nodes. */
  guard(work: () => void): void;
}

export class ShardHost {
  /** The core as the controller sees it. */
  readonly data: ReplicationPlane;
  #state: 'new' | 'running' | 'closed' = 'new';
  #isSettling = false;
  /** The pending save of nodes.conf or group.conf. */
  #save: { readonly at: number; readonly hasFailed: boolean; readonly mayLag: boolean } | null = null;
  /** The result of the load, until this node has led or synchronized. */
  #recovered: Recovered | null = null;
  /** The newest RDB file that this process has loaded, written or received. */
  #rdb: FileMark | null = null;
  /** The highest offset of the data that the running full sync replaces. */
  #offsetBeforeSync = 0;

  constructor(
    private readonly world: HostWorld,
    private readonly plane: HostedPlane,
  ) {
    const { core } = world;
    this.data = {
      ...core,
      files: {
        retention: core.retention,
        marks: () => [core.aofMark(), this.#rdb].filter((one) => one !== null),
      },
      offset: () => this.#unconfirmed?.offset ?? core.offset(),
      canWriteFiles: () => this.#save?.hasFailed !== true && core.canWriteFiles(),
      lead: (how) => {
        this.#recovered = null;
        core.lead(how);
      },
      follow: (primary, unrelated) => {
        if (unrelated) this.#recovered = null;
        core.follow(primary, unrelated, this.#unconfirmed?.resume ?? null);
      },
    };
  }

  // ------------------------------------------------------------------ the loop

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** A call of settle() is scheduled. */
  get isSettling(): boolean {
    return this.#isSettling;
  }

  start(): void {
    if (this.#state === 'new') this.#state = 'running';
    this.settle();
  }

  close(): void {
    this.#state = 'closed';
    this.plane.node()?.closeFile();
    this.world.clock.setTimer(null, this.settleSoon);
  }

  readonly settleSoon = (): void => {
    if (this.#isSettling || this.#state !== 'running') return;
    this.#isSettling = true;
    this.world.clock.soon(() => {
      this.#isSettling = false;
      this.settle();
    });
  };

  /** Runs the pending work, and sends its messages. */
  settle(): void {
    const { clock } = this.world;
    this.decide();
    if (this.#state !== 'running') return;
    this.world.flush();
    const delay = Math.min(this.plane.wakeIn() ?? Infinity, (this.#save?.at ?? Infinity) - clock.now());
    clock.setTimer(delay === Infinity ? null : Math.max(0, delay), this.settleSoon);
  }

  /** Runs the pending work. Its messages wait for the next settle(). */
  decide(): void {
    if (this.#state !== 'running') return;
    this.world.guard(() => {
      this.plane.settle();
      if (this.#save !== null && this.world.clock.now() >= this.#save.at) this.#saveDueConf();
    });
  }

  /** Called after CONFIG SET, before the next command. */
  configured(names: readonly string[]): void {
    const node = this.plane.node();
    if (node === null || this.#state !== 'running') return;
    const { record } = node.copy;
    node.copy.updateRetention();
    // The core needs the new replicas to wait for, or the pause of its writes, before this turn ends.
    const isUnrecorded = !node.copy.mayAppend && node.copy.record !== record;
    if (names.includes('min-replicas-to-write') || isUnrecorded) this.decide();
  }

  // ------------------------------------------------------------------ the control plane's files

  /** A save with a delay only updates a view, so nothing waits for it. */
  saveConfWithin(delay: number): void {
    const at = Math.min(this.world.clock.now() + delay, this.#save?.at ?? Infinity);
    this.#save = { hasFailed: false, ...this.#save, at, mayLag: delay > 0 && this.#save?.mayLag !== false };
  }

  #saveDueConf(): void {
    const { saveConfInBackground } = this.world;
    if (!this.#save!.mayLag || saveConfInBackground === undefined) {
      this.saveConf();
      return;
    }
    this.#save = null;
    const failed = () => {
      this.#retrySave();
      this.settleSoon();
    };
    if (!saveConfInBackground(failed)) this.saveConfWithin(RETRY_SAVE);
  }

  #retrySave(): void {
    this.#save = { at: this.world.clock.now() + RETRY_SAVE, hasFailed: true, mayLag: false };
  }

  saveConf(): boolean {
    const isSaved = this.world.saveConf();
    if (isSaved) this.#save = null;
    else this.#retrySave();
    return isSaved;
  }

  /** Called when `dir` changes. The files that stay behind get no more writes, so their record must not vouch for them. */
  leaveDirectory(): void {
    // Failures are ignored, so that `dir` can be moved off a broken disk.
    this.#report({ type: 'retention', retention: NO_RETENTION, marks: [] });
    this.world.saveConf();
  }

  // ------------------------------------------------------------------ the data files

  /** See HostedNode. */
  get hasOtherCopy(): boolean {
    return this.plane.node()?.hasOtherCopy ?? false;
  }

  /** Called after the load at start-up. `wasMember`: the node has lost the controller's file, and will fetch the state again. */
  loaded(verdict: Verdict, wasMember = false): void {
    const { core } = this.world;
    const node = this.plane.node();
    const file = core.loadedFile();
    if (file?.mark.format === 'rdb') this.#rdb = file.mark;
    if (node === null && !wasMember) return;
    const record = node?.copy.record ?? { copy: unknownCopy(''), files: null };
    const recovered = recover(record, node?.shard ?? '', { file, boot: core.bootId(), verdict });
    if (!recovered.isRecognised) this.#rdb = null;
    this.#recovered = recovered;
    core.resume(file, recovered.resume);
    node?.copy.loaded(recovered.copy);
  }

  /** Gossip or another log has taken over, and may change the data without lead() or follow(). */
  forgetLoad(): void {
    this.#recovered = null;
  }

  get #unconfirmed(): Recovered | null {
    if (this.#recovered !== null && this.world.core.hasReplicated()) this.#recovered = null;
    return this.#recovered;
  }

  /** Where the data are. One with a new ID allows no partial sync, and only serves to compare offsets. */
  get position(): ResumePoint | null {
    const { core } = this.world;
    const loaded = this.#unconfirmed;
    if (loaded?.resume && loaded.resume.offset === core.offset()) return loaded.resume;
    const offset = this.data.offset();
    return (
      (loaded === null ? core.position() : null) ?? (offset > 0 ? { id: core.newId(), offset, db: 0 } : null)
    );
  }

  /** A file with the present data is about to replace another. */
  fileWritten(mark: FileMark): void {
    if (mark.format === 'rdb') this.#rdb = mark;
    this.#report({ type: 'file-written', mark });
  }

  aofInstalled(): void {
    const mark = this.world.core.aofMark();
    if (mark !== null) this.#report({ type: 'file-installed', mark });
    this.settleSoon();
  }

  /** A full sync is about to replace data or files by the snapshot at this position. */
  snapshotArriving(id: string, offset: number): void {
    const following = this.plane.node()?.following;
    this.#offsetBeforeSync = Math.max(this.#offsetBeforeSync, this.data.offset());
    this.#rdb = rdbMark(id);
    if (following)
      this.#report({ type: 'snapshot-arriving', mark: this.#rdb, lineage: { ...following, since: offset } });
  }

  snapshotLoaded(id: string, offset: number): void {
    this.#report({ type: 'snapshot-loaded', mark: rdbMark(id), wasAhead: this.#offsetBeforeSync > offset });
    this.#recovered = null;
    this.#offsetBeforeSync = 0;
    this.settleSoon();
  }

  #report(event: CopyEvent): void {
    const copy = this.plane.node()?.copy;
    if (copy?.isLoaded && !this.isClosed) copy.apply(event);
  }

  // ------------------------------------------------------------------ stopping

  readonly departure: Departure = {
    begin: (failover) => {
      this.plane.node()?.departure.begin(failover);
      this.settleSoon();
    },
    isDone: () => this.plane.node()?.departure.isDone() ?? true,
    isNeeded: () => this.plane.node()?.departure.isNeeded() ?? false,
    cancel: () => {
      this.plane.node()?.departure.cancel();
      this.settleSoon();
    },
  };

  /** Called after the final save. Nothing may be appended afterwards. */
  stopped(): void {
    const { core } = this.world;
    if (this.plane.node() === null) return;
    const seal = core.finalSeal();
    const resume = core.hasDiverged() ? null : this.position;
    // A stop that has not completed the files leaves what a crash would.
    const retention = seal === null ? core.retention() : ({ kind: 'stopped', seal, resume } as const);
    this.#report({ type: 'retention', retention, marks: this.data.files.marks() });
    if (!this.isClosed) this.plane.node()!.stopped();
    this.close();
  }
}
