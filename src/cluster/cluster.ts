/**
 * Connects the control plane (control-plane.ts) to a server's sockets, files, data and replication. Its decisions reach the
 * data plane as a slot map (native/core/state/cluster/cluster_map.h), against which it checks requests.
 */

import { type LookupAddress, lookup } from 'node:dns';
import { monotonicMs } from '../base/clock.js';
import { ServerError } from '../base/server-error.js';
import { subtract, union } from '../base/slots.js';
import { hasWholeDatabases } from '../base/whole-databases.js';
import { BusSockets } from '../bus/bus-sockets.js';
import { frameKind } from '../bus/frames.js';
import { Flag } from '../bus/wire/wire.js';
import { isAnyWhole } from '../config/databases.js';
import { groupDirectoryRefusal } from '../config/group.js';
import { refuseDatabases } from '../controller/metadata/database-rules.js';
import type { SlotFields } from '../native/rdb.js';
import { BusKeys } from '../node/bus-keys.js';
import { ControllerFile } from '../node/controller-file.js';
import { DataFiles } from '../node/data-files.js';
import { NodesFile, NodesFileError } from '../node/nodes-file.js';
import { flushData } from '../node/server-core.js';
import { type Hosted, type NodeDependencies, serverHost } from '../node/server-host.js';
import { busPortOf, HIGHEST_PORT } from '../node/settings.js';
import type { ShardNode } from '../node/shard-node.js';
import type { Journal } from '../persistence/journal/journal.js';
import type { ShardHost } from '../shard/host.js';
import { clusterBusOwner } from './bus-owner.js';
import { ControlPlane, type PlaneHost, type TopologyWorld } from './control-plane.js';
import { dataPlane } from './data-plane.js';
import { configuredLayout, DatabaseRecord } from './database-record.js';
import { DatabaseRoutes } from './database-routes.js';
import type { Level, PrimaryAddress } from './gossip/world.js';
import { ClusterMapWriter } from './map.js';
import { Migrations } from './migration/migrations.js';
import { migrationWorld } from './migration-world.js';
import { isTopologyParameter, topologySettings } from './settings.js';
import { Ticker } from './ticker.js';
import type { Topology, TopologySettings } from './topology.js';
import { TopologyReplies } from './topology-replies.js';
import { lacksOnlyOtherShards } from './view/cluster-view.js';
import type { ClusterNode, Link } from './view/node.js';
import { parseNodesConf, type SavedCluster, withVars } from './view/nodes-conf.js';

const TICK = 100;
/** Added to the monotonic clock, because the bus treats time 0 as long ago. */
const BUS_CLOCK_START = 2 ** 40;
/** The minimum interval between log lines about tolerated nodes.conf write errors, in ms. */
const SAVE_ERROR_PERIOD = 30_000;
/** Of the slots that are deleted together, this many get a log line of their own. Clients wait meanwhile. */
const MAX_SLOT_LINES = 3;
/** The time that the core gets to redirect a migration's writers, in ms. A timer of 1 ms may fire at once. */
const REDIRECT_TIME = 2;
/** Replicas of earlier Valkey versions do not know CLUSTER FAILOVER … REPLICAID. */
const FIRST_VERSION_TO_HAND_OVER = 0x090000;

/** The server cannot start in cluster mode. `message` is for the log. */
export class ClusterFatal extends ServerError {
  constructor(message: string, code = 'ERR_KVASIR_CONFIG') {
    super(code, message);
  }
}

export interface ClusterDependencies extends NodeDependencies {
  journal: Journal;
  /** The port that clients of this server connect to; 0: none. */
  port: () => number;
  /** Stops the server because nodes.conf cannot be written, before other nodes rely on the unsaved state. */
  fatal: () => void;
  /** Follows each tick of the bus. */
  ticked: () => void;
  /** Slots are about to move from this node to `target`, atomically or key by key. */
  slotsLeaving: (target: ClusterNode) => void;
}

export class Cluster implements ShardNode {
  readonly #deps: ClusterDependencies;
  /** Null on a server that keeps no files. */
  #file: NodesFile | null;
  readonly #sockets: BusSockets;
  readonly #keys: BusKeys;
  readonly #map: ClusterMapWriter;
  readonly #databases: DatabaseRecord;
  /** Null without whole databases. */
  readonly #routes: DatabaseRoutes | null;
  readonly #plane: ControlPlane;
  replies: TopologyReplies;
  readonly migrations: Migrations;
  readonly ticker: Ticker;
  readonly dataFiles: DataFiles;
  readonly host: ShardHost;
  #wasPrimary: boolean;
  #restored = false;
  /** Changes of the replication role that the bus has made during the load at start-up. */
  readonly #deferred: (() => void)[] = [];
  #mapChanged = false;
  /** #sendPublished() is scheduled. */
  #isPublishing = false;
  /** See #afterLinkEvent(). */
  #isRedirecting = false;
  /** Whether the core was last told to refuse reads in spite of cluster-allow-reads-when-down. */
  #withholdsReads = false;
  /** See #pushAofOffsets(). */
  #recordsAofOffsets = false;
  #wallOffset = 0;
  /** The bus keeps this port when the ports for clients change. 0: not listening yet. */
  #boundPort = 0;
  #saveErrorLogged = Number.NEGATIVE_INFINITY;

  /** @throws ClusterFatal */
  constructor(deps: ClusterDependencies) {
    this.#deps = deps;
    this.ticker = new Ticker(
      TICK,
      () => deps.boundary.run('the cluster cron', 'continue', () => this.#idleTicks()) ?? 0,
      deps.boundary.wrap('the slot migration cron', 'stop', (skipped: number) => this.#tick(skipped)),
    );
    const { config, log, native } = deps;
    const ofGroup = groupDirectoryRefusal(config);
    if (ofGroup !== null) throw new ClusterFatal(ofGroup);
    this.#file = config.directory.scratch !== null ? null : this.#nodesFile();
    const saved = this.#load();
    this.#databases = new DatabaseRecord(configuredLayout(config), saved);
    if (this.#databases.refusal !== null) throw new ClusterFatal(this.#databases.refusal);
    const members = saved?.nodes.filter(({ id }) => id !== saved.myself) ?? [];
    const owner = clusterBusOwner(
      () => this.topology.view,
      () => this.#file?.path ?? null,
      () => {
        this.host.saveConfWithin(0);
        this.#settleSoon();
      },
    );
    this.#keys = new BusKeys(deps, owner, () => members.length > 0 && !saved!.hasBusPassword);
    const refusal = this.#keys.startRefusal(members);
    if (refusal !== null) throw new ClusterFatal(refusal);
    this.dataFiles = new DataFiles(
      {
        topology: () => this.topology,
        isControlled: () => this.isControlled,
        isStoreFailing: () => this.#plane.controller?.node.store.isFailing === true,
        isRestored: () => this.#restored,
        ...deps,
      },
      saved?.durability ?? null,
      saved?.recoveryOffset,
    );
    this.#map = new ClusterMapWriter(native);
    this.#routes = isAnyWhole(config) ? new DatabaseRoutes(deps) : null;
    const world = this.#world();
    this.host = serverHost({ dataFiles: this.dataFiles, ...deps }, this.#hosted(world));
    this.#plane = this.#fatalOnFileError(
      () => new ControlPlane(world, this.#planeHost(world), this.#settings(), saved),
    );
    this.#requireCurrentRelease();
    this.#sockets = new BusSockets(this.#plane, () => this.#afterLinkEvent(), deps, this.#keys);
    this.replies = new TopologyReplies(this.topology.views);
    this.#wasPrimary = this.topology.isPrimary;
    this.migrations = new Migrations(
      migrationWorld({
        boundary: deps.boundary,
        config,
        log,
        native,
        aof: deps.aof,
        journal: deps.journal,
        rdb: deps.rdb,
        topology: () => this.topology,
        restoring: () => this.restoring,
        swept: () => this.migrations.swept(),
        slotsLeaving: deps.slotsLeaving,
        proceed: () => {
          if (!this.host.isClosed) this.migrations.proceed();
        },
      }),
    );
    this.host.start();
    config.onApply('dir', () => this.#moveNodesConf());
    config.onChange((names) => {
      if (this.dataFiles.configured(names)) {
        // A save that fails here is still scheduled.
        this.save();
        this.#settleSoon();
      }
      if (names.includes('cluster-allow-reads-when-down')) this.#pushReadsWhenDown();
      if (names.includes('bind')) this.#sockets.rebind();
      if (names.includes('cluster-bus-password')) this.host.saveConfWithin(0);
      if (names.some(isTopologyParameter)) {
        this.#plane.configured(this.#settings());
        // The bus itself changes parameters when it switches primaries, so this may run inside the bus. Defer
        // settle() to avoid re-entering it.
        this.#settleSoon();
      }
      this.host.configured(names);
    });
  }

  get topology(): Topology {
    return this.#plane.topology;
  }

  get nodeId(): string {
    return this.topology.view.myself.id;
  }

  get isReplica(): boolean {
    return this.topology.view.myself.isReplica;
  }

  get primaryNode(): ShardNode['primaryNode'] {
    return this.topology.primaryNode;
  }

  get durableStatus(): ShardNode['durableStatus'] {
    return this.topology.durableStatus;
  }

  /** The controller runs the cluster. */
  get isControlled(): boolean {
    return this.#plane.controller !== null;
  }

  /** The directory is marked as a copy of another node's. */
  get isCopy(): boolean {
    return this.#plane.controller?.node.session.isCopy === true;
  }

  /** Refuses the first whole databases beside a node that is not known to run this release. @throws ClusterFatal */
  #requireCurrentRelease(): void {
    const store = this.#plane.controller?.node.store;
    if (store === undefined || !this.#databases.isIntroducing) return;
    const earlier = [...store.state.nodes.values()].filter(({ description }) => !description.databases);
    const refusal = refuseDatabases(earlier, store.id, this.#databases.layout);
    if (refusal !== null)
      throw new ClusterFatal(
        `Start this node without first-whole-database until all nodes are upgraded: ${refusal}.`,
      );
  }

  #nodesFile(): NodesFile {
    const { config, log, native } = this.#deps;
    return new NodesFile(config.directory.path, config.str('cluster-config-file'), {
      lock: (path) => native.cluster.lockFile(path),
      warn: (text) => log.warning(text),
    });
  }

  /** Makes a server that keeps no files write nodes.conf and the controller's file from now on. */
  keepFiles(): void {
    if (this.#file !== null) return;
    this.#file = this.#nodesFile();
    this.#keys.save();
    this.#plane.controller?.node.rewriteFile();
    this.save();
  }

  #fatalOnFileError<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof NodesFileError)) throw error;
      throw new ClusterFatal(error.message);
    }
  }

  #load(): SavedCluster | null {
    const { config, log } = this.#deps;
    const text = this.#fatalOnFileError(() => this.#file?.open() ?? null);
    if (text === null) return null;
    const parsed = parseNodesConf(text, config.bool('tls-cluster'));
    if (!parsed.ok) {
      log.warning(`${parsed.reason}: ${parsed.line}`);
      throw new ClusterFatal(`Unrecoverable error: corrupted cluster config file "${parsed.line}".`);
    }
    for (const line of parsed.log) log.notice(line);
    return parsed.saved;
  }

  /**
   * Moves nodes.conf along with `dir`. Otherwise a server started in the new directory would give the data a
   * new node ID. Returns an error, if any.
   */
  #moveNodesConf(): string | undefined {
    this.host.leaveDirectory();
    try {
      if (!this.#file?.moveTo(this.#deps.config.directory.path)) return undefined;
    } catch (error) {
      if (!(error instanceof NodesFileError)) throw error;
      return error.message;
    }
    this.dataFiles.nodesConfMoved();
    this.#keys.save();
    if (this.#plane.controller?.node.rewriteFile() === false) return "error saving the controller's file";
    const error = this.save();
    return error === null ? undefined : `error saving the cluster node config: ${error}`;
  }

  // ------------------------------------------------------------------ lifecycle

  /** @throws ServerError */
  async start(): Promise<void> {
    const port = this.#busPort();
    if (port > HIGHEST_PORT) {
      throw new ClusterFatal(
        'Port number too high for cluster mode. Cluster bus port number is calculated by adding 10000 to base port. ' +
          'Your port number must be 55535 or less.',
        'ERANGE',
      );
    }
    this.#keys.start(this.#sockets);
    await this.#sockets.listenOnAll(port, 'cluster');
    if (this.host.isClosed) return this.#sockets.end();
    this.#boundPort = port;
    this.#keys.listening();
    // Ephemeral ports are known only now.
    this.#plane.configured(this.#settings());
    this.host.settle();
    // A voter takes part while its data load.
    this.ticker.start();
  }

  /** Called once the data has been loaded at startup. */
  loaded(): void {
    this.#restored = true;
    this.dataFiles.limitToLoadedOffset();
    for (const change of this.#deferred.splice(0)) change();
    this.configureReplica();
    this.host.loaded(this.dataFiles.verdict);
    this.migrations.restored();
    this.#plane.loaded(this.dataFiles.assessLoad());
    this.dataFiles.update();
    this.host.settle();
  }

  /**
   * Called before an RDB file is loaded, and after an AOF is. A replica must keep its expired keys: the primary may have
   * extended their TTLs.
   */
  configureReplica(): void {
    const { config, replication } = this.#deps;
    const { isReplica, primary } = this.topology.view.myself;
    if (!isReplica || primary === null || primary.ip === '' || replication.following) return;
    const port = config.bool('tls-replication') ? primary.tlsPort : primary.tcpPort;
    config.assign('replicaof', primary.ip, String(port));
    replication.replicaSide.configure();
    this.#mapChanged = true;
  }

  #idleTicks(): number {
    return this.migrations.isIdle ? this.#plane.idleTicks : 0;
  }

  #tick(skipped: number): void {
    this.#deps.boundary.run('the cluster cron', 'continue', () => this.#plane.tick(skipped));
    if (this.#restored) this.dataFiles.update();
    this.host.settle();
    this.migrations.tick();
    this.#deps.ticked();
  }

  /** The import and open-slot fields of a data file. `forReplicas`: the file is a snapshot for replicas. */
  slotFields(forReplicas: boolean): SlotFields {
    const openSlots = forReplicas ? this.topology.views.openSlots() : '';
    return { slotImports: this.migrations.imports(), openSlots };
  }

  /** At its start the node had no slot and knew no other node, so its data files may be a standalone server's. */
  get isNew(): boolean {
    return this.#databases.isUnused;
  }

  /** Our data are about to be replaced. */
  loadBegins(): void {
    this.migrations.replaced();
  }

  /** An RDB file is loaded; commands may follow. */
  rdbLoaded(fromPrimary: boolean): void {
    const { imports, open } = this.#deps.native.cluster.loadedSlots();
    this.migrations.adopt(imports);
    if (fromPrimary) this.order(({ commands }) => commands.adoptOpenSlots(open));
  }

  /** Loading has finished. At startup, loaded() follows. */
  loadEnded(): void {
    if (this.#restored) this.migrations.restored();
  }

  /** Why a load balancer should not send requests here, or null. */
  get notReadyReason(): string | null {
    if (this.#plane.controller?.node.isLeaving) return 'cannot write its files';
    // If the loss of one shard made every node unready, an orchestrator would hide the console and stop all drains.
    const { view } = this.topology;
    return view.up || lacksOnlyOtherShards(view) ? null : 'cluster down';
  }

  /** Prepares for shutdown. `handOver`: a replica that has caught up should take over at once. */
  leave(handOver: boolean): void {
    const { log } = this.#deps;
    if (handOver && this.topology.isPrimary && !this.isControlled) this.#handOver();
    log.notice('Saving the cluster configuration file before exiting.');
    if (this.#restored) this.dataFiles.shutDown();
    this.save();
    this.host.stopped();
    // Close the bus now: the successor would take an answer to its ping to mean that we have restarted.
    if (handOver) this.close();
  }

  #handOver(): void {
    const { log, native, replication } = this.#deps;
    const { replicas } = replication.primarySide;
    if (replicas.some(({ version }) => version < FIRST_VERSION_TO_HAND_OVER)) {
      log.notice('Unable to perform auto failover on shutdown since there are legacy replicas.');
      return;
    }
    const { offset } = replication.history;
    const mayTakeOver = (id: string) => id !== '' && !this.topology.view.table.find(id)?.is(Flag.nofailover);
    const best = replicas.findLast(
      ({ stage, ackOffset, nodeId }) => stage === 'online' && ackOffset === offset && mayTakeOver(nodeId),
    );
    if (best === undefined) {
      log.notice('Unable to find a replica to perform the auto failover on shutdown.');
      return;
    }
    // All replicas receive the command, but only the named one acts on it.
    native.replication.append(['CLUSTER', 'FAILOVER', 'FORCE', 'REPLICAID', best.nodeId]);
    log.notice(`Perform auto failover to replica ${best.nodeId} on shutdown.`);
  }

  close(): void {
    this.host.close();
    this.ticker.stop();
    this.#routes?.close();
    this.#keys.close();
    this.#file?.cancelSave();
    this.#sockets.end();
  }

  /**
   * Runs a command and applies its effects at once, but notifies other nodes only after the reply is on its way. An operator
   * who sends commands to several nodes, as after a disaster, must not race with the effects of the first one.
   */
  order<T>(run: (topology: Topology) => T): T {
    const result = run(this.topology);
    this.host.decide();
    // A reshard sends each slot's SETSLOT to every node, and most of them have nothing to say or save.
    if (this.#plane.isSettled && this.migrations.isIdle && this.#sockets.isFlushed) this.ticker.wakeIfBusy();
    else this.#settleSoon();
    return result;
  }

  /** Returns null, or why nodes.conf was not saved. A failure of CLUSTER SAVECONFIG loses no change, so it is not fatal. */
  save(fsync = true): string | null {
    const failure = this.#file?.save(this.#nodesConf(), fsync) ?? null;
    if (failure === null) this.dataFiles.saved();
    return failure;
  }

  #nodesConf(): Buffer {
    const bytes = this.topology.nodesConfBytes(this.dataFiles.durability);
    const password = this.#keys.needsNoOpenBus ? ' busPassword 1' : '';
    return withVars(bytes, this.#databases.vars(this.isControlled) + password);
  }

  #applyChanges(): void {
    this.#isRedirecting = false;
    this.#plane.settle();
    if (this.#plane.controller?.node.store.isRegistered && this.#databases.accept()) this.#save(true);
    if (this.#withholdsReads !== this.#mayLackKeys) this.#pushReadsWhenDown();
    this.#pushAofOffsets();
    this.replies.invalidate(this.topology.slotsVersion);
    if (this.#mapChanged) {
      this.#mapChanged = false;
      this.#writeMap();
      this.#notifyMigrations();
    }
    this.#routes?.watchRelays(this.#plane.controller?.node);
    this.migrations.topologySettled();
  }

  get #mayLackKeys(): boolean {
    return this.topology.recovering && this.topology.view.myself.isPrimary;
  }

  /** A restarted primary would not return stale values, but report keys as missing that its replica has. */
  #pushReadsWhenDown(): void {
    const { config, native } = this.#deps;
    const name = 'cluster-allow-reads-when-down';
    this.#withholdsReads = this.#mayLackKeys;
    native.parameters[name](config.bool(name) && !this.#withholdsReads);
  }

  /**
   * After a restart, gossip compares the AOF's last offset with those of the replicas. It must stay that of the loaded
   * data until the comparison has ended, because the server may restart again.
   */
  #pushAofOffsets(): void {
    const records = this.#plane.isLoaded && !this.isControlled && !this.topology.recovering;
    if (records === this.#recordsAofOffsets) return;
    this.#recordsAofOffsets = records;
    this.#deps.native.aof.recordOffsets(records);
  }

  #writeMap(): void {
    this.#map.write(this.topology.view, this.#deps.config.choice('cluster-preferred-endpoint-type'));
    this.#routes?.mapChanged(this.topology.view, this.#plane.controller?.node);
  }

  #notifyMigrations(): void {
    const { isPrimary } = this.topology;
    if (isPrimary && !this.#wasPrimary) this.migrations.promoted();
    this.#wasPrimary = isPrimary;
    this.migrations.ownershipChanged();
    if (isPrimary) new Set(this.topology.view.table.migrating.values()).forEach(this.#deps.slotsLeaving);
  }

  /** A replication link has come up or ended, or a replica has presented its copy. */
  replicasChanged(): void {
    const isUnsaved = this.#plane.replicasChanged();
    // The replica may get writes, or end a WAIT, in this turn. A save that fails here is still scheduled.
    if (isUnsaved) this.save();
    if (isUnsaved || this.isControlled) this.#settleSoon();
  }

  /** A replica before Valkey 9 does not send its node ID. */
  #hasSynced({ id, ip, tcpPort, tlsPort }: ClusterNode): boolean {
    return this.#deps.replication.primarySide.synced.some(({ nodeId, address, port }) =>
      nodeId === '' ? address === ip && [tcpPort, tlsPort].includes(port) : nodeId === id,
    );
  }

  /**
   * When the claim of a migration's target arrives, redirects the paused writers first, and saves nodes.conf afterwards. That is safe
   * because the file already lists the slots as doubtful, and the core deletes no moved keys until the job has ended, after the save.
   * Any other event ends the delay.
   */
  #afterLinkEvent(): void {
    const { host, isControlled } = this;
    // Under gossip, a migration may be waiting for a pong.
    if (this.#plane.takeRoutine() && (isControlled || (this.migrations.isIdle && !host.isClosed))) {
      if (!host.isSettling) this.#sockets.flush();
      if (isControlled) this.ticker.sleepIfIdle();
      else this.replies.invalidate(this.topology.slotsVersion);
      return;
    }
    if (this.#isRedirecting || !this.migrations.hasHandedOver || !this.topology.isPrimary) {
      this.#settleSoon();
      return;
    }
    const { boundary } = this.#deps;
    this.#isRedirecting = true;
    this.replies.invalidate(this.topology.slotsVersion);
    boundary.run('a cluster state change', 'stop', () => this.#writeMap());
    setTimeout(boundary.wrap('the cluster bus', 'continue', this.host.settleSoon), REDIRECT_TIME).unref();
  }

  /** Called before a CLUSTER command. A client that was redirected must find the migration finished. */
  finishHandover(): void {
    if (this.#isRedirecting) this.host.decide();
  }

  #settleSoon(): void {
    this.replies.invalidate(this.topology.slotsVersion);
    this.host.settleSoon();
  }

  // ------------------------------------------------------------------ events from the native core

  publishToBus(channel: string, message: string, sharded: boolean): void {
    this.topology.publish(channel, message, sharded);
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    // It runs at the end of this turn of the core, whereas settleSoon() takes a further iteration of the event loop.
    void Promise.resolve().then(this.#sendPublished);
  }

  /** A published message changes no state, so it needs no settle() of its own. */
  readonly #sendPublished = (): void => {
    this.#isPublishing = false;
    this.replies.invalidate(this.topology.slotsVersion);
    if (this.host.isSettling || this.host.isClosed) return;
    this.#deps.boundary.run('the cluster bus', 'continue', () => {
      this.topology.proceedPublishing();
      if (this.#isRedirecting || this.topology.urgentIn === 0) this.host.settleSoon();
      else this.#sockets.flush();
    });
  };

  // ------------------------------------------------------------------ queries

  /** Data are being loaded. */
  get restoring(): boolean {
    return !this.#restored || this.#deps.native.rdb.loading().active;
  }

  /** Whether to refuse syncs, because one could replace a replica's data with older data. */
  get refusesSyncs(): boolean {
    return !this.#restored || this.topology.refusesSyncs;
  }

  /** The text of CLUSTER INFO. */
  info(): string {
    const { isCurrent = true, atSeconds = 0 } = this.#file?.saved ?? {};
    const saves = `cluster_config_save_status:${isCurrent ? 'ok' : 'err'}\r\ncluster_config_last_save_time:${atSeconds}\r\n`;
    return this.topology.views.info() + saves + this.busInfo();
  }

  /** The lines of INFO cluster that tell tools the slot of a key. There are none without whole databases. */
  databasesInfo(): string {
    const { layout } = this.#databases;
    if (!hasWholeDatabases(layout)) return '';
    return `cluster_databases:${layout.count}\r\ncluster_first_whole_database:${layout.firstWhole}\r\n`;
  }

  /** The lines about the password of the bus. There are none while all is well. */
  busInfo(): string {
    const peer = this.#sockets.refusedPeer;
    const mismatch = peer === null ? [] : [['cluster_bus_password_mismatch', peer]];
    return [...mismatch, ...this.#keys.infoFields()].map(([name, value]) => `${name}:${value}\r\n`).join('');
  }

  get linkCount(): number {
    return this.#sockets.count;
  }

  get linkMemory(): number {
    return this.#sockets.memory;
  }

  #busPort(): number {
    return busPortOf(this.#deps.config, this.#deps.port());
  }

  #settings(): TopologySettings {
    const { config, port } = this.#deps;
    return topologySettings(config, port(), this.#boundPort || this.#busPort(), this.#file === null);
  }

  // ------------------------------------------------------------------ the control plane's world

  #hosted(world: TopologyWorld): Hosted {
    return {
      tasks: { timer: 'the cluster bus', decision: 'a cluster state change' },
      node: () => this.#plane.controller?.node ?? null,
      settle: () => this.#applyChanges(),
      wakeIn: () => this.topology.urgentIn,
      saveConf: () => this.save() === null,
      saveConfInBackground: (failed) => {
        if (this.#file?.isSaving) return false;
        this.#file?.saveInBackground(this.#nodesConf(), (isSaved) => isSaved || failed());
        return true;
      },
      flush: () => {
        this.#sockets.flush();
        this.ticker.wakeIfBusy();
      },
      pauseWrites: (paused) => (paused ? world.pauseWrites(Number.POSITIVE_INFINITY) : world.resumeWrites()),
    };
  }

  #planeHost(world: TopologyWorld): PlaneHost {
    const { log, native, replication } = this.#deps;
    const file = new ControllerFile(
      () => this.#file?.path ?? null,
      (text) => log.warning(text),
      () => this.host.settleSoon(),
    );
    const lazy = { migrations: () => this.migrations, topology: () => this.topology };
    return {
      data: dataPlane({ native, ...lazy, data: this.host.data, world }),
      users: this.#deps.users,
      attemptConnection: (host, port) => this.#sockets.attemptConnection(host, port),
      read: () => file.read(),
      file,
      remove: () => file.remove(),
      saveNodesWithin: (delay) => this.host.saveConfWithin(delay),
      settle: () => this.host.settle(),
      settleSoon: () => this.#settleSoon(),
      hasMigrations: () => this.migrations.importing || this.migrations.exporting,
      topologyChanged: () => {
        this.replies = new TopologyReplies(this.topology.views);
        this.host.forgetLoad();
        replication.durable.configure();
      },
    };
  }

  #world(): TopologyWorld {
    const { config, log, native, replication } = this.#deps;
    const changed = () => {
      this.#mapChanged = true;
    };
    return {
      now: () => BUS_CLOCK_START + monotonicMs(),
      wallOffset: () => this.#readWallOffset(),
      random: (below) => Math.floor(Math.random() * below),
      get verbosity(): Level {
        const level = config.choice('loglevel');
        return level === 'nothing' ? 'warning' : level;
      },
      log: (level, text) => log.write(level, text),
      allocate: (bytes) => this.#sockets.arena.allocate(bytes),
      connect: (link: Link, host, port) => this.#sockets.connect(link, host, port),
      resolve: (id, hostname) => this.#resolve(id, hostname),
      // Gossip and the publisher apply the limit themselves.
      send: (link, bytes) =>
        this.isControlled && frameKind(bytes) === 'controller'
          ? this.#sockets.sendWithinLimit(link, bytes)
          : this.#sockets.send(link, bytes),
      sendPublished: (link, bytes) => this.#sockets.sendPublished(link, bytes),
      backlog: (link) => this.#sockets.backlog(link),
      isPathBroken: (link) => this.#sockets.isPathBroken(link),
      close: (link) => this.#sockets.close(link),
      buffered: (link) => this.#sockets.buffered(link),
      offset: () => this.dataFiles.offset,
      dataAge: () => replication.replicaSide.dataAge,
      diverged: () => replication.replicaSide.diverged,
      dataIncomplete: () => !this.#restored || replication.replicaSide.discarded,
      replicates: () => replication.following,
      hasSynced: (node) => this.#hasSynced(node),
      writesAof: () => config.bool('appendonly') && this.#deps.aof.hasBase,
      keysInSlot: (slot) => native.cluster.countKeys(slot),
      // Do not claim a slot because of the keys of an unfinished import. The import job deletes them.
      slotsWithKeys: (slots) =>
        native.cluster.slotsWithKeys(subtract(union(slots, []), this.migrations.importedSlots).flat()),
      hasKeys: () => native.cluster.hasKeys() || (this.isControlled && this.migrations.hasImportedKeys),
      saveNodes: (fsync) => this.#save(fsync),
      slotsChanged: changed,
      stateChanged: changed,
      replicate: (primary, unrelated) => {
        if (unrelated) {
          // The bus saves nodes.conf with the new primary in this turn.
          this.dataFiles.shardChanged();
        }
        this.#afterLoad(() => this.#follow(primary, unrelated));
      },
      becomePrimary: () => {
        this.dataFiles.distrustOldFile();
        this.#afterLoad(() => replication.replicaSide.unfollow());
      },
      flush: () => flushData(this.#deps),
      deleteKeys: (slots, line) => {
        native.cluster.sweep(slots);
        if (log.enabled('notice')) this.#logSlots(slots, line);
      },
      pauseWrites: () => {
        native.replication.pause('failover');
        this.migrations.failoverRequested();
      },
      resumeWrites: () => native.replication.unpause('failover'),
      setWriteLease: (until, repliesUntil) => this.#setWriteLease(until, repliesUntil),
      publish: native.bus.publish,
    };
  }

  #setWriteLease(until: number, repliesUntil: number): void {
    const { cluster } = this.#deps.native;
    // The core's clock is read first, so that a freeze between the two readings shortens the lease instead of
    // extending it.
    const offset = cluster.clockMs() - (BUS_CLOCK_START + monotonicMs());
    const inCore = (time: number) => (Number.isFinite(time) ? Math.max(0, Math.floor(time + offset)) : -1);
    cluster.setWriteLease(inCore(until), inCore(repliesUntil));
  }

  #resolve(id: string, hostname: string): void {
    const done = (error: Error | null, found: LookupAddress[]): void => {
      if (this.host.isClosed) return;
      this.#plane.resolved(id, error === null ? found.map(({ address }) => address) : []);
      this.#settleSoon();
    };
    lookup(hostname, { all: true }, this.#deps.boundary.wrap('a host lookup', 'continue', done));
  }

  /**
   * Returns Unix time minus bus time. Changes of up to a tick are ignored as rounding, so that replies show
   * the same Unix time for the same event.
   */
  #readWallOffset(): number {
    const offset = Date.now() - BUS_CLOCK_START - monotonicMs();
    if (Math.abs(offset - this.#wallOffset) > TICK) this.#wallOffset = offset;
    return this.#wallOffset;
  }

  /**
   * Defers a change of role until the load at start-up has ended. A load must end in the role in which it
   * began, and no sync may replace the data meanwhile.
   */
  #afterLoad(change: () => void): void {
    if (this.#restored) change();
    else this.#deferred.push(change);
  }

  #follow({ host, port }: PrimaryAddress, unrelated: boolean): void {
    const { replicaSide } = this.#deps.replication;
    const { primary } = replicaSide;
    if (unrelated || primary?.host !== host || primary.port !== port)
      replicaSide.follow(host, port, { unrelated });
    this.#mapChanged = true;
  }

  #logSlots(slots: readonly number[], line: (slot: number) => string): void {
    const { log } = this.#deps;
    for (const slot of slots.slice(0, MAX_SLOT_LINES)) log.notice(line(slot));
    const rest = slots.slice(MAX_SLOT_LINES);
    if (rest.length > 0)
      log.notice(`Deleting keys in ${rest.length} more dirty slot(s) from ${rest[0]} to ${rest.at(-1)}`);
  }

  #save(fsync: boolean): void {
    const { config, log, fatal } = this.#deps;
    if (this.save(fsync) === null) return;
    if (config.choice('cluster-config-save-behavior') === 'best-effort') {
      const now = monotonicMs();
      if (now - this.#saveErrorLogged < SAVE_ERROR_PERIOD) return;
      this.#saveErrorLogged = now;
      log.warning('Cluster config updated even though writing the cluster config file to disk failed.');
      return;
    }
    log.warning("Fatal: can't update cluster config file.");
    fatal();
  }
}
