/**
 * Connects a group's control plane (plane.ts) to a server's sockets, files, data and replication. Its decisions reach the data
 * plane as a map without slots (native/core/engine/cluster/group.h). The server loads this folder only if `failover-group` is set.
 */

import { check } from '../base/check.js';
import { monotonicMs } from '../base/clock.js';
import type { InfoField } from '../base/info-field.js';
import { ServerError } from '../base/server-error.js';
import { BusSockets } from '../bus/bus-sockets.js';
import { NO_WRITABLE_REPLICAS } from '../config/group.js';
import { durableStatus } from '../controller/status.js';
import { BusKeys, groupUsedNoPassword, isInProtectedMode } from '../node/bus-keys.js';
import { DataFiles } from '../node/data-files.js';
import { NodesFileError } from '../node/nodes-file.js';
import { type Hosted, type NodeDependencies, serverHost } from '../node/server-host.js';
import { busPortOf, HIGHEST_PORT } from '../node/settings.js';
import type { ShardNode } from '../node/shard-node.js';
import type { ClusterStatus } from '../replication/durable-replication.js';
import type { PrimaryNode } from '../replication/replica-types.js';
import type { Standby } from '../replication/replication.js';
import type { Departure, ShardHost } from '../shard/host.js';
import { Announcer } from './announcer.js';
import { groupBusOwner } from './bus-owner.js';
import { ClientPorts } from './client-ports.js';
import { GroupCommands } from './commands.js';
import { checkKind, checkName, openFiles } from './directory-checks.js';
import { GroupFiles } from './files.js';
import { Inventory } from './holdings.js';
import { GroupPlane } from './plane.js';
import { ReplicaLogin } from './replica-login.js';
import { Routing, routeOf } from './routing.js';
import { groupSettings } from './settings.js';
import { groupFields, obstacleOf } from './status.js';
import { describeRefusal, GROUP_TERMS } from './texts.js';
import type { Instance } from './watch.js';
import type { GroupSettings, GroupWorld } from './world.js';

/** Added to the monotonic clock, because the controller treats time 0 as long ago. */
const CLOCK_START = 2 ** 40;
export interface GroupDependencies extends NodeDependencies {
  readonly runId: string;
  /** Anyone may run any command. */
  isUnrestricted(): boolean;
}

/**
 * `holding`: a newcomer whose data stay as the other nodes were told. `ordinary`: a newcomer that has been a replica, or was sent
 * REPLICAOF NO ONE, and works as any server does. `left`: after GROUP LEAVE.
 */
type Membership = 'holding' | 'ordinary' | 'member' | 'left';

export class Group implements ShardNode {
  readonly plane: GroupPlane;
  readonly dataFiles: DataFiles;
  readonly commands: GroupCommands;
  readonly host: ShardHost;
  readonly #deps: GroupDependencies;
  readonly #files: GroupFiles;
  readonly #keys: BusKeys;
  readonly #sockets: BusSockets;
  readonly #announcer: Announcer;
  readonly #ports: ClientPorts;
  readonly #routing: Routing;
  readonly login: ReplicaLogin;
  readonly #inventory: Inventory;
  /** The directory was a member's at the start. */
  readonly #wasMember: boolean;
  #settings: GroupSettings;
  #busPort = 0;
  #isLoaded = false;
  /** Set by #enter() alone. */
  #membership: Membership = 'ordinary';

  /** @throws ServerError */
  constructor(deps: GroupDependencies) {
    this.#deps = deps;
    const { config, log, native } = deps;
    this.#settings = groupSettings(config, 0);
    this.#routing = new Routing(deps);
    this.login = new ReplicaLogin(deps);
    this.#inventory = new Inventory(deps);
    this.#files = new GroupFiles(config, native, log, () => this.settleSoon());
    const { saved, identity, durability, name } = openFiles(this.#files);
    checkName(config, name);
    const topology = () => ({
      recovering: this.plane.member?.node.role.hasBegun === false,
      view: { myself: { isReplica: this.isReplica } },
      commands: { saveConfig: () => this.host.saveConfWithin(0) },
    });
    this.#wasMember = identity !== null;
    // A member that has lost the controller's file still reports the offset of its data.
    const isControlled = () => this.isControlled || this.#wasMember;
    const isStoreFailing = () => this.plane.member?.node.store.isFailing === true;
    this.dataFiles = new DataFiles(
      { ...deps, topology, isControlled, isStoreFailing, isRestored: () => this.#isLoaded },
      durability,
    );
    this.host = serverHost({ ...deps, dataFiles: this.dataFiles }, this.#hosted());
    this.plane = new GroupPlane(this.#world(), saved, identity, deps.runId);
    this.login.followPassword(false);
    const owner = groupBusOwner(this.plane, () => this.#files.path);
    this.#keys = new BusKeys(
      deps,
      owner,
      (hasKeyFile) => !hasKeyFile && this.#wasMember && groupUsedNoPassword(deps),
    );
    // Only a first password is refused. A node without any starts, and the log says whom it shuts out.
    const refusal = this.#keys.hasPassword ? this.#keys.startRefusal(owner.members()) : null;
    if (refusal !== null) throw new ServerError('ERR_KVASIR_CONFIG', refusal);
    this.#sockets = new BusSockets(this.plane.links, () => this.settleSoon(), deps, this.#keys);
    this.commands = new GroupCommands(this, config, log);
    this.#ports = new ClientPorts({ ...deps, commands: this.commands, isProtected: () => this.#isProtected });
    this.#announcer = new Announcer(config, (channel, message) => {
      log.notice(`${channel} ${message}`);
      const bytes = Buffer.from(channel + message, 'latin1');
      native.bus.publish(bytes, 0, channel.length, bytes.length, false);
      this.#ports.publish(channel, message);
    });
    checkKind(this.plane.member, this.#settings);
    if (!config.wasLoaded('repl-diskless-sync-delay')) config.derive('repl-diskless-sync-delay', '0');
    config.onApply('dir', () => this.#moveFiles());
    config.onApply('durable-replication', () =>
      this.isControlled && !config.bool('durable-replication') ? 'a group is always durable' : undefined,
    );
    config.onApply('replica-read-only', () =>
      this.hasLeft || config.bool('replica-read-only') ? undefined : NO_WRITABLE_REPLICAS,
    );
    config.onChange((names) => {
      if (this.hasLeft) return;
      if (names.includes('requirepass')) this.login.followPassword(true);
      if (names.includes('replicaof')) this.#deriveReplicaOf();
      if (names.includes('bind')) for (const listener of [this.#sockets, this.#ports]) listener.rebind();
      this.#settings = groupSettings(config, this.#busPort);
      if (this.isControlled && this.dataFiles.configured(names)) this.host.saveConf();
      this.host.configured(names);
      this.settleSoon();
    });
  }

  // ------------------------------------------------------------------ lifecycle

  /** Sets the role in which the data are loaded. A member ignores `replicaof`. */
  configure(): void {
    const { config, replication } = this.#deps;
    const store = this.plane.member?.node.store;
    if (store !== undefined || this.#wasMember) {
      const primary = this.isReplica ? store!.state.nodes.get(store!.myShard!.primary)!.description : null;
      const port = config.bool('tls-replication') ? primary?.tlsPort : primary?.tcpPort;
      config.assign('replicaof', ...(primary?.ip ? [primary.ip, String(port)] : ['no', 'one']));
    }
    this.#deriveReplicaOf();
    this.#enter(store !== undefined ? 'member' : config.value('replicaof') === null ? 'holding' : 'ordinary');
    if (store !== undefined) config.derive('durable-replication', 'yes');
    replication.replicaSide.configure();
  }

  /** @throws ServerError */
  async start(): Promise<void> {
    const { config } = this.#deps;
    const busPort = busPortOf(config, config.int('port'));
    if (busPort > HIGHEST_PORT)
      throw new ServerError(
        'ERANGE',
        'A group also listens on port + 10000. Use a port up to 55535, or set cluster-port.',
      );
    this.#keys.start(this.#sockets);
    await this.#sockets.listenOnAll(busPort, 'group');
    await this.#ports.listen();
    if (this.host.isClosed) return this.close();
    this.#busPort = busPort;
    this.#keys.listening();
    this.#settings = groupSettings(config, busPort);
    // A voter takes part while its data load.
    this.host.start();
  }

  /** Called once the data have been loaded at start-up. */
  loaded(): void {
    this.#isLoaded = true;
    this.dataFiles.limitToLoadedOffset();
    this.host.loaded(this.dataFiles.verdict, this.#wasMember);
    this.plane.loaded();
    // Adds the group's name to a file that release 0.3 wrote.
    if (this.isControlled) this.host.saveConfWithin(0);
    this.host.settle();
  }

  /** A node that stops takes no further client that it would have to relay. */
  readonly departure: Departure = {
    begin: (failover) => {
      this.#ports.isStopping = true;
      this.host.departure.begin(failover);
    },
    isDone: () => this.host.departure.isDone(),
    isNeeded: () => this.host.departure.isNeeded(),
    cancel: () => {
      this.#ports.isStopping = false;
      this.host.departure.cancel();
    },
  };

  /** The final save blocks this thread, so clients must not reach the primary through this node meanwhile. */
  beforeFinalSave(): void {
    this.#ports.stopRelaying();
    // Opens the ports again if the shutdown fails.
    this.settleSoon();
  }

  /** Called after the final save. */
  shutDown(): void {
    if (!this.#isLoaded || !this.isControlled) return;
    this.dataFiles.shutDown();
    this.host.saveConf();
    this.host.stopped();
    this.close();
  }

  close(): void {
    this.host.close();
    this.#keys.close();
    this.#sockets.end();
    this.#ports.close();
  }

  /** Makes a newcomer an ordinary server for good. */
  release(): void {
    const { config, log } = this.#deps;
    log.notice(`Left group ${this.#settings.name}. Remove the failover-* parameters before the next start.`);
    if (this.#settings.isWitness) this.#ports.removeDatabasePorts();
    this.#enter('left');
    this.#files.controller.remove();
    this.#keys.close();
    this.#keys.remove();
    this.#save();
    // An ordinary server does not derive these at the next start.
    for (const name of ['primaryauth', 'replicaof', 'tls-replication'] as const) config.retain(name);
    config.assign('shared-users', 'no');
    config.assign('failover-group', '');
    config.assign('failover-peers');
    config.assign('failover-witness', 'no');
    config.assign('failover-port', '0');
    config.assign('failover-tls-port', '0');
    config.assign('failover-sentinel-port', '0');
    config.assign('failover-sentinel-password', '');
    this.#ports.release();
    this.close();
  }

  /** A newcomer has obeyed REPLICAOF. */
  roleChosen(): void {
    this.#inventory.roleChosen();
    this.#enter('ordinary');
  }

  // ------------------------------------------------------------------ queries

  get hasLeft(): boolean {
    return this.#membership === 'left';
  }

  get #isOrdinary(): boolean {
    return this.#membership === 'ordinary' || this.hasLeft;
  }

  get #isHolding(): boolean {
    return this.#membership === 'holding';
  }

  /** This node is a member. */
  get isControlled(): boolean {
    return this.plane.member !== null;
  }

  /** The state makes this node a replica. */
  get isReplica(): boolean {
    const store = this.plane.member?.node.store;
    return store?.myShard !== undefined && store.myShard.primary !== store.id;
  }

  get replicaOfRefusal(): string | null {
    return this.isControlled || this.#settings.isWitness
      ? 'REPLICAOF is not allowed in a group. Use FAILOVER to change the primary, or GROUP LEAVE first.'
      : null;
  }

  get nodeId(): string | null {
    return this.isControlled ? this.plane.id : null;
  }

  get primaryNode(): PrimaryNode | null {
    return this.plane.member?.primaryNode ?? null;
  }

  get durableStatus(): ClusterStatus | null {
    const { member } = this.plane;
    return member && durableStatus(member.node, GROUP_TERMS);
  }

  /** Whether to refuse syncs, because one could replace a replica's data with older data. */
  get refusesSyncs(): boolean {
    return !this.#isLoaded || (this.plane.member?.refusesSyncs ?? !this.#isOrdinary);
  }

  /** This node accepts writes. */
  get isPrimary(): boolean {
    const { member } = this.plane;
    return member === null
      ? this.#isOrdinary && !this.#deps.replication.following
      : member.primary?.id === this.plane.id;
  }

  /** Why a node that follows no primary must not be taken for one. */
  get standby(): Standby | null {
    const { isWitness, name } = this.#settings;
    if (isWitness) return { kind: 'witness', group: name };
    if (this.plane.member?.node.session.isCopy) return { kind: 'copy' };
    return this.isPrimary ? null : { kind: 'waiting' };
  }

  /** A script keeps the control plane from running, so the group may have another primary by now. */
  get isStalled(): boolean {
    return this.#deps.native.scripts.calledBy() !== undefined;
  }

  get instances(): readonly Instance[] {
    return this.#announcer.instances;
  }

  listedNoReplica(): void {
    this.#announcer.listedNoReplica();
  }

  get isSwitching(): boolean {
    return this.plane.member?.leading?.switchover.isPending ?? false;
  }

  /** Why a load balancer should not send requests here, or null. */
  get notReadyReason(): string | null {
    const { member } = this.plane;
    if (member === null) return this.#isOrdinary ? null : 'not in a group yet';
    if (member.node.isLeaving) return 'cannot write its files';
    if (member.primary === null) return obstacleOf(this.plane) ?? 'no primary';
    return this.#settings.isWitness || this.isPrimary || member.readers.has(this.plane.id) ? null : 'syncing';
  }

  infoFields(): InfoField[] {
    return [
      ...groupFields(this.plane, this.#deps.config),
      ...this.#keys.infoFields(),
      ...this.#ports.infoFields(),
    ];
  }

  get #isProtected(): boolean {
    return isInProtectedMode(this.#deps.config, this.#deps.passwordsOf);
  }

  /** Keeps a member's primary from CONFIG REWRITE. In an emptied directory, an old `replicaof` would count again. */
  #deriveReplicaOf(): void {
    if (this.isControlled) this.#deps.config.markDerived('replicaof');
  }

  // ------------------------------------------------------------------ pending work

  readonly describeRefusal = describeRefusal;

  settleSoon(): void {
    this.host.settleSoon();
  }

  #hosted(): Hosted {
    return {
      tasks: { timer: 'the group', decision: 'a change of the group' },
      node: () => this.plane.member?.node ?? null,
      settle: () => this.#applyChanges(),
      wakeIn: () => this.plane.wakeIn,
      saveConf: () => this.#save(),
      flush: () => {
        this.login.warnOfStalePassword();
        this.#keys.followListedHost();
        this.#sockets.flush();
      },
      pauseWrites: (paused) => this.#pauseWrites(paused),
    };
  }

  #applyChanges(): void {
    this.plane.settle();
    if (this.hasLeft) return;
    const { member } = this.plane;
    if (this.#isLoaded && member !== null) this.dataFiles.update();
    this.#writeMap();
    if (member !== null) this.#announcer.update(member);
    this.#ports.update(member);
  }

  /** Derives the routing and the pause of writes, which also stops expiry. */
  #enter(membership: Membership): void {
    check(!this.hasLeft, 'a server that has left its group stays out');
    check((membership === 'member') === this.isControlled, 'only a member follows the controller');
    const wasHolding = this.#isHolding;
    const wasMember = this.#membership === 'member';
    this.#membership = membership;
    this.#inventory.forgetDigest();
    if (this.#isHolding !== wasHolding) this.#pauseWrites(this.#isHolding);
    // A primary that leaves is released before the plane has settled, and must not close its clients in between.
    if (!wasMember) this.#writeMap();
  }

  #pauseWrites(paused: boolean): void {
    const { replication } = this.#deps.native;
    if (paused) replication.pause('failover');
    else replication.unpause('failover');
  }

  #writeMap(): void {
    const { member } = this.plane;
    if (member === null)
      this.#routing.set(this.#isOrdinary ? { kind: 'ordinary' } : { kind: 'no-primary', isServing: false });
    else this.#routing.set(routeOf(member, this.#deps.replication.following));
  }

  // ------------------------------------------------------------------ files

  #save(): boolean {
    const store = this.plane.member?.node.store;
    const identity = store === undefined ? null : { node: store.id, cluster: store.state.header.cluster };
    const isSaved = this.#files.save(identity, this.dataFiles.durability);
    if (isSaved) this.dataFiles.saved();
    return isSaved;
  }

  /** Otherwise a server started in the new `dir` would be a newcomer with data. Returns an error, if any. */
  #moveFiles(): string | undefined {
    if (this.hasLeft) return undefined;
    this.host.leaveDirectory();
    try {
      if (!this.#files.moveTo(this.#deps.config.directory.path)) return undefined;
    } catch (error) {
      if (!(error instanceof NodesFileError)) throw error;
      return error.message;
    }
    this.dataFiles.nodesConfMoved();
    return this.#saveAll() ? undefined : "error saving the group's files";
  }

  /** Makes a server that keeps no files write the group's files from now on. */
  keepFiles(): void {
    this.#files.keep();
    this.#saveAll();
  }

  #saveAll(): boolean {
    this.#keys.save();
    return this.plane.member?.node.rewriteFile() !== false && this.host.saveConf();
  }

  // ------------------------------------------------------------------ the control plane's world

  #world(): GroupWorld {
    const { config, log, replication } = this.#deps;
    const { controller } = this.#files;
    const settings = () => this.#settings;
    return {
      now: () => CLOCK_START + monotonicMs(),
      unixNow: () => Date.now(),
      random: (below) => Math.floor(Math.random() * below),
      log: (level, text) => log.write(level, text),
      get settings() {
        return settings();
      },
      data: this.host.data,
      users: this.#deps.users,
      holdings: (withDigest) =>
        this.#inventory.holdings(withDigest, {
          isHolding: this.#isHolding,
          isServing: !this.isControlled && this.isPrimary,
        }),
      connect: (link, host, port) => this.#sockets.connect(link, host, port),
      send: (link, bytes) => this.#sockets.sendWithinLimit(link, bytes),
      close: (link) => this.#sockets.close(link),
      attemptConnection: (host, port) => this.#sockets.attemptConnection(host, port),
      file: controller,
      joined: () => {
        this.#enter('member');
        this.host.saveConf();
        this.#deriveReplicaOf();
        config.derive('durable-replication', 'yes');
        replication.durable.configure();
      },
      left: () => {
        this.#enter('holding');
        if (!config.wasLoaded('durable-replication')) config.derive('durable-replication', 'no');
        this.commands.left();
      },
    };
  }
}
