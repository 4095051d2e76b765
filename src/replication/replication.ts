/** Composes a server's replication: its history, its primary and replica sides, and FAILOVER. */

import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import { ErrorReply, NO_REPLY, type Reply, Status } from '../base/reply.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicationFields } from '../native/rdb.js';
import type { ReplicaInfo } from '../native/replication.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { replyOf } from '../persistence/effects.js';
import type { Rdb } from '../persistence/rdb.js';
import { DebugPause } from './debug-pause.js';
import { type ClusterStatus, DurableReplication } from './durable-replication.js';
import {
  FAILOVER_PHASES,
  type FailoverEvent,
  type FailoverReplica,
  failoverStep,
  NO_FAILOVER,
} from './failover-core.js';
import { History } from './history.js';
import { lagOf, replicationInfo, STAGE_NAMES } from './info.js';
import { PrimarySide, replicaName } from './primary-side.js';
import { ReplicaSide } from './replica-side.js';
import type { Position, PrimaryNode } from './replica-types.js';

/** A node of a group that follows no primary, and is none itself. A copy does not name its original's primary. */
export type Standby =
  { readonly kind: 'waiting' | 'copy' } | { readonly kind: 'witness'; readonly group: string };

export interface ReplicationDependencies {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  aof: AppendOnlyFile;
  rdb: Rdb;
  /** The port that clients of this server connect to. */
  port: () => number;
  /** This server's cluster node ID; null outside a cluster. */
  nodeId: () => string | null;
  primaryNode: () => PrimaryNode | null;
  /** The cluster configuration makes this server a replica, even if its primary's address is not known yet. */
  clusterReplica: () => boolean;
  roleChanged: (replica: boolean) => void;
  /** Called before a full sync replaces the data. */
  dataReplaced: () => void;
  /** Called before `dataReplaced`, and before the full sync changes any file. */
  discardsData: (snapshot: Position) => void;
  snapshotLoaded: (snapshot: Position) => void;
  linkChanged: () => void;
  clusterStatus: () => ClusterStatus | null;
  /** A controller runs the cluster. */
  isControlled: () => boolean;
  /** Null outside a group. */
  group: () => { readonly standby: Standby | null; readonly isSwitching: boolean } | null;
  rewriting: () => boolean;
}

/** The arguments of PSYNC. */
export interface SyncRequest {
  id: string;
  offset: number;
  failover: boolean;
}

/** The arguments of FAILOVER. */
export type FailoverTarget = Pick<FailoverEvent & { type: 'request' }, 'timeout' | 'target' | 'force'>;

export class Replication {
  readonly history: History;
  readonly primarySide: PrimarySide;
  readonly replicaSide: ReplicaSide;
  readonly durable: DurableReplication;
  /** DEBUG PAUSE-AFTER-FORK */
  readonly pause: DebugPause;
  readonly #deps: ReplicationDependencies;
  #failover = NO_FAILOVER;
  /** The monotonic second in which the primary side last ticked. */
  #tickedSecond = 0;
  /** The role in which the RDB file is loaded at start. The cluster bus may assign another one meanwhile. */
  #startsAsReplica = false;
  /** A replica without save points has loaded a file, normally that of its last full sync, which may be of any age. */
  #loadedSyncFile = false;

  constructor(deps: ReplicationDependencies) {
    this.#deps = deps;
    const { config, log, native, rewriting } = deps;
    this.history = new History(native, log);
    this.pause = new DebugPause(log);
    this.durable = new DurableReplication(deps, () => this.following);
    this.primarySide = new PrimarySide({
      continued: deps.linkChanged,
      boundary: deps.boundary,
      config,
      log,
      native,
      pause: this.pause,
      history: this.history,
      rdb: deps.rdb,
      rewriting,
      following: () => this.following,
      isDurable: () => this.durable.enabled,
      streamDb: () => this.streamDb,
    });
    this.replicaSide = new ReplicaSide({
      boundary: deps.boundary,
      config,
      log,
      native,
      pause: this.pause,
      history: this.history,
      aof: deps.aof,
      rdb: deps.rdb,
      port: deps.port,
      nodeId: deps.nodeId,
      primaryNode: deps.primaryNode,
      dropReplicas: () => this.primarySide.dropReplicas(),
      forgetHistory: () => {
        this.primarySide.dropReplicas();
        native.replication.stopRecording();
        deps.dataReplaced();
      },
      discardsData: deps.discardsData,
      snapshotLoaded: deps.snapshotLoaded,
      linkChanged: deps.linkChanged,
      roleChanged: (replica) => {
        if (replica) this.primarySide.acks.failAll();
        else this.#loadedSyncFile = false;
        this.durable.roleChanged();
        deps.roleChanged(replica);
      },
      failingOver: () => this.#failover.phase === 'in-progress',
      failoverAnswered: (accepted) => void this.#stepFailover({ type: 'answered', accepted }),
    });
  }

  /** This server is a replica. */
  get following(): boolean {
    return this.replicaSide.primary !== null;
  }

  /**
   * The offset by which the cluster ranks this node in a failover. A replica that has failed to apply a write
   * of its primary (`diverged`) reports 0.
   */
  get clusterOffset(): number {
    if (!this.following) return this.history.offset;
    // Report 0 until the first sync. Otherwise a restarted primary would fail over to this replica's stale
    // file, and deleted keys would come back.
    if (this.#loadedSyncFile && this.replicaSide.dataAge === Infinity) return 0;
    return this.replicaSide.diverged ? 0 : this.replicaSide.offset;
  }

  /** Called before the RDB file is loaded at start-up, or after an AOF whose position is known. */
  restoring(): void {
    this.#startsAsReplica = this.following || this.#deps.clusterReplica();
    if (!this.#startsAsReplica) this.history.recordDuringLoad();
  }

  /** Called after the load at start-up: restores the RDB file's replication position, or that of the commands after it. */
  restored(ofCommands?: ReplicationFields): void {
    const { replicationId, replicationOffset, streamDb } = ofCommands ?? this.#deps.native.rdb.loading();
    const known = replicationId !== '' && replicationOffset >= 0;
    if (this.#startsAsReplica) {
      if (known) this.replicaSide.restored(replicationId, replicationOffset, streamDb);
      this.#loadedSyncFile =
        known && ofCommands === undefined && this.#deps.config.value('save').length === 0;
    } else if (known) {
      this.history.continueFromFile(replicationId, replicationOffset);
    } else {
      this.history.startEmpty();
    }
  }

  /** The replication position to store in an RDB file; null if there is none. */
  fields(): ReplicationFields | null {
    const { recording, offset, failedCommands } = this.#deps.native.replication.state();
    // A restarted replica has a position, but no backlog until it reconnects.
    if (!recording && !this.replicaSide.cached) return null;
    // Data that lacks a write of the primary gets an ID that no primary knows, so that a restart leads to a
    // full sync.
    const replicationId = failedCommands > 0 ? randomBytes(20).toString('hex') : this.history.id;
    return { replicationId, replicationOffset: offset, streamDb: this.streamDb };
  }

  /** The database that the replication log has selected. */
  get streamDb(): number {
    const { links, replication } = this.#deps.native;
    const disconnected = this.following && links.primary() === undefined;
    return Math.max(0, disconnected ? this.replicaSide.streamDb : replication.state().streamDb);
  }

  /** Called at least once a second. Returns true to be called at the next cron round. */
  tick(): boolean {
    const now = monotonicMs();
    const second = Math.floor(now / 1000);
    if (second !== this.#tickedSecond) this.primarySide.tick();
    this.#tickedSecond = second;
    this.primarySide.startNextSave();
    this.replicaSide.tick();
    if (this.#failover.phase === 'waiting') {
      this.#stepFailover({
        type: 'tick',
        now,
        offset: this.history.offset,
        replicas: this.#failoverReplicas(),
      });
    }
    const connecting = this.following && this.replicaSide.phase !== 'connected';
    return (
      this.durable.update() || this.#failover.phase === 'waiting' || connecting || this.primarySide.saving
    );
  }

  // ------------------------------------------------------------------ FAILOVER

  /** FAILOVER [TO host port [FORCE]] [TIMEOUT ms] */
  requestFailover(target: FailoverTarget): Reply {
    const replicas = this.#failoverReplicas();
    const { following } = this;
    return this.#stepFailover({ type: 'request', now: monotonicMs(), following, replicas, ...target });
  }

  get failingOver(): boolean {
    return this.#failover.phase !== 'none';
  }

  abortFailover(): Reply {
    return this.#stepFailover({ type: 'abort' });
  }

  #failoverReplicas(): FailoverReplica[] {
    // A replica without a listening port cannot be promoted.
    return this.primarySide.copies
      .filter(({ port }) => port > 0)
      .map((replica) => ({
        host: replica.address,
        port: replica.port,
        online: replica.stage === 'online',
        ackOffset: replica.receivedOffset,
        missedWrites: replica.missedWrites,
        optsOut: replica.optsOut,
      }));
  }

  #stepFailover(event: FailoverEvent): Reply {
    const { native, log } = this.#deps;
    const { state, effects } = failoverStep(this.#failover, event);
    this.#failover = state;
    for (const effect of effects) {
      if (effect.type === 'log') log.write(effect.level, effect.text);
      else if (effect.type === 'pause') native.replication.pause('failover');
      else if (effect.type === 'follow') {
        this.replicaSide.follow(effect.target.host, effect.target.port, { handingOver: true });
      } else if (effect.type === 'unfollow') this.replicaSide.unfollow();
      else if (effect.type === 'unpause') {
        if (effect.disconnect) native.replication.rejectBlockedClients();
        native.replication.unpause('failover');
      }
    }
    const reply = replyOf(effects);
    if (reply === undefined) return NO_REPLY;
    return reply.error ? new ErrorReply(`ERR ${reply.text}`) : new Status(reply.text);
  }

  // ------------------------------------------------------------------ shutdown

  /** The hooks with which a shutdown waits for replicas to catch up. */
  get drain(): ReplicaDrain {
    const { native } = this.#deps;
    const lagging = () => {
      const { offset } = this.history;
      return this.primarySide.copies.filter(({ receivedOffset }) => receivedOffset !== offset);
    };
    return {
      inSync: () => lagging().length === 0,
      begin: () => {
        native.replication.pause('shutdown');
        native.replication.requestAcks();
      },
      cancel: () => native.replication.unpause('shutdown'),
      report: () => this.#logLaggingReplicas(lagging()),
    };
  }

  #logLaggingReplicas(lagging: readonly ReplicaInfo[]): void {
    const { log } = this.#deps;
    const all = this.primarySide.copies.length;
    for (const replica of lagging) {
      const behind = this.history.offset - replica.receivedOffset;
      log.notice(
        `Lagging replica ${replicaName(replica)} reported offset ${behind} behind master, lag=${lagOf(replica)}, ` +
          `state=${STAGE_NAMES[replica.stage] ?? ''}.`,
      );
    }
    if (all > 0) log.notice(`${all - lagging.length} of ${all} replicas are in sync when shutting down.`);
  }

  /** Handles PSYNC ... FAILOVER. Returns an error, or undefined after the promotion. */
  #promoteForFailover(client: number, id: string): Reply | undefined {
    const { log, native } = this.#deps;
    log.notice(`Failover request received for replid ${id}.`);
    if (!this.following) return new ErrorReply("ERR PSYNC FAILOVER can't be sent to a master.");
    if (id.toLowerCase() !== this.history.id)
      return new ErrorReply('ERR PSYNC FAILOVER replid must match my replid.');
    this.replicaSide.unfollow();
    log.notice(`PRIMARY MODE enabled (failover request from '${native.reactor.describeClient(client)}')`);
    return undefined;
  }

  /** PSYNC and SYNC. */
  synchronize(client: number, wanted: SyncRequest | null): Reply {
    const link = this.#deps.native.replication.describe(client);
    if (link === undefined || link.stage !== 'none') return NO_REPLY;
    if (wanted?.failover) {
      const refusal = this.#promoteForFailover(client, wanted.id);
      if (refusal !== undefined) return refusal;
    }
    if (this.failingOver) return new ErrorReply("NOMASTERLINK Can't SYNC while failing over");
    if (this.following && this.replicaSide.phase !== 'connected')
      return new ErrorReply("NOMASTERLINK Can't SYNC while not connected with my master");
    if (link.pendingOutput) return new ErrorReply('ERR SYNC and PSYNC are invalid with pending output');
    if ((link.withoutData || link.withoutFunctions) && !link.eof)
      return new ErrorReply('ERR Filtered replica requires EOF capability');
    this.primarySide.synchronize(client, wanted);
    return NO_REPLY;
  }

  // ------------------------------------------------------------------ INFO and ROLE

  infoFields(): InfoField[] {
    const group = this.#deps.group();
    const phase = group?.isSwitching ? 'waiting' : this.#failover.phase;
    return replicationInfo(this.#deps, this, FAILOVER_PHASES[phase], group?.standby ?? null);
  }

  /** ROLE */
  role(listsReplicas = true): Reply {
    const standby = this.#deps.group()?.standby;
    if (this.following && standby?.kind !== 'copy') return this.replicaSide.role();
    if (standby)
      return standby.kind === 'witness' ? ['sentinel', [standby.group]] : ['slave', '', 0, 'none', -1];
    const online = this.primarySide.replicas.filter(({ stage }) => listsReplicas && stage === 'online');
    return [
      'master',
      this.history.offset,
      online.map(({ address, port, ackOffset }) => [address, String(port), String(ackOffset)]),
    ];
  }
}

/** Replicas get time to catch up before a shutdown, unless NOW. */
export interface ReplicaDrain {
  /** No replica lags. */
  inSync(): boolean;
  /** Pause writes and ask replicas for their offsets. */
  begin(): void;
  /** Undo `begin`: the shutdown does not happen. */
  cancel(): void;
  /** Log the lagging replicas and how many are in sync. */
  report(): void;
}
