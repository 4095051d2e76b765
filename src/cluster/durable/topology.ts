/** The topology of a durable cluster: a ControllerNode on the bus, with the views and commands that clients know from Valkey. */

import { BusStats } from '../../bus/wire/stats.js';
import { ControllerNode } from '../../controller/node/controller-node.js';
import type { Saved } from '../../controller/node/storage/saved.js';
import { TICK } from '../../controller/node/timing.js';
import type { ControllerSettings, ControllerWorld, DataPlane } from '../../controller/node/world.js';
import { durableStatus } from '../../controller/status.js';
import { describeNotice, type Terms } from '../../controller/texts.js';
import type { LoadedData } from '../../node/data-files.js';
import { type Durability, durabilityVariable } from '../../node/durability.js';
import { controllerSettings } from '../../node/settings.js';
import type { ClusterStatus } from '../../replication/durable-replication.js';
import type { PrimaryNode } from '../../replication/replica-types.js';
import type { BusDebug } from '../gossip/context.js';
import type { BusWorld } from '../gossip/world.js';
import type { MigrationBus, Turns } from '../migration/world.js';
import type { Topology, TopologySettings } from '../topology.js';
import type { ClusterNode, Link } from '../view/node.js';
import type { NodeTable } from '../view/node-table.js';
import { NodesConfWriter } from '../view/nodes-conf-writer.js';
import { Views } from '../view/views.js';
import { ControllerCommands } from './commands.js';
import { ControllerLinks } from './links.js';
import { controllerMigration } from './migration.js';
import { Projection } from './projection.js';

/** nodes.conf is only a view here, so it may lag by this many ms, and by one more for each few nodes. */
const SAVE_DELAY = 1000;
const SAVE_DELAY_PER_NODE = 15;

const CLUSTER_TERMS: Terms = {
  deployment: 'cluster',
  unit: 'shard',
  nameOf: (shard) => `shard ${shard}`,
  failover: 'CLUSTER FAILOVER',
  reset: 'CLUSTER RESET',
  discard: 'CLUSTER REPLICATE',
  files: 'the cluster configuration file',
  copyMark: 'the .copy file beside the cluster configuration file',
  noFailover: 'cluster-replica-no-failover',
};

/** What the controller needs of a server beyond what gossip does. */
export interface ControllerHost extends Pick<ControllerWorld, 'file' | 'users' | 'attemptConnection'>, Turns {
  readonly data: DataPlane;
  /** The contents of the controller's file; null if there is none. */
  read(): Buffer | null;
  remove(): void;
  /** Writes nodes.conf within this many ms. */
  saveNodesWithin(delay: number): void;
}

export interface ControllerStart {
  /** The random ID of this run of the server. */
  readonly process: string;
  readonly saved: Saved;
  /** The last view, with its open slots. */
  readonly table: NodeTable;
  readonly myself: ClusterNode;
}

export class ControllerTopology implements Topology {
  readonly node: ControllerNode;
  readonly view: Projection;
  readonly views: Views;
  readonly commands: ControllerCommands;
  readonly migration: MigrationBus;
  readonly stats = new BusStats();
  readonly debug: BusDebug = { dropType: -1, closeOnDrop: false, noRandomPing: false, noReconnection: false };
  readonly links: ControllerLinks;
  slotsVersion = 0;
  readonly #nodesConf: NodesConfWriter;
  #settings: TopologySettings;
  #controllerSettings: ControllerSettings;
  #isMapStale = true;
  #tickedAt = 0;

  constructor(
    readonly world: BusWorld,
    private readonly host: ControllerHost,
    settings: TopologySettings,
    start: ControllerStart,
  ) {
    this.#tickedAt = world.now();
    this.#settings = settings;
    this.#controllerSettings = controllerSettings(settings);
    this.view = new Projection(world, start.table, start.myself, () => this.node);
    this.node = new ControllerNode(this.#controllerWorld(), start.process, start.saved);
    this.links = new ControllerLinks(this);
    this.views = new Views(this.view, this.stats);
    this.commands = new ControllerCommands(this);
    this.migration = controllerMigration(this.node, this.view, host);
    this.#nodesConf = new NodesConfWriter(this.view);
    this.view.refresh(settings);
  }

  #controllerWorld(): ControllerWorld {
    const { host, world } = this;
    const settings = () => this.#controllerSettings;
    return {
      now: () => world.now(),
      random: (below) => world.random(below),
      log: (level, text) => world.log(level, text),
      get settings() {
        return settings();
      },
      report: (notice) => world.log(...describeNotice(notice, CLUSTER_TERMS)),
      data: {
        ...host.data,
        pauseWrites: (paused) => {
          // A pause fails the imports, which delete the keys of the slots that the view does not show as ours.
          if (paused) this.#refreshView();
          host.data.pauseWrites(paused);
        },
      },
      users: host.users,
      connect: (address, port) => this.links.connect(address, port),
      send: (link, envelope) => this.links.send(link as Link, envelope),
      close: (link) => this.links.close(link as Link),
      attemptConnection: (address, port) => host.attemptConnection(address, port),
      file: host.file,
      stateChanged: (patch) => {
        this.view.stateChanged(patch);
        // nodes.conf names the cluster, in case the controller's file is lost.
        if (patch === null) this.saveNow();
      },
    };
  }

  get databases(): TopologySettings['databases'] {
    return this.#settings.databases;
  }

  get isPrimary(): boolean {
    return this.node.role.stance.kind === 'primary';
  }

  get recovering(): boolean {
    return !this.node.role.hasBegun;
  }

  get refusesSyncs(): boolean {
    return !this.isPrimary && this.node.role.stance.kind !== 'replica';
  }

  get primaryNode(): PrimaryNode {
    return this.node.primaryNode;
  }

  get durableStatus(): ClusterStatus {
    return durableStatus(this.node, CLUSTER_TERMS);
  }

  get idleTicks(): number {
    const { wakeIn } = this.node;
    if (wakeIn <= TICK) return 0;
    const dueAt = this.world.now() + wakeIn;
    return Math.max(0, Math.ceil((dueAt - this.#tickedAt) / TICK) - 1);
  }

  get urgentIn(): number | null {
    if (this.links.publisher.isBusy) return 0;
    const { wakeIn } = this.node;
    return wakeIn < TICK / 2 ? wakeIn : null;
  }

  configured(settings: TopologySettings): void {
    this.#settings = settings;
    this.#controllerSettings = controllerSettings(settings);
    this.view.table.setTls(settings.tls);
    this.view.configured(this.#controllerSettings.description);
    this.#isMapStale = true;
  }

  loaded(data: LoadedData): void {
    this.node.loaded(data.intact);
  }

  tick(): void {
    this.#tickedAt = this.world.now();
    this.links.publisher.tick(this.#settings.sendBufferLimit, this.#settings.nodeTimeout);
  }

  saveNow(): void {
    this.host.saveNodesWithin(0);
    this.#isMapStale = true;
  }

  settle(): void {
    const { node, view, world } = this;
    const [wasUp, wasPrimary, served] = [view.up, this.isPrimary, view.servedDatabases];
    node.settle();
    this.links.publisher.proceed();
    this.#refreshView();
    if (this.#isMapStale) this.slotsVersion++;
    if (view.up !== wasUp)
      world.log(view.up ? 'notice' : 'warning', `Cluster state changed: ${view.up ? 'ok' : 'fail'}`);
    const isServingChanged = view.up !== wasUp || view.servedDatabases !== served;
    if (this.#isMapStale || isServingChanged || this.isPrimary !== wasPrimary) world.slotsChanged();
    this.#isMapStale = false;
  }

  #refreshView(): void {
    const { view } = this;
    if (view.refresh(this.#settings)) {
      this.links.dropForgotten();
      this.host.saveNodesWithin(SAVE_DELAY + SAVE_DELAY_PER_NODE * view.table.count);
      this.#isMapStale = true;
    }
  }

  publish(channel: string, message: string, sharded: boolean): void {
    this.links.publisher.publish(channel, message, sharded);
  }

  proceedPublishing(): void {
    this.links.publisher.proceed();
  }

  killLinks(node: ClusterNode, direction: 'from' | 'to' | 'all'): void {
    this.links.kill(node, direction);
  }

  nodesConfBytes(durability: Durability | null): Buffer {
    const { cluster, epoch } = this.node.store.state.header;
    return this.#nodesConf.write(
      `vars currentEpoch ${epoch} lastVoteEpoch 0${durabilityVariable(durability)} controller ${cluster}`,
    );
  }
}
