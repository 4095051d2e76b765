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
export type ListenerKind = 'tcp' | 'tls' | 'unix' | 'failover' | 'failover-tls';

/** Where `failover-port` or `failover-tls-port` leads (native/core/net/group/primary_port.h). */
export interface PrimaryPortTarget {
  /** An IP address or a name. */
  host: string;
  /** 0 if the primary has no port of this kind. */
  port: Int;
  isSelf: boolean;
  /** Those of `host`; empty until a name has been looked up. */
  addresses: readonly string[];
  /** `bind-source-addr` if it is an IP address, else ''. */
  source: string;
}

/** The connections of those ports that the server does not serve itself. */
export interface PrimaryPortClients {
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
  ): ListenResult;
  listenUnix(path: string, mode: Int, group: string, backlog: Int): ListenResult;
  closeListeners(kind: ListenerKind): void;
  /** Makes protected mode also refuse the TCP connections of this host's other accounts. */
  serveOwnAccountOnly(on: boolean): void;
  /** Whether it refuses a connection of one of Node's listeners for that reason. */
  refusesAccount(ends: TcpEnds): boolean;
  /** Ends the connections to a former target. Without a target, a new one waits for up to `patienceMs`. */
  leadPortTo(tls: boolean, patienceMs: number, target?: PrimaryPortTarget): void;
  /** Closes the connections from this IP address that wait in a blocking command. Returns their number. */
  closeBlockedClientsOf(ip: string): number;
  /** Ends the clients that are behind with reading. Returns whether any dismissed client still has replies to take. */
  dismissSlowReaders(): boolean;
  /** Closes the waiting connections of both ports, and the relayed ones once they have the primary's last replies. */
  drainPrimaryPortClients(): void;
  /** Closes the relayed and the waiting connections of both ports now. */
  dropPrimaryPortClients(): void;
  primaryPortClients(): PrimaryPortClients;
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
