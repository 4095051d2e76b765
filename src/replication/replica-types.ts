/** The state, events and effects of the replica's state machine (replica-core.ts). */

/** `data` is the RDB channel of a dual-channel sync. */
export type Channel = 'main' | 'data';

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** A reply that the main channel waits for. The last two occur only in a dual-channel sync. */
export type PendingReply =
  | 'ping'
  | 'auth'
  | 'port'
  | 'address'
  | 'capabilities'
  | 'version'
  | 'node'
  /** The two lines of the reply to CLUSTER MYID. */
  | 'primary-id-length'
  | 'primary-id'
  /** The reply to HELLO, of which `ReplicaState.hello` has the lines so far. */
  | 'hello'
  | 'psync'
  | 'rdb-client-id'
  | 'main-channel-psync';

export type ReplicaPhase = 'none' | 'connect' | 'connecting' | 'handshake' | 'transfer' | 'connected';

export interface ReplicaState {
  readonly primary: Address | null;
  readonly phase: ReplicaPhase;
  readonly cached: boolean;
  readonly pendingReplies: readonly PendingReply[];
  readonly hello: string;
  /** The primary has REPLCONF VERSION, so it is not Redis. Null: it refuses REPLCONF altogether. */
  readonly knowsVersion: boolean | null;
  /** A sync with this primary has succeeded, so its dialect is known. */
  readonly identified: boolean;
  /** The progress of a full sync. `header`: the payload's header has not arrived. */
  readonly stage: 'header' | 'receiving' | 'installing' | 'loading';
  readonly mode: LoadMode;
  /** The position of the snapshot or partial sync; null: the primary supports only SYNC. */
  readonly start: Position | null;
  /** When the last line of the handshake arrived. This and the following times are monotonic ms. */
  readonly lastInputAt: number;
  /** When the link went down; 0: it is up, or never was. */
  readonly downSince: number;
  /** When the running or last full sync began. */
  readonly syncBeganAt: number;
  /** The duration in ms of the last full sync that succeeded; -1: none since this server was a primary. */
  readonly syncDuration: number;
  /** When the once-a-second work last ran. */
  readonly tickedAt: number;
  /** When the last automatic connection attempt began. */
  readonly retriedAt: number;
  /** How long to wait after `retriedAt`. It grows while the primary sends data that cannot be loaded. */
  readonly backoff: number;
  /** The AOF was stopped for a full sync that has not finished. */
  readonly aofStopped: boolean;
  /** Null unless a dual-channel sync is running. */
  readonly data: RdbChannel | null;
}

/** Where the RDB goes: to a file, into the emptied keyspace, or into a second keyspace (swapdb). */
export type LoadMode = 'file' | 'direct' | 'aside';

/** A replication ID and offset. */
export interface Position {
  readonly id: string;
  readonly offset: number;
}

/** The cluster node that this server must replicate. Its address may have passed to another server. */
export interface PrimaryNode {
  readonly id: string;
  /** The command with the subcommand MYID, by which the primary tells its ID. The default is CLUSTER. */
  readonly idCommand?: string;
  /** The node has answered on the current cluster bus connection, which confirms its address. */
  readonly confirmedByBus: boolean;
  /** The shard has no primary that we may follow, so no link is opened. */
  readonly isDetached?: boolean;
  /** Asked before a full sync begins, because our data may be the last copy. */
  readonly permitFullSync?: () => boolean;
}

/** The settings and facts that the state machine reads. */
export interface ReplicaEnvironment {
  readonly port: number;
  /** replica-announce-ip */
  readonly address: string | null;
  readonly user: string | null;
  readonly password: string | null;
  readonly version: string;
  /** This server's cluster node ID; null outside a cluster. */
  readonly nodeId: string | null;
  /** Null outside a cluster. */
  readonly primaryNode: PrimaryNode | null;
  /** An application reads it as a copy of all data, so a cluster's node is refused as its primary. */
  readonly needsAllKeys?: boolean;
  /** dual-channel-replication-enabled */
  readonly dualChannel: boolean;
  /** A diskless load over TLS needs no RDB checksum. */
  readonly skipsChecksum: boolean;
  /** A FAILOVER is promoting the primary that we connect to. */
  readonly failingOver: boolean;
  /** repl-timeout in ms. */
  readonly timeout: number;
  /** Follows from repl-diskless-load and whether the keyspace is empty. */
  readonly mode: LoadMode;
  /** The replication position of our data. */
  readonly position: Position;
  /** When the link last received input, in monotonic ms. */
  readonly linkInputAt: number;
}

/** `refused`: the old data is untouched. `failed`: part of the RDB was loaded. */
export type LoadOutcome = 'ok' | 'refused' | 'failed';

export type ReplicaEvent =
  /**
   * `handingOver`: part of a FAILOVER, so blocked clients keep waiting. `unrelated`: the new primary has another
   * history, so no partial sync is tried.
   */
  | {
      readonly type: 'follow';
      readonly primary: Address;
      readonly handingOver: boolean;
      readonly unrelated: boolean;
    }
  | { readonly type: 'unfollow' }
  /** Closes the link, but stays a replica. `reconnect` opens one without waiting for the tick. */
  | { readonly type: 'detach' | 'reconnect' }
  /** At start-up: `replicaof` is configured. */
  | { readonly type: 'configured'; readonly primary: Address }
  /** At start-up: the loaded file had a replication position. */
  | { readonly type: 'restored' }
  | { readonly type: 'tick' }
  /** `opening`: the connection attempt has started. `refused`: it could not be started. */
  | { readonly type: 'opening' }
  | { readonly type: 'refused'; readonly channel: Channel; readonly error: string }
  | { readonly type: 'connected'; readonly channel: Channel }
  | { readonly type: 'line'; readonly channel: Channel; readonly text: string }
  | { readonly type: 'failed'; readonly channel: Channel; readonly error: string }
  /** The payload is complete, or its temporary file cannot be opened or written. */
  | { readonly type: 'received' }
  | { readonly type: 'unopened'; readonly error: string }
  | { readonly type: 'unwritable'; readonly error: string }
  /** The received file was renamed to `dbfilename`, or the failure has been logged. */
  | { readonly type: 'installed'; readonly ok: boolean }
  /**
   * The primary's RDB cannot be loaded, and that of another sync probably could not either. Precedes a failed
   * `installed` or `loaded`.
   */
  | { readonly type: 'unloadable' }
  | { readonly type: 'loaded'; readonly outcome: LoadOutcome }
  /**
   * The primary's client connection has closed. `broken`: it closed on a protocol error, which rules out a
   * partial sync.
   */
  | { readonly type: 'gone'; readonly broken: boolean };

export type ReplicaEffect =
  | { readonly type: 'log'; readonly level: 'debug' | 'notice' | 'warning'; readonly text: string }
  | { readonly type: 'connect'; readonly channel: Channel; readonly primary: Address }
  /** Requests one `line` event. */
  | { readonly type: 'read-line'; readonly channel: Channel }
  | { readonly type: 'send'; readonly channel: Channel; readonly bytes: string }
  /** Where DEBUG PAUSE-AFTER-FORK stops the process. */
  | { readonly type: 'pause' }
  /** Buffers the replication log on the main channel while the RDB loads. */
  | { readonly type: 'buffer' }
  /** Closes both channels, and cancels the transfer and the load. */
  | { readonly type: 'disconnect' }
  | { readonly type: 'close-main' | 'close-data' }
  /** Receives `length` bytes, or up to `mark` if there is one. `serving`: clients may read the old data meanwhile. */
  | {
      readonly type: 'receive';
      readonly channel: Channel;
      readonly length: number;
      readonly mark: string;
      readonly mode: LoadMode;
      readonly serving: boolean;
    }
  /** Stops the AOF and cancels a background save. */
  | { readonly type: 'prepare-load' }
  /** Renames the received file to `dbfilename`; `installed` follows. */
  | { readonly type: 'install' }
  /** Loads that file; `loaded` follows. */
  | { readonly type: 'load' }
  /** Replaces the keyspace with the second one, or frees the second one. */
  | { readonly type: 'swap-in-loaded' | 'discard-loaded' }
  /** Deletes a partly loaded data set. */
  | { readonly type: 'clear-dataset' }
  /** Disconnects our replicas and frees the backlog. */
  | { readonly type: 'forget-history' }
  /** Takes over the primary's position; null: generates a new ID. */
  | { readonly type: 'adopt'; readonly position: Position | null }
  /** Continues the history under the primary's new ID. */
  | { readonly type: 'rename'; readonly id: string }
  /** Continues the history under an ID of our own. */
  | { readonly type: 'branch-history' }
  /** Creates the backlog, unless it exists. */
  | { readonly type: 'create-backlog' }
  /** Disconnects our replicas, so that they learn the new ID. */
  | { readonly type: 'drop-replicas' }
  /**
   * Converts the link into the primary's client. `db` is the database to select: `file` for the
   * database recorded in the RDB, or `kept` for the database selected at the cached replication position.
   */
  | { readonly type: 'start-streaming'; readonly db: 'file' | 'kept' }
  | { readonly type: 'acknowledge' }
  | { readonly type: 'close-primary' }
  | { readonly type: 'reject-blocked-clients' }
  /** The FAILOVER target's reply to PSYNC. */
  | { readonly type: 'failover-answered'; readonly accepted: boolean }
  | { readonly type: 'role'; readonly primary: Address | null }
  /** `reuse`: the received file can become the AOF's base. */
  | { readonly type: 'restart-aof'; readonly reuse: boolean };

export type RdbChannelReply = 'auth' | 'options' | 'address' | 'end-offset';

/** The contents of $ENDOFF. */
export interface Snapshot {
  readonly id: string;
  readonly offset: number;
  /** The primary's client ID for the RDB channel. */
  readonly client: string;
}

export interface RdbChannel {
  readonly pendingReplies: readonly RdbChannelReply[];
  readonly snapshot: Snapshot | null;
  /** The main channel has received +CONTINUE, or was lost after the RDB had arrived. */
  readonly streaming: boolean;
  readonly loaded: boolean;
}
