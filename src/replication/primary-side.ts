/** Runs the state machine of a primary's replicas (primary-core.ts) on the core's connections and saves. */
import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { SaveFailure, SaveFileOptions } from '../native/rdb.js';
import type { ReplicaFigures } from '../native/replication.js';
import type { Rdb } from '../persistence/rdb.js';
import type { SnapshotJob } from '../persistence/snapshot-jobs.js';
import { AckWaits } from './ack-waits.js';
import type { DebugPause } from './debug-pause.js';
import type { History } from './history.js';
import {
  NO_REPLICAS,
  type PrimaryEffect,
  type PrimaryEvent,
  type PrimaryState,
  primaryStep,
  type ReplicaWishes,
  type SaveOrder,
} from './primary-core.js';
import { WaitingForPsync } from './waiting-for-psync.js';

export const RDB_VERSION = 80;
/** What replicas before 9.0 read. */
const OLD_RDB_VERSION = 11;
const FIRST_VERSION_OF_80 = 0x090000;
const LOGGED_KEY_BYTES = 128;

export interface PrimarySurroundings {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  history: History;
  rdb: Rdb;
  pause: DebugPause;
  /** The append-only file is being rewritten. */
  rewriting: () => boolean;
  /** Whether the server is a replica itself: then its backlog is not its own to give up. */
  following: () => boolean;
  /** Nothing may be added to the stream: a replica is to catch up for a failover. */
  pausing: () => boolean;
}

/** Counters of INFO stats. */
export interface SyncFigures {
  full: number;
  partialOk: number;
  partialFailed: number;
}

/** The snapshot of a full sync. */
interface SyncSnapshot {
  readonly job: SnapshotJob;
  /** Of a disk-based sync: the finished file. */
  readonly path?: string;
  /** Of a diskless sync: the bytes that mark the end of the payload. */
  readonly mark?: string;
}

export class PrimarySide {
  #state: PrimaryState = NO_REPLICAS;
  #snapshot: SyncSnapshot | null = null;
  /** A snapshot has ended since the last startNextSave(). */
  #snapshotEnded = false;
  #idleSince = monotonicMs();
  // At the start nobody is there to be pinged.
  #seconds = 1;
  figures: SyncFigures = { full: 0, partialOk: 0, partialFailed: 0 };
  /** A file was saved only because a replica needed one: it is removed again (rdb-del-sync-files). */
  #fileForReplicas: string | null = null;
  /** See #stop(). */
  #stops = false;
  readonly #around: PrimarySurroundings;
  readonly waitingForPsync: WaitingForPsync;
  readonly acks: AckWaits;

  constructor(around: PrimarySurroundings) {
    this.#around = around;
    this.waitingForPsync = new WaitingForPsync(around.native, around.log);
    this.acks = new AckWaits(around.native);
    around.config.onChange((names) => {
      if (names.some((name) => name.startsWith('min-replicas-'))) this.#judgeReplicas();
    });
  }

  get replicas(): readonly ReplicaFigures[] {
    return this.#around.native.replication.replicas();
  }

  /** The snapshot of a full sync is being written. */
  get saving(): boolean {
    return this.#snapshot !== null;
  }

  // ------------------------------------------------------------------ PSYNC and SYNC

  /**
   * PSYNC id offset, or SYNC (no id), of a client that may become a replica. Anything it is told from here on it is told
   * by effects. `offset`: of the first byte that it wants.
   */
  synchronise(client: number, wanted: { id: string; offset: number } | null): void {
    const { native, log, config } = this.#around;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    const name = replicaName(link);
    log.notice(`Replica ${name} asks for synchronization`);
    if (wanted !== null) {
      if (this.#goOn(client, link, name, wanted)) {
        this.figures.partialOk++;
        return;
      }
      if (wanted.id[0] !== '?') this.figures.partialFailed++;
      if (link.dualChannel) {
        log.notice(
          `Dual channel replication: Replica ${name} is capable of dual channel synchronization, and partial sync isn't possible. ` +
            'Full sync will continue with dedicated RDB channel.',
        );
        native.replication.send(client, '+DUALCHANNELSYNC\r\n');
        return;
      }
    }
    this.figures.full++;
    native.replication.attach(client, wanted === null);
    this.#begin();
    const wishes: ReplicaWishes = {
      name,
      eof: link.eof,
      oldProtocol: wanted === null,
      rdbVersion: link.version >= FIRST_VERSION_OF_80 ? RDB_VERSION : OLD_RDB_VERSION,
      withoutData: link.withoutData,
      withoutFunctions: link.withoutFunctions,
      rdbChannel: link.rdbChannel,
      rdbOnly: link.rdbOnly,
    };
    // Without the capability the file on disk is sent as it is.
    if (!link.eof && !config.bool('repl-diskless-sync')) wishes.rdbVersion = RDB_VERSION;
    this.#step({ type: 'sync', client, now: monotonicMs(), wishes, busy: this.#busy });
  }

  /** The backlog exists from the first replica on. */
  #begin(): void {
    const { native, history, log } = this.#around;
    if (native.replication.state().recording) return;
    history.renew();
    native.replication.recordFrom(history.offset);
    log.notice(
      `Replication backlog created, my new replication IDs are '${history.id}' and '${history.secondId}'`,
    );
  }

  /** A partial synchronisation, if we are of one history and have kept what is missing. */
  #goOn(
    client: number,
    link: ReplicaFigures,
    name: string,
    { id, offset }: { id: string; offset: number },
  ): boolean {
    const { native, history, log } = this.#around;
    const same = id.toLowerCase() === history.id;
    const second = id.toLowerCase() === history.secondId;
    if (!same && !(second && offset <= history.secondOffset)) {
      if (id[0] === '?') {
        log.notice(`Full resync requested by replica ${name}`);
      } else if (!second) {
        log.notice(
          'Partial resynchronization not accepted: Replication ID mismatch (Replica asked for ' +
            `'${id}', my replication IDs are '${history.id}' and '${history.secondId}')`,
        );
      } else {
        log.notice(
          `Partial resynchronization not accepted: Requested offset for second ID was ${offset}, but I can reply up to ` +
            `${history.secondOffset}`,
        );
      }
      return false;
    }
    const state = native.replication.state();
    const follows = state.recording ? native.replication.feedFrom(client, offset - 1) : -1;
    if (follows < 0) {
      const why = state.recording
        ? `Replica request was ${id}:${offset}, and I can only reply with the range [${state.firstOffset + 1}, ` +
          `${state.firstOffset + 1 + state.length}]`
        : `Replica request was: ${id}:${offset}`;
      log.notice(`Unable to partial resync with replica ${name} for lack of backlog (${why}).`);
      if (offset > state.offset) {
        log.warning(
          `Warning: replica ${name} tried to PSYNC with an offset (${offset}) that is greater than the primary ` +
            `replication offset (${state.offset})`,
        );
      }
      return false;
    }
    native.replication.attach(client, false);
    native.replication.send(client, link.psync2 ? `+CONTINUE ${history.id}\r\n` : '+CONTINUE\r\n');
    native.replication.setStage(client, link.rdbClientId > 0 ? 'loads-apart' : 'online', false);
    if (link.rdbClientId > 0) this.waitingForPsync.joined(link.rdbClientId, name);
    log.notice(
      `Partial resynchronization request from ${name} accepted. Sending ${follows} bytes of backlog starting from ` +
        `offset ${offset}.`,
    );
    this.#judgeReplicas();
    return true;
  }

  // ------------------------------------------------------------------ events

  acknowledged(client: number): void {
    const { native } = this.#around;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    if (link.stage === 'loads-apart') {
      native.replication.setStage(client, 'online', false);
      this.#around.log.notice(`Synchronization with replica ${replicaName(link)} succeeded`);
    } else {
      // A history without a byte says nothing: a replica of it does not count as synchronised in a cluster.
      if (this.#around.history.offset === 0) native.replication.ping();
      this.#step({ type: 'acknowledged', client });
    }
    this.#judgeReplicas();
  }

  sent(client: number): void {
    this.#step({ type: 'sent', client });
  }

  gone(client: number): void {
    this.waitingForPsync.lost(client, monotonicMs());
    if (this.replicas.length === 0) this.#idleSince = monotonicMs();
    this.#step({ type: 'gone', client });
    this.#judgeReplicas();
  }

  /** Called from the cron, where no command is running: starts the save for replicas that had to wait for the last one. */
  startNextSave(): void {
    if (!this.#snapshotEnded) return;
    this.#snapshotEnded = false;
    this.#step({ type: 'tick', now: monotonicMs(), busy: this.#busy });
  }

  /** Everybody is to synchronise anew: the history that they follow is over. */
  dropReplicas(): void {
    this.waitingForPsync.clear();
    for (const { id } of this.replicas) this.#around.native.replication.close(id);
  }

  /** Once a second. */
  tick(): void {
    const { native, config } = this.#around;
    const now = monotonicMs();
    const replicas = this.replicas;
    const pings = this.#seconds++ % config.int('repl-ping-replica-period') === 0;
    if (pings && replicas.length > 0) this.#ping();
    for (const replica of replicas) {
      const onDisk = replica.stage === 'saving' && this.#state.save?.target === 'disk';
      if (replica.stage === 'wait-save' || onDisk) native.replication.send(replica.id, '\n');
      this.#closeIfLost(replica, replicas);
    }
    this.waitingForPsync.tick(now, Number(config.value('client-output-buffer-limit').replica.hard));
    this.#freeBacklog(now, replicas.length + this.waitingForPsync.size);
    this.#step({ type: 'tick', now, busy: this.#busy });
    this.#removeFile();
    this.#judgeReplicas();
  }

  #ping(): void {
    // A replica passes on what its primary sends, pings too, so that offsets agree.
    if (this.#around.following() || this.#around.pausing()) return;
    this.#around.native.replication.ping();
  }

  #closeIfLost(replica: ReplicaFigures, replicas: readonly ReplicaFigures[]): void {
    const { native, config, log } = this.#around;
    const timeout = config.int('repl-timeout');
    const lost = (kind: string) => {
      log.warning(`Disconnecting timedout replica (${kind}): ${replicaName(replica)}`);
      native.replication.close(replica.id);
    };
    if (replica.stage === 'online' && !replica.oldProtocol && replica.silentFor > timeout) {
      lost('streaming sync');
    } else if ((replica.stage === 'saving' || replica.stage === 'sending') && replica.stuckFor > timeout) {
      // In a dual-channel sync, a slow replica sends its newlines on the main channel.
      const main = replicas.find(({ rdbClientId }) => rdbClientId === replica.id);
      if (main === undefined || main.silentFor > timeout) lost('full sync');
    }
  }

  #freeBacklog(now: number, replicas: number): void {
    const { native, config, log, history, following } = this.#around;
    const ttl = config.int('repl-backlog-ttl');
    if (replicas > 0 || ttl === 0 || following() || !native.replication.state().recording) return;
    if (now - this.#idleSince <= ttl * 1000) return;
    // What changes from here on is not counted: nobody may take the history for the same.
    history.renew();
    native.replication.stopRecording();
    log.notice(`Replication backlog freed after ${ttl} seconds without connected replicas.`);
  }

  /** min-replicas-to-write */
  #judgeReplicas(): void {
    const { native, config } = this.#around;
    native.replication.setGoodReplicas(this.goodReplicas(config.int('min-replicas-max-lag')));
  }

  goodReplicas(lag: number): number {
    return this.replicas.filter((r) => r.stage === 'online' && r.ackAge <= lag).length;
  }

  #removeFile(): void {
    const { config, rdb } = this.#around;
    const persists = config.bool('appendonly') || (config.value('save') as readonly unknown[]).length > 0;
    if (!config.bool('rdb-del-sync-files')) this.#fileForReplicas = null;
    const needed = this.replicas.some(({ stage }) => /^(wait-save|saving|sending)$/.test(stage));
    const path = this.#fileForReplicas;
    if (path === null || persists || needed) return;
    this.#fileForReplicas = null;
    this.#around.log.notice('Removing the RDB file used to feed replicas in a persistence-less instance');
    rdb.removeFile(path);
  }

  // ------------------------------------------------------------------ effects

  get #busy(): boolean {
    return this.#around.rdb.saving || this.#around.rewriting();
  }

  #step(event: PrimaryEvent): void {
    const { config } = this.#around;
    const { state, effects } = primaryStep(this.#state, event, {
      diskless: config.bool('repl-diskless-sync'),
      disklessDelay: config.int('repl-diskless-sync-delay') * 1000,
      disklessMost: config.int('repl-diskless-sync-max-replicas'),
      rdbVersion: RDB_VERSION,
      keepsFiles: (config.value('save') as readonly unknown[]).length > 0,
    });
    this.#state = state;
    for (const effect of effects) this.#carryOut(effect);
  }

  #carryOut(effect: PrimaryEffect): void {
    const { native, log } = this.#around;
    switch (effect.type) {
      case 'log':
        log.write(effect.level, effect.text);
        break;
      case 'save':
        this.#beginSave(effect.order);
        break;
      case 'join': {
        native.replication.feedLike(effect.client, effect.like);
        this.#announce(effect.client);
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
        if (effect.stage === 'online') this.#judgeReplicas();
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

  #beginSave(order: SaveOrder): void {
    const { native, history } = this.#around;
    const offset = history.offset;
    // Who joins the stream here knows of no database; of a stream that is our primary's they are told which one it is in.
    if (!this.#around.following()) native.replication.forceSelect();
    const snapshot = order.target === 'disk' ? this.#saveToDisk() : this.#saveToSockets(order);
    if (snapshot === null) {
      this.#step({ type: 'not-begun' });
      return;
    }
    this.#snapshot = snapshot;
    snapshot.job.onEnd((outcome) => {
      this.#step({ type: 'save-ended', outcome });
      this.#snapshot = null;
      this.#snapshotEnded = true;
      this.#stop();
    });
    for (const client of order.clients) {
      native.replication.feedFrom(client, offset);
      this.#announce(client);
      if (!order.rdbChannel) continue;
      this.waitingForPsync.add(client, replicaName(native.replication.describe(client)!));
    }
    if (this.#around.pause.on) {
      this.#stops = true;
      native.replication.pause('client');
    }
  }

  /**
   * DEBUG PAUSE-AFTER-FORK: the process stops as if another one sent the data set. As there is none, it stops when that has
   * left, and hears nobody before.
   */
  #stop(): void {
    if (!this.#stops) return;
    this.#stops = false;
    // What has been read is sent at the end of this turn.
    setImmediate(
      this.#around.boundary.wrap('DEBUG PAUSE-AFTER-FORK', 'continue', () => {
        this.#around.pause.here();
        this.#around.native.replication.unpause('client');
      }),
    );
  }

  /** Tells the replica where its data set belongs, and its stream begins. */
  #announce(client: number): void {
    const { native, history } = this.#around;
    const link = native.replication.describe(client);
    if (link === undefined) return;
    const offset = link.initialOffset;
    if (link.rdbChannel) {
      const db = Math.max(0, native.replication.state().streamDb);
      native.replication.send(client, `$ENDOFF:${offset} ${history.id} ${db} ${client}\r\n`);
      this.#around.log.notice(
        `Dual channel replication: Sending to replica ${replicaName(link)} RDB end offset ${offset} and client-id ${client}`,
      );
    } else if (!link.oldProtocol) {
      native.replication.send(client, `+FULLRESYNC ${history.id} ${offset}\r\n`);
    }
    const mark = this.#snapshot?.mark;
    if (mark !== undefined) native.replication.send(client, `$EOF:${mark}\r\n`);
  }

  #saveToDisk(): SyncSnapshot | null {
    const save = this.#around.rdb.startForReplicas();
    if (save !== null && this.#around.config.bool('rdb-del-sync-files')) this.#fileForReplicas = save.path;
    return save;
  }

  #saveToSockets(order: SaveOrder): SyncSnapshot | null {
    const { log, native, rdb } = this.#around;
    const { rdbVersion: version, withoutData, withoutFunctions } = order;
    const options: SaveFileOptions = { ...rdb.replicaOptions(), version, withoutData, withoutFunctions };
    if (withoutData) options.slotImports = [];
    options.skipChecksum = order.clients.every((id) => native.replication.describe(id)?.skipChecksum);
    if (version < RDB_VERSION && (options.slotImports ?? []).length > 0) {
      // Keys that nobody is to see yet would be seen there.
      log.warning(`Can't store slot migrations in RDB version ${version}`);
      return null;
    }
    const job = rdb.startDiskless(order.clients, options);
    if ('operation' in job) {
      log.warning(`Can't save in background: ${job.operation}: ${job.error}`);
      return null;
    }
    job.onEnd((outcome) => {
      if (outcome.kind !== 'failed') return;
      log.warning(Buffer.from(this.#describeFailure(outcome.failure, version), 'latin1'));
    });
    const how = order.rdbChannel ? 'the RDB channel' : 'the replication link';
    const skipping = options.skipChecksum ? ' while skipping RDB checksum for this transfer' : '';
    log.notice(`Background RDB transfer started on ${how}${skipping}`);
    return { job, mark: randomBytes(20).toString('hex') };
  }

  #describeFailure({ operation, error }: SaveFailure, version: number): string {
    if (operation !== 'unstorable') return `Can't send the RDB: ${operation}: ${error}`;
    const space = error.indexOf(' ');
    const key = this.#around.config.bool('hide-user-data-from-log')
      ? '*redacted*'
      : error.slice(space + 1, space + 1 + LOGGED_KEY_BYTES);
    return `Can't store key '${key}' (db ${error.slice(0, space)}) in RDB version ${version}. The receiver must announce version 9.0 or later.`;
  }

  #sendFile(client: number): void {
    const { native, log } = this.#around;
    const problem = native.replication.sendFile(client, this.#snapshot!.path!);
    if (problem === undefined) return;
    log.warning(`SYNC failed. Can't open DB after BGSAVE: ${problem}`);
    native.replication.close(client);
  }
}

/** As the log names it. */
export function replicaName({ address, port, id }: ReplicaFigures): string {
  if (address === '') return `client id #${id}`;
  const host = address.includes(':') ? `[${address}]` : address;
  return port === 0 ? `${host}:<unknown-replica-port>` : `${host}:${port}`;
}
