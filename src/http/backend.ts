import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { Address } from '../client/address.js';
import type { NodeLine } from '../client/cluster/nodes-text.js';
import type { CommandTable } from '../commands/registry.js';
import type { Exposition } from './metrics/exposition.js';

/** The server behind the HTTP service. The optional members exist only if it runs in this process. */
export interface Backend {
  address(): Address;
  /** Opens a client connection. The service resets and authenticates it before each use. */
  connect(): Promise<Socket>;
  /** The client address of a node in the server's cluster or group. */
  peerAddress(node: Pick<NodeLine, 'id' | 'address'>): Address | null;
  peerTls(): ConnectionOptions | null;
  /** Names that the Host header may have, besides `localhost` and IP addresses. */
  allowedHosts(): readonly string[];
  /**
   * Classifies the commands that users type. The table reflects `rename-command` only if the server runs in
   * this process.
   */
  readonly commands: CommandTable;
  /**
   * Why the console may not edit keys or run commands; null if it may.
   * @param user the authenticated user, or null for a request without credentials.
   */
  readOnlyReason(user: string | null): string | null;
  logError(message: string): void;
  /** @throws HttpError if the server would refuse the sender as a client, or its login as `user`. */
  admit?(request: IncomingMessage, user?: string): void;
  /** False if a request can log in as `user`, or as the default user, without knowing a password. */
  needsPassword?(user?: string): boolean;
  /** The databases that `user`, or the default user, may use. Null for all. */
  databasesOf?(user?: string): number[] | null;
  /** By client id, the HTTP peer that each connection to the server last served. The service fills it, for ACL LOG. */
  readonly origins?: Map<number, string>;
  /** Why the server should get no traffic; null if it is ready. */
  notReadyReason?(): string | null;
  /** 'primary' or 'replica' if the server is ready as one; otherwise what it is instead. */
  role?(): string;
  isInGroup?(): boolean;
  addMetrics?(metrics: Exposition): void;
}
