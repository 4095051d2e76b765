/** What a node of a durable cluster needs from its host. No method re-enters the node: results come later, through `ControllerNode`. */

import type { Slots } from '../../base/slots.js';
import type { ReplicationPlane } from '../../shard/core.js';
import type { BusAddress, Description, Patch } from '../metadata/state.js';
import type { Envelope } from './messages.js';
import type { Notice } from './notices.js';
import type { StateFile } from './storage/saved.js';
import type { UsersHost } from './users/users-host.js';

/** Times are in ms. */
export interface ControllerSettings {
  /** `ip` is '' unless the configuration fixes it. */
  readonly description: Omit<Description, 'file' | 'leaving'>;
  readonly nodeTimeout: number;
  readonly manualFailoverTimeout: number;
  readonly minReplicas: number;
  /** durable-replica-max-lag and durable-replica-timeout; 0: none. */
  readonly replicaMaxLag: number;
  readonly replicaTimeout: number;
  readonly tlsReplication: boolean;
  readonly allowReplicaMigration: boolean;
  /** A primary without slots stays a primary, because it may get a database again. */
  readonly hasWholeDatabases?: boolean;
  readonly migrationBarrier: number;
}

/** An address is '' while it is unknown. */
export interface Connection {
  readonly inbound: boolean;
  readonly peerIp: string;
  readonly localIp: string;
}

/** A TCP connection that carries nothing. */
export interface ConnectionAttempt {
  /** Also true if it failed for a local reason, which says nothing about the far host. */
  readonly isAccepted: boolean;
  close(): void;
}

export interface DataPlane extends ReplicationPlane {
  /** Whether a promotion deletes a foreign copy. In a group that is a copy of the group's data, which no sync has confirmed. */
  readonly flushesForeignCopy: boolean;
  /** Deletes the keys of those slots that are not being imported. */
  deleteKeys(slots: Slots): void;
  /** Completes those deletions at once. */
  finishDeleting(): void;
  /** False while a slot is being imported, because its keys may exist only in this shard. */
  mayLeaveShard(): boolean;
  /** Whether a slot migration with this name is running and wants its handover. */
  wantsMove(id: string): boolean;
  migrationAborted(peer: string, name: string, reason: string): void;
}

/** Why the host must replace this node. */
export type Ending =
  /** The log has ended. */
  | { readonly kind: 'gossip' }
  /** This cluster of one node without keys has met a node that runs gossip, and joins it. */
  | { readonly kind: 'meet-gossip'; readonly address: BusAddress; readonly port: number }
  /** This node becomes a new cluster, without slots. `hard`: with a new node ID. */
  | { readonly kind: 'reset'; readonly hard: boolean };

export interface ControllerWorld {
  /** Monotonic ms. */
  now(): number;
  /** An integer in [0, below). */
  random(below: number): number;
  log(level: 'verbose' | 'notice' | 'warning', text: string): void;
  report(notice: Notice): void;
  readonly settings: ControllerSettings;
  readonly data: DataPlane;
  readonly users: UsersHost;

  /** Messages may be sent at once. `ControllerNode.closed` reports a failure. */
  connect(host: string, port: number): Connection;
  /** Messages leave after the next settle(). */
  send(connection: Connection, envelope: Envelope): void;
  close(connection: Connection): void;
  attemptConnection(host: string, port: number): ConnectionAttempt;

  readonly file: StateFile;
  /** An entry was applied; null: the whole state was replaced. */
  stateChanged(patch: Patch | null): void;
}
