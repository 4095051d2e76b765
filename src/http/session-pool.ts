/** The pool as the console and the metrics use it: with decoded replies. */
import type { Socket } from 'node:net';
import type { Address } from '../client/address.js';
import { Connection } from '../client/connection.js';
import { CLIENT_NAME } from './api/contract.js';
import type { Backend } from './backend.js';
import { ConnectionPool } from './pool.js';
import { EXACT_REPLIES, recordOf } from './replies.js';

const ACCESS = { user: null, password: null, timeoutMs: 5000 };
const MAX_REPLY_MB = 32;

export class SessionConnection extends Connection {
  /** Since the login of the current session. */
  bytesRead = 0;
  /** The node that has shown its ID on this connection. */
  nodeId: string | undefined;

  constructor(socket: Socket, address: Address) {
    super(socket, address, ACCESS, EXACT_REPLIES);
    socket.on('data', (chunk: Buffer) => {
      this.bytesRead += chunk.length;
      if (this.bytesRead > MAX_REPLY_MB * 2 ** 20)
        socket.destroy(new Error(`ERR The reply is larger than ${MAX_REPLY_MB} MB. Read it with a client.`));
    });
  }
}

export type SessionPool = ConnectionPool<SessionConnection>;

export function createSessionPool(backend: Backend): SessionPool {
  return new ConnectionPool(backend, {
    dialMs: ACCESS.timeoutMs,
    // Longer than the usual scrape intervals, so that scrapes keep their connection when `maxclients` is reached.
    idleMs: 90_000,
    // The router's limit on requests bounds them.
    maxIdle: Infinity,
    sweepMs: 10_000,
    wrap: (socket, target) => new SessionConnection(socket, target === 'local' ? backend.address() : target),
    // Only a name that was set with full rights keeps polling out of the command log.
    greet: async (connection) =>
      Number(recordOf(await connection.ask(['HELLO', 2, 'SETNAME', CLIENT_NAME])).id),
  });
}
