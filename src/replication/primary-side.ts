/** Runs the primary's state machine (primary-core.ts) on replica connections and snapshot jobs. */
import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import { needsShortBackLengths } from '../base/valkey-versions.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { SaveFailure, SaveFileOptions } from '../native/rdb.js';
import type { ReplicaInfo } from '../native/replication.js';
import type { Rdb } from '../persistence/rdb.js';
import type { SnapshotJob } from '../persistence/snapshot-jobs.js';
import { AckWaits } from './ack-waits.js';
import type { DebugPause } from './debug-pause.js';
import { type History, newId } from './history.js';
import { type PsyncRequest, seekBacklog } from './partial-sync.js';
import {
  NO_REPLICAS,
  type PrimaryEffect,
  type PrimaryEvent,
  type PrimaryState,
  primaryStep,
  type SavePlan,
  type SyncRequirements,
} from './primary-core.js';
import { WaitingForPsync } from './waiting-for-psync.js';

export const RDB_VERSION = 80;
/** The RDB version that replicas before 9.0 read. */
const OLD_RDB_VERSION = 11;
const FIRST_VERSION_OF_80 = 0x090000;
const FIRST_VERSION_OF_81 = 0x090200;
const LOGGED_KEY_BYTES = 128;

export interface PrimaryDependencies {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  history: History;
  rdb: Rdb;
  pause: DebugPause;
  /** The append-only file is being rewritten. */
  rewriting: () => boolean;
  /** This server is itself a replica. */
  following: () => boolean;
  /** Replies wait for the replicas that are in sync. */
  isDurable: () => boolean;
  /** The database that is selected at the end of the replication log. */
  streamDb: () => number;
  /** A partial sync has added a replica to `synced`. */
  continued: () => void;
}

/** Counters of INFO stats. */
export interface SyncStats {
  full: number;
  partialOk: number;
  partialFailed: number;
}

/** The snapshot of a full sync. */
interface SyncSnapshot {
  readonly job: SnapshotJob;
  /** Disk-based sync only: the finished file. */
  readonly path?: string;
  /** Diskless sync only: the bytes that mark the end of the payload. */
  readonly mark?: string;
}

export class PrimarySide {
  #state: PrimaryState = NO_REPLICAS;
  #snapshot: (SyncSnapshot & { readonly neededVersion: number }) | null = null;
  /** A snapshot has ended since the last startNextSave(). */
  #snapshotEnded = false;
  #idleSince = monotonicMs();
  // Starts at 1, so that the first PING comes after a full period.
  #ticks = 1;
  stats: SyncStats = { full: 0, partialOk: 0, partialFailed: 0 };
  /** The path of a file that was saved only for replicas (rdb-del-sync-files). */
  #syncFile: string | null = null;
  /** See #runDebugPause(). */
  #debugPausePending = false;
  /** The clients whose data needed no full sync. */
  readonly #continued = new Set<number>();
  readonly #deps: PrimaryDependencies;
  readonly waitingForPsync: WaitingForPsync;
  readonly acks: AckWaits;

  constructor(deps: PrimaryDependencies) {
    this.#deps = deps;
    this.waitingForPsync = new WaitingForPsync(deps.native, deps.log);
    this.acks = new AckWaits(deps.native);
    deps.config.onChange((names) => {
      if (names.some((name) => name.startsWith('min-replicas-'))) this.#updateGoodReplicas();
    });
  }

  get replicas(): readonly ReplicaInfo[] {
    return this.#deps.native.replication.replicas();
  }

  /** The replicas that keep a copy of the data. An observer only reads the replication log. */
  get copies(): readonly ReplicaInfo[] {
    return this.replicas.filter(({ observer }) => !observer);
  }

  /** The copies whose data are known to belong to our history. */
  get synced(): readonly ReplicaInfo[] {
    return this.copies.filter(({ id, acknowledged }) => acknowledged || this.#continued.has(id));
  }

  /** The snapshot of a full sync is being written. */
  get saving(): boolean {
    return this.#snapshot !== null;
  }

  // ------------------------------------------------------------------ PSYNC and SYNC

  /**
   * Handles PSYNC, or SYNC if `wanted` is null, and sends the reply. `offset` is the first byte that the replica
   * lacks.
   */
  synchronize(client: number, wanted: PsyncRequest | null): void {
    const { native, log, config } = this.#deps;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    const name = replicaName(link);
    log.notice(`Replica ${name} asks for synchronization`);
    if (wanted !== null) {
      if (this.#tryPartialSync(client, link, name, wanted)) {
        this.stats.partialOk++;
        return;
      }
      if (wanted.id[0] !== '?') this.stats.partialFailed++;
    }
    // The replica may join the running save, which can hold keys that have been deleted since.
    const neededVersion = Math.max(native.rdb.neededVersion(), this.#snapshot?.neededVersion ?? 0);
    if (isTooOld(link, neededVersion)) {
      const reason = `the data has path hashes, and replicas before 9.2 cannot load RDB version ${neededVersion}`;
      log.warning(`Full sync refused to replica ${name}: ${reason}`);
      // After this error code, a replica waits before it tries again.
      native.replication.send(client, `-NOMASTERLINK Can't SYNC: ${reason}\r\n`);
      return;
    }
    if (wanted !== null) {
      // If this server's data has diverged from its own primary's, #snapshotId() gives the snapshot a random
      // ID. The main channel could not continue from that ID, so offer no dual-channel sync then.
      if (link.dualChannel && !native.replication.state().diverged) {
        log.notice(
          `Dual channel replication: Replica ${name} is capable of dual channel synchronization, and partial sync isn't possible. ` +
            'Full sync will continue with dedicated RDB channel.',
        );
        native.replication.send(client, '+DUALCHANNELSYNC\r\n');
        return;
      }
    }
    this.stats.full++;
    native.replication.attach(client, wanted === null);
    // A backup is never sent the log, and a backlog would take memory from a full server's keys.
    if (!link.rdbOnly || link.rdbChannel) this.#createBacklog();
    const requirements: SyncRequirements = {
      name,
      eof: link.eof,
      oldProtocol: wanted === null,
      rdbVersion: link.version >= FIRST_VERSION_OF_80 ? RDB_VERSION : OLD_RDB_VERSION,
      shortBackLengths: loadsData(link) && needsShortBackLengths(link.version),
      withoutData: link.withoutData,
      withoutFunctions: link.withoutFunctions,
      rdbChannel: link.rdbChannel,
      rdbOnly: link.rdbOnly,
    };
    // A replica without `capa eof` gets the RDB file in the version that is on disk.
    if (!link.eof && !config.bool('repl-diskless-sync')) requirements.rdbVersion = RDB_VERSION;
    if (isBackup(link) && this.#exceedsOldVersion()) requirements.rdbVersion = RDB_VERSION;
    this.#step({ type: 'sync', client, now: monotonicMs(), requirements, busy: this.#busy });
  }

  /** Whether the old RDB version cannot hold the data: path hashes, field TTLs or an unfinished slot import. */
  #exceedsOldVersion(): boolean {
    const { native, rdb } = this.#deps;
    return (
      native.rdb.neededVersion() > RDB_VERSION ||
      /keys_with_volatile_items=[1-9]/.test(native.info.keyspace()) ||
      (rdb.replicaOptions().slotImports ?? []).length > 0
    );
  }

  /** Creates the backlog when the first replica attaches. */
  #createBacklog(): void {
    const { native, history, log } = this.#deps;
    if (native.replication.state().recording) return;
    history.renew();
    // Writes have not advanced the offset so far, and in an election a copy at 0 would tie with an empty one.
    const least = Number(this.#deps.config.bool('durable-replication') && native.cluster.hasKeys());
    native.replication.recordFrom(Math.max(least, history.offset));
    log.notice(
      `Replication backlog created, my new replication IDs are '${history.id}' and '${history.secondId}'`,
    );
  }

  /** Returns false if the replica needs a full sync. */
  #tryPartialSync(client: number, link: ReplicaInfo, name: string, wanted: PsyncRequest): boolean {
    const { native, history, log } = this.#deps;
    const isDurable = this.#deps.config.bool('durable-replication') && link.nodeId !== '';
    const found = seekBacklog(this.#deps, client, name, wanted, isDurable);
    if (found === null) return false;
    const { tail, follows } = found;
    native.replication.attach(client, false);
    native.replication.send(client, link.psync2 ? `+CONTINUE ${history.id}\r\n` : '+CONTINUE\r\n');
    if (tail !== '') native.replication.send(client, tail);
    native.replication.setStage(client, link.rdbClientId > 0 ? 'bg-transfer' : 'online', false);
    if (link.rdbClientId > 0) this.waitingForPsync.onPsync(link.rdbClientId, name);
    log.notice(
      `Partial resynchronization request from ${name} accepted. Sending ${follows} bytes of backlog starting from ` +
        `offset ${wanted.offset}.`,
    );
    this.#updateGoodReplicas();
    // The main channel of a dual-channel sync continues before the snapshot has arrived.
    if (link.rdbClientId <= 0) {
      this.#continued.add(client);
      this.#deps.continued();
    }
    return true;
  }

  // ------------------------------------------------------------------ events

  onSyncAck(client: number): void {
    const { native } = this.#deps;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    if (link.stage === 'bg-transfer') {
      native.replication.setStage(client, 'online', false);
      this.#deps.log.notice(`Synchronization with replica ${replicaName(link)} succeeded`);
    } else {
      // A cluster treats a replica at offset 0 as not synchronized, so advance the offset with a PING.
      if (this.#deps.history.offset === 0) native.replication.ping();
      this.#step({ type: 'acknowledged', client });
    }
    this.#updateGoodReplicas();
  }

  onFileSent(client: number): void {
    this.#step({ type: 'sent', client });
  }

  onReplicaGone(client: number): void {
    this.#continued.delete(client);
    this.waitingForPsync.onClosed(client, monotonicMs());
    if (this.replicas.length === 0) this.#idleSince = monotonicMs();
    this.#step({ type: 'gone', client });
    this.#updateGoodReplicas();
  }

  /** Called from the cron, where no command is running: starts the save for replicas that had to wait for the last one. */
  startNextSave(): void {
    if (!this.#snapshotEnded) return;
    this.#snapshotEnded = false;
    this.#step({ type: 'tick', now: monotonicMs(), busy: this.#busy });
  }

  /** Disconnects all replicas, because the replication ID or the data has changed. */
  dropReplicas(): void {
    this.waitingForPsync.clear();
    for (const { id } of this.replicas) this.#deps.native.replication.close(id);
  }

  /** Called once a second. */
  tick(): void {
    const { native, config } = this.#deps;
    const now = monotonicMs();
    const replicas = this.replicas;
    const pingDue = this.#ticks++ % config.int('repl-ping-replica-period') === 0;
    if (pingDue && replicas.length > 0 && native.replication.state().recording) this.#ping();
    for (const replica of replicas) {
      const onDisk = replica.stage === 'saving' && this.#state.save?.target === 'disk';
      if (replica.stage === 'wait-save' || onDisk) native.replication.send(replica.id, '\n');
      this.#closeIfTimedOut(replica, replicas);
    }
    this.waitingForPsync.tick(now, Number(config.value('client-output-buffer-limit').replica.hard));
    this.#freeIdleBacklog(now, replicas.length + this.waitingForPsync.size);
    this.#step({ type: 'tick', now, busy: this.#busy });
    this.#removeSyncFile();
    this.#updateGoodReplicas();
  }

  #ping(): void {
    // A replica only forwards its primary's PINGs, so that offsets agree.
    if (this.#deps.following()) return;
    this.#deps.native.replication.ping();
  }

  #closeIfTimedOut(replica: ReplicaInfo, replicas: readonly ReplicaInfo[]): void {
    const { native, config, log } = this.#deps;
    const timeout = config.int('repl-timeout');
    const disconnect = (kind: string) => {
      log.warning(`Disconnecting timedout replica (${kind}): ${replicaName(replica)}`);
      native.replication.close(replica.id);
    };
    if (replica.stage === 'online' && !replica.oldProtocol && replica.silentFor > timeout) {
      disconnect('streaming sync');
    } else if ((replica.stage === 'saving' || replica.stage === 'sending') && replica.stuckFor > timeout) {
      // In a dual-channel sync, a slow replica sends its keepalive newlines on the main channel, so check
      // that channel too.
      const main = replicas.find(({ rdbClientId }) => rdbClientId === replica.id);
      if (main === undefined || main.silentFor > timeout) disconnect('full sync');
    }
  }

  #freeIdleBacklog(now: number, replicas: number): void {
    const { native, config, log, history, following } = this.#deps;
    const ttl = config.int('repl-backlog-ttl');
    // While this server is a replica, keep restarting the backlog's TTL. The TTL thus counts from a
    // promotion, so that the other replicas can still do a partial sync.
    if (following()) this.#idleSince = now;
    if (replicas > 0 || ttl === 0 || !native.replication.state().recording) return;
    // Keep the backlog while durable-replication is on. Without a backlog, writes do not advance the offset,
    // so they would not wait for an in-sync replica.
    if (now - this.#idleSince <= ttl * 1000 || this.#deps.isDurable()) return;
    // Later writes no longer advance the offset, so the old ID must not be accepted again.
    history.renew();
    // A manual failover compares only offsets. Advance ours with a PING, so that a disconnected replica does
    // not appear to have the later writes.
    if (config.bool('cluster-enabled')) native.replication.append(['PING']);
    native.replication.stopRecording();
    log.notice(`Replication backlog freed after ${ttl} seconds without connected replicas.`);
  }

  /** min-replicas-to-write */
  #updateGoodReplicas(): void {
    const { native, config } = this.#deps;
    native.replication.setGoodReplicas(this.goodReplicas(config.int('min-replicas-max-lag')));
  }

  goodReplicas(lag: number): number {
    return this.copies.filter((r) => r.stage === 'online' && r.ackAge <= lag).length;
  }

  #removeSyncFile(): void {
    const { config, rdb } = this.#deps;
    const persists = config.bool('appendonly') || (config.value('save') as readonly unknown[]).length > 0;
    if (!config.bool('rdb-del-sync-files')) this.#syncFile = null;
    const needed = this.replicas.some(({ stage }) => /^(wait-save|saving|sending)$/.test(stage));
    const path = this.#syncFile;
    if (path === null || persists || needed) return;
    this.#syncFile = null;
    this.#deps.log.notice('Removing the RDB file used to feed replicas in a persistence-less instance');
    rdb.removeFile(path);
  }

  // ------------------------------------------------------------------ effects

  get #busy(): boolean {
    const { native, rdb, rewriting } = this.#deps;
    return rdb.saving || rewriting() || native.rdb.loading().active;
  }

  #step(event: PrimaryEvent): void {
    const { config } = this.#deps;
    const { state, effects } = primaryStep(this.#state, event, {
      diskless: config.bool('repl-diskless-sync'),
      disklessDelay: config.int('repl-diskless-sync-delay') * 1000,
      disklessMaxReplicas: config.int('repl-diskless-sync-max-replicas'),
      rdbVersion: RDB_VERSION,
      hasSavePoints: (config.value('save') as readonly unknown[]).length > 0,
    });
    this.#state = state;
    for (const effect of effects) this.#apply(effect);
  }

  #apply(effect: PrimaryEffect): void {
    const { native, log } = this.#deps;
    switch (effect.type) {
      case 'log':
        log.write(effect.level, effect.text);
        break;
      case 'save':
        this.#startSave(effect.plan);
        break;
      case 'join': {
        native.replication.feedLike(effect.client, effect.copyFrom);
        this.#sendSyncHeader(effect.client);
        break;
      }
      case 'abort':
        this.#snapshot?.job.cancel('unneeded');
        break;
      case 'send-file':
        this.#sendFile(effect.client);
        break;
      case 'send-mark':
        native.replication.send(effect.client, this.#snapshot!.mark!);
        break;
      case 'stage':
        native.replication.setStage(effect.client, effect.stage, effect.held);
        if (effect.stage === 'online') this.#updateGoodReplicas();
        break;
      case 'refuse':
        native.replication.send(effect.client, `-${effect.error}\r\n`);
        native.replication.closeAfterReply(effect.client);
        break;
      case 'close':
        native.replication.close(effect.client);
        break;
      case 'finish':
        native.replication.closeAfterReply(effect.client);
        break;
    }
  }

  #startSave(plan: SavePlan): void {
    const { native, history } = this.#deps;
    const offset = history.offset;
    // The data may have changed since synchronize() accepted these replicas. They all reconnect, and are checked
    // again.
    const neededVersion = native.rdb.neededVersion();
    const links = plan.clients.map((client) => native.replication.describe(client));
    if (links.some((link) => link !== undefined && isTooOld(link, neededVersion))) {
      this.#step({ type: 'save-not-started' });
      return;
    }
    // A new replica must learn the selected database, so a primary adds a SELECT to the replication log. A
    // replica forwards its primary's log unchanged, so its own replicas get the database from the RDB.
    if (!this.#deps.following()) native.replication.forceSelect();
    const snapshot = plan.target === 'disk' ? this.#saveToDisk() : this.#saveToSockets(plan);
    if (snapshot === null) {
      this.#step({ type: 'save-not-started' });
      return;
    }
    this.#snapshot = { ...snapshot, neededVersion };
    snapshot.job.onEnd((outcome) => {
      this.#step({ type: 'save-ended', outcome });
      this.#snapshot = null;
      this.#snapshotEnded = true;
      this.#runDebugPause();
    });
    for (const client of plan.clients) {
      native.replication.feedFrom(client, offset);
      this.#sendSyncHeader(client);
      if (!plan.rdbChannel) continue;
      this.waitingForPsync.add(client, replicaName(native.replication.describe(client)!));
    }
    if (this.#deps.pause.on) {
      this.#debugPausePending = true;
      native.replication.pause('client');
    }
  }

  /**
   * DEBUG PAUSE-AFTER-FORK. There is no child process to send the RDB, so the server pauses its clients and stops
   * only once the RDB has been sent.
   */
  #runDebugPause(): void {
    if (!this.#debugPausePending) return;
    this.#debugPausePending = false;
    // The last output is sent at the end of this turn.
    setImmediate(
      this.#deps.boundary.wrap('DEBUG PAUSE-AFTER-FORK', 'continue', () => {
        this.#deps.pause.stopIfEnabled();
        this.#deps.native.replication.unpause('client');
      }),
    );
  }

  /**
   * The replication ID for a snapshot. If this server has failed to apply a write of its primary
   * (`diverged`), the ID is random. A replica that copies such data then cannot do a partial sync with any
   * primary.
   */
  #snapshotId(): string {
    const { native, history } = this.#deps;
    return native.replication.state().diverged ? newId() : history.id;
  }

  /** Sends the offset of the snapshot, and the header of a diskless payload. */
  #sendSyncHeader(client: number): void {
    const { native } = this.#deps;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    // A backup is never sent the replication log, so none is kept for it.
    if (this.#state.replicas.get(client)?.rdbOnly && !link.rdbChannel) native.replication.release(client);
    const id = this.#snapshotId();
    const offset = link.initialOffset;
    if (link.rdbChannel) {
      const db = this.#deps.streamDb();
      native.replication.send(client, `$ENDOFF:${offset} ${id} ${db} ${client}\r\n`);
      this.#deps.log.notice(
        `Dual channel replication: Sending to replica ${replicaName(link)} RDB end offset ${offset} and client-id ${client}`,
      );
    } else if (!link.oldProtocol) {
      native.replication.send(client, `+FULLRESYNC ${id} ${offset}\r\n`);
    }
    const mark = this.#snapshot?.mark;
    if (mark !== undefined) native.replication.send(client, `$EOF:${mark}\r\n`);
  }

  #saveToDisk(): SyncSnapshot | null {
    const save = this.#deps.rdb.startForReplicas();
    if (save !== null && this.#deps.config.bool('rdb-del-sync-files')) this.#syncFile = save.path;
    return save;
  }

  #saveToSockets(plan: SavePlan): SyncSnapshot | null {
    const { log, native, rdb } = this.#deps;
    const { shortBackLengths, withoutData, withoutFunctions } = plan;
    // The data may have changed while the backups waited for this save.
    const areBackups = plan.clients.every((id) => isBackup(native.replication.describe(id)));
    const version = areBackups && this.#exceedsOldVersion() ? RDB_VERSION : plan.rdbVersion;
    const options: SaveFileOptions = {
      ...rdb.replicaOptions(),
      version,
      shortBackLengths,
      withoutData,
      withoutFunctions,
    };
    if (withoutData) options.slotImports = [];
    options.skipChecksum = plan.clients.every((id) => native.replication.describe(id)?.skipChecksum);
    if (version < RDB_VERSION && (options.slotImports ?? []).length > 0) {
      // The older RDB version cannot mark the keys of an unfinished import as hidden.
      log.warning(`Can't store slot migrations in RDB version ${version}`);
      return null;
    }
    const job = rdb.startDiskless(plan.clients, options);
    if ('operation' in job) {
      log.warning(`Can't save in background: ${job.operation}: ${job.error}`);
      return null;
    }
    job.onEnd((outcome) => {
      if (outcome.kind !== 'failed') return;
      log.warning(Buffer.from(this.#describeFailure(outcome.failure, version), 'latin1'));
    });
    const how = plan.rdbChannel ? 'the RDB channel' : 'the replication link';
    const skipping = options.skipChecksum ? ' while skipping RDB checksum for this transfer' : '';
    log.notice(`Background RDB transfer started on ${how}${skipping}`);
    return { job, mark: randomBytes(20).toString('hex') };
  }

  #describeFailure({ operation, error }: SaveFailure, version: number): string {
    if (operation !== 'unstorable') return `Can't send the RDB: ${operation}: ${error}`;
    const space = error.indexOf(' ');
    const key = this.#deps.config.bool('hide-user-data-from-log')
      ? '*redacted*'
      : error.slice(space + 1, space + 1 + LOGGED_KEY_BYTES);
    return `Can't store key '${key}' (db ${error.slice(0, space)}) in RDB version ${version}. The receiver must announce version 9.0 or later.`;
  }

  #sendFile(client: number): void {
    const { native, log } = this.#deps;
    const problem = native.replication.sendFile(client, this.#snapshot!.path!);
    if (problem === undefined) return;
    log.warning(`SYNC failed. Can't open DB after BGSAVE: ${problem}`);
    native.replication.close(client);
  }
}

/** Whether the client only stores the data's file, as `valkey-cli --rdb` does, which announces no version. */
function isBackup(link: ReplicaInfo | undefined): boolean {
  return link?.rdbOnly === true && !link.rdbChannel && !link.withoutData;
}

/** False for tools that only store the file (`rdb-only`) or that use the bare protocol (no `eof`). */
function loadsData(link: ReplicaInfo): boolean {
  return link.eof && !link.withoutData && (!link.rdbOnly || link.rdbChannel);
}

/**
 * Whether the replica cannot load the RDB version that the data needs. It must not get such a file: Valkey replaces
 * its own RDB file before it reads the version, and could not start again.
 */
function isTooOld(link: ReplicaInfo, neededVersion: number): boolean {
  return loadsData(link) && neededVersion > RDB_VERSION && link.version < FIRST_VERSION_OF_81;
}

/** The replica's name in log lines. */
export function replicaName({ address, port, id }: ReplicaInfo): string {
  if (address === '') return `client id #${id}`;
  const host = address.includes(':') ? `[${address}]` : address;
  return port === 0 ? `${host}:<unknown-replica-port>` : `${host}:${port}`;
}
