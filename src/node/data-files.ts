/**
 * Keeps the variable `durability` (durability.ts), and the offset that a node reports under gossip. After a restart, those
 * decide whose data a shard keeps there (gossip/failover/recovery.ts). The controller has its own record (src/shard/copy.ts),
 * and reads the variable only for files that the record does not describe.
 */

import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicationFields } from '../native/rdb.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { DataFile } from '../persistence/choice/choose.js';
import type { Rdb } from '../persistence/rdb.js';
import { newId } from '../replication/history.js';
import type { Replication } from '../replication/replication.js';
import type { Verdict } from '../shard/recover.js';
import {
  DURABILITY_PARAMETERS,
  type Durability,
  durabilityVariable,
  fileNamedByNode,
  isComplete,
  OTHER_SHARD,
  runningDurability,
  whenIncomplete,
} from './durability.js';

/** What the load at start-up has found. */
export interface LoadedData {
  /** The replication offset of the data if they may lack writes, otherwise null. */
  readonly outdatedAt: number | null;
  /** The files are there, and have every write that the last process acknowledged. */
  readonly intact: boolean;
  /** The data come from the AOF that the last process wrote while it served. */
  readonly isFromAof: boolean;
  /** The last replication offset in the loaded AOF; 0: none. */
  readonly aofOffset: number;
  /** The offset of the loaded RDB file; 0: none. Infinity: the data have changed since the load. */
  readonly rdbOffset: number;
}

interface DataFilesDependencies {
  config: Config;
  native: NativeServer;
  aof: AppendOnlyFile;
  rdb: Rdb;
  replication: Replication;
  /** See Topology. */
  topology: () => {
    readonly recovering: boolean;
    readonly view: { readonly myself: { readonly isReplica: boolean } };
    readonly commands: { saveConfig(): void };
  };
  /** The controller runs the cluster. */
  isControlled: () => boolean;
  /** The controller's file cannot be saved. */
  isStoreFailing: () => boolean;
  /** The load at start-up has ended. */
  isRestored: () => boolean;
}

export class DataFiles {
  readonly #deps: DataFilesDependencies;
  /**
   * The `durability` variable of nodes.conf. Until the files are loaded, it has the value from the previous
   * run.
   */
  #durability: Durability | null;
  /** The last save: its value, and whether the controller's file was failing. */
  #lastSave: { readonly value: Durability | null; isProvisional: boolean };
  /**
   * The highest offset that we may report while #unconfirmed: our data match the shard's history only up to
   * here.
   */
  #limit = Infinity;
  /** While the RDB file predates a diskless sync, the highest offset that it can have. */
  #offsetBeforeSync = 0;
  /** While the RDB file predates a diskless sync with another replication ID, the ID before that sync. */
  #idBeforeSync: string | null = null;
  #loadedOffset = 0;
  /** The offset that the previous process was comparing with its replicas' when it ended. */
  readonly #recoveryOffset: number | undefined;
  /**
   * The lowest offset to report while #unconfirmed. A replica reports no offset from its AOF, but under
   * gossip its data must still beat a primary that has started empty.
   */
  #leastOffset = 0;
  #trusted = false;
  #isSavePending = false;
  /** The final state is recorded. Timers may still fire before the process ends. */
  #isShutDown = false;
  /** The `dir` that holds the current nodes.conf. */
  #nodesConfDirectory: string;
  /** `dir` or `dbfilename` has changed, so the next start may load an older RDB file. */
  #rdbRenamed = false;

  constructor(deps: DataFilesDependencies, saved: Durability | null, recoveryOffset?: number) {
    this.#deps = deps;
    this.#recoveryOffset = recoveryOffset;
    this.#durability = saved;
    this.#lastSave = { value: saved, isProvisional: false };
    this.#offsetLimit = saved?.kind === 'other-shard' ? 0 : Infinity;
    this.#nodesConfDirectory = deps.config.value('dir');
    deps.config.onChange((names) => {
      this.#rdbRenamed ||= names.includes('dir') || names.includes('dbfilename');
    });
  }

  get #offsetLimit(): number {
    return this.#limit;
  }

  /** The journal's batches have the position of filePosition(). */
  set #offsetLimit(limit: number) {
    if (limit !== this.#limit) this.#deps.native.journal.setOffsetLimit(limit === Infinity ? -1 : limit);
    this.#limit = limit;
  }

  /**
   * The value to store in nodes.conf. A nodes.conf in a previous `dir` must not say that the data files there
   * are complete.
   */
  get durability(): Durability | null {
    if (this.#durability?.kind === 'other-shard') return OTHER_SHARD;
    // The controller's file may not say yet that the copy is incomplete, or has lost its term.
    if (this.#deps.isStoreFailing())
      return this.#lastSave.value?.kind === 'used-standalone' ? this.#lastSave.value : null;
    return this.#nodesConfDirectory === this.#deps.config.value('dir') ? this.#durability : null;
  }

  /** A restart would find an outdated `durability`. */
  get isSavePending(): boolean {
    return this.#isSavePending;
  }

  saved(): void {
    this.#isSavePending = false;
    this.#lastSave = { value: this.durability, isProvisional: this.#deps.isStoreFailing() };
  }

  /** Called after CONFIG SET. Returns whether to save nodes.conf at once, because the next write may miss the files. */
  configured(names: readonly string[]): boolean {
    if (!this.#deps.isRestored() || !names.some((name) => DURABILITY_PARAMETERS.includes(name))) return false;
    this.update();
    return this.#isSavePending;
  }

  nodesConfMoved(): void {
    this.#nodesConfDirectory = this.#deps.config.value('dir');
  }

  /** Called after the load, before any change of role. */
  limitToLoadedOffset(): void {
    // Take the loaded offset from `secondOffset`. The current offset also counts the deletions of keys that
    // expired while the server was down.
    const { secondOffset } = this.#deps.replication.history;
    if (secondOffset > 0)
      this.#loadedOffset = this.#offsetLimit = Math.min(this.#offsetLimit, secondOffset - 1);
  }

  /** What the previous run, or a standalone server since, has recorded of the loaded files. */
  get verdict(): Verdict {
    const kind = this.#durability?.kind;
    if (kind === 'other-shard' || kind === 'used-standalone') return kind;
    return this.assessLoad().intact ? 'complete' : 'incomplete';
  }

  /** Before the load: see fileNamedByNode(). */
  get namedFile(): DataFile | null {
    return fileNamedByNode(this.#durability);
  }

  assessLoad(): LoadedData {
    const { aof, config, native, rdb, isControlled } = this.#deps;
    const loaded = aof.foundAtStart ? 'aof' : rdb.loader.foundAtStart ? 'snapshot' : null;
    // An empty file may be the only copy that has the last deletions.
    const found = (isControlled() && loaded !== null) || native.cluster.hasKeys();
    const complete = isComplete(this.#durability, loaded, found);
    const intact = complete && found;
    const least = Number(config.bool('durable-replication') && !isControlled() && found);
    // An AOF without keys may have the last deletions.
    const counts = found || !config.bool('durable-replication');
    const isFromAof = aof.foundAtStart && counts && fileNamedByNode(this.#durability) === 'aof';
    if (intact) this.#leastOffset = least;
    const aofOffset = aof.start.loadedOffset;
    // Without its AOF, a replica with save points would have reported the offset of its snapshot.
    if (isFromAof && found && !isControlled() && config.value('save').length > 0)
      this.#leastOffset = Math.max(1, aofOffset);
    const inherited = aof.foundAtStart && aofOffset < 0 ? this.#recoveryOffset : undefined;
    // Releases up to 0.7 wrote offsets only in durable mode. Such an AOF lacks at most its last seconds, but a
    // replica may lack any number of writes.
    const isUnrivalled =
      isFromAof && found && (inherited ?? aofOffset) < 0 && !config.bool('durable-replication');
    const outdatedAt = complete || isUnrivalled ? null : Math.max(least, inherited ?? this.#loadedOffset);
    return {
      outdatedAt,
      intact,
      isFromAof,
      aofOffset: Math.max(0, aofOffset),
      rdbOffset: this.#loadedOffset,
    };
  }

  /** A replica has not synchronized yet, or a restarted primary has not compared offsets yet. */
  get #unconfirmed(): boolean {
    const { topology, isRestored, replication } = this.#deps;
    if (!isRestored() || topology().recovering) return true;
    return topology().view.myself.isReplica && replication.replicaSide.dataAge === Infinity;
  }

  /** The offset to report on the bus. */
  get offset(): number {
    const { clusterOffset, following } = this.#deps.replication;
    const limited = Math.max(this.#leastOffset, Math.min(this.#offsetLimit, clusterOffset));
    return limited !== clusterOffset && following && this.#unconfirmed ? limited : clusterOffset;
  }

  /**
   * The replication position for an RDB file. A position with a newly generated ID allows no partial sync,
   * and serves only to compare offsets after a restart.
   */
  filePosition(): ReplicationFields | null {
    const { replication } = this.#deps;
    const fields = replication.fields();
    const { offset } = replication.history;
    const limit = this.#unconfirmed ? this.#offsetLimit : Infinity;
    // Without a backlog a primary has no position. It still records its offset, because its data is newer
    // than that of its disconnected replicas.
    const replaced = fields === null ? offset > 0 && !replication.following : offset > limit;
    if (!replaced) return fields;
    return { replicationId: newId(), replicationOffset: Math.min(offset, limit), streamDb: 0 };
  }

  shardChanged(): void {
    this.#durability = OTHER_SHARD;
    this.#offsetLimit = this.#leastOffset = 0;
  }

  /** A full sync is about to replace the data with those of the history `id`. */
  discardsData(id: string): void {
    const { rdb, replication } = this.#deps;
    this.#leastOffset = 0;
    const earlier = rdb.predatesSync ? this.#offsetBeforeSync : 0;
    this.#offsetBeforeSync = Math.max(earlier, replication.history.offset);
    if (!rdb.predatesSync) this.#idBeforeSync = null;
    if (id !== replication.history.id && this.#offsetBeforeSync > 0)
      this.#idBeforeSync ??= replication.history.id;
  }

  /** Schedules a save of nodes.conf if the state has changed. */
  update(): void {
    const { aof, config, rdb } = this.#deps;
    this.distrustOldFile();
    if (!this.#unconfirmed) [this.#leastOffset, this.#offsetLimit] = [0, Infinity];
    if (this.#durability?.kind === 'other-shard' && (this.#unconfirmed || (rdb.predatesSync && !aof.hasBase)))
      return;
    this.#record(aof.hasBase ? runningDurability(config) : null);
  }

  /**
   * Marks the RDB file as unusable for comparing offsets. After a diskless sync to a lower offset, the old
   * file would otherwise seem newer than the shard's data after a crash. So might a file of another history,
   * whose offset can count lost writes. The controller tells histories apart by its own record.
   */
  distrustOldFile(): void {
    const { aof, rdb, replication, isControlled } = this.#deps;
    if (!rdb.predatesSync || aof.hasBase) return;
    const { id, offset } = replication.history;
    const isOtherHistory = this.#idBeforeSync !== null && id !== this.#idBeforeSync && !isControlled();
    if (isOtherHistory || offset < this.#offsetBeforeSync) this.#record(OTHER_SHARD);
  }

  #record(durability: Durability | null): void {
    const hasRecovered = this.#lastSave.isProvisional && !this.#deps.isStoreFailing();
    const isSame = durabilityVariable(durability) === durabilityVariable(this.#durability);
    if ((isSame && !hasRecovered) || this.#isShutDown) return;
    this.#lastSave.isProvisional = false;
    this.#durability = durability;
    this.#isSavePending = true;
    this.#deps.topology().commands.saveConfig();
  }

  /**
   * Runs `restart`. If it shuts the server down, the primary keeps its role even if its files lack writes, as
   * after DEBUG RESTART in Valkey.
   */
  trustDuring(restart: () => boolean): boolean {
    this.#trusted = !this.#deps.isControlled();
    const restarted = restart();
    this.#trusted = false;
    return restarted;
  }

  /** After the final save: the file that the next start loads, if that has every write. */
  get completeFile(): DataFile | null {
    const { aof, rdb } = this.#deps;
    if (aof.hasBase && aof.stats.writeOk) return 'aof';
    if (aof.hasBase || !rdb.isCurrent || this.#rdbRenamed) return null;
    return aof.isNewest ? 'aof' : 'snapshot';
  }

  /** Called after the final save. The caller saves nodes.conf. */
  shutDown(): void {
    const { aof, native } = this.#deps;
    this.update();
    this.#isShutDown = true;
    const file = this.completeFile;
    if (this.#trusted)
      this.#durability = { kind: 'stopped', file: aof.isNewest ? 'aof' : 'snapshot', isEmpty: true };
    else if (this.#durability?.kind !== 'other-shard')
      this.#durability =
        file === null
          ? whenIncomplete(this.#durability)
          : { kind: 'stopped', file, isEmpty: !native.cluster.hasKeys() };
  }
}
