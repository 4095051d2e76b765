/** Runs the replica's state machine (replica-core.ts): supplies its environment and applies its effects. */

import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import type { Reply } from '../base/reply.js';
import { REPLICA_VERSION } from '../base/version.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { LinkStatus } from '../native/events.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Rdb } from '../persistence/rdb.js';
import type { DebugPause } from './debug-pause.js';
import type { History } from './history.js';
import { PrimaryLinks } from './primary-links.js';
import { RdbReceiver, type TransferProgress } from './rdb-receiver.js';
import { isLoadingSnapshot, NOT_A_REPLICA, replicaStep, tickIsDue } from './replica-core.js';
import type {
  Address,
  LoadMode,
  Position,
  PrimaryNode,
  ReplicaEffect,
  ReplicaEnvironment,
  ReplicaEvent,
  ReplicaPhase,
  ReplicaState,
} from './replica-types.js';

export interface ReplicaDependencies {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  history: History;
  aof: AppendOnlyFile;
  rdb: Rdb;
  pause: DebugPause;
  /** The port that clients of this server connect to. */
  port: () => number;
  /** This server's cluster node ID; null outside a cluster. */
  nodeId: () => string | null;
  primaryNode: () => PrimaryNode | null;
  /** Disconnects this server's own replicas. */
  dropReplicas: () => void;
  /** Disconnects this server's own replicas and frees the backlog. */
  forgetHistory: () => void;
  /** Called before a full sync changes the data or the files. */
  discardsData: (snapshot: Position) => void;
  /** Called when it has replaced the data, before the AOF follows. */
  snapshotLoaded: (snapshot: Position) => void;
  roleChanged: (replica: boolean) => void;
  /** The link to the primary has begun to stream, or has ended. */
  linkChanged: () => void;
  /** A FAILOVER is promoting the primary that we connect to. */
  failingOver: () => boolean;
  failoverAnswered: (accepted: boolean) => void;
}

/** The replica's state for INFO. */
export interface ReplicaStatus {
  readonly state: ReplicaState;
  readonly offset: number;
  /** Monotonic ms. */
  readonly lastInputAt: number;
  readonly buffered: number;
  readonly bufferPeak: number;
  readonly transfer: TransferProgress | null;
  readonly syncError: string | null;
}

const NO_POSITION: Position = { id: '', offset: 0 };

export class ReplicaSide implements ReplicaEnvironment {
  #state: ReplicaState = NOT_A_REPLICA;
  readonly #deps: ReplicaDependencies;
  readonly #events: ReplicaEvent[] = [];
  #running = false;
  #closed = false;
  readonly #links: PrimaryLinks;
  readonly #receiver: RdbReceiver;
  /** The database that the primary had selected when its link was opened or closed. */
  #db = 0;
  #discarded = false;
  /** The position of the last snapshot that has begun to replace the data. */
  #snapshot = NO_POSITION;
  /** The number of full syncs that have been loaded. */
  fullSyncs = 0;
  needsAllKeys = false;

  constructor(deps: ReplicaDependencies) {
    this.#deps = deps;
    const emit = (event: ReplicaEvent): void => this.#event(event);
    this.#links = new PrimaryLinks(deps, emit);
    this.#receiver = new RdbReceiver(deps, this.#links, emit);
  }

  get phase(): ReplicaPhase {
    return this.#state.phase;
  }

  /** Null: this server is a primary. */
  get primary(): Address | null {
    return this.#state.primary;
  }

  /** The replication offset; 0 if the data has no position in a primary's history. */
  get offset(): number {
    const { native, history } = this.#deps;
    const { phase, cached } = this.#state;
    return phase === 'connected' || cached || native.links.primary() !== undefined ? history.offset : 0;
  }

  /** The link is down, and a partial sync from the current position is possible. */
  get cached(): boolean {
    return this.#state.cached;
  }

  /** A write of the primary could not be applied since the last full sync. The replica must not be promoted. */
  get diverged(): boolean {
    return this.#deps.native.replication.diverged();
  }

  /** A full sync has discarded the data, and none has finished since. The replica must not be promoted. */
  get discarded(): boolean {
    return this.#discarded;
  }

  get isLoadingSnapshot(): boolean {
    return isLoadingSnapshot(this.#state);
  }

  /** Milliseconds since the primary last sent something or the link was lost. Infinity: no link yet, or diverged. */
  get dataAge(): number {
    if (this.diverged) return Infinity;
    const { phase, downSince } = this.#state;
    if (phase === 'connected') return this.#idleSeconds * 1000;
    return downSince === 0 ? Infinity : monotonicMs() - downSince;
  }

  // ------------------------------------------------------------------ commands and events

  /** Applies `replicaof` at start-up, before data is loaded. */
  configure(): void {
    const primary = this.#deps.config.value('replicaof');
    if (primary !== null) this.#event({ type: 'configured', primary });
  }

  /** Sets the replication position of the file that was loaded at start-up. */
  restored(id: string, offset: number, db: number): void {
    this.#deps.history.resume(id, offset);
    this.#event({ type: 'restored' });
    this.#db = Math.max(0, db);
  }

  /** See the event `follow` for the options. */
  follow(host: string, port: number, how: { handingOver?: boolean; unrelated?: boolean } = {}): void {
    const { handingOver = false, unrelated = false } = how;
    this.#event({ type: 'follow', primary: { host, port }, handingOver, unrelated });
  }

  unfollow(): void {
    this.#event({ type: 'unfollow' });
  }

  detach(): void {
    this.#event({ type: 'detach' });
  }

  reconnect(): void {
    this.#event({ type: 'reconnect' });
  }

  /** Called from the cron. */
  tick(): void {
    if (!tickIsDue(this.#state, monotonicMs())) return;
    // A sync must not start while our own files are loading.
    if (this.#state.phase === 'connect' && this.#deps.native.rdb.loading().active) return;
    this.#event({ type: 'tick' });
  }

  /** Handles the event `link`. */
  linkEvent(link: number, name: LinkStatus, text: string): void {
    this.#links.onEvent(link, name, text);
  }

  /** Handles the event `primary-gone`. */
  primaryGone(db: number, broken: boolean): void {
    this.#db = db;
    this.#event({ type: 'gone', broken });
  }

  close(): void {
    this.#closed = true;
    this.#disconnect();
  }

  // ------------------------------------------------------------------ ReplicaEnvironment

  get port(): number {
    const announced = this.#deps.config.int('replica-announce-port');
    return announced !== 0 ? announced : this.#deps.port();
  }

  get address(): string | null {
    return this.#deps.config.str('replica-announce-ip') || null;
  }

  get user(): string | null {
    return this.#deps.config.nodeLogin?.user || this.#deps.config.str('primaryuser') || null;
  }

  get password(): string | null {
    return this.#deps.config.nodeLogin?.password || this.#deps.config.str('primaryauth') || null;
  }

  readonly version = REPLICA_VERSION;

  get nodeId(): string | null {
    return this.#deps.nodeId();
  }

  get primaryNode(): PrimaryNode | null {
    return this.#deps.primaryNode();
  }

  get dualChannel(): boolean {
    return this.#deps.config.bool('dual-channel-replication-enabled');
  }

  get skipsChecksum(): boolean {
    return this.#deps.config.bool('tls-replication') && this.mode !== 'file';
  }

  get failingOver(): boolean {
    return this.#deps.failingOver();
  }

  get timeout(): number {
    return this.#deps.config.int('repl-timeout') * 1000;
  }

  get mode(): LoadMode {
    const { config, native, rdb } = this.#deps;
    // The received file would replace another server's snapshot.
    const toFile = () => (rdb.lock.isHeldByAnother ? 'aside' : 'file');
    switch (config.choice('repl-diskless-load')) {
      case 'swapdb':
        return 'aside';
      case 'flush-before-load':
        return 'direct';
      case 'on-empty-db':
        return native.cluster.hasKeys() ? toFile() : 'direct';
      default:
        return toFile();
    }
  }

  get position(): { id: string; offset: number } {
    const { history } = this.#deps;
    return { id: history.id, offset: history.offset };
  }

  get linkInputAt(): number {
    return monotonicMs() - this.#idleSeconds * 1000;
  }

  get #idleSeconds(): number {
    if (this.#state.phase === 'connected') return this.#deps.native.links.primary()?.idle ?? Infinity;
    return Math.min(this.#links.progress('main').idle, this.#links.progress('data').idle);
  }

  // ------------------------------------------------------------------ steps

  #event(event: ReplicaEvent): void {
    if (this.#closed) return;
    this.#events.push(event);
    // An event that an effect causes waits until all effects of the step are applied.
    if (this.#running) return;
    this.#running = true;
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        const { state, effects } = replicaStep(this.#state, next, monotonicMs(), this);
        const isNewPhase = state.phase !== this.#state.phase;
        this.#state = state;
        for (const effect of effects) this.#apply(effect);
        if (isNewPhase && (state.phase === 'connected' || state.phase === 'connect'))
          this.#deps.linkChanged();
      }
    } finally {
      this.#running = false;
    }
  }

  #apply(effect: ReplicaEffect): void {
    const { native, log, history, aof, config } = this.#deps;
    switch (effect.type) {
      case 'log':
        log.write(effect.level, Buffer.from(effect.text, 'latin1'));
        break;
      case 'connect':
        this.#links.connect(effect.primary, effect.channel);
        break;
      case 'pause':
        this.#deps.pause.stopIfEnabled();
        break;
      case 'read-line':
        this.#links.readLine(effect.channel);
        break;
      case 'send':
        this.#links.write(effect.channel, effect.bytes);
        break;
      case 'buffer':
        this.#links.bufferLog();
        break;
      case 'close-main':
        this.#links.close('main');
        break;
      case 'close-data':
        this.#links.close('data');
        break;
      case 'disconnect':
        this.#disconnect();
        break;
      case 'receive':
        this.#receiver.receive(effect);
        break;
      case 'prepare-load':
        this.#snapshot = this.#state.start ?? NO_POSITION;
        this.#deps.discardsData(this.#snapshot);
        aof.stopForSync();
        this.#deps.rdb.cancelForFullSync();
        break;
      case 'install':
        this.#receiver.checkAndInstall();
        break;
      case 'load':
        this.#receiver.loadFile();
        break;
      case 'swap-in-loaded':
        this.#deps.rdb.cancelForFullSync();
        native.links.swapInLoaded();
        this.#deps.rdb.loader.swappedIn();
        break;
      case 'discard-loaded':
        native.links.discardLoaded();
        break;
      case 'clear-dataset':
        native.links.clearDataset(config.bool('replica-lazy-flush'));
        this.#deps.rdb.loader.cleared();
        break;
      case 'forget-history':
        this.#discarded = true;
        this.#deps.forgetHistory();
        break;
      case 'adopt':
        this.#discarded = false;
        this.fullSyncs++;
        native.replication.clearFailures();
        history.adopt(
          effect.position?.id ?? randomBytes(20).toString('hex'),
          Math.max(0, effect.position?.offset ?? 0),
        );
        this.#deps.snapshotLoaded(this.#snapshot);
        break;
      case 'rename':
        history.rename(effect.id);
        break;
      case 'branch-history':
        this.#discarded = false;
        // Diverged data does not continue the history that the other replicas have.
        if (this.diverged) history.renew();
        else history.branch();
        native.replication.forceSelect();
        break;
      case 'create-backlog':
        if (!native.replication.state().recording) native.replication.recordFrom(history.offset);
        break;
      case 'drop-replicas':
        this.#deps.dropReplicas();
        break;
      case 'start-streaming':
        this.#startStreaming(effect.db);
        break;
      case 'acknowledge':
        native.links.acknowledge();
        break;
      case 'close-primary': {
        const primary = native.links.primary();
        if (primary !== undefined) native.replication.close(primary.id);
        break;
      }
      case 'reject-blocked-clients':
        native.replication.rejectBlockedClients();
        break;
      case 'failover-answered':
        this.#deps.failoverAnswered(effect.accepted);
        break;
      case 'role':
        this.#changeRole(effect.primary);
        break;
      case 'restart-aof':
        this.#deps.boundary.watch(
          'the AOF restart',
          'stop',
          aof.restartAfterSync(effect.reuse ? this.#deps.rdb.receivedName : null),
        );
        break;
    }
  }

  #changeRole(primary: Address | null): void {
    const { native, config, roleChanged } = this.#deps;
    const [host, port] = primary === null ? ['no', 'one'] : [primary.host, String(primary.port)];
    config.assign('replicaof', host, port);
    native.replication.setRole(primary !== null, primary === null ? '' : `${host}:${port}`);
    this.#receiver.error = null;
    if (primary === null) native.replication.clearFailures();
    roleChanged(primary !== null);
  }

  #disconnect(): void {
    this.#links.closeAll();
    this.#receiver.cancel();
  }

  #startStreaming(db: 'file' | 'kept'): void {
    this.#receiver.finish();
    if (db === 'file') this.#db = Math.max(0, this.#deps.native.rdb.loading().streamDb);
    const { knowsVersion } = this.#state;
    if (knowsVersion !== null || db === 'file')
      this.#deps.native.replication.identifyPrimary(knowsVersion ?? true, db === 'file');
    if (!this.#links.convertToPrimary(this.#db)) this.#event({ type: 'gone', broken: false });
  }

  /** The database that the primary had selected when the link was lost. */
  get streamDb(): number {
    return this.#db;
  }

  // ------------------------------------------------------------------ INFO and ROLE

  /** Bytes of the replication log that are buffered during a dual-channel sync. */
  get buffered(): number {
    return this.#links.buffered;
  }

  get status(): ReplicaStatus {
    const { bufferPeak, buffered } = this.#links;
    return {
      state: this.#state,
      offset: this.position.offset,
      lastInputAt: Math.max(this.#state.lastInputAt, this.linkInputAt),
      buffered,
      bufferPeak,
      transfer: this.#receiver.progress,
      syncError: this.#receiver.error,
    };
  }

  /** ROLE of a replica. */
  role(): Reply {
    const { primary, phase } = this.#state;
    const state = phase === 'transfer' ? 'sync' : phase;
    const offset = this.#deps.native.links.primary() === undefined ? -1 : this.position.offset;
    return ['slave', primary?.host ?? '', primary?.port ?? 0, state, offset];
  }
}
