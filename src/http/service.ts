/** The HTTP listeners and their limits. */
import { once } from 'node:events';
import { createServer, type Server, type ServerOptions } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Socket } from 'node:net';
import type { SecureContextOptions } from 'node:tls';
import type { Address } from '../client/address.js';
import type { Backend } from './backend.js';
import { ConnectionLimits } from './connection-limits.js';
import { limitPipelining } from './pipelining.js';
import { ConnectionPool } from './pool.js';
import { Router } from './router.js';
import { sliceInput, socketOf } from './sliced-socket.js';

const MAX_HEADERS = 100;
const RECEIVE_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 30_000;

const LIMITS: ServerOptions = {
  maxHeaderSize: 16 * 1024,
  headersTimeout: RECEIVE_TIMEOUT_MS,
  requestTimeout: RECEIVE_TIMEOUT_MS,
  connectionsCheckingInterval: 2000,
  keepAliveTimeout: IDLE_TIMEOUT_MS,
};

function addressesOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

export class HttpService {
  readonly #pool: ConnectionPool;
  readonly #router: Router;
  readonly #options: ServerOptions = { ...LIMITS, ServerResponse: limitPipelining() };
  readonly #listeners: Server[] = [];
  readonly #connections = new ConnectionLimits();

  constructor(private readonly backend: Backend) {
    this.#pool = new ConnectionPool(backend);
    this.#router = new Router(backend, this.#pool);
  }

  /**
   * Only the returned listener keeps the process alive.
   * @param tls returns the current certificates, as a new object after each reload.
   */
  async listen({ host, port }: Address, tls?: () => SecureContextOptions): Promise<Server> {
    const listener = tls === undefined ? createServer(this.#options) : this.#createTlsListener(tls);
    sliceInput(listener, tls === undefined ? 'connection' : 'secureConnection');
    listener.maxHeadersCount = MAX_HEADERS;
    listener.timeout = IDLE_TIMEOUT_MS;
    listener.on('request', (request, response) =>
      this.#router.handle(request, response).catch((error: Error) => {
        this.backend.logError(`Internal error in an HTTP response: ${error.stack}`);
        response.destroy();
      }),
    );
    listener.on('connection', (socket: Socket) => this.#connections.add(socket.unref()));
    await once(listener.listen({ host, port, ipv6Only: host.includes(':'), exclusive: true }), 'listening');
    listener.on('error', (error) => this.backend.logError(`Accepting an HTTP connection: ${error.message}`));
    this.#listeners.push(listener);
    return listener;
  }

  close(): void {
    for (const listener of this.#listeners.splice(0)) listener.close();
    this.#connections.closeAll();
    this.#pool.close();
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
      if (acceptedWith.get(addressesOf(socketOf(request))) !== current)
        response.setHeader('Connection', 'close');
    });
  }
}
