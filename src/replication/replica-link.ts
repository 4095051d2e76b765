/** What the state machine of a replica's link (replica-core.ts) knows, is told and asks for. */

/** A primary is spoken to on one connection; for a data set there may be a second one. */
export type Channel = 'main' | 'data';

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** What the primary was asked for and has not answered yet; the last two over two channels. */
export type Question =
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
  | 'psync'
  | 'identify'
  | 'stream';

export type ReplicaPhase = 'none' | 'connect' | 'connecting' | 'handshake' | 'transfer' | 'connected';

export interface ReplicaState {
  readonly primary: Address | null;
  readonly phase: ReplicaPhase;
  readonly cached: boolean;
  readonly questions: readonly Question[];
  /** In `transfer`. header: how the data set comes is still to be said. */
  readonly stage: 'header' | 'receiving' | 'installing' | 'loading';
  readonly mode: LoadMode;
  /** Where the stream begins that we get, or are to get; null: the primary knows no offsets. */
  readonly start: Place | null;
  /** ms; when the primary was heard of last while it is not connected. */
  readonly lastHeard: number;
  /** ms; when the connection was lost, 0: it never was there, or is. */
  readonly downSince: number;
  /** ms; when the work of the present second was done. */
  readonly second: number;
  /** ms; when the last automatic attempt to connect began. */
  readonly retriedAt: number;
  /** ms; the wait after `retriedAt`, while the primary sends data that cannot be loaded. */
  readonly backoff: number;
  /** The append-only file was stopped for a data set that has not arrived yet. */
  readonly aofStopped: boolean;
  /** The second connection, on which a data set comes; null: there is none. */
  readonly data: DataChannel | null;
}

/** What becomes of a data set as it comes: a file, the data at once, or other data that take their place when whole. */
export type LoadMode = 'file' | 'direct' | 'aside';

/** So many bytes of a history. */
export interface Place {
  readonly id: string;
  readonly offset: number;
}

/** The cluster node that this server must replicate. Its address may have passed to another server. */
export interface PrimaryNode {
  readonly id: string;
  /** It has answered on the current bus connection to its address. */
  readonly confirmedByBus: boolean;
}

/** What the machine reads of the world. */
export interface ReplicaWorld {
  readonly port: number;
  /** replica-announce-ip */
  readonly address: string | null;
  readonly user: string | null;
  readonly password: string | null;
  readonly version: string;
  /** Our id in the cluster; null: we are in none. */
  readonly nodeId: string | null;
  /** Null outside a cluster. */
  readonly primaryNode: PrimaryNode | null;
  /** dual-channel-replication-enabled */
  readonly dualChannel: boolean;
  /** A data set is loaded as it comes, by a connection that checks integrity: it needs no checksum. */
  readonly skipsChecksum: boolean;
  /** Whom we follow is asked to be the primary. */
  readonly failingOver: boolean;
  /** repl-timeout in ms. */
  readonly timeout: number;
  /** repl-diskless-load, and what it means for the data that we have. */
  readonly mode: LoadMode;
  /** Our place in the history that our data are part of. */
  readonly place: Place;
  /** ms; when the primary was heard of last, connected or sending a data set. */
  readonly heard: number;
}

/** How a data set that was to be loaded ended. refused: the old data are untouched. */
export type LoadOutcome = 'ok' | 'refused' | 'failed';

export type ReplicaEvent =
  /**
   * handingOver: the new primary takes our role over (FAILOVER), and clients wait for that. unrelated: our data have
   * nothing in common with its, and stand nowhere in its history.
   */
  | {
      readonly type: 'follow';
      readonly primary: Address;
      readonly handingOver: boolean;
      readonly unrelated: boolean;
    }
  | { readonly type: 'unfollow' }
  /** At start: the configuration says whom we follow. */
  | { readonly type: 'configured'; readonly primary: Address }
  /** At start: files have told where our data stand. */
  | { readonly type: 'restored' }
  | { readonly type: 'tick' }
  /** Of the link. opening: it is under way. refused: it cannot even begin to connect. */
  | { readonly type: 'opening' }
  | { readonly type: 'refused'; readonly channel: Channel; readonly error: string }
  | { readonly type: 'connected'; readonly channel: Channel }
  | { readonly type: 'line'; readonly channel: Channel; readonly text: string }
  | { readonly type: 'failed'; readonly channel: Channel; readonly error: string }
  /** Of a file that is being received: it is complete; or it cannot be opened or written. */
  | { readonly type: 'received' }
  | { readonly type: 'unopened'; readonly error: string }
  | { readonly type: 'unwritable'; readonly error: string }
  /** It has, or could not get, the name under which it is loaded; why not has been logged. */
  | { readonly type: 'installed'; readonly ok: boolean }
  /** Another sync would probably fail in the same way. Precedes a failed `installed` or `loaded`. */
  | { readonly type: 'unloadable' }
  | { readonly type: 'loaded'; readonly outcome: LoadOutcome }
  /** The connection of the stream. broken: what came made no sense. */
  | { readonly type: 'gone'; readonly broken: boolean };

export type ReplicaEffect =
  | { readonly type: 'log'; readonly level: 'debug' | 'notice' | 'warning'; readonly text: string }
  | { readonly type: 'connect'; readonly channel: Channel; readonly primary: Address }
  /** The next line is wanted. */
  | { readonly type: 'listen'; readonly channel: Channel }
  | { readonly type: 'send'; readonly channel: Channel; readonly bytes: string }
  /** Where DEBUG PAUSE-AFTER-FORK stops the process. */
  | { readonly type: 'pause' }
  /** What arrives on the main channel is kept. */
  | { readonly type: 'buffer' }
  /** Closes the links and gives up what was coming through them. */
  | { readonly type: 'disconnect' }
  | { readonly type: 'close-data' }
  /** length 0 and a mark, or a length without one. serving: clients may read the old data meanwhile. */
  | {
      readonly type: 'receive';
      readonly channel: Channel;
      readonly length: number;
      readonly mark: string;
      readonly mode: LoadMode;
      readonly serving: boolean;
    }
  /** The append-only file and saves give way to the data set. */
  | { readonly type: 'prepare-load' }
  /** Gives the file that was received its name; `installed` follows. */
  | { readonly type: 'install' }
  /** Loads it. */
  | { readonly type: 'load' }
  /** What was loaded aside takes the place of the data, or is thrown away. */
  | { readonly type: 'take-aside' | 'drop-aside' }
  /** Half a data set is none. */
  | { readonly type: 'empty' }
  /** Our replicas can go on from nowhere: the changes that were kept for them lead to other data. */
  | { readonly type: 'forget-history' }
  /** The history that is to be ours; null: we make one up. */
  | { readonly type: 'adopt'; readonly place: Place | null }
  /** The history goes on under another id. */
  | { readonly type: 'rename'; readonly id: string }
  /** It goes on as ours. */
  | { readonly type: 'branch' }
  /** What is passed on is kept for our replicas from now on, if it is not yet. */
  | { readonly type: 'record' }
  /** Our replicas have to ask us anew where they are. */
  | { readonly type: 'drop-replicas' }
  /** The link is the stream of changes from now on, in that database; file: of which the data set tells; kept: where it was. */
  | { readonly type: 'obey'; readonly db: number | 'file' | 'kept' }
  | { readonly type: 'acknowledge' }
  | { readonly type: 'close-primary' }
  /** Blocked clients have to look elsewhere. */
  | { readonly type: 'turn-away-blocked' }
  /** How a server that is to be our primary has taken it. */
  | { readonly type: 'failover-answered'; readonly accepted: boolean }
  | { readonly type: 'role'; readonly primary: Address | null }
  /** reuse: the file that was received can be its base. */
  | { readonly type: 'restart-aof'; readonly reuse: boolean };

export type DataQuestion = 'auth' | 'options' | 'address' | 'snapshot';

/** The data set that the primary is about to send. */
export interface Snapshot {
  readonly id: string;
  readonly offset: number;
  /** That the stream goes on in. */
  readonly db: number;
  /** Of this connection, at the primary. */
  readonly client: string;
}

export interface DataChannel {
  /** Not answered yet. */
  readonly questions: readonly DataQuestion[];
  readonly snapshot: Snapshot | null;
  /** The stream flows on the first connection. */
  readonly streaming: boolean;
  readonly loaded: boolean;
}
