/** What a node of a durable cluster needs from its host. No method re-enters the node: results come later, through `ControllerNode`. */

import type { Slots } from '../../base/slots.js';
import type { CommitProgress } from '../../replication/in-sync-set.js';
import type { BusAddress, Description, Patch } from '../metadata/state.js';
import type { Envelope } from './messages.js';
import type { Saved, SavedChange } from './saved.js';

/** Times are in ms. */
export interface ControllerSettings {
  /** `ip` is '' unless the configuration fixes it. */
  readonly description: Omit<Description, 'file' | 'leaving'>;
  readonly nodeTimeout: number;
  readonly manualFailoverTimeout: number;
  readonly minReplicas: number;
  readonly tlsReplication: boolean;
  readonly allowReplicaMigration: boolean;
  readonly migrationBarrier: number;
}

/** An address is '' while it is unknown. */
export interface Connection {
  readonly inbound: boolean;
  readonly peerIp: string;
  readonly localIp: string;
}

export interface ReplicaConnection {
  readonly client: number;
  readonly nodeId: string;
  /** See copyIdOf(); 0: the replica has sent none. */
  readonly copyId: number;
  /** False during a full sync. */
  readonly online: boolean;
  readonly ackOffset: number;
  readonly silentMs: number;
}

/** The server's data and replication. */
export interface ReplicationPlane {
  /** The replication offset of the data; 0 if they belong to no history. */
  offset(): number;
  hasKeys(): boolean;
  /** As a replica, we have failed to apply a write. */
  hasDiverged(): boolean;
  canWriteFiles(): boolean;

  /** Becomes a primary whose commits are suspended. `flush`: the data belong to another shard. */
  lead(how: { readonly flush: boolean; readonly hasReplicas: boolean }): void;
  /** Opens a new link. `unrelated`: the data belong to another shard. */
  follow(primary: { readonly host: string; readonly port: number }, unrelated: boolean): void;
  /** Closes the link to the primary, or suspends commits. */
  detach(): void;
  /** `synced`: the link is up, and a restart would load the data that came over it. */
  link(): 'down' | 'syncing' | 'synced';
  /** The number of full syncs that this process has loaded. */
  fullSyncs(): number;
  reconnect(): void;
  /** Puts this ID into our acknowledgements. False: not yet, because a restart would not recognise the copy. */
  present(copyId: number): boolean;
  /** Also stops expiry and eviction, so that the offset stands still. */
  pauseWrites(paused: boolean): void;

  progress(): CommitProgress;
  /** In order of arrival. */
  replicas(): readonly ReplicaConnection[];
  /** See DurableBinding in src/native/durable.ts. */
  require(clients: readonly number[], copies: number): void;
  /** Closes the clients whose replies wait for a commit. */
  abandonReplies(): void;
}

export interface DataPlane extends ReplicationPlane {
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
  readonly settings: ControllerSettings;
  readonly data: DataPlane;

  /** Messages may be sent at once. `ControllerNode.closed` reports a failure. */
  connect(host: string, port: number): Connection;
  /** Messages leave after the next settle(). */
  send(connection: Connection, envelope: Envelope): void;
  close(connection: Connection): void;

  /** Replaces the node's file atomically and durably. Returns false on failure. */
  rewrite(saved: Saved): boolean;
  /** Returns false on failure, or if the file should be rewritten instead. */
  append(change: SavedChange, sync: boolean): boolean;

  /** An entry was applied; null: the whole state was replaced. */
  stateChanged(patch: Patch | null): void;
}
