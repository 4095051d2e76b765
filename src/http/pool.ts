/** Client connections that are kept between HTTP requests. A connection serves one request at a time. */
import type { Socket } from 'node:net';
import { type Address, formatAddress } from '../client/address.js';
import { Connection, dial } from '../client/connection.js';
import { CLIENT_NAME } from './api/contract.js';
import type { Backend } from './backend.js';
import { HttpError } from './errors.js';
import { EXACT_REPLIES, recordOf } from './replies.js';

const ACCESS = { user: null, password: null, timeoutMs: 5000 };
/** Longer than the usual scrape intervals, so that scrapes keep their connection when `maxclients` is reached. */
const IDLE_MS = 90_000;
const MAX_REPLY_MB = 32;

interface Lease {
  /** The address of a peer, or '' for the server itself. */
  readonly target: string;
  idle: boolean;
  bytesRead: number;
  /** Known only for in-process connections. */
  clientId?: number;
}

export class ConnectionPool {
  readonly #leases = new Map<Connection, Lease>();
  #closed = false;

  constructor(private readonly backend: Backend) {}

  /** A connection to `peer`, or with null to the server itself. It still has the state of its last use. */
  async acquire(peer: Address | null): Promise<Connection> {
    const target = peer === null ? '' : formatAddress(peer);
    for (const [connection, lease] of this.#leases) {
      if (!lease.idle || lease.target !== target || connection.closed) continue;
      lease.idle = false;
      lease.bytesRead = 0;
      return connection;
    }
    const { backend } = this;
    const socket = await (peer === null
      ? backend.connect()
      : dial(peer, { ...ACCESS, tls: backend.peerTls() }));
    if (!this.#closed) return this.#add(socket, peer ?? backend.address(), target);
    socket.destroy();
    throw new HttpError(503, 'The server is shutting down.');
  }

  /** Records the HTTP peer that an acquired connection to the server itself now serves. */
  async setOrigin(connection: Connection, origin: string): Promise<void> {
    const { origins } = this.backend;
    const lease = this.#leases.get(connection);
    if (origins === undefined || lease === undefined) return;
    // Ask for the client ID before the login, because a failed login does not report it. A new in-process
    // connection needs no password for HELLO. It still has full rights, which the name needs in order to keep
    // polling out of the command log.
    lease.clientId ??= Number(recordOf(await connection.ask(['HELLO', 2, 'SETNAME', CLIENT_NAME])).id);
    if (!connection.closed) origins.set(lease.clientId, origin);
  }

  release(connection: Connection): void {
    const lease = this.#leases.get(connection);
    if (lease !== undefined) lease.idle = true;
  }

  close(): void {
    this.#closed = true;
    for (const connection of this.#leases.keys()) connection.close();
  }

  #add(socket: Socket, address: Address, target: string): Connection {
    const connection = new Connection(socket, address, ACCESS, EXACT_REPLIES);
    const lease: Lease = { target, idle: false, bytesRead: 0 };
    this.#leases.set(connection, lease);
    connection.onClose = () => {
      this.#leases.delete(connection);
      if (lease.clientId !== undefined) this.backend.origins?.delete(lease.clientId);
    };
    socket.unref().setTimeout(IDLE_MS, () => connection.close());
    socket.on('data', (chunk: Buffer) => {
      lease.bytesRead += chunk.length;
      if (lease.bytesRead > MAX_REPLY_MB * 2 ** 20)
        socket.destroy(new Error(`ERR The reply is larger than ${MAX_REPLY_MB} MB. Read it with a client.`));
    });
    return connection;
  }
}
