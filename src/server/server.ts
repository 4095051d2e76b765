/**
 * One server: the composition root and the lifecycle behind both entry points (src/cli/process, src/embedded).
 *
 *   configure() -> new Server() -> start(): listen, load -> serving -> shutdown or fatal error -> released
 *
 * A shutdown or a fatal error may come in any state. From then on no command runs, and `stopped` resolves once every socket,
 * timer and file is released. A Server is never started twice.
 */

import { randomBytes } from 'node:crypto';
import { Acl } from '../acl/acl.js';
import { monotonicMs } from '../base/clock.js';
import { ErrorBoundary, type Outcome } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { nextIteration, sleep } from '../base/timers.js';
import { Cluster } from '../cluster/cluster.js';
import type { CommandTable } from '../commands/registry.js';
import type { Config } from '../config/config.js';
import { isAnyWhole } from '../config/databases.js';
import { deriveGroupTls } from '../config/group.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import type { Group } from '../group/group.js';
import type { ServerContext } from '../handlers/context.js';
import type { NativeServer } from '../native/addon.js';
import { checkDescriptor } from '../native/descriptors.js';
import { dispatchEvent, type EventHandlers, type NativeEvent } from '../native/events.js';
import { loginsOf } from '../node/bus-keys.js';
import { beginSnapshot } from '../node/server-host.js';
import type { ShardNode } from '../node/shard-node.js';
import { SharedUsers } from '../node/shared-users.js';
import { AppendOnlyFile } from '../persistence/aof.js';
import type { AofSections } from '../persistence/aof-load.js';
import { configureAof } from '../persistence/choice/aof-setting.js';
import { DataDirectory } from '../persistence/data-directory.js';
import { Journal } from '../persistence/journal/journal.js';
import { Rdb } from '../persistence/rdb.js';
import type { SlotsInFiles } from '../persistence/slots-in-files.js';
import { SnapshotJobs } from '../persistence/snapshot-jobs.js';
import { removeAbandonedFiles } from '../persistence/temporary-files.js';
import { Replication } from '../replication/replication.js';
import { Programs } from '../scripting/programs.js';
import { ClusterSearch } from '../search/cluster-search.js';
import type { Departure } from '../shard/host.js';
import { Backup } from './backup.js';
import { startCompression } from './compression.js';
import type { ServerSetup } from './configure.js';
import { DatabasePorts } from './database-ports.js';
import { seedHashes } from './hash-seed.js';
import type { ServerHost } from './host.js';
import { HostLimits } from './host-limits.js';
import { endAbandonedImportMode } from './import-mode.js';
import { withLastReplies } from './last-replies.js';
import { closeListeners, type ListenerKind, openClusterBus, openListeners } from './listen.js';
import { emptyStartSteps, loadSteps } from './load.js';
import { Loop } from './loop.js';
import { followConfig, pushIoThreads } from './native-settings.js';
import { disableJavaScriptOnceOpen } from './open-server.js';
import { Shutdown } from './shutdown.js';
import { runSteps, type Step } from './steps.js';
import { openTier } from './tier.js';
import { Tls } from './tls.js';

/** How often stop() checks on replicas and on the first AOF rewrite. */
const STOP_POLL_MS = 10;

/** The servers of this thread that have ended but still hold their files. A start with files waits for them. */
const releases = new Set<Promise<void>>();

export interface StartOptions {
  /** Listen on a free TCP port that the system chooses. */
  readonly ephemeralPort?: boolean;
  /** For a `rest-port` that is not set; 0 for a free port. Clients are served before it is open. */
  readonly restPort?: number | undefined;
  /** Start empty without looking for data files. */
  readonly skipLoad?: boolean;
  /** Load the AOF with this as its last increment, but neither sync nor continue it. For a temporary server. */
  readonly aofSections?: AofSections | undefined;
}

export class Server implements ServerContext {
  readonly config: Config;
  readonly log: Log;
  readonly boundary: ErrorBoundary;
  readonly commands: CommandTable;
  readonly runId: string = randomBytes(20).toString('hex');
  readonly executable: string;
  readonly supervised: ServerContext['supervised'];
  readonly restart: ServerContext['restart'];
  readonly native: NativeServer;
  readonly acl: Acl;
  readonly users: SharedUsers;
  readonly aof: AppendOnlyFile;
  readonly journal: Journal;
  readonly rdb: Rdb;
  readonly replication: Replication;
  readonly programs: Programs;
  readonly cluster: Cluster | null = null;
  readonly search: ClusterSearch | null = null;
  readonly backup: Backup;
  readonly tls: Tls;
  readonly shutdown: Shutdown;
  /** Resolves when everything is released: to the error that ended the server, or to null after a shutdown. */
  readonly stopped: Promise<Error | null>;

  readonly slots: SlotsInFiles = {
    fields: (forReplicas) => this.cluster?.slotFields(forReplicas) ?? {},
    loadBegins: () => this.cluster?.loadBegins(),
    rdbLoaded: (fromPrimary) => this.cluster?.rdbLoaded(fromPrimary),
    loadEnded: () => this.cluster?.loadEnded(),
  };

  readonly #host: ServerHost;
  readonly #loop: Loop;
  readonly #snapshots: SnapshotJobs;
  readonly #directory: DataDirectory;
  readonly #createdAt = monotonicMs();
  readonly #limits: HostLimits;
  readonly #databasePorts = new DatabasePorts(this);
  readonly #ending = new AbortController();
  #group: Group | null = null;
  #state: 'starting' | 'serving' | 'ended' = 'starting';
  /** Each resolves with the function that stops the service. */
  readonly #httpServices: Promise<() => void>[] = [];
  #resolveStopped!: (outcome: Promise<Error | null>) => void;

  /** @throws ServerError if the ACL users, nodes.conf, the locale or the hash seed are unusable. */
  constructor({ config, log, commands, acl }: ServerSetup, host: ServerHost) {
    this.config = config;
    this.log = log;
    this.boundary = new ErrorBoundary(log, (error) => {
      if (!this.ended) this.boundary.run('the crash report', 'continue', () => host.onCrash?.(error));
      this.#fail('ERR_KVASIR_FATAL', 'The server stopped after an internal error.');
    });
    this.commands = commands;
    this.#host = host;
    this.executable = host.executable ?? '';
    this.supervised = host.supervised ?? 'no';
    this.restart = host.restart ?? (() => false);
    this.stopped = new Promise((resolve) => {
      this.#resolveStopped = resolve;
    });
    const kind = host.inContainer ? 'container' : host.ownsProcess ? 'standalone' : 'embedded';
    this.#directory = new DataDirectory(config, log, configureAof(config, kind), (dir) =>
      this.aof.holds(dir),
    );
    seedHashes(config.str('hash-seed'));
    this.#loop = this.#createLoop();
    const { native } = this.#loop;
    this.native = native;
    try {
      this.programs = new Programs({ commands, config, log, native }, () => this.journal.isOn);
      this.tls = new Tls(config, log, native);
      this.#snapshots = new SnapshotJobs(native, this.boundary);
      this.aof = this.#createAof(this.slots);
      this.journal = this.#createJournal();
      this.rdb = this.#createRdb(this.slots);
      // First, because replication overrides one of the settings.
      followConfig(native, config, log);
      this.#limits = new HostLimits(this);
      openTier(native, config, host, log);
      startCompression(native, config);
      this.replication = this.#createReplication();
      this.shutdown = this.#createShutdown();
      this.backup = new Backup(this);
      this.acl = new Acl({ config, log, commands, native });
      this.acl.start(acl);
      this.users = this.#createUsers();
      disableJavaScriptOnceOpen(config, this.acl, log);
      if (config.bool('cluster-enabled')) {
        this.cluster = this.#createCluster();
        this.search = this.#createSearch(this.cluster);
      }
    } catch (error) {
      this.boundary.close();
      this.#loop.stop();
      throw error;
    }
    this.#loop.hz = config.int('hz');
    config.onChange((names) => {
      if (names.includes('hz')) this.#loop.hz = config.int('hz');
    });
    this.replication.durable.configure();
    if (config.str('failover-group') === '') this.replication.replicaSide.configure();
  }

  get group(): Group | null {
    return this.#group?.hasLeft ? null : this.#group;
  }

  get node(): ShardNode | null {
    return this.cluster ?? this.group;
  }

  get port(): number {
    return this.config.int('port');
  }

  get uptimeMs(): number {
    return monotonicMs() - this.#createdAt;
  }

  get shutdownRemainingMs(): number | null {
    return this.shutdown.remainingMs;
  }

  /** The keyspace is incomplete, so it must not be saved. Also true before loading has begun. */
  get loading(): boolean {
    return this.#state !== 'serving' || this.native.rdb.loading().active;
  }

  /** In a group or in durable mode. */
  get #isDurable(): boolean {
    const { config } = this;
    return (
      config.str('failover-group') !== '' ||
      config.bool('durable-replication') ||
      this.node?.isControlled === true
    );
  }

  /** The data are partly loaded, or a script is partly executed. */
  get #isDatasetInconsistent(): boolean {
    return this.loading || this.programs.execution.running !== null;
  }

  get serving(): boolean {
    return this.#state === 'serving';
  }

  get ended(): boolean {
    return this.#state === 'ended';
  }

  /** Aborted when the server ends. The steps of a start throw its reason, which start() ignores. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  // ------------------------------------------------------------------ lifecycle

  /**
   * Listens, loads the data and begins to serve. Resolves to false if a shutdown came first.
   * With only client listeners and nothing to load, it is serving when the call returns; embedding programs rely on that.
   * @throws ServerError, after releasing everything.
   */
  async start(options: StartOptions = {}): Promise<boolean> {
    // A load that is interrupted never reports its end, so also wait for the server to stop.
    const started = runSteps(this.#startSteps(options), this.signal).catch((error: Error) =>
      this.#end(error),
    );
    await Promise.race([started, this.stopped]);
    if (!this.ended) return true;
    const error = await this.stopped;
    if (error !== null) throw error;
    return false;
  }

  /** Shuts down as SHUTDOWN does and waits for the outcome. False: it was refused or aborted, and the server keeps serving. */
  async stop(flags: ShutdownFlags): Promise<boolean> {
    // SHUTDOWN is refused until the first AOF rewrite has ended. An operator would retry; here we wait.
    while (!this.ended && !flags.has('force') && this.aof.awaitingFirstBase) await sleep(STOP_POLL_MS);
    // Close the listeners at once: the host may reuse the address before the rest of the server is released.
    if (!this.ended && this.shutdown.request(flags, null) === 'exited') closeListeners(this);
    while (!this.ended && this.shutdown.draining) {
      await sleep(STOP_POLL_MS);
      if (!this.ended) this.shutdown.tick();
    }
    if (this.ended) await this.stopped;
    return this.ended;
  }

  #startSteps({ ephemeralPort = false, restPort, skipLoad = false, aofSections }: StartOptions): Step[] {
    const { config, log, native } = this;
    const isRestLate = restPort !== undefined && config.int('rest-port') === 0;
    const isGroupMember = config.str('failover-group') !== '';
    let httpStarted: Promise<unknown>;
    let kinds: ListenerKind[];
    return [
      // Not with the other settings, because the host applies server-cpulist after the constructor.
      () => pushIoThreads(native, config),
      () => (!skipLoad && releases.size > 0 ? Promise.all(releases) : undefined),
      () => {
        this.rdb.lock.acquire();
        removeAbandonedFiles(config, log);
      },
      () => (isGroupMember ? this.#createGroup(ephemeralPort) : undefined),
      // The controller's file may have shared users although the parameter is off.
      () => this.users.check(),
      () => (config.str('backup-to') !== '' ? this.backup.configure() : undefined),
      // Precedes the client listeners, because no step may wait between opening those and starting the load.
      () => {
        if (isRestLate)
          config.assign('rest-port', `${restPort || checkDescriptor(native.reactor.reservePort(), 'bind')}`);
        httpStarted = this.#startHttpServices(ephemeralPort);
        return this.#httpServices.length > (isRestLate ? 1 : 0) ? httpStarted : undefined;
      },
      () => {
        this.#loop.start();
        this.#databasePorts.listen({ ephemeralPort, isEmbedded: !this.#host.ownsProcess });
        kinds = openListeners(this, ephemeralPort);
        if (this.node === null) return;
        // Resolving a host name in `bind` takes several event loop iterations, during which no client may see
        // or save the empty keyspace.
        native.aof.setLoading(true, 0);
        return openClusterBus(this, this.node, ephemeralPort);
      },
      () => {
        if (this.node !== null) native.aof.setLoading(false, 0);
        this.users.configurationStored();
        config.logNotApplicable();
        log.notice('Server initialized');
      },
      ...(skipLoad ? emptyStartSteps(this) : loadSteps(this, this.#directory, aofSections)),
      // Delete the keys that expired while the server was down, before the first client can turn active expiry off.
      () => this.#loop.tick(),
      () => this.#beginServing(kinds),
      () => (isRestLate ? httpStarted : undefined),
    ];
  }

  #beginServing(kinds: readonly ListenerKind[]): void {
    const { config, log } = this;
    this.#state = 'serving';
    this.backup.tick();
    for (const kind of kinds) log.notice(`Ready to accept connections ${kind}`);
    const maxmemory = config.int('maxmemory');
    if (maxmemory > 0 && maxmemory < 1024 * 1024) {
      log.warning(
        `WARNING: You specified a maxmemory value of ${maxmemory} bytes, less than 1MB. Is a unit missing?`,
      );
    }
  }

  #startHttpServices(ephemeralPort: boolean): Promise<unknown> {
    const { config } = this;
    if (config.int('http-port') !== 0)
      this.#httpServices.push(import('./http.js').then(({ startHttp }) => startHttp(this)));
    if (config.int('rest-port') !== 0) {
      const isTlsOnly = !ephemeralPort && config.int('port') === 0 && config.int('tls-port') !== 0;
      if (isTlsOnly && !config.wasLoaded('rest-tls')) config.derive('rest-tls', 'yes');
      this.#httpServices.push(
        import('./rest.js').then(({ startRest }) => startRest(this, this.#host.restToken)),
      );
    }
    const started = Promise.all(this.#httpServices);
    // The start may end before it awaits this.
    started.catch(() => {});
    return started;
  }

  /** Ends the server as a crash would: nothing is saved, and no pending reply or cluster vote is sent. */
  #fail(code: string, message: string): void {
    if (this.ended) return;
    this.#host.onFatal?.();
    this.native.reactor.dropConnections();
    this.#end(new ServerError(code, message));
  }

  #end(error: Error | null): void {
    if (this.ended) return;
    this.#state = 'ended';
    this.#ending.abort();
    const released: Promise<void> = this.#release().then(() => void releases.delete(released));
    releases.add(released);
    this.#resolveStopped(released.then(() => error));
    this.native.reactor.halt();
    if (this.programs.execution.running !== null) this.#abandonScript();
    // Before the lock is released, because only its holder may write the journal.
    this.boundary.run('the shutdown', 'continue', () => this.journal.close());
    this.rdb.lock.release();
    this.native.reactor.releasePort();
    if (error !== null) this.node?.close();
  }

  /** The script stops halfway, so its writes must reach neither a replica nor the append-only file. */
  #abandonScript(): void {
    this.native.scripts.abandon();
    this.native.reactor.dropConnections();
    this.native.aof.discard();
  }

  async #release(): Promise<void> {
    const backupStopped = this.backup.stop(false);
    // The shutdown may have begun inside a turn, which must finish and send its replies first.
    await nextIteration();
    // start() reports a failure to listen.
    const httpServices = await Promise.allSettled(this.#httpServices);
    const release = (step: () => void): void => this.boundary.run('the shutdown', 'continue', step);
    for (const service of httpServices) if (service.status === 'fulfilled') release(service.value);
    release(() => this.search?.close());
    release(() => this.node?.close());
    release(() => this.replication.replicaSide.close());
    release(() => this.rdb.close());
    release(() => this.aof.close());
    release(() => this.#loop.stop());
    this.boundary.close();
    await backupStopped;
    // libuv frees closed handles at the end of this iteration.
    await nextIteration();
  }

  // ------------------------------------------------------------------ calls from the loop

  readonly #eventHandlers: EventHandlers = {
    loaded: ({ result }) => this.rdb.loader.loadEnded(result),
    saved: ({ save }) => this.#snapshots.onSaved(save),
    'save-failed': ({ save, operation, error }) => this.#snapshots.onSaveFailed(save, { operation, error }),
    flushall: () => this.rdb.flushed(),
    journal: () => this.journal.onReport(),
    'acl-denied': (refusal) => this.acl.refused(refusal),
    'aof-failed': () => this.#fail('ERR_KVASIR_FATAL', 'The append-only file cannot be written.'),
    panic: () => {
      if (!this.journal.isReplaying)
        this.#fail('ERR_KVASIR_FATAL', 'A propagated command cannot be applied.');
    },
    'script-busy': ({ ms }) => this.programs.execution.logBusy(ms),
    'script-out-of-memory': () => this.programs.execution.logOutOfMemory(),
    'script-shutdown': ({ client }) => {
      if (this.ended) return;
      this.shutdown.abort();
      // The operator has no other way to end the script, so NOSAVE says nothing about the earlier writes.
      this.journal.close();
      this.shutdown.request(new Set(['nosave', 'now', 'force']), this.native.reactor.describeClient(client));
    },
    link: ({ link, status, text }) => {
      if (this.cluster?.migrations.linkEvent(link, status, text)) return;
      this.replication.replicaSide.linkEvent(link, status, text);
    },
    'replica-sync-ack': ({ client }) => this.replication.primarySide.onSyncAck(client),
    'replica-ack': () => this.replication.primarySide.acks.onAck(),
    'replica-copy': () => {
      this.#replicationChanged();
      this.replication.durable.updateSoon();
    },
    'replica-file-sent': ({ client }) => this.replication.primarySide.onFileSent(client),
    'replica-gone': ({ client }) => {
      this.replication.primarySide.onReplicaGone(client);
      this.#replicationChanged();
    },
    'dataset-read': ({ replicas }) => {
      if (replicas > 0)
        this.log.notice(`Diskless rdb transfer, done reading from pipe, ${replicas} replicas still up.`);
      this.#snapshots.onPipeDrained();
    },
    'primary-gone': ({ db, broken }) => this.replication.replicaSide.primaryGone(db, broken),
    publish: ({ channel, message, sharded }) => this.cluster?.publishToBus(channel, message, sharded),
    'export-snapshot-done': ({ client }) => this.cluster?.migrations.snapshotDone(client),
    'export-drained': ({ client, remaining }) => this.cluster?.migrations.low(client, remaining),
    'import-refused': ({ client, command, error }) =>
      this.cluster?.migrations.importRefused(client, command, error),
    'slot-client-closing': ({ client, reason }) => this.cluster?.migrations.clientClosing(client, reason),
    'slot-client-gone': ({ client }) => this.cluster?.migrations.clientGone(client),
    'slots-swept': () => this.cluster?.migrations.swept(),
    'batch-ended': () => this.#loop.endBatch(),
    turn: () => this.#host.onTurn?.(),
    flushed: ({ slots }) => this.cluster?.migrations.flushed(slots),
  };

  #eventOutcome(event: NativeEvent): Outcome {
    switch (event.type) {
      case 'acl-denied':
      case 'publish':
      case 'saved':
      case 'save-failed':
      case 'flushall':
      case 'journal':
      case 'replica-ack':
      case 'replica-copy':
      case 'replica-gone':
        return 'continue';
      case 'replica-sync-ack':
      case 'replica-file-sent':
        return () => this.native.replication.close(event.client);
      case 'dataset-read':
        return () => this.replication.primarySide.dropReplicas();
      default:
        // An error in any other event stops the server. Those events replace the data set or move slots,
        // which must not be left half done.
        return 'stop';
    }
  }

  #onCron(changes: number | null, isBusy: boolean): boolean {
    if (this.ended) return false;
    const { boundary } = this;
    boundary.run('the AOF cron', 'continue', () => this.aof.tick());
    boundary.run('the RDB cron', 'continue', () => this.rdb.tick(changes));
    const replicating =
      boundary.run('the replication cron', 'continue', () => this.replication.tick()) ?? true;
    // After the other reasons for a snapshot, which must not wait behind one save of the journal after another.
    boundary.run('the journal cron', 'continue', () => this.journal.tick());
    // The bus may have new work that it did not cause itself: a migration has begun, or replication has
    // ended.
    this.cluster?.ticker.wakeIfBusy();
    boundary.run('the end of import-mode', 'continue', () =>
      endAbandonedImportMode(this.config, this.native, this.log),
    );
    boundary.run('reading the limits', 'continue', () => this.#limits.tick(isBusy));
    boundary.run('the TLS reload', 'continue', () => this.tls.tick());
    boundary.run('script memory accounting', 'continue', () => this.programs.tick());
    boundary.run(
      'the shutdown',
      () => this.shutdown.abort(),
      () => this.shutdown.tick(),
    );
    return this.#host.onCron?.() || this.shutdown.draining || replicating;
  }

  #replicationChanged(): void {
    this.cluster?.replicasChanged();
    this.group?.settleSoon();
    this.#host.onReplicationChange?.();
  }

  // ------------------------------------------------------------------ composition

  #createLoop(): Loop {
    const { config, log, commands } = this;
    const clustered = config.bool('cluster-enabled');
    return new Loop({
      databases: config.int(clustered ? 'cluster-databases' : 'databases'),
      clustered,
      ownsThread: this.#host.ownsThread,
      embedded: !this.#host.ownsProcess,
      commands,
      log,
      context: () => this,
      onEvent: (event) =>
        this.boundary.run(`the ${event.type} event`, this.#eventOutcome(event), () =>
          dispatchEvent(this.#eventHandlers, event),
        ),
      onCron: (changes, isBusy) => this.#onCron(changes, isBusy),
      boundary: this.boundary,
    });
  }

  #createAof(slots: SlotsInFiles): AppendOnlyFile {
    const { config, log, native } = this;
    return new AppendOnlyFile({
      config,
      log,
      native,
      signal: this.signal,
      directory: this.#directory,
      saving: () => this.rdb.saving,
      isDurable: () => this.#isDurable,
      based: () => this.journal.superseded(this.rdb.path.toString('latin1')),
      isDatasetInconsistent: () => this.#isDatasetInconsistent,
      rewrite: (path, format) => this.rdb.rewriteBase(path, format === 'aof'),
      rewriteNow: (path, format) => this.rdb.writeBase(path, format === 'aof'),
      loadRdb: (path, now, mayFail) => this.rdb.loader.loadBase(path, now, mayFail),
      emptied: () => this.programs.functions.flush(),
      slots,
      fatal: () => this.#fail('ERR_KVASIR_FATAL', 'The append-only file cannot be opened.'),
    });
  }

  #createJournal(): Journal {
    const { config, log, native } = this;
    return new Journal({
      config,
      log,
      native,
      isDurable: () => this.#isDurable,
      aofHasBase: () => this.aof.hasBase,
      holdsLock: (snapshot) => this.rdb.lock.holds(snapshot),
      streamDb: () => this.replication.streamDb,
      dataAfterSync: () => {
        const { following, replicaSide } = this.replication;
        if (following) return replicaSide.status.state.phase === 'connected' ? 'whole' : null;
        return this.rdb.loader.discarded ? 'discarded' : 'whole';
      },
      maxSnapshotSize: () => {
        const isPlain = config.str('tier-dir') === '' && config.choice('value-compression') === 'no';
        return isPlain ? native.memory.stats(0, 0).used : Infinity;
      },
      maySave: () => !this.#isDatasetInconsistent && !this.rdb.saving && !this.aof.rewriting,
      save: () => this.rdb.startForJournal(),
    });
  }

  #createRdb(slots: SlotsInFiles): Rdb {
    const { config, log, native } = this;
    return new Rdb({
      config,
      log,
      native,
      boundary: this.boundary,
      jobs: this.#snapshots,
      rewriting: () => this.aof.rewriting,
      directory: this.#directory,
      beginSave: () => this.aof.beginSave(),
      journal: this.journal,
      history: () => {
        const own = () =>
          this.cluster === null ? this.replication.fields() : this.cluster.dataFiles.filePosition();
        return this.node === null ? own() : beginSnapshot(this.node, own);
      },
      slots,
      librariesLoaded: () => this.programs.functions.adopt(),
      checkLibraries: (sources) => this.programs.functions.check(sources),
      fatal: () => this.#fail('ERR_KVASIR_LOAD', 'The RDB file cannot be loaded.'),
      unsupported: (refusal) => {
        this.#host.onUnsupportedData?.(refusal);
        this.#fail('ERR_KVASIR_LOAD', refusal);
      },
    });
  }

  #createReplication(): Replication {
    const { config, log, native, aof, rdb } = this;
    return new Replication({
      boundary: this.boundary,
      config,
      log,
      native,
      aof,
      rdb,
      port: () => (config.bool('tls-replication') && config.int('tls-port')) || this.port,
      nodeId: () => this.node?.nodeId ?? null,
      primaryNode: () => this.node?.primaryNode ?? null,
      clusterReplica: () => this.node?.isReplica ?? false,
      roleChanged: (replica) => {
        log.role = replica ? 'replica' : 'primary';
        this.#host.onRoleChange?.();
      },
      dataReplaced: () => this.cluster?.migrations.resynchronised(),
      discardsData: ({ id, offset }) => {
        this.node?.dataFiles.discardsData(id);
        this.node?.host.snapshotArriving(id, offset);
      },
      snapshotLoaded: ({ id, offset }) => {
        this.node?.host.snapshotLoaded(id, offset);
        this.#directory.damage.clear();
        this.journal.synced(!rdb.predatesSync);
      },
      linkChanged: () => this.#replicationChanged(),
      clusterStatus: () => this.node?.durableStatus ?? null,
      isControlled: () => this.node?.isControlled ?? false,
      group: () => this.group,
      rewriting: () => aof.rewriting,
    });
  }

  #createUsers(): SharedUsers {
    const { acl, config, log } = this;
    return new SharedUsers({
      acl,
      config,
      log,
      userOf: (client) => this.native.acl.userOf(client) ?? null,
      afterReply: (work) =>
        setImmediate(() => setImmediate(this.boundary.wrap('a change of users', 'stop', work))),
      atBatchEnd: (work) => this.#loop.atBatchEnd(work),
      settleSoon: () => this.node?.host.settleSoon(),
      describeRefusal: (refusal) => this.#group?.describeRefusal(refusal) ?? refusal,
    });
  }

  #createCluster(): Cluster {
    const { config, log, native, aof, rdb, replication } = this;
    return new Cluster({
      boundary: this.boundary,
      config,
      log,
      native,
      aof,
      rdb,
      replication,
      users: this.users,
      ...loginsOf(this.acl),
      journal: this.journal,
      port: () => this.port,
      tls: () => this.tls.peer,
      fatal: () => this.#fail('ERR_KVASIR_FATAL', 'The cluster configuration file cannot be written.'),
      ticked: () => this.#loop.shareWakeUp(),
      slotsLeaving: (target) => this.search?.offerDefinitions(target),
    });
  }

  async #createGroup(ephemeralPort: boolean): Promise<void> {
    const { Group } = await import('../group/group.js');
    this.signal.throwIfAborted();
    const { acl, boundary, config, log, native, aof, rdb, replication } = this;
    if (!ephemeralPort) deriveGroupTls(config);
    const tls = () => this.tls.peer;
    const isUnrestricted = () => acl.isUnrestricted && this.commands.currentName('sentinel') === 'sentinel';
    this.#group = new Group({
      runId: this.runId,
      boundary,
      config,
      log,
      native,
      aof,
      rdb,
      replication,
      tls,
      ...loginsOf(acl),
      users: this.users,
      isUnrestricted,
    });
    this.#group.configure();
  }

  #createSearch(cluster: Cluster): ClusterSearch {
    const { boundary, config, log, native } = this;
    const view = () => cluster.topology.view;
    return new ClusterSearch({ boundary, config, log, native, view, tls: () => this.tls.peer });
  }

  #departure(): Departure | null {
    // A node that has left its group may still have relays.
    const departure = this.#group?.departure ?? this.cluster?.host.departure ?? null;
    const hasStandaloneClients = this.#group !== null || isAnyWhole(this.config);
    return departure !== null && hasStandaloneClients
      ? withLastReplies(departure, this.native, this.#databasePorts)
      : departure;
  }

  #createShutdown(): Shutdown {
    const host = this.#host;
    return new Shutdown({
      log: this.log,
      now: monotonicMs,
      requestTick: () => this.#loop.scheduleCron(),
      isLoading: () => this.loading,
      timeoutMs: () => this.config.int('shutdown-timeout') * 1000,
      departure: () => this.#departure(),
      drain: this.replication.drain,
      steps: [
        (flags) =>
          flags.has('safe') && this.cluster?.topology.view.myself.votes
            ? 'This is a voting primary. Shutting down may cause the cluster to go down.'
            : null,
        () => {
          this.group?.beforeFinalSave();
          if (this.node === null) return null;
          // The final save blocks this thread, so no client may be relayed meanwhile.
          this.#databasePorts.setSuspended(true);
          this.native.reactor.dropRoutedClients();
          return null;
        },
        (flags) => this.aof.finalSync(flags),
        (flags, report) => this.rdb.finalSave(flags, report, host.finalSaveInterrupt?.()),
      ],
      onRequested: () => host.onShutdownRequested?.(),
      onStatus: (status) => host.onShutdownStatus?.(status),
      commit: (flags) => {
        this.journal.shutDown(flags.has('nosave') && !this.#isDatasetInconsistent);
        if (!flags.has('nosave')) this.backup.recordLastState();
        this.boundary.watch('the backup', 'continue', this.backup.stop(true));
        this.cluster?.leave(flags.has('failover'));
        this.group?.shutDown();
        this.#end(null);
        host.onShutdownCommitted?.();
      },
    });
  }
}
