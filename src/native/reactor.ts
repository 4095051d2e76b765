/** Listeners, connections and the core's periodic work. */
import type { TcpEnds } from './process.js';
import type { ClientId, Int } from './types.js';

export interface ListenResult {
  /** The bound port. */
  port: number;
  /** '' on success, else the text of errno. */
  error: string;
  /** The negated errno, as in Node. */
  errorNumber: number;
  /** The address family, or Multipath TCP, does not exist on this machine. */
  familyMissing: boolean;
  /** The address belongs to no interface of this machine. */
  addressMissing: boolean;
}

/** @cpp ListenerKind */
export type ListenerKind = 'tcp' | 'tls' | 'unix' | 'failover' | 'failover-tls' | 'database' | 'database-tls';

export interface PortTarget {
  /** An IP address or a name. */
  host: string;
  /** 0 if the node has no port of that kind. */
  port: Int;
  tlsPort: Int;
  isSelf: boolean;
  isUp: boolean;
  /** Those of `host`; empty until a name has been looked up. */
  addresses: readonly string[];
}

/** Where `failover-port` and the ports of databases lead (native/core/net/routing/routes.h). */
export interface PortRoutes {
  nodes: readonly PortTarget[];
  /** A group's primary, as an index into `nodes`; -1 for none. */
  primary: Int;
  /** In a cluster: flattened pairs of a database and the index of its owner. */
  owners: readonly Int[];
  /** `bind-source-addr` if it is an IP address, else ''. */
  source: string;
  /** How long a new connection waits for a target. */
  patienceMs: number;
}

/** The connections of those ports that the server does not serve itself. */
export interface RoutedClients {
  relayed: number;
  waiting: number;
}

export interface ReactorBinding {
  listenTcp(
    host: string,
    port: Int,
    backlog: Int,
    mptcp: boolean,
    mark: number,
    kind: ListenerKind,
    database?: Int,
  ): ListenResult;
  listenUnix(path: string, mode: Int, group: string, backlog: Int): ListenResult;
  closeListeners(kind: ListenerKind): void;
  /** Makes protected mode also refuse the TCP connections of this host's other accounts. */
  serveOwnAccountOnly(on: boolean): void;
  /** Whether it refuses a connection of one of Node's listeners for that reason. */
  refusesAccount(ends: TcpEnds): boolean;
  /** Ends the connections to former targets, and connects the clients that wait. */
  setRoutes(routes: PortRoutes): void;
  /** Closes the connections from this IP address that wait in a blocking command. Returns their number. */
  closeBlockedClientsOf(ip: string, onlyDatabasePorts: boolean): number;
  /** Ends the clients that are behind with reading. Returns whether any dismissed client still has replies to take. */
  dismissSlowReaders(): boolean;
  /** Closes the waiting connections, and the relayed ones once they have their targets' last replies. */
  drainRoutedClients(): void;
  /** Closes the relayed and the waiting connections now. */
  dropRoutedClients(): void;
  routedClients(): RoutedClients;
  /** Keeps a free port for a listener of Node, which cannot open one at once. Returns it, or a negated errno. */
  reservePort(): Int;
  releasePort(): void;
  /** Connects a client that may run every command. Returns its end of a socket pair, or a negated errno. */
  connectLocal(): Int;
  /** Identifies a client in the log; '' if it has disconnected. */
  describeClient(client: ClientId): string;
  /** Runs one round of periodic work now, and then `hz` rounds a second. */
  cron(hz: number): void;
  /** The number of changes since the last save; null while loading, undefined during DEBUG PAUSE-CRON. */
  changes(): number | null | undefined;
  /** Asks for one `batch-ended` event. */
  reportBatchEnd(): void;
  /** Stops accepting, reading and executing, beginning with the request after the running one. */
  halt(): void;
  /** halt(), and closes every connection without sending its pending replies. */
  dropConnections(): void;
}
