/** Listeners, connections and the core's periodic work. */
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
export type ListenerKind = 'tcp' | 'tls' | 'unix';

export interface ReactorBinding {
  listenTcp(host: string, port: Int, backlog: Int, mptcp: boolean, mark: number, tls: boolean): ListenResult;
  listenUnix(path: string, mode: Int, group: string, backlog: Int): ListenResult;
  closeListeners(kind: ListenerKind): void;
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
  /** Stops accepting, reading and executing, beginning with the request after the running one. */
  halt(): void;
  /** halt(), and closes every connection without sending its pending replies. */
  dropConnections(): void;
}
