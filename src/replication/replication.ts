/**
 * Replication of a server: its place in a history of changes, those who follow it, and whom it follows. This joins the
 * parts (history.ts, primary-side.ts, replica-side.ts) and answers for them.
 */

import { randomBytes } from 'node:crypto';
import { escapeListValue } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import { ErrorReply, NO_REPLY, type Reply, Status } from '../base/reply.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicationFields } from '../native/rdb.js';
import type { ReplicaFigures } from '../native/replication.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { replyOf } from '../persistence/effects.js';
import type { Rdb } from '../persistence/rdb.js';
import { DebugPause } from './debug-pause.js';
import {
  FAILOVER_PHASES,
  type FailoverEvent,
  type FailoverReplica,
  failoverStep,
  NO_FAILOVER,
} from './failover-core.js';
import { History } from './history.js';
import { PrimarySide, replicaName } from './primary-side.js';
import type { PrimaryNode } from './replica-link.js';
import { ReplicaSide } from './replica-side.js';

export interface ReplicationSurroundings {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  aof: AppendOnlyFile;
  rdb: Rdb;
  /** The port that clients of this server connect to. */
  port: () => number;
  /** Our id in the cluster; null: we are in none. */
  nodeId: () => string | null;
  primaryNode: () => PrimaryNode | null;
  /** In the cluster we are a replica, even if nobody has told us yet where our primary is. */
  clusterReplica: () => boolean;
  roleChanged: (replica: boolean) => void;
  /** Those of a primary are about to take the place of our data. */
  dataReplaced: () => void;
  rewriting: () => boolean;
}

/** What PSYNC asks for: the bytes of a history from one on; and perhaps to be its primary. */
export interface SyncRequest {
  id: string;
  offset: number;
  failover: boolean;
}

/** What FAILOVER is asked for. */
export type FailoverTarget = Pick<FailoverEvent & { type: 'request' }, 'timeout' | 'target' | 'force'>;

/** As INFO names how far a replica is; those that it does not name are not shown. */
const STATES: Partial<Record<ReplicaFigures['stage'], string>> = {
  'wait-save': 'wait_bgsave',
  saving: 'wait_bgsave',
  sending: 'send_bulk',
  online: 'online',
  transmitted: 'rdb_transmitted',
  'loads-apart': 'bg_transfer',
};

export class Replication {
  readonly history: History;
  readonly primarySide: PrimarySide;
  readonly replicaSide: ReplicaSide;
  /** DEBUG PAUSE-AFTER-FORK */
  readonly pause: DebugPause;
  readonly #around: ReplicationSurroundings;
  #failover = NO_FAILOVER;
  /** In which the last tick of the primary's side fell. */
  #second = 0;

  constructor(around: ReplicationSurroundings) {
    this.#around = around;
    const { config, log, native, rewriting } = around;
    this.history = new History(native, log);
    this.pause = new DebugPause(log);
    this.primarySide = new PrimarySide({
      boundary: around.boundary,
      config,
      log,
      native,
      pause: this.pause,
      history: this.history,
      rdb: around.rdb,
      rewriting,
      following: () => this.following,
      pausing: () => this.#failover.phase !== 'none',
    });
    this.replicaSide = new ReplicaSide({
      boundary: around.boundary,
      config,
      log,
      native,
      pause: this.pause,
      history: this.history,
      aof: around.aof,
      rdb: around.rdb,
      port: around.port,
      nodeId: around.nodeId,
      primaryNode: around.primaryNode,
      dropReplicas: () => this.primarySide.dropReplicas(),
      forgetHistory: () => {
        this.primarySide.dropReplicas();
        native.replication.stopRecording();
        around.dataReplaced();
      },
      roleChanged: around.roleChanged,
      failingOver: () => this.#failover.phase === 'in-progress',
      failoverAnswered: (accepted) => void this.#stepFailover({ type: 'answered', accepted }),
    });
  }

  /** This server is a replica. */
  get following(): boolean {
    return this.replicaSide.primary !== null;
  }

  /** Where our data are in their history, as other nodes of a cluster compare it. */
  get clusterOffset(): number {
    if (!this.following) return this.history.offset;
    return this.replicaSide.diverged ? 0 : this.replicaSide.offset;
  }

  /** An RDB file is about to be loaded at start. */
  restoring(): void {
    if (!this.#follower) this.history.expectPast();
  }

  /** What is loaded at start was our primary's. */
  get #follower(): boolean {
    return this.following || this.#around.clusterReplica();
  }

  /** Data have been loaded at start: where in a history they stand, if their file says so. */
  restored(): void {
    const { replicationId, replicationOffset, streamDb } = this.#around.native.rdb.loading();
    const known = replicationId !== '' && replicationOffset >= 0;
    if (this.#follower) {
      if (known) this.replicaSide.restored(replicationId, replicationOffset, streamDb);
    } else if (known) {
      this.history.succeed(replicationId, replicationOffset);
    } else {
      this.history.expectNothing();
    }
  }

  /** What files of data say of their place in the history; null: nobody else knows of it. */
  fields(): ReplicationFields | null {
    const { recording, offset, streamDb, failedCommands } = this.#around.native.replication.state();
    if (!recording) return null;
    const away = this.following && this.#around.native.links.primary() === undefined;
    const db = away ? this.replicaSide.streamDb : streamDb;
    // Data with a gap gets an ID that no primary knows, so that a restart leads to a full sync.
    const replicationId = failedCommands > 0 ? randomBytes(20).toString('hex') : this.history.id;
    return { replicationId, replicationOffset: offset, streamDb: Math.max(0, db) };
  }

  /** At least once a second. True: the next one is awaited. */
  tick(): boolean {
    const now = monotonicMs();
    const second = Math.floor(now / 1000);
    if (second !== this.#second) this.primarySide.tick();
    this.#second = second;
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
    return this.#failover.phase === 'waiting' || connecting || this.primarySide.saving;
  }

  // ------------------------------------------------------------------ FAILOVER

  /** FAILOVER [TO host port [FORCE]] [TIMEOUT ms] */
  requestFailover(target: FailoverTarget): Reply {
    const replicas = this.#failoverReplicas();
    const { following } = this;
    return this.#stepFailover({ type: 'request', now: monotonicMs(), following, replicas, ...target });
  }

  abortFailover(): Reply {
    return this.#stepFailover({ type: 'abort' });
  }

  #failoverReplicas(): FailoverReplica[] {
    return this.primarySide.replicas.map(({ address: host, port, stage, ackOffset }) => ({
      host,
      port,
      online: stage === 'online',
      ackOffset,
    }));
  }

  #stepFailover(event: FailoverEvent): Reply {
    const { native, log } = this.#around;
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

  // ------------------------------------------------------------------ the end

  /** A shutdown waits for replicas to have everything. */
  get drain(): ReplicaDrain {
    const { native } = this.#around;
    const lagging = () => {
      const { offset } = this.history;
      return this.primarySide.replicas.filter(({ ackOffset }) => ackOffset !== offset);
    };
    return {
      inSync: () => lagging().length === 0,
      begin: () => {
        native.replication.pause('shutdown');
        native.replication.requestAcks();
      },
      cancel: () => native.replication.unpause('shutdown'),
      report: () => this.#reportReplicas(lagging()),
    };
  }

  #reportReplicas(lagging: readonly ReplicaFigures[]): void {
    const { log } = this.#around;
    const all = this.primarySide.replicas.length;
    for (const replica of lagging) {
      const behind = this.history.offset - replica.ackOffset;
      log.notice(
        `Lagging replica ${replicaName(replica)} reported offset ${behind} behind master, lag=${lagOf(replica)}, ` +
          `state=${STATES[replica.stage] ?? ''}.`,
      );
    }
    if (all > 0) log.notice(`${all - lagging.length} of ${all} replicas are in sync when shutting down.`);
  }

  /** PSYNC ... FAILOVER: our primary hands its role over. Undefined: we have it now. */
  #takeOver(client: number, id: string): Reply | undefined {
    const { log, native } = this.#around;
    log.notice(`Failover request received for replid ${id}.`);
    if (!this.following) return new ErrorReply("ERR PSYNC FAILOVER can't be sent to a master.");
    if (id.toLowerCase() !== this.history.id)
      return new ErrorReply('ERR PSYNC FAILOVER replid must match my replid.');
    this.replicaSide.unfollow();
    log.notice(`PRIMARY MODE enabled (failover request from '${native.reactor.describeClient(client)}')`);
    return undefined;
  }

  /** PSYNC and SYNC. */
  synchronise(client: number, wanted: SyncRequest | null): Reply {
    const link = this.#around.native.replication.describe(client);
    if (link === undefined || link.stage !== 'none') return NO_REPLY;
    if (wanted?.failover) {
      const refusal = this.#takeOver(client, wanted.id);
      if (refusal !== undefined) return refusal;
    }
    if (this.#failover.phase !== 'none') return new ErrorReply("NOMASTERLINK Can't SYNC while failing over");
    if (this.following && this.replicaSide.phase !== 'connected')
      return new ErrorReply("NOMASTERLINK Can't SYNC while not connected with my master");
    if (link.pendingOutput) return new ErrorReply('ERR SYNC and PSYNC are invalid with pending output');
    if ((link.withoutData || link.withoutFunctions) && !link.eof)
      return new ErrorReply('ERR Filtered replica requires EOF capability');
    this.primarySide.synchronise(client, wanted);
    return NO_REPLY;
  }

  // ------------------------------------------------------------------ INFO and ROLE

  infoFields(): InfoField[] {
    const { config, native } = this.#around;
    const state = native.replication.state();
    const replicas = this.primarySide.replicas;
    const fields: InfoField[] = [
      ['role', this.following ? 'slave' : 'master'],
      ...(this.following ? this.replicaSide.infoFields() : []),
      ['connected_slaves', replicas.length],
    ];
    const lag = config.int('min-replicas-max-lag');
    if (config.int('min-replicas-to-write') !== 0 && lag !== 0)
      fields.push(['min_slaves_good_slaves', this.primarySide.goodReplicas(lag)]);
    fields.push(...replicas.flatMap(described).map((text, i): InfoField => [`slave${i}`, text]));
    fields.push(
      ['replicas_waiting_psync', this.primarySide.waitingForPsync.size],
      ['master_failover_state', FAILOVER_PHASES[this.#failover.phase]],
      ['master_replid', this.history.id],
      ['master_replid2', this.history.secondId],
      ['master_repl_offset', state.offset],
      ['second_repl_offset', this.history.secondOffset],
      ['repl_backlog_active', state.recording ? 1 : 0],
      ['repl_backlog_size', config.int('repl-backlog-size')],
      ['repl_backlog_first_byte_offset', state.recording ? state.firstOffset + 1 : 0],
      ['repl_backlog_histlen', state.length],
    );
    return fields;
  }

  /** ROLE */
  role(): Reply {
    if (this.following) return this.replicaSide.role();
    const online = this.primarySide.replicas.filter(({ stage }) => stage === 'online');
    return [
      'master',
      this.history.offset,
      online.map(({ address, port, ackOffset }) => [address, String(port), String(ackOffset)]),
    ];
  }
}

/** Seconds since it was heard of. */
function lagOf({ stage, ackAge }: ReplicaFigures): number {
  return stage === 'online' ? ackAge : 0;
}

/** As INFO describes a replica; nothing of one that it does not show. */
function described(r: ReplicaFigures): string[] {
  const state = STATES[r.stage];
  if (state === undefined) return [];
  const type = r.rdbChannel ? 'rdb-channel' : r.stage === 'loads-apart' ? 'main-channel' : 'replica';
  return [
    `ip=${escapeListValue(r.address)},port=${r.port},state=${state},offset=${r.ackOffset},lag=${lagOf(r)},type=${type}`,
  ];
}

/** Replicas get time to catch up before a shutdown, unless NOW. */
export interface ReplicaDrain {
  /** No replica lags. */
  inSync(): boolean;
  /** Pause writes and ask replicas for their offsets. */
  begin(): void;
  /** Undo `begin`: the shutdown does not happen. */
  cancel(): void;
  /** Log who lags and how many are in sync. */
  report(): void;
}
