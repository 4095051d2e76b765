/**
 * The services that the host provides to both sides of a slot migration (job.ts). Methods do not re-enter the caller unless
 * they say so: they report their results later, through `Migrations`.
 */

import type { SlotRange, Slots } from '../../base/slots.js';
import type { KeysNeed } from '../../native/room.js';
import type { Level } from '../gossip/world.js';
import type { SlotOwners } from './ranges.js';

export interface Peer {
  readonly id: string;
  /** The human-readable name; '' if it has none. */
  readonly nodename: string;
  readonly host: string;
  /** The client port: the TLS one if tls-replication is on. */
  readonly port: number;
}

/** An import has received the snapshot, or everything up to the source's write pause. */
export type ImportPhase = 'snapshot' | 'paused';

export type DiskState = 'waiting' | 'done' | 'failed';

export interface ReplicaLink {
  /** '': the replica has not given its node ID. */
  readonly id: string;
  /** False during a full sync. */
  readonly online: boolean;
  readonly ackOffset: number;
}

/** Ends a batch of the topology's events: at once, or after the current one. */
export interface Turns {
  settle(): void;
  settleSoon(): void;
}

/** The handover under gossip. See gossip/slots/handover.ts for its steps. */
export interface GrantHandover {
  readonly kind: 'grant';
  configEpoch(): number;
  /** A manual failover of our shard is under way. */
  failingOver(): boolean;
  /**
   * The greatest config epoch among the other primaries of the node's shard. It grows when a replica of the
   * node is promoted.
   */
  rivalEpoch(id: string): number;
  /** The source has this epoch: the slots must be taken with a newer one. */
  observeEpoch(epoch: number): void;
  /** Tells the target our epoch early, so that `offer` need not wait for it. */
  shareEpoch(target: string): void;
  /** Prepares a grant. Returns the reason why it must still wait, or null. */
  offer(slots: Slots, target: string): string | null;
  grant(slots: Slots, target: string): void;
  /** Ends an offer or a grant. */
  revoke(slots: Slots): void;
  /** Stops serving the slots, before it returns, until their owner is known (gossip/slots/doubtful.ts). */
  doubt(slots: readonly number[]): void;
  /** Takes ownership of the slots and broadcasts the change. */
  take(slots: Slots): void;
  /** The replication log says that our primary has taken these slots with this epoch. */
  applyPrimaryClaim(slots: Slots, epoch: number): void;
}

/**
 * The handover under the controller. The target opens a move with the job's name, and the source asks to complete it. The move
 * closes when it is completed, when either job stops wanting it, or at a failover. Requests must be repeated until they take effect.
 */
export interface EntryHandover {
  readonly kind: 'entry';
  open(name: string, source: string, slots: readonly SlotRange[]): void;
  isOpen(name: string): boolean;
  complete(name: string): void;
  /** Stops serving the move's slots, before it returns, until the move has closed. */
  hold(name: string): void;
}

export interface MigrationBus extends SlotOwners {
  readonly handover: GrantHandover | EntryHandover;
  /** Why no migration can begin now, or null. */
  refusal(): string | null;
  /** Why the shard of the node cannot take the slots, or null. */
  targetRefusal(target: string, slots: readonly SlotRange[]): string | null;
  sameShard(a: string, b: string): boolean;
  /** Whether the log up to this offset survives a failover, as far as durable-replication promises it. */
  isCommitted(offset: number): boolean;
  myReplicas(): readonly { readonly id: string; readonly failed: boolean }[];
  /** Best effort: calls `Migrations.peerAborted` on the other node of a job. */
  sendAbort(peer: string, name: string, reason: string): void;
}

export interface MigrationWorld extends MigrationBus {
  /** Monotonic time in ms. */
  now(): number;
  /** Unix time in ms, for replies only. */
  wallClock(): number;
  randomId(): string;
  log(level: Level, text: string): void;

  readonly myId: string;
  readonly primary: boolean;
  /** A file is being loaded, or a stream of commands replayed. */
  readonly loading: boolean;
  find(id: string): Peer | undefined;
  /** Whether that node has a replica, and this one has keys outside database 0. */
  replicatesSeveralDatabases(id: string): boolean;
  /** Whether any slot is being migrated key by key (CLUSTER SETSLOT). */
  readonly importingByKey: boolean;
  readonly migratingByKey: boolean;

  // From the configuration. Times are in ms.
  readonly pauseTimeout: number;
  /** A primary that has been silent for less than this is not replaced automatically. */
  readonly nodeTimeout: number;
  readonly replicationTimeout: number;
  readonly logMaxLength: number;
  /** slot-migration-max-failover-repl-bytes */
  readonly maxFailoverBytes: number;
  readonly user: string | null;
  readonly password: string | null;

  // ---- as the source
  /** Returns the link ID, or an error message. */
  connect(peer: Peer): number | string;
  write(link: number, bytes: string): void;
  /** Waits for one line of reply. */
  listen(link: number): void;
  closeLink(link: number): void;
  /** Converts the link into a client connection. Returns the client ID, or 0 if the link is gone. */
  becomeClient(link: number): number;
  /** Sends the slots' keys, then `mark`, then all later writes to the slots. Returns '' or an error message. */
  exportSlots(client: number, slots: readonly number[], mark: string): string;
  /** Appends to the pending output. */
  send(client: number, bytes: string): void;
  /**
   * Calls ExportJob.low() once at most `bytes` are pending and the target is not far behind. A negative
   * `bytes` waives both conditions. Bytes that were sent within a long `roundTripMs` count as applied.
   */
  awaitDrain(client: number, bytes: number, roundTripMs: number): void;
  /** The target has applied the export stream up to this position (PROBE in job.ts). */
  applied(client: number, place: number): void;
  /** Pauses writes to the export's slots. */
  closeGate(client: number): void;
  endExport(client: number): void;
  remaining(client: number): number;
  closeClient(client: number): void;

  // ---- as the target
  bytesReceived(client: number): number;
  /** Asks the replicas to acknowledge all writes so far, and returns the offset of those. */
  requestAcks(): number;
  replicaLinks(): readonly ReplicaLink[];
  /** Writes the slots' keys to disk. The returned function does the work; call it until it no longer returns 'waiting'. */
  persist(slots: readonly number[], phase: ImportPhase): () => DiskState;
  /** Calls `Migrations.proceed` well before the next tick. */
  proceedSoon(): void;
  selectDatabaseZero(client: number): void;
  markImport(client: number): void;
  /** The memory that the slots' keys take, from a sample. */
  needOf(slots: readonly number[]): Pick<KeysNeed, 'bytes' | 'tierable'>;
  readonly compression: keyof KeysNeed['bytes'];
  /** The bytes that all imports together may take, including what they hold already; null without maxmemory. */
  importRoom(tierable: number): number | null;
  /** Lets an import evict as many keys as it takes to store `bytes`. */
  admitImport(client: number, slots: readonly number[], bytes: number): void;
  /** Hides or reveals the slots' keys. Before hiding, it completes any running deletion of those keys. */
  hide(slots: readonly number[], hidden: boolean): void;
  /** Refuses flushes of these hidden slots until they are revealed. */
  refuseFlushes(slots: readonly number[]): void;
  /** Those with keys in any database, hidden or not, or with the indexes of a whole database. */
  occupiedSlots(ranges: readonly SlotRange[]): number[];
  /** Deletes the keys of slots that we do not own, and calls `swept` when the last one is gone. */
  deleteKeys(slots: readonly number[]): void;
  /** Completes all pending deletions at once. */
  finishSweeps(): void;
  /** Propagates the running command, or `argv`, to the replicas and the AOF. */
  propagateCommand(): void;
  propagate(argv: readonly string[]): void;
}
