/** Creates the HTTP and HTTPS servers of one service, with their limits. */
import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Socket } from 'node:net';
import type { SecureContextOptions } from 'node:tls';
import type { Backend } from './backend.js';
import { ConnectionLimits } from './connection-limits.js';
import { limitPipelining } from './pipelining.js';
import { sliceInput } from './sliced-socket.js';

const MAX_HEADERS = 100;
const RECEIVE_TIMEOUT_MS = 10_000;

export interface HttpLimits {
  readonly connections: number;
  readonly connectionsPerPeer: number;
  /** For receiving a request with its body. */
  readonly requestMs: number;
  readonly idleMs: number;
}

interface Handler {
  handle(request: IncomingMessage, response: ServerResponse): Promise<void>;
}

function addressesOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

export class HttpServers {
  readonly #options: ServerOptions;
  readonly #connections: ConnectionLimits;

  constructor(
    private readonly limits: HttpLimits,
    private readonly handler: Handler,
    private readonly backend: Pick<Backend, 'logError'>,
  ) {
    this.#connections = new ConnectionLimits(limits.connections, limits.connectionsPerPeer);
    this.#options = {
      maxHeaderSize: 16 * 1024,
      headersTimeout: RECEIVE_TIMEOUT_MS,
      requestTimeout: limits.requestMs,
      connectionsCheckingInterval: 2000,
      keepAliveTimeout: limits.idleMs,
      ServerResponse: limitPipelining(),
    };
  }

  /** @param tls returns the current certificates, as a new object after each reload. */
  create(tls?: () => SecureContextOptions): Server {
    const listener = tls === undefined ? createServer(this.#options) : this.#createTlsListener(tls);
    listener.on(tls === undefined ? 'connection' : 'secureConnection', sliceInput);
    listener.maxHeadersCount = MAX_HEADERS;
    listener.timeout = this.limits.idleMs;
    listener.on('request', (request, response) =>
      this.handler.handle(request, response).catch((error: Error) => {
        this.backend.logError(`Internal error in an HTTP response: ${error.stack}`);
        response.destroy();
      }),
    );
    listener.on('connection', (socket: Socket) => this.#connections.add(socket.unref()));
    return listener;
  }

  closeConnections(): void {
    this.#connections.closeAll();
  }

  #createTlsListener(tls: () => SecureContextOptions): Server {
    let current = tls();
    const listener = createSecureServer({
      ...this.#options,
      ...current,
      handshakeTimeout: RECEIVE_TIMEOUT_MS,
      requestCert: Boolean(current.ca?.length),
      // Accept a handshake without a certificate, because health probes need none. Backend.admit checks the
      // certificate for all other requests.
      rejectUnauthorized: false,
    });
    const reload = (): void => {
      try {
        if (tls() === current) return;
        current = tls();
        listener.setSecureContext(current);
        // setSecureContext() does not update requestCert.
        Object.assign(listener, { requestCert: Boolean(current.ca?.length) });
      } catch (error) {
        this.backend.logError(`HTTPS keeps its previous certificate: ${(error as Error).message}`);
      }
    };
    // Keyed by addresses, because Node does not expose which TCP socket a TLS socket wraps.
    const acceptedWith = new Map<string, SecureContextOptions>();
    listener.prependListener('connection', (socket: Socket) => {
      reload();
      const key = addressesOf(socket);
      acceptedWith.set(key, current);
      socket.once('close', () => acceptedWith.delete(key));
    });
    // CLIENT KILL cannot end an HTTP connection. So close a connection that predates a certificate reload
    // after its response, which forces a new handshake.
    return listener.on('request', (request, response) => {
      reload();
      if (acceptedWith.get(addressesOf(request.socket)) !== current)
        response.setHeader('Connection', 'close');
    });
  }
}
