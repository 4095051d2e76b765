/** The topology of a cluster that runs Valkey's protocol. */

import type { BusStats } from '../../bus/wire/stats.js';
import { Flag } from '../../bus/wire/wire.js';
import type { LoadedData } from '../../node/data-files.js';
import type { Durability } from '../../node/durability.js';
import type { ClusterStatus } from '../../replication/durable-replication.js';
import type { PrimaryNode } from '../../replication/replica-types.js';
import type { MigrationBus, Turns } from '../migration/world.js';
import type { Topology, TopologyCommands, TopologySettings } from '../topology.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { ClusterNode } from '../view/node.js';
import type { Views } from '../view/views.js';
import type { BusDebug } from './context.js';
import type { ClusterBus } from './core.js';
import { gossipMigration } from './migration.js';

/** The variable of nodes.conf with the cluster and the proposer of a promise (../mode-change.ts). */
export const PROMISED = 'promisedController';

export class GossipTopology implements Topology {
  readonly migration: MigrationBus;
  readonly urgentIn = null;
  #isLoaded = false;

  /** `vars`: more variables for nodes.conf. */
  constructor(
    readonly links: ClusterBus,
    private readonly vars: ReadonlyMap<string, string>,
    turns: Turns,
  ) {
    this.migration = gossipMigration(links, turns);
  }

  get bus(): ClusterBus {
    return this.links;
  }

  get view(): ClusterView {
    return this.bus.view;
  }

  get views(): Views {
    return this.bus.views;
  }

  get commands(): TopologyCommands {
    return this.bus.commands;
  }

  get stats(): BusStats {
    return this.bus.stats;
  }

  get debug(): BusDebug {
    return this.bus.debug;
  }

  get isPrimary(): boolean {
    return this.bus.myself.isPrimary;
  }

  get recovering(): boolean {
    return this.bus.recovering;
  }

  get refusesSyncs(): boolean {
    return this.bus.recovering;
  }

  get primaryNode(): PrimaryNode | null {
    const { primary } = this.bus.myself;
    return primary === null ? null : { id: primary.id, confirmedByBus: (primary.link?.pongs ?? 0) > 0 };
  }

  get durableStatus(): ClusterStatus {
    const { nodes } = this.bus.table;
    // Under gossip a replica cannot know whether it is in sync. Tools would never hand over to one that denies it.
    const common = { inSync: null, inSyncReplicas: null, controller: null };
    const proposer = this.vars.get(PROMISED)?.split(':')[1];
    if (proposer !== undefined && this.bus.commands.find(proposer)?.is(Flag.fail | Flag.pfail)) {
      const reason =
        `node ${proposer} has stopped while starting the controller, and no shard fails over until it returns; ` +
        'if it is lost, send CLUSTER FAILOVER TAKEOVER to its replica and CLUSTER FORGET to every node';
      return { ...common, mode: 'not-in-force', reason };
    }
    const off = nodes.find(({ wantsController }) => wantsController === false);
    if (off !== undefined) {
      const reason = `node ${off.id} does not have durable-replication on`;
      return { ...common, mode: 'not-in-force', reason };
    }
    const silent = nodes.find((node) => node.wantsController === null || node.is(Flag.fail | Flag.pfail));
    const reason =
      silent === undefined
        ? 'waiting until all nodes have the same view'
        : `node ${silent.id} does not answer`;
    return { ...common, mode: silent?.failed ? 'not-in-force' : 'pending', reason };
  }

  get idleTicks(): number {
    return this.#isLoaded ? this.bus.idleTicks : 0;
  }

  configured(settings: TopologySettings): void {
    this.bus.configured(settings);
  }

  loaded({ outdatedAt, isFromAof, aofOffset, rdbOffset }: LoadedData): void {
    this.#isLoaded = true;
    this.bus.loaded(outdatedAt, isFromAof, aofOffset, rdbOffset);
  }

  tick(skipped: number): void {
    if (this.#isLoaded) this.bus.tick(skipped);
  }

  settle(): void {
    this.bus.settle();
  }

  publish(channel: string, message: string, sharded: boolean): void {
    this.bus.publish(channel, message, sharded);
  }

  proceedPublishing(): void {}

  killLinks(node: ClusterNode, direction: 'from' | 'to' | 'all'): void {
    this.bus.killLinks(node, direction);
  }

  nodesConfBytes(durability: Durability | null): Buffer {
    return this.bus.nodesConfBytes(durability, this.vars);
  }
}
