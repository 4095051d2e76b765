/** Runs the state machine of a replica (replica-core.ts) on the core's link to the primary, on files and on loads. */

import { randomBytes } from 'node:crypto';
import { type LookupAddress, lookup } from 'node:dns';
import { constants } from 'node:fs';
import { isIP } from 'node:net';
import { toPath } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import { strerror } from '../base/errno.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import type { Reply } from '../base/reply.js';
import { VALKEY_VERSION } from '../base/version.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import type { NativeServer } from '../native/addon.js';
import { openForCore } from '../native/descriptors.js';
import type { LinkStatus } from '../native/events.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { unixTime } from '../persistence/effects.js';
import type { Rdb, RdbLoaded } from '../persistence/rdb.js';
import { removeFile } from '../persistence/replace-file.js';
import type { DebugPause } from './debug-pause.js';
import type { History } from './history.js';
import { findRefusal, hasRedisMagic, withoutKeyName } from './received-file.js';
import { NOT_A_REPLICA, replicaStep, tickIsDue } from './replica-core.js';
import type {
  Address,
  Channel,
  LoadMode,
  LoadOutcome,
  PrimaryNode,
  ReplicaEffect,
  ReplicaEvent,
  ReplicaPhase,
  ReplicaState,
  ReplicaWorld,
} from './replica-link.js';

export interface ReplicaSurroundings {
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
  /** Our id in the cluster; null: we are in none. */
  nodeId: () => string | null;
  primaryNode: () => PrimaryNode | null;
  /** Our replicas have to ask us anew where they are. */
  dropReplicas: () => void;
  /** The same, and nothing is kept for them any more. */
  forgetHistory: () => void;
  roleChanged: (replica: boolean) => void;
  /** Whom we follow is to be asked to be the primary, and how it has taken that. */
  failingOver: () => boolean;
  failoverAnswered: (accepted: boolean) => void;
}

/** A data set that is on its way. */
interface Transfer {
  /** The native link that it comes through. */
  link: number;
  /** 0: it does not say. */
  length: number;
  /** Bytes that the link had brought before it. */
  before: number;
  /** The path of its temporary file; null for a diskless load. */
  file: Buffer | null;
}

export class ReplicaSide implements ReplicaWorld {
  #state: ReplicaState = NOT_A_REPLICA;
  readonly #around: ReplicaSurroundings;
  readonly #events: ReplicaEvent[] = [];
  #running = false;
  #closed = false;
  /** The numbers of the native links; null: there is none. */
  readonly #links: Record<Channel, number | null> = { main: null, data: null };
  /** Counts what was begun, so that what was given up is not taken for its successor. */
  #attempt = 0;
  #transfer: Transfer | null = null;
  /** The core is loading it. */
  #loading = false;
  /** The database that the stream is in. */
  #db = 0;
  /** The most bytes of the stream that were kept while a data set was loaded. */
  #bufferPeak = 0;
  /** Why the data of the last full sync could not be loaded. */
  #syncError: string | null = null;

  constructor(around: ReplicaSurroundings) {
    this.#around = around;
  }

  get phase(): ReplicaPhase {
    return this.#state.phase;
  }

  /** Null: this server is a primary. */
  get primary(): Address | null {
    return this.#state.primary;
  }

  /** Where the data are in the history of a primary; 0: they are of none. */
  get offset(): number {
    const present = this.#around.native.links.primary() !== undefined;
    return present || this.#state.cached ? this.place.offset : 0;
  }

  /** A write of the primary could not be applied since the last full sync. The replica must not be promoted. */
  get diverged(): boolean {
    return this.#around.native.replication.state().diverged;
  }

  /** Milliseconds since the primary last sent something or the link was lost. Infinity: no link yet, or diverged. */
  get dataAge(): number {
    if (this.diverged) return Infinity;
    const { phase, downSince } = this.#state;
    if (phase === 'connected') return this.#idleSeconds * 1000;
    return downSince === 0 ? Infinity : monotonicMs() - downSince;
  }

  // ------------------------------------------------------------------ what is asked of it

  /** What the configuration says at start, before data are loaded. */
  configure(): void {
    const primary = this.#around.config.value('replicaof');
    if (primary !== null) this.#event({ type: 'configured', primary });
  }

  /** At start, when data have been loaded that are of this history. */
  restored(id: string, offset: number, db: number): void {
    this.#around.history.resume(id, offset);
    this.#event({ type: 'restored' });
    this.#db = Math.max(0, db);
  }

  /** handingOver: that server is asked to take our role over (FAILOVER). */
  follow(host: string, port: number, how: { handingOver?: boolean; unrelated?: boolean } = {}): void {
    const { handingOver = false, unrelated = false } = how;
    this.#event({ type: 'follow', primary: { host, port }, handingOver, unrelated });
  }

  unfollow(): void {
    this.#event({ type: 'unfollow' });
  }

  /** Ten times a second or so. */
  tick(): void {
    if (!tickIsDue(this.#state, monotonicMs())) return;
    // Nobody is connected to before our own data are there.
    if (this.#state.phase === 'connect' && this.#around.native.rdb.loading().active) return;
    this.#event({ type: 'tick' });
  }

  /** Handles the event `link`. */
  linkEvent(link: number, name: LinkStatus, text: string): void {
    if (link !== this.#links.main && link !== this.#links.data) return;
    const channel = link === this.#links.main ? 'main' : 'data';
    if (name === 'connected') this.#event({ type: name, channel });
    else if (name === 'line') this.#event({ type: name, channel, text });
    else if (name === 'failed') this.#event({ type: name, channel, error: text });
    else if (name === 'received') this.#event({ type: name });
    else if (name === 'full') this.#reportFull();
    else if (name === 'unwritable') this.#event({ type: name, error: text });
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

  // ------------------------------------------------------------------ the world of the state machine

  get port(): number {
    const announced = this.#around.config.int('replica-announce-port');
    return announced !== 0 ? announced : this.#around.port();
  }

  get address(): string | null {
    return this.#around.config.str('replica-announce-ip') || null;
  }

  get user(): string | null {
    return this.#around.config.str('primaryuser') || null;
  }

  get password(): string | null {
    return this.#around.config.str('primaryauth') || null;
  }

  readonly version = VALKEY_VERSION;

  get nodeId(): string | null {
    return this.#around.nodeId();
  }

  get primaryNode(): PrimaryNode | null {
    return this.#around.primaryNode();
  }

  get dualChannel(): boolean {
    return this.#around.config.bool('dual-channel-replication-enabled');
  }

  get skipsChecksum(): boolean {
    return this.#around.config.bool('tls-replication') && this.mode !== 'file';
  }

  get failingOver(): boolean {
    return this.#around.failingOver();
  }

  get timeout(): number {
    return this.#around.config.int('repl-timeout') * 1000;
  }

  get mode(): LoadMode {
    const { config, native } = this.#around;
    switch (config.choice('repl-diskless-load')) {
      case 'swapdb':
        return 'aside';
      case 'flush-before-load':
        return 'direct';
      case 'on-empty-db':
        return native.cluster.hasKeys() ? 'file' : 'direct';
      default:
        return 'file';
    }
  }

  get place(): { id: string; offset: number } {
    const { history } = this.#around;
    return { id: history.id, offset: history.offset };
  }

  get heard(): number {
    return monotonicMs() - this.#idleSeconds * 1000;
  }

  get #idleSeconds(): number {
    if (this.#state.phase === 'connected') return this.#around.native.links.primary()?.idle ?? Infinity;
    return Math.min(this.#progress('main').idle, this.#progress('data').idle);
  }

  #progress(channel: Channel): { received: number; buffered: number; idle: number } {
    const link = this.#links[channel];
    const progress = link === null ? undefined : this.#around.native.links.progress(link);
    return progress ?? { received: 0, buffered: 0, idle: Infinity };
  }

  // ------------------------------------------------------------------ steps

  #event(event: ReplicaEvent): void {
    if (this.#closed) return;
    this.#events.push(event);
    // What an effect brings about at once comes after the effects that follow it.
    if (this.#running) return;
    this.#running = true;
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        const { state, effects } = replicaStep(this.#state, next, monotonicMs(), this);
        this.#state = state;
        for (const effect of effects) this.#apply(effect);
      }
    } finally {
      this.#running = false;
    }
  }

  #apply(effect: ReplicaEffect): void {
    const { native, log, history, aof, config } = this.#around;
    switch (effect.type) {
      case 'log':
        log.write(effect.level, Buffer.from(effect.text, 'latin1'));
        break;
      case 'connect':
        this.#connect(effect.primary, effect.channel);
        break;
      case 'pause':
        this.#around.pause.here();
        break;
      case 'listen':
        this.#onLink(effect.channel, (link) => native.links.readLine(link));
        break;
      case 'send':
        this.#onLink(effect.channel, (link) => native.links.write(link, effect.bytes));
        break;
      case 'buffer':
        this.#onLink('main', (link) => native.links.buffer(link, this.#bufferLimit));
        break;
      case 'close-data':
        this.#close('data');
        break;
      case 'disconnect':
        this.#disconnect();
        break;
      case 'receive':
        this.#receive(effect);
        break;
      case 'prepare-load':
        this.#makeWay();
        break;
      case 'install':
        this.#checkAndInstall();
        break;
      case 'load':
        this.#around.boundary.watch('a full sync', 'stop', this.#load());
        break;
      case 'take-aside':
        this.#around.rdb.cancelForFullSync();
        native.links.swapInLoaded();
        this.#around.rdb.tookAside();
        break;
      case 'drop-aside':
        native.links.discardLoaded();
        break;
      case 'empty':
        native.links.clearDataset(config.bool('replica-lazy-flush'));
        break;
      case 'forget-history':
        this.#around.forgetHistory();
        break;
      case 'adopt':
        native.replication.clearFailures();
        history.adopt(
          effect.place?.id ?? randomBytes(20).toString('hex'),
          Math.max(0, effect.place?.offset ?? 0),
        );
        break;
      case 'rename':
        history.rename(effect.id);
        break;
      case 'branch':
        history.branch();
        native.replication.forceSelect();
        break;
      case 'record':
        if (!native.replication.state().recording) native.replication.recordFrom(history.offset);
        break;
      case 'drop-replicas':
        this.#around.dropReplicas();
        break;
      case 'obey':
        this.#obey(effect.db);
        break;
      case 'acknowledge':
        native.links.acknowledge();
        break;
      case 'close-primary': {
        const primary = native.links.primary();
        if (primary !== undefined) native.replication.close(primary.id);
        break;
      }
      case 'turn-away-blocked':
        native.replication.rejectBlockedClients();
        break;
      case 'failover-answered':
        this.#around.failoverAnswered(effect.accepted);
        break;
      case 'role':
        this.#changeRole(effect.primary);
        break;
      case 'restart-aof':
        this.#around.boundary.watch('the AOF restart', 'stop', aof.restartAfterSync(effect.reuse));
        break;
    }
  }

  #changeRole(primary: Address | null): void {
    const { native, config, roleChanged } = this.#around;
    const [host, port] = primary === null ? ['no', 'one'] : [primary.host, String(primary.port)];
    config.assign('replicaof', host, port);
    native.replication.setRole(primary !== null, primary === null ? '' : `${host}:${port}`);
    this.#syncError = null;
    if (primary === null) native.replication.clearFailures();
    roleChanged(primary !== null);
  }

  // ------------------------------------------------------------------ the link

  #onLink(channel: Channel, act: (link: number) => void): void {
    const link = this.#links[channel];
    if (link !== null) act(link);
  }

  #connect({ host, port }: Address, channel: Channel): void {
    if (isIP(host) !== 0) {
      this.#open([host], port, channel);
      return;
    }
    const attempt = ++this.#attempt;
    const onResolved = (error: Error | null, found: LookupAddress[]): void => {
      if (this.#closed || attempt !== this.#attempt) return;
      if (error !== null) this.#event({ type: 'refused', channel, error: error.message });
      else
        this.#open(
          found.map(({ address }) => address),
          port,
          channel,
        );
    };
    const retry = (): void => this.#event({ type: 'refused', channel, error: 'internal error' });
    const { boundary } = this.#around;
    boundary.run('a host lookup', retry, () =>
      lookup(host, { all: true, verbatim: true }, boundary.wrap('a host lookup', retry, onResolved)),
    );
  }

  #open(addresses: readonly string[], port: number, channel: Channel): void {
    const { native, config } = this.#around;
    const link = native.links.open({
      addresses,
      port,
      source: config.str('bind-source-addr'),
      mptcp: config.bool('repl-mptcp'),
      keepalive: config.int('tcp-keepalive'),
      tls: config.bool('tls-replication'),
    });
    if (typeof link === 'number') {
      this.#links[channel] = link;
      if (channel === 'main') this.#event({ type: 'opening' });
    } else {
      this.#event({ type: 'refused', channel, error: link });
    }
  }

  #disconnect(): void {
    this.#attempt++;
    this.#close('main');
    this.#close('data');
    if (this.#loading) this.#around.native.links.cancelLoad();
    this.#loading = false;
    const file = this.#transfer?.file ?? null;
    if (file !== null) this.#removeFile(file);
    this.#transfer = null;
  }

  /** The buffer only grows until its link is closed or becomes the primary's client. */
  #noteBufferPeak(): void {
    this.#bufferPeak = Math.max(this.#bufferPeak, this.buffered);
  }

  #close(channel: Channel): void {
    this.#noteBufferPeak();
    this.#onLink(channel, (link) => this.#around.native.links.close(link));
    this.#links[channel] = null;
  }

  #obey(db: number | 'file' | 'kept'): void {
    const { native } = this.#around;
    this.#noteBufferPeak();
    const link = this.#links.main!;
    this.#links.main = null;
    this.#syncError = null;
    this.#transfer = null;
    if (db === 'file') this.#db = Math.max(0, native.rdb.loading().streamDb);
    else if (db !== 'kept') this.#db = db;
    // A client that cannot be made is one that has gone.
    if (native.links.convertToPrimary(link, this.#db) === 0) this.#event({ type: 'gone', broken: false });
  }

  // ------------------------------------------------------------------ the data set

  /** As much as the primary would keep for us. */
  get #bufferLimit(): number {
    const limit = Number(this.#around.config.value('client-output-buffer-limit').replica.hard);
    return limit === 0 ? Number.MAX_SAFE_INTEGER : limit;
  }

  #reportFull(): void {
    this.#around.log.notice(
      `Dual channel replication: Replication buffer limit reached (${this.#bufferLimit} bytes), stopping buffering. ` +
        'Further accumulation will occur on primary side.',
    );
  }

  #receive({ channel, length, mark, mode, serving }: Extract<ReplicaEffect, { type: 'receive' }>): void {
    const { native, config } = this.#around;
    const link = this.#links[channel];
    if (link === null) return;
    this.#transfer = { link, length, before: this.#progress(channel).received, file: null };
    if (mode === 'file') {
      this.#receiveFile(link, length, mark);
      return;
    }
    const begun = native.links.receiveAndLoad(
      link,
      {
        empty: mode === 'direct',
        emptyLazily: config.bool('replica-lazy-flush'),
        aside: mode === 'aside',
        serving,
      },
      length,
      mark,
    );
    if (begun)
      this.#around.boundary.watch(
        'a full sync',
        'stop',
        this.#report(this.#around.rdb.awaitPushed(mode === 'aside')),
      );
    else this.#event({ type: 'loaded', outcome: 'refused' });
  }

  #receiveFile(link: number, length: number, mark: string): void {
    const name = `temp-${unixTime()}.${this.#around.config.directory.tempTag}.rdb`;
    const path = this.#path(name);
    let fd: number;
    try {
      fd = openForCore(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL);
    } catch (error) {
      this.#transfer = null;
      this.#event({ type: 'unopened', error: strerror(error) });
      return;
    }
    this.#transfer!.file = path;
    this.#around.native.links.receiveFile(link, fd, length, mark);
  }

  /** AOF and saves of the old data would cost memory, and a save would overwrite the file that is received. */
  #makeWay(): void {
    this.#around.aof.stopForSync();
    this.#around.rdb.cancelForFullSync();
  }

  /** A file that may not load is read once before it replaces any keys: one from Redis, or one after a failed write. */
  #checkAndInstall(): void {
    const { native, config, log } = this.#around;
    const path = this.#transfer!.file!;
    if (!native.cluster.hasKeys() || !(this.diverged || hasRedisMagic(path))) {
      this.#install();
      return;
    }
    const attempt = this.#attempt;
    const cancelled = (): boolean => attempt !== this.#attempt;
    const databases = config.int(config.bool('cluster-enabled') ? 'cluster-databases' : 'databases');
    const checked = findRefusal(path, databases, cancelled).then((refusal) => {
      if (cancelled()) return;
      if (refusal === null) return this.#install();
      log.warning(config.bool('hide-user-data-from-log') ? withoutKeyName(refusal) : refusal);
      this.#refuseSync(refusal);
      this.#event({ type: 'installed', ok: false });
    });
    this.#around.boundary.watch('a full sync', 'stop', checked);
  }

  #refuseSync(reason: string): void {
    this.#syncError = reason;
    this.#event({ type: 'unloadable' });
  }

  #install(): void {
    const { rdb, log } = this.#around;
    const { file } = this.#transfer!;
    const failure = rdb.installReceived(file!);
    if (failure === null) this.#transfer = null;
    else log.warning(Buffer.from(failure, 'latin1'));
    this.#event({ type: 'installed', ok: failure === null });
  }

  async #load(): Promise<void> {
    const { rdb, log, config, aof } = this.#around;
    const attempt = this.#attempt;
    await this.#report(rdb.load({ empty: true, fromPrimary: true }));
    const persistent = aof.figures.enabled || config.bool('appendonly') || config.value('save').length > 0;
    if (attempt !== this.#attempt || persistent || !config.bool('rdb-del-sync-files')) return;
    log.notice('Removing the RDB file obtained from the primary. This replica has persistence disabled');
    rdb.removeFile();
  }

  async #report(loading: Promise<RdbLoaded>): Promise<void> {
    const attempt = this.#attempt;
    this.#loading = true;
    const result = await loading;
    // Given up meanwhile.
    if (attempt !== this.#attempt) return;
    this.#loading = false;
    if (result !== 'ok' && result !== 'failed' && result !== 'missing') {
      const { native, rdb } = this.#around;
      // The next start would fail on the received file.
      if (this.#state.mode === 'file') rdb.removeFile();
      this.#refuseSync(native.rdb.loading().refusal || 'The RDB cannot be read. The log has the reason.');
    }
    const outcome: LoadOutcome =
      result === 'ok' ? 'ok' : result === 'incompatible' || result === 'missing' ? 'refused' : 'failed';
    this.#event({ type: 'loaded', outcome });
  }

  #path(name: string): Buffer {
    const { path } = this.#around.config.directory;
    return toPath(path === '' ? name : joinPath(path, name));
  }

  /** Off the loop: freeing the blocks of a large file takes its time. */
  #removeFile(path: Buffer): void {
    try {
      removeFile(path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      this.#around.log.warning(`Cannot remove ${path}: ${strerror(error)}`);
    }
  }

  /** The database that the primary's stream was in when it stopped. */
  get streamDb(): number {
    return this.#db;
  }

  // ------------------------------------------------------------------ INFO and ROLE

  /** Bytes of the stream that are kept while a data set is loaded. */
  get buffered(): number {
    return this.#progress('main').buffered;
  }

  /** Of INFO replication, what follows the role of a replica. */
  infoFields(): InfoField[] {
    const { config, native } = this.#around;
    const { primary, phase, cached } = this.#state;
    const present = native.links.primary();
    const offset = present !== undefined || cached ? this.place.offset : 1;
    const { buffered } = this;
    const fields: InfoField[] = [
      ['master_host', primary?.host ?? ''],
      ['master_port', primary?.port ?? 0],
      ['master_link_status', phase === 'connected' ? 'up' : 'down'],
      ['master_last_io_seconds_ago', present === undefined ? -1 : present.idle],
      ['master_sync_in_progress', phase === 'transfer' ? 1 : 0],
      ['slave_read_repl_offset', offset + (present?.ahead ?? 0)],
      ['slave_repl_offset', offset],
      ['replicas_repl_buffer_size', buffered],
      ['replicas_repl_buffer_peak', Math.max(this.#bufferPeak, buffered)],
    ];
    if (phase === 'transfer') fields.push(...this.#transferFields());
    if (phase !== 'connected') {
      const { downSince } = this.#state;
      const seconds = downSince === 0 ? -1 : Math.floor((monotonicMs() - downSince) / 1000);
      fields.push(['master_link_down_since_seconds', seconds]);
    }
    fields.push(
      ['slave_priority', config.int('replica-priority')],
      ['slave_read_only', config.bool('replica-read-only') ? 1 : 0],
      ['replica_announced', config.bool('replica-announced') ? 1 : 0],
      ['replica_failed_commands', native.replication.state().failedCommands],
    );
    if (this.#syncError !== null) fields.push(['replica_sync_error', this.#syncError]);
    return fields;
  }

  #transferFields(): InfoField[] {
    const transfer = this.#transfer;
    const total = transfer?.length ?? -1;
    const { received } = this.#progress(transfer?.link === this.#links.data ? 'data' : 'main');
    const read = transfer === null ? 0 : Math.max(0, received - transfer.before);
    const heard = Math.max(this.#state.lastHeard, this.heard);
    return [
      ['master_sync_total_bytes', total],
      ['master_sync_read_bytes', read],
      ['master_sync_left_bytes', total - read],
      ['master_sync_perc', (total === 0 ? 0 : (read / total) * 100).toFixed(2)],
      ['master_sync_last_io_seconds_ago', Math.floor((monotonicMs() - heard) / 1000)],
    ];
  }

  /** ROLE of a replica. */
  role(): Reply {
    const { primary, phase } = this.#state;
    const state = phase === 'transfer' ? 'sync' : phase;
    const offset = this.#around.native.links.primary() === undefined ? -1 : this.place.offset;
    return ['slave', primary?.host ?? '', primary?.port ?? 0, state, offset];
  }
}
