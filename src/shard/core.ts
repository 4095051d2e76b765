/** What the host and the controller need of a server's data, files and replication. The simulator has a core of its own. */
import type { CommitProgress } from '../replication/in-sync-set.js';
import type { Address } from '../replication/replica-types.js';
import type { FileMark, ResumePoint, Retention } from './copy.js';
import type { FileState, SavedCopy } from './copy-keeper.js';
import type { LoadedFile } from './recover.js';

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
  readonly files: FileState;
  /** The replication offset of the data; 0 if they belong to no history. */
  offset(): number;
  hasKeys(): boolean;
  /** As a replica, we have failed to apply a write. */
  hasDiverged(): boolean;
  canWriteFiles(): boolean;
  /** The node has started empty in place of damaged files. Elections treat it as a node that is down. */
  awaitsCopy?(): boolean;
  stopAwaitingCopy?(): void;
  /** The AOF's fsyncs in the background, and the duration of its last one on the serving thread. Null without an AOF. */
  aofSyncs(): { readonly pendingSyncs: number; readonly blockingSyncUs: number } | null;

  /** Becomes a primary whose commits are suspended. `flush`: the data belong to another shard. */
  lead(how: { readonly flush: boolean; readonly hasReplicas: boolean }): void;
  /** Opens a new link. `unrelated`: the data belong to another shard. */
  follow(primary: Address, unrelated: boolean): void;
  /** Closes the link to the primary, or suspends commits. */
  detach(): void;
  /**
   * `loading`: a whole snapshot has arrived, and is being loaded. `synced`: the link is up, and a restart would load the data
   * that came over it.
   */
  link(): 'down' | 'syncing' | 'loading' | 'synced';
  reconnect(): void;
  /** Puts this ID into our acknowledgements, from which on they count. */
  startAcknowledging(copyId: number, copy: SavedCopy): void;
  stopAcknowledging(): void;
  /** Also stops expiry and eviction, so that the offset stands still. */
  pauseWrites(paused: boolean): void;

  progress(): CommitProgress;
  /** In order of arrival. */
  replicas(): readonly ReplicaConnection[];
  /** See DurableBinding in src/native/durable.ts. */
  require(clients: readonly number[], copies: number): void;
  /** Closes the clients whose replies wait for a commit. */
  abandonReplies(): void;
  /** After so many ms, a primary holds every reply that shows data; null: never. */
  setLease(ms: number | null): void;
  /** Advances the log by a command that changes nothing, which the replicas acknowledge at once. */
  requestAcks(): void;
}

export interface ShardCore extends Omit<ReplicationPlane, 'files' | 'follow'> {
  /** `loadedAt`: the data are still those that were loaded at this point. */
  follow(primary: Address, unrelated: boolean, loadedAt: ResumePoint | null): void;
  /** Replication has continued or discarded the data that were loaded at the start. */
  hasReplicated(): boolean;
  /** Null if no partial sync can continue from the data. */
  position(): ResumePoint | null;
  /** A random replication ID. */
  newId(): string;
  /** Gives the loaded data their offset, and their history unless `point` is null. A primary continues it under a new ID. */
  resume(file: LoadedFile | null, point: ResumePoint | null): void;

  bootId(): string | null;
  loadedFile(): LoadedFile | null;
  retention(): Retention;
  /** Null unless this process has loaded or written the AOF. */
  aofMark(): FileMark | null;
  /** After the final save: the seal of the file that has every write, if one has. */
  finalSeal(): string | null;
}
