/** The interface between the bus state machine and its host: settings, queries and side effects. */

import type { Announced } from '../../base/announced.js';
import type { SlotRange } from '../../base/slots.js';
import type { BacklogState } from '../../bus/publish-backlog.js';
import type { ClusterNode, Link } from '../view/node.js';

export type Level = 'debug' | 'verbose' | 'notice' | 'warning';

/** From the configuration. A change takes effect when `ClusterBus.configured` is called. Times are in ms. */
export interface BusSettings {
  /** cluster-node-timeout */
  nodeTimeout: number;
  /** cluster-ping-interval; 0: half of the node timeout. */
  pingInterval: number;
  /** cluster-message-gossip-perc */
  gossipPercent: number;
  /** The node has no nodes.conf, so it never starts with an outdated view. */
  ephemeral: boolean;
  requireFullCoverage: boolean;
  allowReplicaMigration: boolean;
  migrationBarrier: number;
  /** cluster-replica-validity-factor; 0: a replica's data is never too old for a failover. */
  replicaValidityFactor: number;
  replicaNoFailover: boolean;
  /** cluster-replica-no-failover if-empty */
  noFailoverIfEmpty: boolean;
  /** cluster-replica-priority */
  replicaPriority: number;
  /** durable-replication. Gossip only announces it. */
  wantsController?: boolean;
  manualFailoverTimeout: number;
  /** cluster-blacklist-ttl */
  blacklistTtl: number;
  /** cluster-link-sendbuf-limit in bytes; 0: none. */
  sendBufferLimit: number;
  /** repl-ping-replica-period */
  replicaPingPeriod: number;
  /** tls-cluster and tls-replication. They select the port at which other nodes are contacted. */
  tls: boolean;
  tlsReplication: boolean;
  /** The announced ports, or else the listening ones; 0: none. */
  tcpPort: number;
  tlsPort: number;
  busPort: number;
  /** cluster-announce-ip; '': learned from inbound connections. */
  ip: string;
  announced: Announced;
}

export const DEFAULT_SETTINGS: Omit<BusSettings, 'tcpPort' | 'busPort' | 'announced'> = {
  nodeTimeout: 15_000,
  pingInterval: 0,
  gossipPercent: 10,
  ephemeral: false,
  requireFullCoverage: true,
  allowReplicaMigration: true,
  migrationBarrier: 1,
  replicaValidityFactor: 10,
  replicaNoFailover: false,
  noFailoverIfEmpty: false,
  replicaPriority: 0,
  manualFailoverTimeout: 5_000,
  blacklistTtl: 60_000,
  sendBufferLimit: 0,
  replicaPingPeriod: 10_000,
  tls: false,
  tlsReplication: false,
  tlsPort: 0,
  ip: '',
};

/** The ID and address of the primary to replicate. */
export interface PrimaryAddress {
  readonly id: string;
  readonly host: string;
  readonly port: number;
}

/**
 * The services that the host provides to the bus. Methods must not re-enter the bus: they report their results later, through
 * `ClusterBus`.
 */
export interface BusWorld {
  /** Monotonic time in ms. It starts so far above 0 that every timeout counted from time 0 has expired. */
  now(): number;
  /** Unix time minus `now()`, for the times in gossip and replies. It changes when the wall clock steps. */
  wallOffset(): number;
  /** An integer in [0, below). */
  random(below: number): number;
  /** The lowest level that is logged. */
  readonly verbosity: Level;
  log(level: Level, text: string): void;

  /** Allocates a buffer for an outgoing message. It may be uninitialized, and is valid until the end of the turn. */
  allocate(bytes: number): Buffer;
  /** Opens a connection for a link. `linkUp` or `linkFailed` reports the result. */
  connect(link: Link, host: string, port: number): void;
  /**
   * Queues complete messages, which must not be modified. A link that is still connecting buffers them. They
   * may be sent only after ClusterBus.settle() has run: a vote or an epoch must be on disk before any other
   * node learns of it.
   */
  send(link: Link, bytes: Buffer): void;
  /**
   * Like `send`, for PUBLISH and PUBLISHSHARD messages. They keep their order, but any other message may overtake
   * them. They wait until the link has had a PONG.
   */
  sendPublished(link: Link, bytes: Buffer): void;
  /** Null unless published messages of earlier turns wait for the link. */
  backlog(link: Link): BacklogState | null;
  /** Whether the peer's host has stopped acknowledging the link's output. The host of a frozen peer has not. */
  isPathBroken(link: Link): boolean;
  /** Looks up the addresses of a node's hostname. `ClusterBus.resolved` follows exactly once. */
  resolve(id: string, hostname: string): void;
  /** Closes the link. No further events need to be reported for it. */
  close(link: Link): void;
  /** Bytes that wait to be sent. */
  buffered(link: Link): number;

  /** Our replication offset. */
  offset(): number;
  /** The time in ms since we last heard from our primary, or since the link to it went down. */
  dataAge(): number;
  /** As a replica, we have failed to apply a command, so our data differ from our primary's. */
  diverged(): boolean;
  /** Our files are still loading, or a full sync has discarded our data and has not finished. */
  dataIncomplete(): boolean;
  /** Whether replication from any primary is configured. */
  replicates(): boolean;
  /** Whether the node has synchronized with us, and is still connected. */
  hasSynced(node: ClusterNode): boolean;
  /** Whether a restart would load our writes from an AOF. */
  writesAof(): boolean;
  keysInSlot(slot: number): number;
  /** Returns the slots in these ranges that hold keys. */
  slotsWithKeys(slots: readonly SlotRange[]): number[];
  hasKeys(): boolean;

  /** Writes the current `ClusterBus.nodesConf` to nodes.conf. With `fsync`, it is on disk before this returns. */
  saveNodes(fsync: boolean): void;
  /** Our shard's slots, or the targets of redirects, have changed. */
  slotsChanged(): void;
  stateChanged(up: boolean): void;
  /** Replicates from a primary. `fullSync`: we share no history with it. `moved`: only its address has changed. */
  replicate(primary: PrimaryAddress, fullSync: boolean, moved: boolean): void;
  /** Stops replicating and keeps the data. */
  becomePrimary(): void;
  /** Deletes all data. */
  flush(): void;
  /** Deletes all keys in these slots, on our replicas too. `line` returns the log message for a slot. */
  deleteKeys(slots: readonly number[], line: (slot: number) => string): void;
  /** `until` is a time in ms. */
  pauseWrites(until: number): void;
  resumeWrites(): void;
  /**
   * From `until` on, writes wait. From `repliesUntil` on, a write that was already executed is not acknowledged. Infinity
   * means never.
   */
  setWriteLease(until: number, repliesUntil: number): void;
  /** The channel and the message are adjacent ranges of `bytes`. */
  publish(bytes: Buffer, channelAt: number, messageAt: number, end: number, sharded: boolean): void;
  /**
   * Delivers a MODULE message. The bus calls this as the last step in handling a message, so the host may
   * call into the native core.
   */
  moduleMessage(sender: string, module: bigint, event: number, payload: Buffer): void;
}
