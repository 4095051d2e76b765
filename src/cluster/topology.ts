/**
 * What the server, slot migration and the CLUSTER commands use of a cluster's control plane. Gossip (gossip/topology.ts) and
 * the controller (durable/topology.ts) implement it, and control-plane.ts changes between them.
 */

import type { BusLinks } from '../bus/link.js';
import type { BusStats } from '../bus/wire/stats.js';
import type { LoadedData } from '../node/data-files.js';
import type { Durability } from '../node/durability.js';
import type { NodeSettings } from '../node/settings.js';
import type { ClusterStatus } from '../replication/durable-replication.js';
import type { PrimaryNode } from '../replication/replica-types.js';
import type { Refusal } from './gossip/commands.js';
import type { BusDebug } from './gossip/context.js';
import type { BusSettings } from './gossip/world.js';
import type { MigrationBus } from './migration/world.js';
import type { Pending } from './pending.js';
import type { ClusterView } from './view/cluster-view.js';
import type { ClusterNode, Link } from './view/node.js';
import type { SetSlot } from './view/open-slots.js';
import type { Views } from './view/views.js';

export type TopologySettings = BusSettings & NodeSettings;

export type Outcome = Refusal | Pending;

/** The administrative CLUSTER commands, with parsed arguments. `by` describes the requesting client, for the log. */
export interface TopologyCommands {
  meet(ip: string, port: number, busPort: number, by: string): Outcome;
  forget(id: string, by: string): Outcome;
  countFailureReports(id: string): { count: number } | { error: string };
  addSlots(slots: readonly number[]): Outcome;
  delSlots(slots: readonly number[]): Outcome;
  flushSlots(): Outcome;
  /** Called before CLUSTER SETSLOT is propagated to replicas, and again afterwards. */
  checkSetSlot(slot: number, order: SetSlot, fromPrimary: boolean): Refusal;
  setSlot(slot: number, order: SetSlot, fromPrimary: boolean): Outcome;
  /** Replaces our open slots with those recorded in our primary's snapshot. */
  adoptOpenSlots(text: string): void;
  bumpEpoch(): Outcome;
  setConfigEpoch(epoch: number): Outcome;
  replicate(id: string): Outcome;
  replicateNoOne(by: string): Outcome;
  failover(how: 'default' | 'force' | 'takeover', by: string, fromPrimary: boolean): Outcome;
  reset(hard: boolean, by: string): Outcome;
  /** Saves nodes.conf at the next settle(). */
  saveConfig(): void;
  /** Ignores nodes in a handshake. */
  find(id: string): ClusterNode | undefined;
}

export interface Topology {
  readonly links: BusLinks<Link>;
  readonly view: ClusterView;
  readonly views: Views;
  readonly commands: TopologyCommands;
  readonly migration: MigrationBus;
  readonly stats: BusStats;
  readonly debug: BusDebug;
  /** This node acts as its shard's primary. */
  readonly isPrimary: boolean;
  /** Since the start, another node may have newer data than we have loaded. */
  readonly recovering: boolean;
  /** A sync from this node could replace a replica's data with older data. */
  readonly refusesSyncs: boolean;
  readonly primaryNode: PrimaryNode | null;
  /** Only meaningful with durable-replication on. */
  readonly durableStatus: ClusterStatus;
  /** Changes whenever the reply to CLUSTER SLOTS may have; undefined if any event may change it. */
  readonly slotsVersion?: number;
  /** The number of upcoming ticks that would do nothing. Any other call may lower it. */
  readonly idleTicks: number;
  /** If settle() has work before the next tick: in how many ms. */
  readonly urgentIn: number | null;

  configured(settings: TopologySettings): void;
  loaded(data: LoadedData): void;
  /** Called every 100 ms, or after up to `idleTicks` skipped calls. */
  tick(skipped: number): void;
  /** Ends a batch of events and runs the pending work. Messages may leave only afterwards. */
  settle(): void;
  publish(channel: string, message: string, sharded: boolean): void;
  /** Queues more of the published messages, if they leave in batches. settle() does so too. */
  proceedPublishing(): void;
  killLinks(node: ClusterNode, direction: 'from' | 'to' | 'all'): void;
  /** The bytes are valid until the next call. */
  nodesConfBytes(durability: Durability | null): Buffer;
}
